/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The jobs whose changes this mount has recorded in undo logs (docs/design/undo.md). */
#ifndef CFS_FUSE_UNDO_JOB_H
#define CFS_FUSE_UNDO_JOB_H

#include "cluster/local/pidns.h"
#include "cluster/local/undo_control.h"
#include "fuse/state/request.h"

struct undo_job {
	uint64_t log;
	uint64_t mark; /* 0: there is none yet, so nothing needs a record */
	uint32_t pid;
	struct pidns ns;
	int state_fd;
	bool has_lost; /* Another node has taken over: all its changes are refused. */
	struct undo_job *next;

	/* The filesystems that this mount has registered. */
	size_t nr_parts;
	struct undo_part {
		uint32_t fs;
		uint64_t used, forgotten; /* the marks of the last change and of UNDO_FORGET */
	} parts[UNDO_FILESYSTEMS_MAX];
};

/* Adds the job of a state file, unless the mount has it. -ESRCH: the job is gone. */
int undo_job_load(struct mount *m, uint64_t log);
/* The same for all state files of this node. */
int undo_job_load_all(struct mount *m);
void undo_job_free(struct mount *m, struct undo_job *job);
/* Frees the jobs that have lost and are gone. */
void undo_job_sweep(struct mount *m);

struct undo_job *undo_job_find(const struct mount *m, uint64_t log);
/* *RET_JOB is NULL if the thread is in none. */
int undo_job_of_thread(const struct mount *m, uint32_t thread, struct undo_job **ret_job);

struct undo_part *undo_job_find_part(struct undo_job *job, uint32_t fs);
int undo_job_add_part(struct undo_job *job, const struct fstree *t);

/*
 * A request names its thread, but the write-back of mapped pages does not. Those count as the
 * job's if it has opened the file for reading and writing, until the file is closed on this mount.
 */
struct undo_job *undo_job_of_pages(const struct request *rq, bool *ret_is_uncertain);
/* RQ opens IN for reading and writing, and is not counted in nr_mappable yet. */
void undo_job_note_open(const struct request *rq, struct vnode *in);
/* JOB has IN open in that way. */
void undo_job_adopt(const struct undo_job *job, struct vnode *in);

#endif
