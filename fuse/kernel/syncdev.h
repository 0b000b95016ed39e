/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How a mount hears of sync(2) and syncfs(2). Both calls write the dirty pages of the mount's block
 * device, and wait for them. The device is a loop device (blkdev.h) whose backing file is a FUSE
 * mount of its own, which is served here. One block is always dirty, and its WRITE is answered when
 * the mount's changes are durable. The kernel's flusher writes that block too, every 30 s or less.
 */
#ifndef CFS_FUSE_SYNCDEV_H
#define CFS_FUSE_SYNCDEV_H

#include "fuse/kernel/channel.h"

struct syncdev;

/* It outlives the daemon, and is zero at first. */
struct syncdev_kept {
	struct channel_init init;
	uint32_t latest; /* the page that was made dirty last */
	bool loss_mark_is_due; /* for fuse/ops/loss_mark.h */
};

struct syncdev_conf {
	uv_loop_t *loop;
	int fd; /* /dev/fuse of the backing file; as in struct channel_conf */
	int pending_fd; /* the same */
	int device; /* the loop device, borrowed; -1 until there is a mount on it */
	struct syncdev_kept *kept;
	/* Shall make all changes so far durable, and then call syncdev_synced(). One at a time. */
	void (*sync)(void *ctx);
	void (*hurry)(void *ctx); /* More than one WRITE is unanswered. */
	void *ctx;
};

/* Mounts a backing file nowhere. Returns a descriptor of its path, or -errno. */
int syncdev_mount_backing(int fuse_fd);
/* Makes the first block dirty. Mounting on DEVICE would have written it. 0 or -errno. */
int syncdev_arm(int device);

/* Begins to serve the backing file, or goes on. 0 or -errno. */
int syncdev_new(const struct syncdev_conf *conf, struct syncdev **ret_dev);
/* NULL is fine. The memory goes when the loop has run. */
void syncdev_free(struct syncdev *dev);
/* With an error STATUS, the next syncfs(2) to return fails with EIO. */
void syncdev_synced(struct syncdev *dev, int status);
/*
 * The mount is gone, so nobody waits for its changes any more. Calls DONE when the device needs no
 * server. Unless IS_UNMOUNTED the connection was aborted, and callers of syncfs(2) get EIO.
 */
void syncdev_end(struct syncdev *dev, bool is_unmounted, void (*done)(void *ctx));

#endif
