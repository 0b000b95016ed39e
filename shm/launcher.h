/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The part of shared memory that runs in cfsd. It starts cfs-shmd when a process connects to
 * SHM_SOCKET, and hands other members' connections to a segment's manager. It accepts nothing
 * from users itself, because closing a descriptor that a user has sent can block.
 */
#ifndef CFS_SHM_LAUNCHER_H
#define CFS_SHM_LAUNCHER_H

#include <limits.h>

#include "wire/rpc/rpc.h"

enum { SHM_LISTENER_FD = 3 }; /* in cfs-shmd */

struct shm_launcher {
	char program[PATH_MAX];
	int listener; /* -1: this node has no shared memory */
	uv_poll_t poll;
	uv_process_t process;
	uv_timer_t pause;
};

/* A failure is logged, and cfsd runs on. L must live until the loop has ended. */
void shm_launcher_init(struct shm_launcher *l, uv_loop_t *loop, struct rpc *rpc);
/* Segments that are in use keep working. */
void shm_launcher_release(struct shm_launcher *l);

#endif
