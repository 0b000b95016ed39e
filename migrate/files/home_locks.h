/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The locks that the home node holds on its files for one job that has moved (lock_mirror.h). */
#ifndef CFS_MIGRATE_HOME_LOCKS_H
#define CFS_MIGRATE_HOME_LOCKS_H

#include "wire/message.h"

/* Each takes a descriptor of cfs-migrated. */
#define HOME_LOCKS_MAX 32

enum home_lock_flags {
	HOME_LOCK_FLOCK = 1 << 0, /* else a record lock */
	HOME_LOCK_EXCLUSIVE = 1 << 1,
};

/* A list; NULL when it is empty. */
struct home_lock;

/*
 * Takes a lock below ROOT with the caller's rights, without waiting. Asking again moves the lock to
 * a file that has replaced the first, or makes it shared or narrower. 0, -EAGAIN if a process of
 * this node has it, -EBUSY if it may be a moved job's, or -errno.
 */
int home_locks_take(struct home_lock **list, int root, const struct msg_home_lock_range_req *req);
void home_locks_drop(struct home_lock **list, uint32_t id);
void home_locks_release(struct home_lock **list);

#endif
