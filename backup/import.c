/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This runs as root, in directories that users may own. So it walks paths one name at a time,
 * follows no symbolic link, and changes files only through descriptors.
 */
#include "backup/import.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <utlist.h>

#include "backup/import_attrs.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"

enum { PIECE = 1 << 20, HOLE_UNIT = 4096, USTAR_NAME_MAX = 100 };

/* What waits for the end: a directory's attributes, and flags, which would forbid hard links. */
struct deferred {
	struct pax_entry e;
	bool keeps_attributes; /* it is the top of another archive */
	struct deferred *prev, *next;
};

struct import {
	struct pax_reader reader;
	struct import_result result;
	bool is_dry_run;
	int top;
	char *dir_path; /* of the last entry's directory, */
	int dir; /* which is open */
	struct deferred *deferred;
	struct deferred *suspect; /* the last entry, if it is a junction unless it has entries */
	char buf[PIECE];
};

static void fail(struct import *im, const struct pax_entry *e, const char *action, int err)
{
	im->result.nr_failures += import_failed(e, action, err);
}

/* ---- paths ---- */

/* Removes empty names and ".", in place: the top is "". False if PATH contains "..". */
static bool normalize(char *path)
{
	bool stays_inside = true;
	char *to = path;

	for (const char *p = path + strspn(path, "/"); *p; p += strspn(p, "/")) {
		const size_t len = strcspn(p, "/");

		stays_inside &= len != 2 || memcmp(p, "..", 2) != 0;
		if (len != 1 || *p != '.') {
			if (to != path)
				*to++ = '/';
			memmove(to, p, len);
			to += len;
		}
		p += len;
	}
	*to = '\0';
	return stays_inside;
}

static const char *name_of(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? slash + 1 : *path ? path : ".";
}

static size_t dir_len_of(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? (size_t)(slash - path) : 0;
}

static int open_name(int dir, const char *name, int flags)
{
	const int fd = openat(dir, name, flags | O_PATH | O_NOFOLLOW | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

/* Opens the directory that holds PATH. MAKES: a damaged archive can lack a directory's entry. */
static int open_dir_of(int top, const char *path, bool makes)
{
	_cleanup_free_ char *copy = strndup(path, dir_len_of(path));
	int dir = copy ? open_name(top, ".", O_DIRECTORY) : -ENOMEM;

	for (char *rest = copy; dir >= 0 && rest && *rest;) {
		const char *name = strsep(&rest, "/");
		int next = open_name(dir, name, O_DIRECTORY);

		if (next == -ENOENT && makes)
			next = mkdirat(dir, name, 0700) ? -errno :
							  open_name(dir, name, O_DIRECTORY);
		close(dir);
		dir = next;
	}
	return dir;
}

/* Makes im->dir the directory that holds PATH. 0 or -errno. */
static int enter_dir_of(struct import *im, const char *path)
{
	const size_t len = dir_len_of(path);

	if (im->dir_path && strlen(im->dir_path) == len && !memcmp(im->dir_path, path, len))
		return 0;
	cleanup_close_p(&im->dir);
	free(im->dir_path);
	im->dir = open_dir_of(im->top, path, !im->is_dry_run);
	im->dir_path = im->dir < 0 ? NULL : strndup(path, len);
	return MIN(im->dir, 0);
}

/* ---- what is there already ---- */

/* OLD gives way to E. The archive is no substitute for a newer file, so that is always named. */
static void note_replaced(struct import *im, const struct pax_entry *e, const struct stat *old)
{
	const bool is_newer = old->st_mtime > e->mtime.tv_sec;

	if (S_ISDIR(old->st_mode))
		return;
	im->result.nr_replaced++;
	im->result.nr_newer += is_newer;
	if (im->is_dry_run)
		printf("would replace %s./%s\n", is_newer ? "the newer file " : "",
		       ESCAPED_PATH(e->path));
	else if (is_newer)
		print_error("cfs import: replaced the newer file ./%s\n", ESCAPED_PATH(e->path));
}

static int preview_entry(struct import *im, const struct pax_entry *e)
{
	const int r = enter_dir_of(im, e->path);
	struct stat st;

	if (r < 0)
		return r == -ENOENT || r == -ENOTDIR ? 0 : r;
	if (fstatat(im->dir, name_of(e->path), &st, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == ENOENT ? 0 : -errno;
	note_replaced(im, e, &st);
	return 0;
}

/* Removes what is in E's way. Returns 1 if it is a directory that can stay, else 0 or -errno. */
static int make_way(struct import *im, struct pax_entry *e)
{
	const char *name = name_of(e->path);
	_cleanup_close_ int old = open_name(im->dir, name, 0);
	struct stat st;
	int flags, r;

	if (old < 0)
		return old == -ENOENT ? 0 : old;
	if (fstat(old, &st) < 0)
		return -errno;
	flags = import_swap_flags(old, 0);
	if (flags < 0)
		return flags;
	if (!e->has_flags && !e->is_hard_link && (st.st_mode & S_IFMT) == (e->mode & S_IFMT))
		e->flags = (uint32_t)flags;
	if (S_ISDIR(st.st_mode) && S_ISDIR(e->mode)) {
		if (e->is_junction)
			e->flags = (uint32_t)flags;
		return 1;
	}
	r = unlinkat(im->dir, name, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0) < 0 ? -errno : 0;
	if (!r)
		note_replaced(im, e, &st);
	/* Its other names stay protected. */
	if (flags && (r < 0 || st.st_nlink > 1))
		import_swap_flags(old, (uint32_t)flags);
	return r;
}

/* Takes E's contents. */
static struct deferred *defer(struct import *im, struct pax_entry *e)
{
	struct deferred *d = calloc(1, sizeof(*d));

	if (!d) {
		fail(im, e, "set its attributes", -ENOMEM);
		return NULL;
	}
	d->e = *e;
	*e = (struct pax_entry){ 0 };
	DL_APPEND(im->deferred, d);
	return d;
}

/* Release 0.2.0 wrote a junction unmarked, as an empty directory of root with the mode 555. */
static bool may_be_old_junction(const struct import *im, const struct pax_entry *e)
{
	return im->reader.is_libarchive && *e->path && (e->mode & 0777) == 0555 && !e->uid &&
	       !e->nr_xattrs;
}

static void settle_suspect(struct import *im, const char *next_path)
{
	struct deferred *d = TAKE_PTR(im->suspect);

	if (d && !strncmp(next_path, d->e.path, strlen(d->e.path)) &&
	    next_path[strlen(d->e.path)] == '/')
		d->keeps_attributes = false;
}

/* ---- making entries ---- */

static int make_directory(struct import *im, struct pax_entry *e, bool exists)
{
	const bool is_suspect = exists && may_be_old_junction(im, e);
	struct deferred *d;

	if (!exists && mkdirat(im->dir, name_of(e->path), 0700) < 0)
		return -errno;
	d = defer(im, e);
	if (d)
		d->keeps_attributes = is_suspect || (exists && d->e.is_junction);
	im->suspect = is_suspect ? d : NULL;
	return 0;
}

static int write_unless_zeros(int fd, const char *buf, size_t len, uint64_t off)
{
	static const char zeros[HOLE_UNIT];
	int r = 0;

	for (size_t at = 0; !r && at < len; at += HOLE_UNIT) {
		const size_t n = MIN(len - at, HOLE_UNIT);

		if (memcmp(buf + at, zeros, n) != 0)
			r = file_write_all(fd, buf + at, n, off + at);
	}
	return r;
}

static int write_contents(struct import *im, const struct pax_entry *e, int fd)
{
	/* Release 0.2.0 stored the holes of a file with a long path as zeros. */
	const bool finds_holes = im->reader.is_libarchive && pax_data_size(e) == e->size &&
				 strlen("./") + strlen(e->path) >= USTAR_NAME_MAX;
	int r = 0;

	for (size_t i = 0; i < e->nr_extents; i++) {
		const struct pax_extent *x = &e->extents[i];

		for (uint64_t off = x->off; !r && off < x->end; off += PIECE) {
			const size_t len = (size_t)MIN(x->end - off, PIECE);

			r = pax_read_bytes(&im->reader, im->buf, len);
			if (!r && finds_holes)
				r = write_unless_zeros(fd, im->buf, len, off);
			else if (!r)
				r = file_write_all(fd, im->buf, len, off);
			im->result.nr_bytes += r ? 0 : len;
		}
	}
	if (!r && (finds_holes || pax_data_size(e) < e->size) && ftruncate(fd, (off_t)e->size) < 0)
		r = -errno;
	return r;
}

static int write_file(struct import *im, const struct pax_entry *e, const char *name)
{
	const int fd = openat(im->dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	int r;

	if (fd < 0)
		return -errno;
	r = write_contents(im, e, fd);
	if (!r)
		im->result.nr_failures += import_set_attributes(fd, e);
	if (close(fd) < 0 && !r)
		r = -errno;
	return r;
}

static int make_special(struct import *im, const struct pax_entry *e, const char *name)
{
	_cleanup_close_ int fd = -1;
	struct stat st;

	if (S_ISLNK(e->mode) ? symlinkat(e->link, im->dir, name) :
			       mknodat(im->dir, name, e->mode & S_IFMT, e->rdev))
		return -errno;
	fd = open_name(im->dir, name, 0);
	if (fd < 0)
		return fd;
	if (fstat(fd, &st) < 0)
		return -errno;
	/* Somebody has put another file in its place. */
	if ((st.st_mode & S_IFMT) != (e->mode & S_IFMT) || st.st_nlink != 1)
		return -EEXIST;
	im->result.nr_failures += import_set_attributes(fd, e);
	return 0;
}

static int make_hard_link(const struct import *im, const struct pax_entry *e, const char *name)
{
	_cleanup_close_ int dir = open_dir_of(im->top, e->link, false);

	if (dir < 0)
		return dir;
	return linkat(dir, name_of(e->link), im->dir, name, 0) < 0 ? -errno : 0;
}

/* Anything but a directory. */
static int make_named(struct import *im, const struct pax_entry *e, const char *name)
{
	if (e->is_hard_link)
		return make_hard_link(im, e, name);
	return S_ISREG(e->mode) ? write_file(im, e, name) : make_special(im, e, name);
}

/* The old entry stays until the new one is complete: the archive may end, or the disk be full. */
static int replace(struct import *im, struct pax_entry *e)
{
	char name[32];
	int r;

	snprintf(name, sizeof(name), ".cfs-import.%ld", (long)getpid());
	r = make_named(im, e, name);
	if (r == -EEXIST)
		return r;
	if (!r)
		r = make_way(im, e);
	if (!r && renameat(im->dir, name, im->dir, name_of(e->path)) < 0)
		r = -errno;
	if (r < 0)
		unlinkat(im->dir, name, 0);
	return r;
}

static int make_or_replace(struct import *im, struct pax_entry *e)
{
	int r = make_named(im, e, name_of(e->path));

	if (r == -EEXIST)
		r = replace(im, e);
	if (!r && e->flags && !e->is_hard_link && S_ISREG(e->mode))
		defer(im, e);
	return r;
}

static int make_entry(struct import *im, struct pax_entry *e)
{
	int r;

	/* tar writes such a link for a file that it was given twice. */
	if (e->is_hard_link && !strcmp(e->link, e->path))
		return 0;
	if (im->is_dry_run)
		return preview_entry(im, e);
	r = enter_dir_of(im, e->path);
	if (!r && (e->is_hard_link || !S_ISDIR(e->mode)))
		return make_or_replace(im, e);
	if (!r)
		r = make_way(im, e);
	return r < 0 ? r : make_directory(im, e, r);
}

/* ---- the whole archive ---- */

static void leave_out(struct import *im, const struct pax_entry *e, const char *why)
{
	print_error("cfs import: ./%s is left out: %s\n", ESCAPED_PATH(e->path), why);
	im->result.nr_failures++;
}

/* Returns 1, 0 at the end, or -errno if the archive cannot be read further. */
static int import_entry(struct import *im, struct pax_entry *e)
{
	int r = pax_read_entry(&im->reader, e);
	bool stays_inside;

	if (r <= 0 && r != -ENOTSUP)
		return r;
	stays_inside = normalize(e->path) && (!e->is_hard_link || normalize(e->link));
	settle_suspect(im, e->path);
	if (r < 0 || !stays_inside) {
		leave_out(im, e, r < 0 ? im->reader.problem : "a path with .. could lead anywhere");
		return 1;
	}
	r = make_entry(im, e);
	if (im->reader.problem) {
		print_error("cfs import: ./%s is incomplete in the archive\n",
			    ESCAPED_PATH(e->path));
		return r;
	}
	if (r < 0)
		fail(im, e, "restore it", r);
	else
		im->result.nr_entries++;
	return 1;
}

static int finish_entry(struct import *im, const struct deferred *d)
{
	_cleanup_close_ int fd = -1;
	int r = enter_dir_of(im, d->e.path);

	if (r < 0)
		return r;
	fd = open_name(im->dir, name_of(d->e.path), S_ISDIR(d->e.mode) ? O_DIRECTORY : 0);
	if (fd < 0)
		return fd;
	if (S_ISDIR(d->e.mode) && !d->keeps_attributes)
		im->result.nr_failures += import_set_attributes(fd, &d->e);
	r = d->e.flags ? import_swap_flags(fd, d->e.flags) : 0;
	if (r < 0)
		fail(im, &d->e, "set its chattr flags", r);
	return 0;
}

static void finish(struct import *im)
{
	struct deferred *d, *next;

	DL_FOREACH_SAFE(im->deferred, d, next) {
		const int r = finish_entry(im, d);

		if (r < 0)
			fail(im, &d->e, "set its attributes", r);
		pax_entry_release(&d->e);
		free(d);
	}
	cleanup_close_p(&im->dir);
	free(im->dir_path);
}

/* tar pads an archive, and a writer to a pipe would fail if that were not read. False: no zeros. */
static bool read_padding(struct import *im, FILE *archive)
{
	bool is_padding = true;
	size_t len;

	while ((len = fread(im->buf, 1, sizeof(im->buf), archive)))
		for (size_t i = 0; is_padding && i < len; i++)
			is_padding = !im->buf[i];
	return is_padding;
}

struct import_result import_archive(FILE *archive, int top, bool is_dry_run)
{
	_cleanup_free_ struct import *im = calloc(1, sizeof(*im));
	int r;

	if (!im) {
		print_error("cfs import: out of memory\n");
		return (struct import_result){ .nr_failures = 1 };
	}
	im->reader.f = archive;
	im->is_dry_run = is_dry_run;
	im->top = top;
	im->dir = -1;
	do {
		struct pax_entry e = { 0 };

		r = import_entry(im, &e);
		pax_entry_release(&e);
	} while (r > 0);
	if (r < 0) {
		print_error("cfs import: cannot read the archive beyond byte %" PRIu64 ": %s\n",
			    im->reader.offset, im->reader.problem);
		im->result.nr_failures++;
	}
	finish(im);
	if (!r && !read_padding(im, archive)) {
		print_error("cfs import: more data follows the end of the archive, and is not "
			    "restored: give each archive to a cfs import of its own\n");
		im->result.nr_failures++;
	}
	return im->result;
}
