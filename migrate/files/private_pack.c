/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Private files on their way (private.h). Not tar(1): it opens by name and as root what users can exchange meanwhile.
 *
 * Of each file the archive has, encoded as on the wire: its version; its extended attributes; pieces of its contents, each an offset and a
 * blob; an empty piece. A regular file with a `link` is another name of that earlier one.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "migrate/files/private.h"
#include "migrate/files/ticks.h"

struct packer {
	int archive;
	uint64_t end, max;
	struct wire_writer w;
	struct private_file *linked; /* by inode number, of files with several names: the first one, as `link` */
};

static int put_piece(void *ctx, uint64_t off, const void *buf, size_t len)
{
	struct packer *p = ctx;
	int r;

	wire_put_u64(&p->w, &off);
	wire_put_blob(&p->w, &(struct wire_blob){ buf, (uint32_t)len });
	r = p->w.err ? p->w.err : p->end > p->max ? -EFBIG : file_write_all(p->archive, p->w.buf, p->w.len, p->end);
	p->end += p->w.len;
	p->w.len = 0;
	return r;
}

/* FD has its contents and attributes; -1: it has none. */
static int put_file(struct packer *p, struct wire_pfile *f, int fd)
{
	struct wire_writer xattrs;
	uint64_t sum = 0;
	int r;

	ticks_wait_out(f->ctime); /* Then the merge notices every change that the copy lacks. */
	wire_writer_init(&xattrs);
	if (fd >= 0)
		private_get_xattrs(fd, &xattrs);
	wire_put_pfile(&p->w, f);
	wire_put_blob(&p->w, &(struct wire_blob){ xattrs.buf, (uint32_t)xattrs.len });
	wire_writer_release(&xattrs);
	r = fd >= 0 && S_ISREG(f->mode) ? private_read(fd, f->size, put_piece, p, &sum) : 0;
	f->sum = sum;
	f->mark = private_mark(f, sum);
	return r ? r : put_piece(p, 0, "", 0);
}

static int put_regular(struct packer *p, struct wire_pfile *f, int at)
{
	_cleanup_close_ int fd = -1;
	const struct wire_pfile *first;
	struct wire_pfile name = *f;
	char ino[24];
	int r;

	snprintf(ino, sizeof(ino), "%d/%" PRIx64, private_dir_of(f->path) & 7, f->ino);
	first = private_find(p->linked, ino);
	if (first && first->ctime == f->ctime) {
		f->mark = first->mark;
		f->sum = first->sum;
		name.link = first->link;
		return put_file(p, &name, -1);
	}
	fd = private_reopen(at, O_RDONLY);
	r = fd < 0 ? fd : put_file(p, f, fd);
	name.path = ino;
	name.link = f->path;
	name.mark = f->mark;
	name.sum = f->sum;
	return r || f->nlink == 1 ? r : private_set(&p->linked, &name);
}

static int put_one(struct packer *p, int root, struct wire_pfile *f)
{
	_cleanup_close_ int at = private_open(root, f->path, S_ISDIR(f->mode) ? O_RDONLY | O_DIRECTORY : O_PATH);
	struct stat st;

	f->mark = 0;
	if (!S_ISREG(f->mode))
		return put_file(p, f, S_ISDIR(f->mode) ? at : -1);
	if (at < 0 || fstat(at, &st))
		return at == -ENOENT || at == -ENOTDIR || at == -ELOOP ? 0 : at < 0 ? at : -errno;
	/* Another file's contents must not get this one's owner. */
	return st.st_ino == f->ino && st.st_uid == f->uid && st.st_gid == f->gid && st.st_mode == f->mode ? put_regular(p, f, at) : 0;
}

int private_pack(int root, struct private_file *files, int archive)
{
	struct packer p = { .archive = archive, .end = (uint64_t)lseek(archive, 0, SEEK_END) };
	int r = 0;

	/* Holes that are filled meanwhile, and attributes, must not make it much more than what was chosen. */
	p.max = p.end + PRIVATE_MAX;
	PRIVATE_FOREACH(files, e)
		p.max += 2 * 512 * e->f.blocks + PATH_MAX;
	wire_writer_init(&p.w);
	PRIVATE_FOREACH(files, e)
		r = r ? r : put_one(&p, root, &e->f);
	wire_writer_release(&p.w);
	private_clear(&p.linked);
	return r;
}

/* ---- and back ---- */

/* 1, 0 after the last piece, or -errno. */
static int next_piece(struct wire_reader *rd, uint64_t *ret_off, struct wire_blob *ret_piece)
{
	return wire_get_u64(rd, ret_off) ?: wire_get_blob(rd, ret_piece) ?: ret_piece->len > 0;
}

int private_archive_read(int fd, struct private_archive *a)
{
	const size_t len = (size_t)lseek(fd, 0, SEEK_END);
	uint8_t *all = mmap(NULL, len, PROT_READ, MAP_PRIVATE, fd, 0);
	int r = 0;

	if (all == MAP_FAILED)
		return len ? -errno : 0;
	*a = (struct private_archive){ all, len };
	for (struct wire_reader rd = { all, all + len }; !r && rd.p < rd.end;) {
		struct private_entry e;
		struct wire_blob piece;
		uint64_t off;

		if (wire_get_pfile(&rd, &e.f) || !private_top_len(e.f.path) || wire_get_blob(&rd, &e.xattrs))
			return -EBADMSG;
		for (e.pieces = rd; (r = next_piece(&rd, &off, &piece)) > 0;)
			;
		r = r ?: ARRAY_ADD(a->v, a->nr, e);
	}
	return r;
}

void private_archive_release(struct private_archive *a)
{
	if (a->bytes)
		munmap(a->bytes, a->len);
	free(a->v);
	*a = (struct private_archive){ 0 };
}

uint64_t private_entry_sum(const struct private_entry *e)
{
	uint64_t sum = e->f.size, off;
	struct wire_blob piece;

	for (struct wire_reader rd = e->pieces; next_piece(&rd, &off, &piece) > 0;)
		sum += private_sum(off, piece.p, piece.len);
	return sum;
}

int private_entry_write(const struct private_entry *e, int fd)
{
	struct wire_blob piece;
	uint64_t off;
	int r = 0;

	for (struct wire_reader rd = e->pieces; !r && next_piece(&rd, &off, &piece) > 0;)
		r = file_write_all(fd, piece.p, piece.len, off);
	return !r && ftruncate(fd, (off_t)e->f.size) ? -errno : r;
}

/* Only root can give a file away, so a user's copy of another's file stays the user's. AT may be an O_PATH descriptor. */
static int set_attributes(int at, const struct wire_pfile *f, mode_t modes)
{
	const struct timespec times[2] = { { .tv_nsec = UTIME_NOW }, nsec_to_timespec(f->mtime) };
	struct stat st;

	if (fstat(at, &st) || (st.st_mode ^ f->mode) & S_IFMT)
		return -ESTALE;
	if ((fchownat(at, "", f->uid, f->gid, AT_EMPTY_PATH) && errno != EPERM) || (!S_ISLNK(f->mode) && chmod(FD_PATH(at), f->mode & modes)) ||
	    utimensat(at, "", times, AT_EMPTY_PATH))
		return -errno;
	return 0;
}

static int make_regular(int root, int dir, const char *name, const struct private_entry *e, mode_t modes)
{
	_cleanup_close_ int fd = *e->f.link ? private_open(root, e->f.link, O_PATH) : openat(dir, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
	int r = fd >= 0 ? 0 : *e->f.link ? fd : -errno;

	if (!r && !*e->f.link) {
		private_set_xattrs(fd, &e->xattrs);
		r = private_entry_write(e, fd) ?: set_attributes(fd, &e->f, modes);
	}
	return !r && linkat(AT_FDCWD, FD_PATH(fd), dir, name, AT_SYMLINK_FOLLOW) ? -errno : r;
}

int private_entry_make(int root, const struct private_entry *e, mode_t modes)
{
	const struct wire_pfile *f = &e->f;
	char parent[PATH_MAX];
	const bool is_below = private_parent(f->path, parent);
	const char *name = is_below ? f->path + strlen(parent) + 1 : f->path;
	_cleanup_close_ int above = is_below ? private_open(root, parent, O_PATH | O_DIRECTORY) : -1, at = -1;
	const int dir = is_below ? above : root;

	if (dir < 0 || S_ISREG(f->mode))
		return dir < 0 ? dir : make_regular(root, dir, name, e, modes);
	if (S_ISDIR(f->mode))
		return mkdirat(dir, name, 0700) && errno != EEXIST ? -errno : 0;
	if (S_ISLNK(f->mode) ? symlinkat(f->link, dir, name) : mknodat(dir, name, (f->mode & S_IFMT) | 0600, 0))
		return -errno;
	at = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	return set_attributes(at, f, modes);
}

int private_entry_finish(int root, const struct private_entry *e, mode_t modes)
{
	_cleanup_close_ int fd = S_ISDIR(e->f.mode) ? private_open(root, e->f.path, O_RDONLY | O_DIRECTORY) : -1;

	if (fd < 0)
		return S_ISDIR(e->f.mode) ? fd : 0;
	private_set_xattrs(fd, &e->xattrs);
	return set_attributes(fd, &e->f, modes);
}

int private_unpack(int root, int archive, mode_t modes)
{
	__attribute__((cleanup(private_archive_release))) struct private_archive a = { 0 };
	int r = private_archive_read(archive, &a);

	for (size_t i = 0; i < a.nr && !r; i++)
		r = private_entry_make(root, &a.v[i], modes);
	for (size_t i = a.nr; i-- && !r;)
		r = private_entry_finish(root, &a.v[i], modes);
	return r;
}

/* The directory is the user's only when all is in it. */
int private_keep(int root, struct private_file **files, const char *keep, const struct wire_origin *user, char ret_path[PATH_MAX])
{
	_cleanup_close_ int dir = -1, archive = -1;
	int r;

	snprintf(ret_path, PATH_MAX, "%s/cfs-kept-XXXXXX", keep);
	if (!mkdtemp(ret_path) || (dir = open(ret_path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)) < 0 ||
	    (archive = openat(dir, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600)) < 0 ||
	    (private_find(*files, private_dirs[PRIVATE_SHM]) && mkdirat(dir, "dev", 0755)))
		return -errno;
	private_sort(files);
	r = private_pack(root, *files, archive) ?: private_unpack(dir, archive, 01777);
	return fchown(dir, user->uid, user->gid) && !r ? -errno : r;
}
