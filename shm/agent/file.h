/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An agent's use of the segment's file. These calls block for as long as the cluster does. */
#ifndef CFS_SHM_AGENT_FILE_H
#define CFS_SHM_AGENT_FILE_H

#include "shm/core/manager.h"

/* The error for a file that was truncated or overwritten while in use. */
#define SHM_OVERWRITTEN (-EREMCHG)

struct shm_file {
	int fd; /* holds the locks */
	uint64_t inode, size; /* `size` is that of the memory */
	struct shm_stamp stamp; /* in the manager: as it last wrote it */
};

/* Locks one byte without waiting. 1: it is ours, as it may have been before; 0: it is not. */
int shm_file_lock(int fd, uint32_t byte);
/* Locks a free slot and returns its number. -EUSERS: there is none. */
int shm_file_take_slot(int fd);
/* Finds those of SLOTS whose lock has no holder. The caller's own must not be among them. */
int shm_file_find_dead(int fd, uint64_t slots, uint64_t *ret_dead);
/* Checks that the file still contains the commit with that NUMBER; 0: none is known. */
int shm_file_check(const struct shm_file *f, uint64_t number, struct shm_header *ret_header);
/* For the holder of SHM_MANAGER_LOCK: checks likewise, names NODE in the header, and loads M. */
int shm_file_take_over(struct shm_file *f, uint64_t number, uint32_t node, struct shm_manager *m);
/* Even an empty commit checks that the earlier ones are still in the file. */
int shm_file_commit(struct shm_file *f, const struct shm_commit *commit);

#endif
