/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cluster/events. Unlike the other files it is a stream: a read returns the next lines, or 0 if
 * there are none yet, and poll(2) waits for more.
 */
#ifndef CFS_PROCFS_EVENTS_FILE_H
#define CFS_PROCFS_EVENTS_FILE_H

#include "procfs-cluster/mount/show.h"

/* Sets fs->events. Returns 0 or -ENOMEM. */
int events_file_new(struct procfs *fs);
/* Adds poll to OPS, and wraps open, read and release. Other files are served as before. */
void events_file_attach(struct events_file *ef, struct fuse_lowlevel_ops *ops);
/* After remote_free(). NULL is fine. */
void events_file_free(struct events_file *ef);

#endif
