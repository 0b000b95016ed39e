/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Chooses the device number of a mount that has no block device. The kernel gives it the lowest
 * free number of major 0 (get_anon_bdev() in fs/super.c). So empty filesystems, which are mounted
 * nowhere, take all lower numbers for the moment.
 */
#ifndef CFS_FUSE_ANONDEV_H
#define CFS_FUSE_ANONDEV_H

#include <stddef.h>
#include <sys/types.h>

struct anondev {
	int lock;
	int *fillers; /* descriptors, each of which keeps one number in use */
	size_t nr;
};

/*
 * Makes DEV the lowest free number. Other programs' mounts can still interfere, so check the
 * result. 0, -EBUSY if DEV is in use, or another -errno. Release A in any case, after the mount.
 */
int anondev_init(struct anondev *a, dev_t dev, const char *lock_path);
void anondev_release(struct anondev *a);

#endif
