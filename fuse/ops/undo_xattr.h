/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Carries out the commands of cluster/local/undo_control.h. */
#ifndef CFS_FUSE_UNDO_XATTR_H
#define CFS_FUSE_UNDO_XATTR_H

#include "fuse/state/mount.h"

/* False: NAME is not such a command, and REQ is still to be answered. */
bool undo_xattr_get(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);

#endif
