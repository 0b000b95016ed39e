/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a userfaultfd is closed, the kernel gives its process zeros for the pages that are still
 * missing. So cfs-pages keeps a copy of each one queued in a socket whose receiving end cfs-job
 * holds. If cfs-pages ends without having finished, the job's processes go on waiting, and cfs-job
 * kills them before it closes the socket.
 */
#ifndef CFS_MIGRATE_GUARD_H
#define CFS_MIGRATE_GUARD_H

#include <stdbool.h>
#include <stddef.h>

#define GUARD_REASON_MAX 256

/* ---- for cfs-pages, which has both ends ---- */

struct guard_queue {
	int sender, receiver;
	size_t nr_queued;
};

/* These return 0 or -errno. */
int guard_pair(struct guard_queue *ret);
int guard_add(struct guard_queue *g, int uffd);
/* Releases the NR oldest descriptors. */
void guard_drop(struct guard_queue *g, size_t nr);
/* The job needs no more pages: releases all. */
void guard_finish(struct guard_queue *g);
/* The job must die, and REASON is for its user. The caller exits next. */
void guard_fail(struct guard_queue *g, const char *reason);

/* ---- for cfs-job, once the sender is closed ---- */

bool guard_has_finished(int receiver);
/* Releases all descriptors, so the job's processes must have been killed. */
void guard_take_reason(int receiver, char ret_reason[GUARD_REASON_MAX]);

#endif
