/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/put_back.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/proc.h"

enum { BESIDE_MAX = 1000, SUFFIX_MAX = 16 };

enum put_back put_back_of(const struct wire_pfile *base, const struct wire_pfile *now, const struct wire_pfile *home, enum likeness like)
{
	bool is_base = base->mode && private_is_unchanged(base, home);

	if (!now->mode)
		return is_base ? PUT_REMOVE : PUT_NOTHING;
	if (!home->mode)
		return PUT_NEW;
	/* What the job has in a directory of its own must not get into one that another user has made under that name. */
	if (S_ISDIR(now->mode) || S_ISDIR(home->mode))
		return S_ISDIR(now->mode) && S_ISDIR(home->mode) && (is_base || now->uid == home->uid) ? PUT_NOTHING : PUT_BESIDE;
	/* What both sides have added alike counts once: it came home before, or the original of a saved process wrote it. */
	if (like != LIKE_OTHER && S_ISREG(home->mode) && home->ino == base->ino && home->mode == now->mode && home->uid == now->uid)
		return PUT_APPEND;
	if (is_base)
		return PUT_REPLACE;
	return like == LIKE_EQUAL && now->uid == home->uid ? PUT_NOTHING : PUT_BESIDE;
}

/* ---- the spool ---- */

void spool_release(struct spool *s)
{
	if (*s->name)
		unlinkat(s->dir, s->name, 0);
	cleanup_close_p(&s->dir);
	cleanup_close_p(&s->fd);
	*s = SPOOL_NONE;
}

static int spool_enter(int root, struct spool *s, const char *path)
{
	char parent[PATH_MAX];

	if (s->dir < 0)
		s->dir = private_parent(path, parent) ? private_open(root, parent, O_PATH | O_DIRECTORY) : -EINVAL;
	return s->dir < 0 ? s->dir : 0;
}

static int spool_make(struct spool *s, mode_t type, const char *link)
{
	uint64_t nr;
	int r;

	if (getrandom(&nr, sizeof(nr), 0) < 0)
		return -errno;
	snprintf(s->name, sizeof(s->name), ".cfs-%016" PRIx64, nr);
	if (s->fd >= 0)
		r = linkat(AT_FDCWD, FD_PATH(s->fd), s->dir, s->name, AT_SYMLINK_FOLLOW);
	else if (S_ISREG(type))
		r = s->fd = openat(s->dir, s->name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	else
		r = S_ISLNK(type) ? symlinkat(link, s->dir, s->name) : mkfifoat(s->dir, s->name, 0600);
	if (r >= 0)
		return 0;
	*s->name = 0;
	/* The user may be allowed to write the file, and not its directory. */
	if (errno != EACCES || !S_ISREG(type))
		return -errno;
	if (s->fd < 0)
		s->fd = memfd_create("cfs-spool", MFD_CLOEXEC);
	return s->fd < 0 ? -errno : 0;
}

int put_back_write(int root, struct spool *s, const struct msg_home_write_req *req)
{
	int r = spool_enter(root, s, req->path);

	/* Where it can do without a name until it is whole, our death leaves nothing behind. */
	if (!r && s->fd < 0 && (s->fd = openat(s->dir, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600)) < 0)
		r = spool_make(s, S_IFREG, "");
	if (!r)
		r = file_write_all(s->fd, req->data.p, req->data.len, req->off);
	if (r)
		spool_release(s);
	return r;
}

static bool has_sum(int fd, uint64_t size, uint64_t wanted)
{
	uint64_t sum;

	return fd >= 0 && !private_read(fd, size, NULL, NULL, &sum) && sum == wanted;
}

static int spool_complete(struct spool *s, const struct msg_home_put_req *req)
{
	int r = s->fd < 0 ? spool_make(s, req->now.mode, req->now.link) : 0;

	if (r || !S_ISREG(req->now.mode))
		return r;
	if (ftruncate(s->fd, (off_t)req->now.size))
		return -errno;
	if (!has_sum(s->fd, req->now.size, req->sum))
		return -EAGAIN;
	/* The old version goes next, so a loss of power must not take this one. */
	if (fdatasync(s->fd))
		return -errno;
	/* One in memory can get no name. */
	r = *s->name ? 0 : spool_make(s, S_IFREG, "");
	return r == -EXDEV ? 0 : r;
}

/* ---- into its place ---- */

struct put {
	int root;
	struct spool *spool;
	const struct wire_pfile *base, *now;
	uint64_t sum;
	char path[PATH_MAX], *name; /* where it is tried; NAME is in PATH */
	struct private_version home; /* what is there */
};

/* Sets what the user may set of AT (O_PATH), but no bit that would give others the owner's rights. */
static void set_attributes(int at, const struct wire_pfile *f)
{
	const struct timespec times[2] = { { .tv_nsec = UTIME_NOW }, nsec_to_timespec(f->mtime) };
	struct stat st;

	if (fstat(at, &st) || (st.st_mode & S_IFMT) != (f->mode & S_IFMT))
		return;
	if ((fchownat(at, "", f->uid, f->gid, AT_EMPTY_PATH) && errno != EPERM) || S_ISLNK(f->mode))
		return;
	chmod(FD_PATH(at), f->mode & (S_ISDIR(f->mode) ? 03777 : 0777));
	if (S_ISREG(f->mode))
		utimensat(AT_FDCWD, FD_PATH(at), times, 0);
}

static int find(const struct put *p, const char *name)
{
	return openat(p->spool->dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

static int rename_spool(struct put *p, unsigned flags)
{
	struct spool *s = p->spool;
	_cleanup_close_ int at = s->fd < 0 ? find(p, s->name) : -1;

	if (!*s->name)
		return -EACCES;
	set_attributes(s->fd < 0 ? at : s->fd, p->now);
	return renameat2(s->dir, s->name, s->dir, p->name, flags) ? -errno : 0;
}

static int make_directory(struct put *p)
{
	_cleanup_close_ int at = mkdirat(p->spool->dir, p->name, 0700) ? -1 : find(p, p->name);

	if (at < 0)
		return -errno;
	set_attributes(at, p->now);
	return 0;
}

/* Somebody may have changed home's since it was looked at, so what comes out is looked at again. */
static int exchange(struct put *p, int at)
{
	_cleanup_close_ int old = private_reopen(at, O_RDONLY);
	struct spool *s = p->spool;
	struct private_version out;
	struct wire_writer xattrs;
	int r;

	wire_writer_init(&xattrs);
	private_get_xattrs(old, &xattrs);
	private_set_xattrs(s->fd, &(struct wire_blob){ xattrs.buf, (uint32_t)xattrs.len });
	wire_writer_release(&xattrs);
	r = rename_spool(p, RENAME_EXCHANGE);
	if (r || private_stat(s->dir, s->name, p->path, &out))
		return r == -EINVAL ? rename_spool(p, 0) : r; /* Not every filesystem can exchange. */
	out.f.ctime = p->home.f.ctime;
	if (private_is_unchanged(&p->home.f, &out.f))
		return 0;
	if (!renameat2(s->dir, s->name, s->dir, p->name, RENAME_EXCHANGE))
		return -EEXIST;
	*s->name = 0; /* It is home's version that has this name now. */
	return -errno;
}

static int write_piece(void *fd, uint64_t off, const void *buf, size_t len)
{
	return file_write_all(*(int *)fd, buf, len, off);
}

static int write_in_place(const struct put *p, int fd)
{
	uint64_t sum;
	int r = private_read(p->spool->fd, p->now->size, write_piece, &fd, &sum);

	if (!r && (ftruncate(fd, (off_t)p->now->size) || fdatasync(fd)))
		r = -errno;
	set_attributes(fd, p->now);
	return r;
}

/* A file that the user may write and not replace stays the same inode. All others are replaced at one moment. */
static int replace(struct put *p, int at)
{
	const struct wire_pfile *home = &p->home.f;
	uid_t user = (uid_t)setfsuid((uid_t)-1);
	bool in_place = (!*p->spool->name || (user && user != home->uid)) && home->mode == p->now->mode && home->uid == p->now->uid;
	_cleanup_close_ int fd = in_place ? private_reopen(at, O_WRONLY | O_TRUNC) : -1;

	return fd >= 0 ? write_in_place(p, fd) : exchange(p, at);
}

/* It stays the same inode, so who follows a log at home reads on; with O_APPEND who writes to it just now loses nothing. */
static int append(struct put *p, int at)
{
	_cleanup_close_ int fd = private_reopen(at, O_WRONLY | O_APPEND);
	char buf[1 << 16];
	ssize_t n;
	int r = 0;

	if (fd < 0)
		return exchange(p, at);
	for (uint64_t off = p->home.f.size; !r && (n = pread(p->spool->fd, buf, sizeof(buf), (off_t)off)); off += (uint64_t)n)
		r = n < 0 ? -errno : file_write_all(fd, buf, (size_t)n, off);
	set_attributes(fd, p->now);
	return !r && fdatasync(fd) ? -errno : r;
}

/* What follows a beginning has no holes, for they cannot be appended. */
static enum likeness likeness_of(const struct put *p, int at)
{
	const struct wire_pfile *home = &p->home.f;
	_cleanup_close_ int fd = -1;
	uint64_t sum;

	if (!home->mode || (home->mode & S_IFMT) != (p->now->mode & S_IFMT) || home->size > p->now->size)
		return LIKE_OTHER;
	if (!S_ISREG(home->mode))
		return strcmp(home->link, p->now->link) ? LIKE_OTHER : LIKE_EQUAL;
	fd = private_reopen(at, O_RDONLY);
	if (fd < 0 || private_read(fd, home->size, NULL, NULL, &sum))
		return LIKE_OTHER;
	if (home->size == p->now->size)
		return sum == p->sum ? LIKE_EQUAL : LIKE_OTHER;
	if ((uint64_t)lseek(p->spool->fd, (off_t)home->size, SEEK_HOLE) < p->now->size)
		return LIKE_OTHER;
	return has_sum(p->spool->fd, home->size, sum) ? LIKE_BEGINNING : LIKE_OTHER;
}

/* The `link` of a regular file is another name of it, which home has got before. An older home makes a copy. */
static bool link_to_other_name(const struct put *p)
{
	_cleanup_close_ int at = S_ISREG(p->now->mode) && *p->now->link ? private_open(p->root, p->now->link, O_PATH) : -1;
	_cleanup_close_ int fd = at < 0 ? -1 : private_reopen(at, O_RDONLY);

	return has_sum(fd, p->now->size, p->sum) && !linkat(AT_FDCWD, FD_PATH(fd), p->spool->dir, p->name, AT_SYMLINK_FOLLOW);
}

/* An extended attribute, such as that of writers.h, changes the ctime too. Home keeps those, so the contents decide. */
static struct wire_pfile base_of(const struct put *p, int at)
{
	const struct wire_pfile *home = &p->home.f;
	struct wire_pfile redated = *p->base;
	_cleanup_close_ int fd = -1;

	redated.ctime = home->ctime;
	if (S_ISREG(home->mode) && home->ctime != p->base->ctime && home->mode == redated.mode && home->gid == redated.gid &&
	    private_is_unchanged(&redated, home))
		fd = private_reopen(at, O_RDONLY);
	return has_sum(fd, home->size, redated.sum) ? redated : *p->base;
}

/* -EEXIST: it needs another name. */
static int put_as_named(struct put *p)
{
	_cleanup_close_ int at = find(p, p->name);
	bool is_dir = S_ISDIR(p->now->mode);
	int r = at < 0 ? -errno : private_stat(at, "", p->path, &p->home);
	struct wire_pfile base;

	if (r && r != -ENOENT)
		return r;
	if (r)
		p->home.f = (struct wire_pfile){ 0 };
	base = base_of(p, at);
	switch (put_back_of(&base, p->now, &p->home.f, likeness_of(p, at))) {
	case PUT_NOTHING:
		if (is_dir && private_is_unchanged(p->base, &p->home.f) && private_mark(p->base, 0) != private_mark(p->now, 0))
			set_attributes(at, p->now);
		return 0;
	case PUT_NEW: return is_dir ? make_directory(p) : link_to_other_name(p) ? 0 : rename_spool(p, RENAME_NOREPLACE);
	case PUT_APPEND: return append(p, at);
	case PUT_REPLACE: return replace(p, at);
	case PUT_REMOVE: return unlinkat(p->spool->dir, p->name, S_ISDIR(p->home.f.mode) ? AT_REMOVEDIR : 0) && errno != ENOTEMPTY ? -errno : 0;
	case PUT_BESIDE: break;
	}
	return -EEXIST;
}

static int put_somewhere(struct put *p, bool beside)
{
	char *suffix;
	int r;

	if (snprintf(p->path, sizeof(p->path), "%s", p->now->path) >= PATH_MAX - SUFFIX_MAX)
		return -ENAMETOOLONG;
	p->name = strrchr(p->path, '/') + 1;
	suffix = p->name + strnlen(p->name, NAME_MAX - SUFFIX_MAX);
	r = put_as_named(p);
	for (int i = 1; beside && r == -EEXIST && i <= BESIDE_MAX; i++) {
		if (i == 1)
			strcpy(suffix, ".cfs");
		else
			snprintf(suffix, SUFFIX_MAX, ".cfs.%d", i);
		r = put_as_named(p);
	}
	return r;
}

int put_back(int root, struct spool *s, const struct msg_home_put_req *req, struct wire_writer *ret_put)
{
	struct put p = { .root = root, .spool = s, .base = &req->base, .now = &req->now, .sum = req->sum };
	int r = spool_enter(root, s, req->now.path);

	if (!r && req->now.mode && !S_ISDIR(req->now.mode))
		r = spool_complete(s, req);
	if (!r)
		r = put_somewhere(&p, req->beside);
	if (!r && req->now.mode && !(r = private_stat(s->dir, p.name, p.path, &p.home)))
		r = wire_put_pfile(ret_put, &p.home.f);
	spool_release(s);
	return r;
}
