/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disks/replica_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cfsd/store/data.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/disk/uncached.h"
#include "common/file.h"
#include "common/text_file.h"
#include "fs/inode/inode.h"

enum { STEP_BYTES = 4 << 20, EXTENTS = 64 };

#define WRITE_AND_WAIT \
	(SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER)

/* ---- one file ---- */

struct file_pair {
	struct replica_copy *copy;
	int source, target;
};

/* Returns where it has ended, which is AT if the source has shrunk; or -errno. */
static off_t copy_bytes(const struct file_pair *f, off_t at, off_t end)
{
	char *bytes = f->copy->buffer, *stored = bytes + STEP_BYTES;
	const ssize_t n = pread(f->source, bytes, (size_t)MIN(end - at, STEP_BYTES), at);
	int r;

	if (n <= 0)
		return n ? -errno : at;
	r = f->copy->pace(f->copy->ctx, (uint64_t)n);
	if (!r)
		r = file_write_all(f->target, bytes, (size_t)n, (uint64_t)at);
	if (r < 0)
		return r;
	if (sync_file_range(f->target, at, n, WRITE_AND_WAIT) < 0)
		return -errno;
	uncached_drop(f->target, (uint64_t)at, (uint64_t)n);
	if (pread(f->target, stored, (size_t)n, at) != n || memcmp(bytes, stored, (size_t)n) != 0)
		return -EIO;
	return at + n;
}

static off_t seek_before(int fd, off_t at, int whence, off_t end)
{
	const off_t found = lseek(fd, at, whence);

	return found >= 0 ? MIN(found, end) : errno == ENXIO ? end : -errno;
}

/* Returns where the hole at AT ends, which is AT if there is none; or -errno. */
static off_t copy_hole(const struct file_pair *f, off_t at, off_t end)
{
	const off_t next = seek_before(f->source, at, SEEK_DATA, end);

	if (next > at &&
	    fallocate(f->target, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, next - at) < 0)
		return -errno;
	return next;
}

static int copy_contents(const struct file_pair *f, off_t at, off_t end)
{
	while (at >= 0 && at < end) {
		const off_t data = copy_hole(f, at, end);
		const off_t hole = data < 0 ? data : seek_before(f->source, data, SEEK_HOLE, end);

		for (at = MIN(data, hole); at >= 0 && at < hole;) {
			const off_t next = copy_bytes(f, at, hole);

			if (next == at)
				return 0;
			at = next;
		}
	}
	return (int)MIN(at, 0);
}

static int reserve(const struct file_pair *f, off_t at, off_t end)
{
	int r = 0;

	for (; !r && at < end; at += STEP_BYTES) {
		r = f->copy->pace(f->copy->ctx, 0);
		if (!r && fallocate(f->target, 0, at, MIN(end - at, STEP_BYTES)) < 0)
			return errno == EOPNOTSUPP ? 0 : -errno;
	}
	return r;
}

/* Space that fallocate(2) has promised looks like a hole to lseek(2). */
static int copy_reservations(const struct file_pair *f, off_t at, off_t end)
{
	struct fiemap *map = (void *)f->copy->buffer;
	int r = 0;

	while (!r && at < end) {
		*map = (struct fiemap){ .fm_start = (uint64_t)at,
					.fm_length = (uint64_t)(end - at),
					.fm_extent_count = EXTENTS };
		if (ioctl(f->source, FS_IOC_FIEMAP, map) < 0 || !map->fm_mapped_extents)
			break;
		for (unsigned i = 0; !r && i < map->fm_mapped_extents; i++) {
			const struct fiemap_extent *e = &map->fm_extents[i];
			const off_t next = (off_t)(e->fe_logical + e->fe_length);

			if (e->fe_flags & FIEMAP_EXTENT_UNWRITTEN)
				r = reserve(f, MAX(at, (off_t)e->fe_logical), MIN(next, end));
			at = next;
		}
	}
	return r;
}

static int create(const struct replica_copy *c, const char *path)
{
	char parent[PATH_MAX];

	snprintf(parent, sizeof(parent), "%.*s", (int)(strrchr(path, '/') - path), path);
	if (mkdirat(c->target, parent, 0700) < 0 && errno != EEXIST)
		return -1;
	return openat(c->target, path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
}

static int copy_range(struct replica_copy *c, const char *path, uint64_t from, uint64_t to)
{
	_cleanup_close_ int source = openat(c->source, path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	_cleanup_close_ int target = source < 0 ? -1 : create(c, path);
	const struct file_pair f = { c, source, target };
	struct stat st;
	off_t end;
	int r;

	if (source < 0 && errno == ENOENT)
		return unlinkat(c->target, path, 0) < 0 && errno != ENOENT ? -errno : 0;
	if (target < 0 || fstat(source, &st) < 0 || ftruncate(target, st.st_size) < 0)
		return -errno;
	end = (off_t)MIN(to, (uint64_t)st.st_size);
	r = copy_contents(&f, (off_t)from, end) ?: copy_reservations(&f, (off_t)from, end);
	if (!r && futimens(target, (struct timespec[]){ st.st_atim, st.st_mtim }) < 0)
		return -errno;
	return r;
}

/* ---- directories ---- */

typedef int file_fn(void *ctx, const char *path, const struct stat *st);

/* Calls FN for the files DEPTH levels below PATH. */
/* NOLINTNEXTLINE(misc-no-recursion): two levels at most */
static int each_file(int top, const char *path, unsigned depth, file_fn *fn, void *ctx)
{
	_cleanup_dir_ DIR *dir = dir_from_fd(openat(top, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	const struct dirent *e;
	int r;

	if (!dir)
		return -errno;
	while ((r = file_next_entry(dir, &e)) > 0) {
		const char *below = PATH_JOIN(path, e->d_name);
		struct stat st;

		if (e->d_name[0] == '.')
			continue;
		if (fstatat(top, below, &st, AT_SYMLINK_NOFOLLOW) < 0)
			r = errno == ENOENT ? 0 : -errno;
		else if (depth > 1 && S_ISDIR(st.st_mode))
			r = each_file(top, below, depth - 1, fn, ctx);
		else if (depth == 1 && S_ISREG(st.st_mode))
			r = fn(ctx, below, &st);
		if (r < 0)
			break;
	}
	return r;
}

static int add_size(void *sum, const char *path, const struct stat *st)
{
	(void)path;
	*(uint64_t *)sum += (uint64_t)st->st_blocks * 512;
	return 0;
}

int replica_measure(const char *dir, uint64_t *ret_bytes)
{
	_cleanup_close_ int top = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	*ret_bytes = 0;
	if (top < 0)
		return -errno;
	return each_file(top, "meta", 1, add_size, ret_bytes) ?:
		       each_file(top, "data", 2, add_size, ret_bytes);
}

static int copy_file(void *c, const char *path, const struct stat *st)
{
	(void)st;
	return copy_range(c, path, 0, DATA_TO_END);
}

/* LevelDB only appends to a table, and never uses its name again. */
static int copy_table(void *ctx, const char *path, const struct stat *st)
{
	struct replica_copy *c = ctx;
	struct stat there;

	if (fnmatch("*.ldb", path, 0) != 0)
		return 0;
	if (!fstatat(c->target, path, &there, 0) && there.st_size == st->st_size &&
	    there.st_mtim.tv_sec == st->st_mtim.tv_sec &&
	    there.st_mtim.tv_nsec == st->st_mtim.tv_nsec)
		return 0;
	return copy_file(c, path, st);
}

static int copy_metadata(void *c, const char *path, const struct stat *st)
{
	return fnmatch("*.ldb", path, 0) ? copy_file(c, path, st) : copy_table(c, path, st);
}

static int remove_if_gone(void *ctx, const char *path, const struct stat *st)
{
	struct replica_copy *c = ctx;

	return faccessat(c->source, path, F_OK, 0) ? copy_file(c, path, st) : 0;
}

static int copy_change(void *c, uint64_t ino, uint64_t from, uint64_t to)
{
	char name[DATA_PATH_LEN];

	data_file_path(ino, name);
	return copy_range(c, PATH_JOIN("data", name), from, to);
}

/* ---- the steps ---- */

int replica_copy_begin(struct replica_copy *c, const char *source, const char *target)
{
	c->target = -1;
	c->buffer = malloc(2 * (size_t)STEP_BYTES);
	c->source = c->buffer ? open(source, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	if (c->source < 0 || mkdir(target, 0700) < 0)
		return -errno;
	c->target = open(target, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (c->target < 0 || mkdirat(c->target, "data", 0700) || mkdirat(c->target, "meta", 0700))
		return -errno;
	return 0;
}

int replica_copy_all(struct replica_copy *c)
{
	return each_file(c->source, "data", 2, copy_file, c);
}

int replica_copy_changes(struct replica_copy *c, bool is_closed)
{
	int r = data_changes_take(c->changes, copy_change, c);

	/* The intent log is written past the record of changes. */
	if (!r && is_closed)
		r = copy_change(c, INODE_ROOT, 0, DATA_TO_END);
	if (!r)
		r = each_file(c->target, "meta", 1, remove_if_gone, c);
	if (!r)
		r = each_file(c->source, "meta", 1, is_closed ? copy_metadata : copy_table, c);
	return r ?: syncfs(c->target) < 0 ? -errno : 0;
}

void replica_copy_end(struct replica_copy *c)
{
	cleanup_close_p(&c->source);
	cleanup_close_p(&c->target);
	free(c->buffer);
}
