/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An open segment, and the calls to its agent. */
#ifndef CFS_SHM_LIB_HANDLE_H
#define CFS_SHM_LIB_HANDLE_H

#include <pthread.h>
#include <stdatomic.h>

#include "shm/format.h"
#include "shm/lib/cfs-shm.h"
#include "shm/local.h"

struct cfs_shm {
	int file, socket, memfd, uffd; /* negative: not open */
	void *data;
	size_t size;
	bool is_writable; /* false once it is inherited */
	bool is_inherited; /* through fork(2): only cfs_shm_close() works */
	pthread_t receiver;

	pthread_mutex_t lock; /* guards the next three */
	struct pending_call *calls;
	uint64_t last_tag;
	bool is_lost;

	atomic_bool is_at_barrier;
	atomic_uint deaths;
	_Atomic pid_t holders[SHM_MUTEXES]; /* the thread that has locked through this handle */
	struct cfs_shm *prev, *next;
};

/*
 * A call before the receiver runs. It sends FD along, and returns the reply's status. RET_FD gets
 * the descriptor that came with the reply, unless it is NULL.
 */
int shm_handle_exchange(struct cfs_shm *shm, const struct shm_request *request, int fd,
			struct shm_reply *ret_reply, int *ret_fd);
/* Starts the thread that receives replies. If the agent goes, all accesses raise SIGBUS. */
int shm_handle_start_receiver(struct cfs_shm *shm);
/* Any later call. The receiver ends after SHM_OP_DETACH. */
struct shm_reply shm_handle_call(struct cfs_shm *shm, struct shm_request request);

#endif
