/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An agent's use of the segment's file. These calls block for as long as the cluster does. */
#ifndef CFS_SHM_AGENT_FILE_H
#define CFS_SHM_AGENT_FILE_H

#include "shm/core/manager.h"

/* Locks one byte without waiting. 1: it is ours, as it may have been before; 0: it is not. */
int shm_file_lock(int fd, uint32_t byte);
/* Locks a free slot and returns its number. -EUSERS: there is none. */
int shm_file_take_slot(int fd);
/* Finds those of SLOTS whose lock has no holder. The caller's own must not be among them. */
int shm_file_find_dead(int fd, uint64_t slots, uint64_t *ret_dead);
/* For the holder of SHM_MANAGER_LOCK: names NODE in the header, and loads the file into M. */
int shm_file_take_over(int fd, uint64_t size, uint32_t node, struct shm_manager *m);
int shm_file_commit(int fd, uint64_t size, const struct shm_commit *commit);

#endif
