/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Takes the place of common/disk/async_write.c. A simulated thread plays the kernel. */
#include "common/disk/async_write.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/file.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"

struct async_write {
	pthread_t thread;
	int fd, notify, status;
	const void *buf;
	size_t len;
	uint64_t off;
};

/* Every other disk cannot do it. */
int async_write_open(int dir, const char *path)
{
	int fd;

	if (world_between(os_self->w, 0, 1))
		return -EOPNOTSUPP;
	fd = openat(dir, path, O_WRONLY);
	return fd < 0 ? -errno : fd;
}

static void *run_write(void *arg)
{
	struct async_write *w = arg;
	int r = breaks_on(INTENT_UNWRITTEN) ? 0 : file_write_all(w->fd, w->buf, w->len, w->off);

	w->status = !r && fdatasync(w->fd) < 0 ? -errno : r;
	eventfd_write(w->notify, 1);
	return NULL;
}

int async_write_start(int fd, const void *buf, size_t len, uint64_t off, int notify,
		      struct async_write **ret_write)
{
	struct async_write *w = malloc(sizeof(*w));

	assert(w);
	*w = (struct async_write){ 0, fd, notify, -EINPROGRESS, buf, len, off };
	*ret_write = w;
	return -pthread_create(&w->thread, NULL, run_write, w);
}

int async_write_finish(struct async_write *w, bool waits)
{
	int status;

	if (w->status == -EINPROGRESS && !waits)
		return -EINPROGRESS;
	pthread_join(w->thread, NULL);
	status = w->status;
	free(w);
	return status;
}
