/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Follows noatime, nodiratime and ro in the mount table, because no daemon hears of a remount. */
#ifndef CFS_FUSE_ATIME_FLAGS_H
#define CFS_FUSE_ATIME_FLAGS_H

#include "fuse/state/mount.h"

struct atime_flags;

/* Keeps `relatime` and `diratime` of m->conf up to date. 0 or -errno. */
int atime_flags_new(struct mount *m, struct atime_flags **ret_flags);
void atime_flags_free(struct atime_flags *f);

#endif
