/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The second thread. It drops cached pages, for which the kernel may first send requests to the
 * main thread.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "migrate/files/homefs/fs.h"

struct notice {
	fuse_ino_t ino; /* 0: none */
	off_t off, len; /* len 0: to the end */
	fuse_req_t req;
	atomic_bool *done;
};

struct notifier {
	struct homefs *fs;
	int pipe;
};

static void *run(void *arg)
{
	_cleanup_free_ struct notifier *self = arg;
	struct notice n;

	while (read(self->pipe, &n, sizeof(n)) == sizeof(n)) {
		if (n.ino)
			fuse_lowlevel_notify_inval_inode(self->fs->session, n.ino, n.off, n.len);
		if (n.req)
			fuse_reply_err(n.req, 0);
		if (n.done)
			atomic_store(n.done, true);
	}
	close(self->pipe);
	return NULL;
}

int notify_start(struct homefs *fs)
{
	_cleanup_free_ struct notifier *self = malloc(sizeof(*self));
	int ends[2], r;

	if (!self || pipe2(ends, O_CLOEXEC))
		return -errno;
	*self = (struct notifier){ fs, ends[0] };
	r = pthread_create(&fs->notify_thread, NULL, run, self);
	if (r) {
		close(ends[0]);
		close(ends[1]);
		return -r;
	}
	self = NULL;
	fs->notices = ends[1];
	return 0;
}

void notify_stop(struct homefs *fs)
{
	close(fs->notices);
	pthread_join(fs->notify_thread, NULL);
}

static bool post(const struct homefs *fs, struct notice n)
{
	return write(fs->notices, &n, sizeof(n)) == sizeof(n);
}

void notify_invalidate(struct homefs *fs, const struct node *n, fuse_req_t req)
{
	if (!post(fs, (struct notice){ .ino = (uintptr_t)n, .req = req }) && req)
		fuse_reply_err(req, EIO);
}

void notify_invalidate_range(struct homefs *fs, const struct node *n, uint64_t off, size_t len)
{
	post(fs, (struct notice){ .ino = (uintptr_t)n, .off = (off_t)off, .len = (off_t)len });
}

/* The kernel writes a dirty page before it drops it. */
bool notify_write_back(struct homefs *fs, const struct node *n, atomic_bool *done)
{
	return post(fs, (struct notice){ .ino = (uintptr_t)n, .done = done });
}

void notify_user(const struct homefs *fs, const char *fmt, ...)
{
	_cleanup_close_ int notes = openat(fs->layers, HOMEFS_NOTES,
					   O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	log_warn("home", "the job of cfs-job %d: %s", fs->job, text);
	if (notes >= 0)
		dprintf(notes, "%s\n", text);
}
