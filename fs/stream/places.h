/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds a path in the base for the inodes of a delta, because a receiver has other inode numbers.
 */
#ifndef CFS_FS_STREAM_PLACES_H
#define CFS_FS_STREAM_PLACES_H

#include "fs/stream/delta.h"

/* Whether the stream has to name IN, which delta_find() has found. */
bool places_is_needed(const struct delta_inode *in);
/*
 * Gives those a place, and adds the directories above them. A file is searched in the directory
 * where it last got a name. If it is not there, all directories are read, once for all such files.
 */
int places_find(struct delta *d);

#endif
