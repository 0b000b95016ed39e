/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tags each change of a paired job with its undo log, or refuses it. The primary makes the records.
 */
#ifndef CFS_FUSE_UNDO_TAG_H
#define CFS_FUSE_UNDO_TAG_H

#include "fuse/state/mount.h"

/* Before the first request: continues the logs of this node. 0 or -errno. */
int undo_tag_start(struct mount *m);

#endif
