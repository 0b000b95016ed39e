/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A caller must wait for a sync that begins after its call. So the sync for a block's WRITE begins
 * only when the next block is dirty: a caller finds either that one, or a WRITE whose sync is yet
 * to begin.
 *
 * Each time the block is in another page. A caller holds the lock of a page that is both dirty and
 * being written, so a daemon that repeats the step of its predecessor must not need that page.
 * Writing to the device can block, so a worker thread does it.
 */
#include "fuse/kernel/syncdev.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/process/detached_mount.h"
#include "common/log.h"
#include "common/worker.h"

/* A whole block of the mount needs no read first. LVM ignores a device that is this small. */
enum { BLOCK_BYTES = 512, NR_PAGES = 64, MAX_IO = 64 << 10 };
#define FOR_EVER 1e9

struct syncdev {
	struct syncdev_conf conf;
	struct channel *channel;
	struct worker *worker;
	struct block_write {
		fuse_req_t req;
		size_t size;
	} *writes; /* the unanswered ones, the oldest first */
	size_t nr_writes;
	size_t nr_syncing; /* The sync under way answers the first so many. */
	unsigned nr_dirtying; /* jobs of the worker */
	uint32_t page_dirtied; /* the worker's own copy of kept->latest */
	atomic_bool has_ended;
	int end_status; /* for all WRITEs after that */
	void (*ended)(void *ctx);
};

static const uint8_t zeros[MAX_IO];

static off_t offset_of(uint32_t page)
{
	return (off_t)(page % NR_PAGES) * getpagesize();
}

/* ---- the command ---- */

int syncdev_mount_backing(int fuse_fd)
{
	return detached_mount_fuse(fuse_fd, "rootmode=100000,allow_other,default_permissions", 0);
}

static int make_dirty(int device, uint32_t page)
{
	return pwrite(device, zeros, BLOCK_BYTES, offset_of(page)) < 0 ? -errno : 0;
}

int syncdev_arm(int device)
{
	return make_dirty(device, 0);
}

/* ---- syncs ---- */

static void answer_writes(struct syncdev *dev, size_t nr, int status)
{
	for (size_t i = 0; i < nr; i++) {
		if (status < 0)
			fuse_reply_err(dev->writes[i].req, EIO);
		else
			fuse_reply_write(dev->writes[i].req, dev->writes[i].size);
	}
	dev->nr_writes -= nr;
	if (dev->nr_writes)
		memmove(dev->writes, dev->writes + nr, dev->nr_writes * sizeof(*dev->writes));
	dev->nr_syncing = 0;
}

static void sync_if_due(struct syncdev *dev)
{
	if (!dev->nr_writes || dev->nr_syncing || dev->nr_dirtying)
		return;
	dev->nr_syncing = dev->nr_writes;
	dev->conf.sync(dev->conf.ctx);
	if (dev->nr_syncing > 1)
		dev->conf.hurry(dev->conf.ctx);
}

void syncdev_synced(struct syncdev *dev, int status)
{
	answer_writes(dev, dev->nr_syncing, status);
	sync_if_due(dev);
}

static void on_dirtied(void *arg)
{
	struct syncdev *dev = arg;

	dev->nr_dirtying--;
	sync_if_due(dev);
}

/* Without a dirty block the next caller would not wait at all, so the present one waits for it. */
static void dirty_next(void *arg)
{
	struct syncdev *dev = arg;
	bool has_warned = false;
	int r;

	dev->page_dirtied++;
	while (!dev->has_ended && (r = make_dirty(dev->conf.device, dev->page_dirtied)) < 0) {
		if (!has_warned)
			log_error("mount",
				  "sync(2) waits, because the mount's loop device cannot be "
				  "written (%s): if lsblk shows it as read-only, run blockdev "
				  "--setrw on it",
				  strerror(-r));
		has_warned = true;
		sleep(1);
	}
	worker_back_surely(dev->worker, on_dirtied, dev);
}

static void on_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
		     struct fuse_file_info *fi)
{
	struct syncdev *dev = fuse_req_userdata(req);
	off_t latest = offset_of(dev->conf.kept->latest);
	bool is_again = channel_unique(dev->channel) & CHANNEL_AGAIN;

	(void)ino, (void)buf, (void)fi;
	if (ARRAY_ADD(dev->writes, dev->nr_writes, (struct block_write){ req, size }) < 0)
		_exit(EXIT_FAILURE); /* The next daemon gets the request again. */
	if (dev->has_ended) {
		answer_writes(dev, dev->nr_writes, dev->end_status);
		return;
	}
	if (dev->nr_syncing)
		dev->conf.hurry(dev->conf.ctx);
	/* An earlier daemon may have counted a page that it did not get to. */
	if (is_again || (off <= latest && latest < off + (off_t)size)) {
		dev->conf.kept->latest++;
		dev->nr_dirtying++;
		if (worker_do(dev->worker, dirty_next, dev) < 0)
			_exit(EXIT_FAILURE);
	}
	sync_if_due(dev);
}

/* ---- the backing file ---- */

static void on_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct stat st = { .st_ino = ino, .st_mode = S_IFREG | 0600, .st_nlink = 1 };

	(void)fi;
	st.st_size = (off_t)NR_PAGES * getpagesize();
	fuse_reply_attr(req, &st, FOR_EVER);
}

static void on_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino;
	fi->direct_io = 1;
	fuse_reply_open(req, fi);
}

static void on_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi)
{
	(void)ino, (void)off, (void)fi;
	fuse_reply_buf(req, (const char *)zeros, MIN(size, sizeof(zeros)));
}

/* ---- life ---- */

static void on_flushed(void *arg)
{
	struct syncdev *dev = arg;

	dev->ended(dev->conf.ctx);
}

/* The unmounting writes the dirty block. If it found no server, the kernel would log an error. */
static void flush(void *arg)
{
	struct syncdev *dev = arg;

	fsync(dev->conf.device);
	worker_back_surely(dev->worker, on_flushed, dev);
}

void syncdev_end(struct syncdev *dev, bool is_unmounted, void (*done)(void *ctx))
{
	dev->has_ended = true;
	dev->end_status = is_unmounted ? 0 : -EIO;
	dev->ended = done;
	answer_writes(dev, dev->nr_writes, dev->end_status);
	if (!is_unmounted || worker_do(dev->worker, flush, dev) < 0)
		done(dev->conf.ctx);
}

/* It takes an abort by root to get here while the mount exists, and then no caller waits. */
static void on_gone(void *user)
{
	struct syncdev *dev = user;

	if (dev->conf.device < 0)
		uv_stop(dev->conf.loop);
	else
		log_error("mount",
			  "the backing file of the mount's loop device was aborted, so "
			  "sync(2) no longer reaches the mount: unmount it, and mount it again");
}

int syncdev_new(const struct syncdev_conf *conf, struct syncdev **ret_dev)
{
	static const struct fuse_lowlevel_ops ops = {
		.getattr = on_getattr, .open = on_open, .read = on_read, .write = on_write
	};
	struct syncdev *dev = calloc(1, sizeof(*dev));
	const struct channel_conf channel = { .loop = conf->loop,
					      .fd = conf->fd,
					      .ops = &ops,
					      .max_io = MAX_IO,
					      .user = dev,
					      .gone = on_gone,
					      .init = &conf->kept->init,
					      .pending_fd = conf->pending_fd };
	int r = dev ? worker_new(conf->loop, &dev->worker) : -ENOMEM;

	if (r == 0) {
		dev->conf = *conf;
		dev->page_dirtied = conf->kept->latest;
		dev->has_ended = conf->device < 0;
		r = channel_new(&channel, &dev->channel);
	}
	if (r < 0) {
		syncdev_free(dev);
		return r;
	}
	*ret_dev = dev;
	return 0;
}

void syncdev_free(struct syncdev *dev)
{
	if (!dev)
		return;
	dev->has_ended = true;
	answer_writes(dev, dev->nr_writes, -EIO);
	worker_free(dev->worker);
	channel_free(dev->channel);
	free(dev->writes);
	free(dev);
}
