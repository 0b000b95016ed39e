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
#include <sys/xattr.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/nsec.h"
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

static int make(int root, int dir, const char *name, const struct wire_pfile *f)
{
	_cleanup_close_ int first = -1;

	if (S_ISDIR(f->mode))
		return mkdirat(dir, name, 0700) && errno != EEXIST ? -errno : 0;
	if (S_ISLNK(f->mode))
		return symlinkat(f->link, dir, name) ? -errno : 0;
	if (!*f->link)
		return mknodat(dir, name, (f->mode & S_IFMT) | 0600, 0) ? -errno : 0;
	first = private_open(root, f->link, O_PATH);
	return first < 0 ? first : linkat(first, "", dir, name, AT_EMPTY_PATH) ? -errno : 0;
}

static int fill(struct wire_reader *rd, int fd, const struct wire_pfile *f)
{
	struct wire_blob xattrs, piece;
	uint64_t off;
	int r = wire_get_blob(rd, &xattrs);

	while (!r && !(r = wire_get_u64(rd, &off)) && !(r = wire_get_blob(rd, &piece)) && piece.len)
		r = file_write_all(fd, piece.p, piece.len, off);
	if (r || fd < 0)
		return r;
	private_set_xattrs(fd, &xattrs);
	if (S_ISREG(f->mode) ? ftruncate(fd, (off_t)f->size) : f->opaque && fsetxattr(fd, PRIVATE_OPAQUE, "y", 1, 0))
		return -errno;
	return 0;
}

static int get_one(struct wire_reader *rd, int root, const struct wire_pfile *f, mode_t modes)
{
	const struct timespec times[2] = { { .tv_nsec = UTIME_NOW }, nsec_to_timespec(f->mtime) };
	char parent[PATH_MAX];
	bool is_below = private_parent(f->path, parent);
	const char *name = is_below ? f->path + strlen(parent) + 1 : f->path;
	_cleanup_close_ int above = is_below ? private_open(root, parent, O_PATH | O_DIRECTORY) : -1, fd = -1;
	int dir = is_below ? above : root, r = dir < 0 ? dir : make(root, dir, name, f);

	if (!r && (S_ISREG(f->mode) || S_ISDIR(f->mode))) {
		fd = private_open(root, f->path, S_ISDIR(f->mode) ? O_RDONLY | O_DIRECTORY : O_WRONLY);
		r = fd < 0 ? fd : 0;
	}
	r = r ? r : fill(rd, fd, f);
	if (!r && (fchownat(dir, name, f->uid, f->gid, AT_SYMLINK_NOFOLLOW) || (!S_ISLNK(f->mode) && fchmodat(dir, name, f->mode & modes, 0)) ||
		   utimensat(dir, name, times, AT_SYMLINK_NOFOLLOW)))
		r = -errno;
	return r;
}

int private_unpack(int root, int archive, mode_t modes)
{
	size_t len = (size_t)lseek(archive, 0, SEEK_END);
	uint8_t *all = mmap(NULL, len, PROT_READ, MAP_PRIVATE, archive, 0);
	struct wire_reader rd;
	struct wire_pfile f;
	int r = 0;

	if (all == MAP_FAILED)
		return len ? -errno : 0;
	for (rd = (struct wire_reader){ all, all + len }; !r && rd.p < rd.end;)
		r = wire_get_pfile(&rd, &f) || !private_top_len(f.path) ? -EBADMSG : get_one(&rd, root, &f, modes);
	munmap(all, len);
	return r;
}
