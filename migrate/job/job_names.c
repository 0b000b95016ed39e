/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_names.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "cluster/local/fuse_handle.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/mounts.h"

enum { COLLECT_MS = 100 };

/* The mounts remove a file that has no lock, unless its name begins with a dot. */
static int make_file(struct job_names *n)
{
	_cleanup_close_ int file = -1;
	char hidden[64], path[64];
	struct stat ns;

	if (stat("/proc/self/ns/pid", &ns) || (mkdir(NAME_REPORTS_DIR, 0700) && errno != EEXIST))
		return -errno;
	snprintf(hidden, sizeof(hidden), NAME_REPORTS_DIR "/.%" PRIu64, (uint64_t)ns.st_ino);
	snprintf(path, sizeof(path), NAME_REPORTS_DIR "/%" PRIu64, (uint64_t)ns.st_ino);
	file = open(hidden, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (file < 0 || flock(file, LOCK_EX | LOCK_NB) || rename(hidden, path))
		return -errno;
	n->file = TAKE_FD(file);
	return 0;
}

int job_names_watch(struct job_names *n, const char *dir)
{
	const int r = n->file < 0 ? make_file(n) : 0;

	getxattr(dir, NAME_REPORTS_XATTR, NULL, 0);
	return r;
}

/* ---- reading ---- */

/* Of one round of reading. Most reports are about the same node as the one before. */
struct opened {
	struct mounts mounts;
	uint64_t dev, node;
	int mount_fd, node_fd;
};

static void open_mount(struct opened *o, uint64_t dev)
{
	cleanup_close_p(&(int){ TAKE_FD(o->mount_fd) });
	o->dev = dev;
	o->node = 0;
	for (const struct mounts_entry *e = o->mounts.v; e < o->mounts.v + o->mounts.nr; e++)
		if (o->mount_fd < 0 && e->dev == dev && !strcmp(e->root, "/"))
			o->mount_fd = open(e->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void open_node(struct opened *o, uint64_t node)
{
	cleanup_close_p(&o->node_fd);
	o->node = node;
	o->node_fd = fuse_handle_open(o->mount_fd, node);
}

int job_names_read(struct job_names *n, bool is_urgent,
		   void (*fn)(void *ctx, const struct name_report *report, int fd), void *ctx)
{
	struct opened o = { .mount_fd = -1, .node_fd = -1 };
	struct name_report report;
	struct stat st;
	int r;

	if (n->file < 0 || (!is_urgent && monotonic_ms() < n->next_ms))
		return 0;
	n->next_ms = monotonic_ms() + COLLECT_MS;
	if (fstat(n->file, &st) || !st.st_nlink)
		return -ENOSPC;
	if (n->taken == st.st_size)
		return 0;
	r = mounts_read(&o.mounts, 0);
	while (!r && n->taken < st.st_size &&
	       pread(n->file, &report, sizeof(report), n->taken) == sizeof(report)) {
		n->taken += (off_t)sizeof(report);
		if (report.dev != o.dev)
			open_mount(&o, report.dev);
		if (report.node != o.node)
			open_node(&o, report.node);
		if (o.node_fd >= 0)
			fn(ctx, &report, o.node_fd);
	}
	fallocate(n->file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, n->taken);
	cleanup_close_p(&o.node_fd);
	cleanup_close_p(&o.mount_fd);
	mounts_release(&o.mounts);
	return r;
}

void job_names_release(struct job_names *n)
{
	cleanup_close_p(&n->file);
}
