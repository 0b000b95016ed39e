/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The transfer that gives a job the data directories of its home node (docs/design/local-files.md).
 * Where it cannot, the job works on copies in an overlay (migrate/files/private.h): for a
 * checkpoint, for an older target, and for a job that has an overlay already.
 */
#ifndef CFS_MIGRATE_DIRS_H
#define CFS_MIGRATE_DIRS_H

#include "migrate/files/homefs/data_dirs.h"
#include "migrate/process/rights.h"

struct service;
struct source;
struct source_params;
struct target;
struct tree;

/* ---- the source (source_dirs.c) ---- */

struct source_dirs {
	bool as_copies;
	pid_t job; /* the cfs-job, if the tree uses home's directories now; else 0 */
	int layers; /* that job's; -1 */
	uint32_t home; /* the node that has the directories */
	struct rights user; /* with whose rights it serves them */
	struct data_dirs list;
	bool is_offline, has_database;
};

/* Valid from SOURCE_STAGE_CHECK on. */
struct source_dirs *source_dirs_of(const struct source *s);
/*
 * Freezes the tree at a moment when it is in no write transaction of SQLite, if it has a
 * database. Then calls NEXT, perhaps before it returns; s->error may be set.
 */
void source_dirs_await_commit(struct source *s, void (*next)(struct source *s));

/* For dirs_transfer.c. */
void source_dirs_depends(struct service *svc, const struct source_params *p,
			 const struct tree *tree);
void source_dirs_check(struct source *s);
void source_dirs_prepare(struct source *s);
void source_dirs_thaw(struct source *s);
void source_dirs_release(struct source *s);

/* ---- the target (target_dirs.c) ---- */

enum target_dirs_mode { DIRS_AS_COPIES, DIRS_FROM_HOME, DIRS_AT_HOME };

enum target_dirs_mode target_dirs_mode(const struct target *t);
/* [worker] Passes on the list of files to copy. 0 or -errno. */
int target_dirs_keep_wanted(int images, int layers);
/* Calls DONE once the job could lose its home node; perhaps before it returns. */
void target_dirs_await_copies(struct target *t,
			      void (*done)(void *t, int status, const char *said));

/* For dirs_transfer.c. */
void target_dirs_handlers(struct service *svc);
void target_dirs_resume(struct target *t);
void target_dirs_release(struct target *t);

#endif
