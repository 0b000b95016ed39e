/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Gives the job's inotify watches the events of the home node (docs/design/local-files.md).
 *
 *   watch_scanner.c -> watching.c ~ the wire ~ watch_feed.c
 *                          `-> replay.c <-> replayer.c -> the kernel -> the job
 */
#ifndef CFS_MIGRATE_HOMEFS_WATCHING_H
#define CFS_MIGRATE_HOMEFS_WATCHING_H

#include "migrate/files/homefs/fs.h"

/* 0 or -errno. watching_stop() follows in either case. */
int watching_start(struct homefs *fs);
void watching_stop(struct homefs *fs);
/* The job's move is over: takes up the feed that it has prepared. */
void watching_resume(struct homefs *fs);
/* Returns how long the loop may sleep, in ms. */
int watching_work(struct homefs *fs);
/* Sees each request of the kernel first. True: it was part of a replay, and is answered. */
bool watching_handle(struct homefs *fs, const struct fuse_buf *buf);
/* The current request has looked up N, perhaps in order to watch it. */
void watching_note_lookup(struct homefs *fs, struct node *n);
/* A poll has found that N was modified at home. */
void watching_note_change(struct homefs *fs, const struct node *n);
/* Answers HOMEFS_IOCTL_NEXT_FEED. 0 or -errno. */
int watching_hand_over(struct homefs *fs, const struct homefs_offer *offer);
/* Replies to HOMEFS_IOCTL_WATCHED. */
void watching_tell_path(fuse_req_t req, const void *in, size_t in_size);

#endif
