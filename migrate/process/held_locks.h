/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The advisory locks that a process holds or waits for through a descriptor, as /proc shows. */
#ifndef CFS_MIGRATE_HELD_LOCKS_H
#define CFS_MIGRATE_HELD_LOCKS_H

#include "migrate/process/held.h"

struct held_lock {
	bool is_flock; /* else a POSIX or OFD lock */
	bool is_exclusive;
	uint64_t start, len; /* len 0: to the end of the file */
	bool is_ofd; /* only from homefs_locks() */
};

/* A result other than 0 ends the walk, and is returned. */
typedef int (*held_lock_fn)(void *ctx, const struct held *fd, const struct held_lock *lock);

/* Without FN, it returns 1 if there is a lock. */
int held_locks(const struct held *fd, held_lock_fn fn, void *ctx);
/* Is FD a directory with a shared flock(2), and no other lock? */
bool held_shares_directory_lock(const struct held *fd);
/* The text of /proc/locks, to be freed; or NULL. Reading it delays the node's other lock calls. */
char *held_locks_load(void);
/* Calls FN for every lock that the text ALL shows on H's file, whoever holds it. */
void held_locks_of_file(const struct held *h, const char *all, held_lock_fn fn, void *ctx);
/* Is a thread of the process blocked in a request for a lock on this descriptor? */
bool held_waits_for_lock(const struct held *fd);

#endif
