/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The transfer that gives a job the data directories of its home node (docs/design/local-files.md).
 * A checkpoint gets copies of the local files instead (migrate/files/private.h).
 */
#ifndef CFS_MIGRATE_DIRS_H
#define CFS_MIGRATE_DIRS_H

#include "migrate/files/homefs/data_dirs.h"
#include "cluster/local/jobs.h"
#include "common/nsec.h"
#include "migrate/process/rights.h"

/* Among the images if the tree has a lock for dir_locks_transfer.c. */
#define DIR_LOCKS_IMAGE "dir-locks.img"

struct plan_devs;
struct reasons;
struct service;
struct source;
struct source_params;
struct target;
struct tree;

/* ---- the source (source_dirs.c) ---- */

#define DIRS_WARNING_MAX 640
#define DIRS_TICK_NS ((uint64_t)NSEC_PER_SEC / (uint64_t)sysconf(_SC_CLK_TCK))

struct source_dirs {
	pid_t job; /* the cfs-job, if the tree uses home's directories now; else 0 */
	int layers; /* that job's; -1 */
	int own_layers; /* the same, if the tree is the whole job and has private files; -1 */
	int base_lock; /* keeps home as the base that was packed says it is; -1 */
	uint32_t home; /* the node that has the directories */
	struct rights user; /* with whose rights it serves them */
	struct data_dirs list;
	bool is_offline, has_database;
	uint64_t began_ns; /* the date of the tree's first start, on any node */
	bool has_saved; /* a checkpoint has got local files, */
	struct wire_writer written; /* and these are open for writing */
	/*
	 * [worker] For a frozen TREE with inotify; else NULL. False: it must run on, and read its
	 * events. watches_transfer.c sets it.
	 */
	bool (*cut_watches)(struct source *s, const struct tree *tree);
};

/* Valid from SOURCE_STAGE_CHECK on. */
struct source_dirs *source_dirs_of(const struct source *s);

/* For dirs_transfer.c. */
void source_dirs_depends(struct service *svc, const struct source_params *p,
			 const struct tree *tree);
void source_dirs_check(struct source *s);
void source_dirs_prepare(struct source *s);
/* Freezes the tree at a moment when it is in no write transaction of SQLite, and has no inotify
 * event to read. */
void source_dirs_await_commit(struct source *s);
void source_dirs_thaw(struct source *s);
void source_dirs_release(struct source *s);
/* source_private.c */
void source_private_check(struct source *s, struct reasons *reasons);
void source_private_pack(struct source *s, struct reasons *reasons);
/* source_watchers.c. [worker] For a tree that leaves the node of its files. */
void source_check_watchers(const struct tree *tree, const struct plan_devs *devs,
			   struct reasons *reasons);

/* ---- the target (target_dirs.c) ---- */

void target_dirs_handlers(struct service *svc);
int target_dirs_unpack(struct target *t, int images, int layers);
void target_dirs_check(struct target *t);
void target_dirs_resume(struct target *t);
void target_dirs_settle(struct target *t);
void target_dirs_release(struct target *t);

#endif
