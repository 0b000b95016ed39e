/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Holds back the opens after which a moved job may take a lock that its kernel keeps to itself,
 * until the lock mirror has asked the home node (lock_mirror.h). fanotify(7) reports those of the
 * files in the job's /dev/shm. The FUSE server announces those of directories on a socket.
 */
#ifndef CFS_MIGRATE_LOCK_OPENS_H
#define CFS_MIGRATE_LOCK_OPENS_H

#include "migrate/process/held.h"

struct lock_opens {
	int ready; /* readable while an open waits */
	int group, listener;
};

/* FILE has its `link`, `mode` and `ino`. */
typedef void (*lock_opens_fn)(void *ctx, const struct held *file);

/* JOB is the job's cfs-job. The opens go on when the caller ends. 0 or -errno. */
int lock_opens_watch(pid_t job, int layers, struct lock_opens *ret);
/* Calls FN for some of the opens that wait, and lets them go on. */
void lock_opens_serve(const struct lock_opens *o, lock_opens_fn fn, void *ctx);
/* PATH lacks the first slash. Returns a socket that is readable when the open may go on, or -1. */
int lock_opens_announce(int layers, const char *path, uint64_t ino);

#endif
