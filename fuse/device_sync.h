/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the mount does when the kernel writes the block of its device (fuse/kernel/syncdev.h). */
#ifndef CFS_FUSE_DEVICE_SYNC_H
#define CFS_FUSE_DEVICE_SYNC_H

#include "fuse/kernel/syncdev.h"
#include "fuse/state/mount.h"

struct device_sync;

/* CONF lacks `sync` and `ctx`. Its `device` is taken, even after a failure. 0 or -errno. */
int device_sync_new(struct mount *m, struct syncdev_conf conf, struct device_sync **ret_sync);
/* The mount is gone. DONE gets the mount, once the daemon may exit. */
void device_sync_end(struct device_sync *s, void (*done)(void *mount));
/* Before mount_release(), and after kernel_wait_stop(). NULL is fine. */
void device_sync_free(struct device_sync *s);

#endif
