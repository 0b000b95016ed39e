/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The daemon behind a mount. */
#ifndef CFS_FUSE_SERVE_H
#define CFS_FUSE_SERVE_H

#include "fuse/held.h"
#include "fuse/state/mount.h"

/* CONF lacks the loop, the descriptors and the callbacks. PID_BITS (cluster/local/cpid.h) is for the mount of the processes. PROGRAM is
   what cfs-holder runs as the next daemon. 0 when both are unmounted; -errno: it could not begin. */
int serve(struct mount_conf *conf, const struct held *held, unsigned pid_bits, const char *program);

#endif
