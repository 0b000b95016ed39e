/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A mount of the type fuseblk has the number of its block device as st_dev, and hears of sync(2) and syncfs(2) through that
 * device (syncdev.h). It is a loop device, which the kernel detaches when its last user has closed it.
 */
#ifndef CFS_FUSE_BLKDEV_H
#define CFS_FUSE_BLKDEV_H

#include <stdbool.h>
#include <sys/types.h>

/* Can a mount on such a device show SOURCE in the mount table? */
bool blkdev_can_show(const char *source);
/*
 * A descriptor of a new such device on the file BACKING, closed on exec, or -errno. DEV is its number, a `loop` of devnum.h, or 0 for
 * any. -EBUSY: it is in use.
 */
int blkdev_new(int backing, dev_t dev);
/* Removes the devices with such numbers that nobody uses, or the kernel would offer them to other programs as free ones. */
void blkdev_remove_unused(void);
/* As mount(2) of the cluster on DEVICE; 0 or -errno. DIR is absolute. */
int blkdev_mount(int device, const char *source, const char *dir, unsigned long flags, const char *options);

#endif
