/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * System V shared memory segments that a tree has attached. They move with it if no other process
 * uses them (plan_ipc.c). WHERE is a process in the IPC namespace that is meant.
 */
#ifndef CFS_MIGRATE_SEGMENT_H
#define CFS_MIGRATE_SEGMENT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/shm.h>

#include "migrate/process/tree.h"

#define SEGMENTS_MAX 64u

struct segment {
	int id;
	struct shmid_ds ds;
	unsigned nr_mappings; /* in the tree; the kernel counts each as an attachment */
	pid_t pid; /* this process has a mapping from START to END */
	uint64_t start, end;
};

struct segments {
	size_t nr;
	struct segment v[SEGMENTS_MAX];
};

/* Is this the name that a mapping of a segment has? */
bool segment_is_name(const char *link);
bool segment_is_attached_by(pid_t pid, int id);
/* 0, -E2BIG: more than SEGMENTS_MAX, or another -errno. */
int segments_of(const struct tree *tree, struct segments *ret_segments);
const struct segment *segments_find(const struct segments *all, int id);
/* A descriptor of the contents of one that segments_of() has found, or -errno. */
int segment_open(const struct segment *seg);

/* These go by `id`, and the size and permissions in `ds`. */

/* In the caller's namespace: 0, -EEXIST: another segment has the key, -EADDRINUSE: or the id. */
int segment_check_free(const struct segment *seg);
/* Returns a descriptor of the empty contents, an error of segment_check_free(), or -errno. */
int segment_create(pid_t where, const struct segment *seg);
/* When the tree has attached it: locks it, or marks it for removal, if it was so. 0 or -errno. */
int segment_finish(pid_t where, const struct segment *seg);
void segment_remove(pid_t where, const struct segment *seg);

#endif
