/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/device.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "common/unix.h"
#include "fuse/kernel/blkdev.h"
#include "fuse/kernel/syncdev.h"

/* It writes the outcome of its start to READY. If the command is killed, it ends with the file. */
static _Noreturn void serve_backing(const struct held *held, struct syncdev_kept *kept, int ready)
{
	uv_loop_t loop;
	const struct syncdev_conf conf = { .loop = &loop,
					   .fd = held->fds[HELD_BACKING],
					   .pending_fd = held->fds[HELD_BACKING_PENDING],
					   .device = -1,
					   .kept = kept };
	struct syncdev *dev;
	int r;

	r = uv_loop_init(&loop) ?: syncdev_new(&conf, &dev);
	if (write(ready, &r, sizeof(r)) > 0 && r == 0)
		uv_run(&loop, UV_RUN_DEFAULT);
	_exit(0);
}

static int start_server(struct device *d, const struct held *held, struct syncdev_kept *kept,
			int path)
{
	int ready[2], r;

	if (pipe2(ready, O_CLOEXEC) < 0)
		return -errno;
	d->server = fork();
	if (d->server == 0) {
		close(path);
		serve_backing(held, kept, ready[1]);
	}
	r = d->server < 0 ? -errno : 0;
	close(ready[1]);
	if (r == 0 && read(ready[0], &r, sizeof(r)) != sizeof(r)) {
		waitpid(d->server, &d->server_status, 0);
		d->server = 0;
		r = -ECHILD;
	}
	close(ready[0]);
	return r;
}

static int attach_backing(struct device *d, int path, dev_t number)
{
	_cleanup_close_ int backing = open(FD_PATH(path), O_RDWR | O_CLOEXEC);
	struct stat st;

	/* Linux 6.1 takes the device's size from the inode, without asking for it. */
	if (backing < 0 || fstat(backing, &st) < 0)
		return -errno;
	blkdev_remove_unused();
	d->fd = blkdev_new(backing, number);
	d->number_error = d->fd < 0 ? d->fd : 0;
	if (d->fd < 0)
		d->fd = blkdev_new(backing, 0);
	return d->fd < 0 ? d->fd : 0;
}

/*
 * Closing the device can wait for its backing file. An exiting process releases a descriptor in a
 * socket's queue after all of its own, so /dev/fuse is closed by then, and the wait ends.
 */
static int put_into_socket(int device)
{
	int ends[2], r;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
		return -errno;
	r = unix_send_fds(ends[1], "", 1, &device, 1);
	close(ends[1]);
	if (r < 0)
		close(ends[0]);
	return r < 0 ? r : ends[0];
}

int device_of(const struct held *held)
{
	char byte;
	int device;
	ssize_t n = unix_recv_fds(held->fds[HELD_DEVICE], &byte, 1, MSG_PEEK, &device, 1);

	return n < 0 ? (int)n : device < 0 ? -EMFILE : device;
}

int device_init(struct device *d, dev_t number, struct held *held, struct kept *kept)
{
	struct syncdev_kept *state = kept_add(kept, KEPT_SYNCDEV, KEPT_NO_FS);
	_cleanup_close_ int path = -1;
	int *fds = held->fds, r;

	*d = (struct device){ .fd = -1 };
	if (!state)
		return -ENOMEM;
	fds[HELD_BACKING_PENDING] = memfd_create("cfs-pending", MFD_CLOEXEC);
	if (fds[HELD_BACKING_PENDING] >= 0)
		fds[HELD_BACKING] = open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK);
	path = fds[HELD_BACKING] < 0 ? -errno : syncdev_mount_backing(fds[HELD_BACKING]);
	if (path < 0)
		return path;
	r = start_server(d, held, state, path) ?: attach_backing(d, path, number);
	if (r == 0)
		r = fds[HELD_DEVICE] = put_into_socket(d->fd);
	return r < 0 ? r : 0;
}

void device_release(struct device *d)
{
	if (d->fd >= 0)
		close(d->fd);
	if (d->server > 0 && kill(d->server, SIGKILL) == 0)
		waitpid(d->server, NULL, 0);
	*d = (struct device){ .fd = -1 };
}
