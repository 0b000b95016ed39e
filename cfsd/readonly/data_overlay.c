/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/readonly/data_overlay.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/hash.h"

/* What replaces the bytes from OFF up to END. */
struct patch {
	uint64_t off, end;
	bool is_zero; /* it has no bytes */
	struct patch *prev, *next;
	uint8_t bytes[];
};

struct changed_file {
	uint64_t ino, length;
	struct patch *patches; /* the oldest first */
	UT_hash_handle hh;
};

struct overlay {
	struct data data;
	int dir;
	struct changed_file *changed;
	uint64_t open_ino; /* of `fd`: files are read one after the other */
	int fd;
};

/* A borrowed descriptor, or -errno. */
static int open_file(struct overlay *o, uint64_t ino)
{
	char path[32];

	if (o->fd >= 0 && o->open_ino == ino)
		return o->fd;
	if (o->dir < 0)
		return -ENOENT;
	if (o->fd >= 0)
		close(o->fd);
	snprintf(path, sizeof(path), "%02x/%016" PRIx64, (unsigned)(ino & 0xff), ino);
	o->open_ino = ino;
	o->fd = openat(o->dir, path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	return o->fd < 0 ? -errno : o->fd;
}

static struct changed_file *find_changed(const struct overlay *o, uint64_t ino)
{
	return HASH_LOOKUP(o->changed, ino, ino);
}

/* ---- reading ---- */

static int overlay_length(struct data *d, uint64_t ino, uint64_t *ret_length)
{
	struct overlay *o = (struct overlay *)d;
	const struct changed_file *f = find_changed(o, ino);
	off_t end;
	int fd;

	if (f) {
		*ret_length = f->length;
		return 0;
	}
	fd = open_file(o, ino);
	if (fd < 0 && fd != -ENOENT)
		return fd;
	end = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
	if (end < 0)
		return -errno;
	*ret_length = (uint64_t)end;
	return 0;
}

static ssize_t read_disk(struct overlay *o, uint64_t ino, uint8_t *buf, size_t len, uint64_t off)
{
	int fd = open_file(o, ino);
	size_t done = 0;

	if (fd < 0)
		return fd == -ENOENT ? 0 : fd;
	while (done < len) {
		ssize_t n = pread(fd, buf + done, len - done, (off_t)(off + done));

		if (n < 0)
			return -errno;
		if (!n)
			break;
		done += (size_t)n;
	}
	return (ssize_t)done;
}

static ssize_t overlay_read(struct data *d, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	struct overlay *o = (struct overlay *)d;
	const struct changed_file *f = find_changed(o, ino);
	uint8_t *bytes = buf;
	ssize_t n = read_disk(o, ino, bytes, len, off);
	const struct patch *p;

	if (n < 0 || !f)
		return n;
	memset(bytes + n, 0, len - (size_t)n);
	DL_FOREACH(f->patches, p) {
		uint64_t from = MAX(off, p->off), to = MIN(off + len, p->end);

		if (from < to && p->is_zero)
			memset(bytes + (from - off), 0, to - from);
		else if (from < to)
			memcpy(bytes + (from - off), p->bytes + (from - p->off), to - from);
	}
	return off < f->length ? (ssize_t)MIN(len, f->length - off) : 0;
}

/* All of a changed file counts as data. */
static int overlay_seek(struct data *d, uint64_t ino, uint64_t off, bool hole, uint64_t *ret_off)
{
	struct overlay *o = (struct overlay *)d;
	const struct changed_file *f = find_changed(o, ino);
	off_t found;
	int fd;

	if (f) {
		if (off >= f->length)
			return -ENXIO;
		*ret_off = hole ? f->length : off;
		return 0;
	}
	fd = open_file(o, ino);
	if (fd < 0)
		return fd == -ENOENT ? -ENXIO : fd;
	found = lseek(fd, (off_t)off, hole ? SEEK_HOLE : SEEK_DATA);
	if (found < 0)
		return -errno;
	*ret_off = (uint64_t)found;
	return 0;
}

/* ---- changes ---- */

/* BYTES NULL: zeros. The file becomes at least MIN_LENGTH bytes long. */
static int add_patch(struct data *d, uint64_t ino, uint64_t off, uint64_t end, const void *bytes,
		     uint64_t min_length)
{
	struct overlay *o = (struct overlay *)d;
	struct changed_file *f;
	size_t len = bytes ? end - off : 0;
	uint64_t length = 0;
	struct patch *p;
	int r = overlay_length(d, ino, &length);

	if (r < 0)
		return r;
	f = HASH_LOOKUP_OR_ADD(o->changed, ino, ino);
	if (!f)
		return -ENOMEM;
	f->length = MAX(length, min_length);
	p = malloc(sizeof(*p) + len);
	if (!p)
		return -ENOMEM;
	*p = (struct patch){ .off = off, .end = end, .is_zero = !bytes };
	if (bytes)
		memcpy(p->bytes, bytes, len);
	DL_APPEND(f->patches, p);
	return 0;
}

static int overlay_write(struct data *d, uint64_t ino, const void *buf, size_t len, uint64_t off)
{
	return add_patch(d, ino, off, off + len, buf, off + len);
}

static int overlay_punch(struct data *d, uint64_t ino, uint64_t off, uint64_t len)
{
	return add_patch(d, ino, off, off + len, NULL, 0);
}

static int overlay_reserve(struct data *d, uint64_t ino, uint64_t off, uint64_t len)
{
	return add_patch(d, ino, off, off, NULL, off + len);
}

static int overlay_truncate(struct data *d, uint64_t ino, uint64_t size)
{
	int r = add_patch(d, ino, size, UINT64_MAX, NULL, 0);

	if (!r)
		find_changed((struct overlay *)d, ino)->length = size;
	return r;
}

static int overlay_remove(struct data *d, uint64_t ino)
{
	return overlay_truncate(d, ino, 0);
}

static int overlay_sync(struct data *d, uint64_t ino)
{
	(void)d, (void)ino;
	return 0;
}

/* ---- beginning and end ---- */

static void overlay_close(struct data *d)
{
	struct overlay *o = (struct overlay *)d;
	struct patch *p, *next;

	for (struct changed_file *f = o->changed; f; f = f->hh.next)
		DL_FOREACH_SAFE(f->patches, p, next)
			free(p);
	HASH_FREE_ALL(o->changed);
	if (o->fd >= 0)
		close(o->fd);
	if (o->dir >= 0)
		close(o->dir);
	free(o);
}

int data_overlay_open(const char *dir, struct data **ret_data)
{
	static const struct data_ops ops = {
		.read = overlay_read,
		.seek = overlay_seek,
		.length = overlay_length,
		.write = overlay_write,
		.truncate = overlay_truncate,
		.punch = overlay_punch,
		.reserve = overlay_reserve,
		.remove = overlay_remove,
		.sync = overlay_sync,
		.close = overlay_close,
	};
	_cleanup_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct overlay *o;

	if (fd < 0 && errno != ENOENT)
		return -errno;
	o = calloc(1, sizeof(*o));
	if (!o)
		return -ENOMEM;
	o->data.ops = &ops;
	o->dir = TAKE_FD(fd);
	o->fd = -1;
	*ret_data = &o->data;
	return 0;
}
