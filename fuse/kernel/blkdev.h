/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A mount of the type fuseblk has the number of its block device as st_dev, and only such a mount hears of sync(2) and
 * syncfs(2). Nothing is ever read from the device, so it is an empty loop device, which the kernel detaches with the mount.
 */
#ifndef CFS_FUSE_BLKDEV_H
#define CFS_FUSE_BLKDEV_H

#include <stdbool.h>
#include <sys/types.h>

/* Does a kernel of this RELEASE, as uname(2) gives it, tell them? */
bool blkdev_hears_syncfs(const char *release);
/* Can a mount on such a device show SOURCE in the mount table? */
bool blkdev_can_show(const char *source);
/* A descriptor of a new such device, closed on exec, or -errno. It is needed until the mount is there. */
int blkdev_new(void);
/* The same, with the number DEV, a `loop` of devnum.h. -EBUSY: it is in use. */
int blkdev_new_numbered(dev_t dev);
/* Removes the devices with such numbers that nobody uses, or the kernel would offer them to other programs as free ones. */
void blkdev_remove_unused(void);
/* As mount(2) of the cluster on DEVICE; 0 or -errno. DIR is absolute. */
int blkdev_mount(int device, const char *source, const char *dir, unsigned long flags, const char *options);

#endif
