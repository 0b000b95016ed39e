/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The packets between libcfs-shm and cfs-shmd, on a SOCK_SEQPACKET connection:
 *
 *   SHM_OP_OPEN with the segment's file  ->  the reply has the size, and comes with a memfd
 *   SHM_OP_ATTACH with a userfaultfd     ->  after the reply the process may use its mapping
 *   the other operations, several at a time
 *
 * An installed program keeps its library across an upgrade, so only add operations.
 */
#ifndef CFS_SHM_LOCAL_H
#define CFS_SHM_LOCAL_H

#include <stdint.h>

#define SHM_SOCKET "/run/cfs/shm.sock"
#define SHM_MEMFD_SEALS (F_SEAL_GROW | F_SEAL_SEAL)

/* The numbers also travel in the message shm_call. */
enum shm_op {
	SHM_OP_OPEN,
	SHM_OP_ATTACH, /* argument, between nodes: 1 if the process may write */
	SHM_OP_DETACH, /* argument: 1 if the process has died */
	SHM_OP_PUBLISH,
	SHM_OP_LOCK, /* object: the mutex; argument: the thread */
	SHM_OP_TRYLOCK,
	SHM_OP_UNLOCK,
	SHM_OP_BARRIER, /* object: the barrier; argument: the number of processes */
};

struct shm_request {
	uint64_t tag; /* returned in the reply */
	uint64_t address; /* of the mapping */
	uint32_t op, object, argument;
	uint32_t deaths; /* that the process has been told of */
};

struct shm_reply {
	uint64_t tag;
	uint64_t size;
	int32_t status; /* 0 or -errno */
	uint32_t deaths;
};

#endif
