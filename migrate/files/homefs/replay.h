/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes the job's kernel report home's events. Only a system call can do that, so a thread
 * (replayer.h) makes a call that has the same event. This is the main thread's part: it turns
 * events into steps, and answers the requests that a step causes as if they succeeded. None goes
 * home.
 */
#ifndef CFS_MIGRATE_HOMEFS_REPLAY_H
#define CFS_MIGRATE_HOMEFS_REPLAY_H

#include "migrate/files/homefs/watched.h"
#include "migrate/files/watch/watch_feed.h"

struct fuse_in_header;
struct replay;

/* TABLE is borrowed. 0 or -errno. */
int replay_new(struct homefs *fs, const struct watched_table *table, struct replay **ret_replay);
/* R may be NULL. The filesystem must be unmounted. */
void replay_free(struct replay *r);
/* Queues an event for the watch that has its id in the table. */
void replay_add(struct replay *r, const struct watch_event *e);
/* The bytes in the queue. */
size_t replay_backlog(const struct replay *r);
/* Is there an event that the kernel has not got yet? */
bool replay_is_busy(const struct replay *r);
/* Starts the thread on the queue. */
void replay_work(struct replay *r);
/* False: the request is not the thread's. */
bool replay_answer(struct replay *r, const struct fuse_in_header *in);

#endif
