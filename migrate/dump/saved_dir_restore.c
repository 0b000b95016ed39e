/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * First the names, then the contents, and last the attributes of the directories. Nothing is
 * overwritten before all later files and contents are safe, so a failure loses nothing.
 */
#include "migrate/dump/saved_dir_restore.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/nsec.h"
#include "migrate/dump/replace.h"

/* How a regular file differs from its entry. A missing file is not compared. */
enum change { NOT_COMPARED, CHANGED_NOTHING, CHANGED_ATTRIBUTES, CHANGED_CONTENTS };
enum { COPY_NAME_SIZE = 32 };

struct restore {
	struct saved_dir *d;
	const struct saved *saved;
	enum change *changes; /* for each entry */
	struct saved_dir_restore *how;
	int top;
	/* The entry at hand. */
	const struct saved_dir_entry *e;
	char path[PATH_MAX];
	int file;
	unsigned nr_moved;
};

/* ---- names ---- */

/* The child NAME of the directory at hand; NULL: the checkpoint has none. */
static const struct saved_dir_entry *find_child(const struct restore *rs, const char *name)
{
	const struct saved_dir_entry *e = rs->e + 1, *end = rs->d->entries + rs->d->nr;

	for (; e < end && e->depth > rs->e->depth; e++)
		if (e->depth == rs->e->depth + 1 && !strcmp(e->name, name))
			return e;
	return NULL;
}

/* Every change moves the ctime. */
static bool is_unchanged(const struct stat *st, const struct saved_dir_entry *e)
{
	return (uint64_t)st->st_size == e->size && nsec_of(st->st_mtim) == e->mtime &&
	       nsec_of(st->st_ctim) == e->ctime;
}

/* The modes of the user's own files must not be in the way. They are restored in the end. */
static void allow_owner(int dir, const char *name, mode_t needed)
{
	struct stat st;

	if (!fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) && needed & ~st.st_mode)
		fchmodat(dir, name, (st.st_mode & ALLPERMS) | needed, AT_SYMLINK_NOFOLLOW);
}

static const char *name_of_copy(size_t nr, char ret_name[COPY_NAME_SIZE])
{
	snprintf(ret_name, COPY_NAME_SIZE, SAVED_DIR_LIST ".%zu", nr);
	return ret_name;
}

static enum change compare(const struct restore *rs, int dir, const struct stat *st, size_t nr)
{
	const struct saved_dir_entry *e = &rs->d->entries[nr];
	_cleanup_close_ int fd = -1;
	char name[COPY_NAME_SIZE];

	if (is_unchanged(st, e))
		return CHANGED_NOTHING;
	/* A new link to another file must not get the saved attributes. */
	if (!e->has_copy || (uint64_t)st->st_size != e->size ||
	    (st->st_ino != e->ino && st->st_nlink > 1))
		return CHANGED_CONTENTS;
	allow_owner(dir, e->name, S_IRUSR);
	fd = saved_dir_open_below(dir, e->name, O_RDONLY | O_NONBLOCK);
	return fd >= 0 && saved_matches(rs->saved, name_of_copy(nr, name), fd) ?
		       CHANGED_ATTRIBUTES :
		       CHANGED_CONTENTS;
}

static bool has_other_contents(struct restore *rs, int dir, const struct stat *st,
			       const struct saved_dir_entry *e)
{
	const size_t nr = (size_t)(e - rs->d->entries);

	if (rs->changes[nr] == NOT_COMPARED)
		rs->changes[nr] = compare(rs, dir, st, nr);
	return rs->changes[nr] == CHANGED_CONTENTS;
}

/* Has NAME come after the checkpoint, or in the place of E? */
static bool is_newer(struct restore *rs, int dir, const char *name, const struct stat *st,
		     const struct saved_dir_entry *e)
{
	char target[PATH_MAX] = "";

	if (!e || (st->st_mode ^ e->mode) & S_IFMT)
		return true;
	if (S_ISLNK(e->mode))
		return readlinkat(dir, name, target, sizeof(target) - 1) < 0 ||
		       strcmp(target, e->target) != 0;
	return S_ISREG(e->mode) && st->st_ino != e->ino && has_other_contents(rs, dir, st, e);
}

static int make_newer(struct restore *rs)
{
	for (unsigned n = 1; !*rs->how->newer; n++) {
		char name[sizeof(rs->how->newer)];

		snprintf(name, sizeof(name), SAVED_DIR_NEWER "%u", n);
		if (!mkdirat(rs->top, name, 0700))
			memcpy(rs->how->newer, name, sizeof(name));
		else if (errno != EEXIST)
			return -errno;
	}
	return 0;
}

/* The place of the directory at hand in `newer`. */
static int open_newer(struct restore *rs)
{
	int at = make_newer(rs) ?: saved_dir_open_below(rs->top, rs->how->newer, O_PATH);
	char path[PATH_MAX], *rest = path;

	memcpy(path, rs->path, sizeof(path));
	while (at >= 0 && rest) {
		_cleanup_close_ int parent = at;
		const char *name = strsep(&rest, "/");

		at = mkdirat(parent, name, 0700) && errno != EEXIST ?
			     -errno :
			     saved_dir_open_below(parent, name, O_PATH);
	}
	return at;
}

static int move_to_newer(struct restore *rs, int dir, const char *name)
{
	_cleanup_close_ int to = open_newer(rs);

	if (to < 0)
		return to;
	rs->nr_moved++;
	return renameat2(dir, name, to, name, RENAME_NOREPLACE) ? -errno : 0;
}

static int copy_to_newer(struct restore *rs, int dir, const char *name)
{
	_cleanup_close_ int from = saved_dir_open_below(dir, name, O_RDONLY | O_NONBLOCK);
	_cleanup_close_ int parent = from < 0 ? from : open_newer(rs), copy = -1;
	const struct kept_copy where = { parent, name, SAVED_DIR_NEWER "part" };

	return parent < 0 ? parent : replace_keep(from, 0, where, &copy);
}

static int keep_newer(struct restore *rs, int dir, const char *name, bool copies)
{
	const struct saved_dir_entry *e = find_child(rs, name);
	struct stat st;

	if (!rs->e->depth && !strncmp(name, SAVED_DIR_NEWER, strlen(SAVED_DIR_NEWER)))
		return 0;
	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW))
		return errno == ENOENT ? 0 : -errno;
	if (S_ISDIR(st.st_mode))
		allow_owner(dir, name, S_IRWXU);
	if (is_newer(rs, dir, name, &st, e))
		return move_to_newer(rs, dir, name);
	if (!copies || !e->has_copy || !has_other_contents(rs, dir, &st, e))
		return 0;
	allow_owner(dir, name, S_IRUSR);
	return copy_to_newer(rs, dir, name);
}

/* Renames during a listing can hide entries from it, so the copies wait for one without any. */
static int keep_all_newer(struct restore *rs, DIR *dir)
{
	const struct dirent *e;
	int r = 0;

	for (bool copies = false, is_last = false; !r && !is_last;) {
		const unsigned before = rs->nr_moved;

		rewinddir(dir);
		while (!r && (r = saved_dir_next(dir, &e)) > 0)
			r = keep_newer(rs, dirfd(dir), e->d_name, copies);
		is_last = copies;
		copies = rs->nr_moved == before;
	}
	return r;
}

/* Regular files come later. A socket is its server's to make, and a device is root's. */
static int make_child(int dir, const struct saved_dir_entry *e)
{
	const struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, nsec_to_timespec(e->mtime) };
	int r;

	if (S_ISDIR(e->mode))
		r = mkdirat(dir, e->name, 0700);
	else if (S_ISLNK(e->mode))
		r = symlinkat(e->target, dir, e->name);
	else if (S_ISFIFO(e->mode))
		r = mkfifoat(dir, e->name, e->mode & ACCESSPERMS);
	else
		return 0;
	if (r)
		return errno == EEXIST ? 0 : -errno;
	if (fchownat(dir, e->name, e->owner.uid, e->owner.gid, AT_SYMLINK_NOFOLLOW) &&
	    errno != EPERM)
		return -errno;
	return utimensat(dir, e->name, times, AT_SYMLINK_NOFOLLOW) ? -errno : 0;
}

static int restore_names(void *restore)
{
	struct restore *rs = restore;
	const int fd = saved_dir_open_below(rs->top, rs->path, O_RDONLY | O_DIRECTORY);
	const struct saved_dir_entry *e = rs->e + 1, *end = rs->d->entries + rs->d->nr;
	_cleanup_dir_ DIR *dir = fd < 0 ? NULL : dir_from_fd(fd);
	int r;

	if (!dir)
		return fd < 0 ? fd : -ENOMEM;
	if (saved_dir_is_foreign(rs->top, fd))
		return saved_dir_fail(rs->d, -EXDEV, rs->path,
				      "another filesystem is there now: take it away");
	allow_owner(fd, ".", S_IRWXU);
	r = keep_all_newer(rs, dir);
	for (; !r && e < end && e->depth > rs->e->depth; e++)
		r = e->depth == rs->e->depth + 1 ? make_child(fd, e) : 0;
	return r;
}

/* ---- contents and attributes ---- */

static int set_xattrs(int fd, const struct saved_dir_entry *e)
{
	_cleanup_free_ char *names = malloc(XATTR_LIST_MAX);
	const ssize_t len = names ? flistxattr(fd, names, XATTR_LIST_MAX) : -1;
	struct wire_reader rd = wire_reader_of(&e->xattrs);
	struct wire_blob value;
	const char *name;

	if (len < 0)
		return names ? -errno : -ENOMEM;
	for (name = names; name < names + len; name += strlen(name) + 1)
		if (saved_dir_keeps_xattr(name) && fremovexattr(fd, name))
			return -errno;
	while (rd.p < rd.end) {
		if (wire_get_str(&rd, &name) < 0 || wire_get_blob(&rd, &value) < 0)
			return -EBADMSG;
		if (fsetxattr(fd, name, value.p, value.len, 0))
			return -errno;
	}
	return 0;
}

/* Only its owner may set them, and another user's file has not lost them through the process. */
static int set_attributes(int fd, const struct saved_dir_entry *e)
{
	const struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, nsec_to_timespec(e->mtime) };
	const bool is_owned = !fchown(fd, e->owner.uid, e->owner.gid);
	int r;

	if (fchmod(fd, S_IRWXU))
		return errno == EPERM ? 0 : -errno;
	r = set_xattrs(fd, e);
	if (fchmod(fd, e->mode & (is_owned ? ALLPERMS : ACCESSPERMS)) || futimens(fd, times))
		return -errno;
	return r;
}

static int open_to_read(void *restore)
{
	const struct restore *rs = restore;

	return saved_dir_open_below(rs->top, rs->path, O_RDONLY | O_NONBLOCK);
}

static int open_to_write(void *restore)
{
	const struct restore *rs = restore;
	_cleanup_close_ int old = open_to_read(restore);
	struct stat st;

	if (old >= 0 && !fstat(old, &st) && !(st.st_mode & S_IWUSR))
		fchmod(old, (st.st_mode & ALLPERMS) | S_IWUSR);
	return saved_dir_open_below(rs->top, rs->path, O_WRONLY | O_CREAT | O_NONBLOCK);
}

static int finish_file(void *restore)
{
	const struct restore *rs = restore;

	return set_attributes(rs->file, rs->e);
}

/* Nothing is overwritten before its copy is known to be what was saved. */
static int restore_file(struct restore *rs, size_t nr)
{
	const bool writes = rs->changes[nr] != CHANGED_ATTRIBUTES;
	const struct rights *rights = &rs->d->head.rights;
	_cleanup_close_ int spool = -1, fd = -1;
	char name[COPY_NAME_SIZE];
	struct stat st;
	int r = 0;

	if (writes) {
		spool = saved_spool(rs->saved, O_WRONLY);
		r = spool < 0 ? spool : saved_extract(rs->saved, name_of_copy(nr, name), spool);
	}
	if (r)
		return saved_dir_fail(rs->d, r, rs->path,
				      r == -EKEYREJECTED ?
					      "its copy in the checkpoint was changed" :
					      NULL);
	fd = rs->file = rights_use(rights, writes ? open_to_write : open_to_read, rs);
	if (fd < 0 || fstat(fd, &st))
		return fd < 0 ? fd : -errno;
	rs->how->restored(rs->how->ctx, rs->path, rs->e->ino, st.st_ino);
	return (writes ? replace_contents(fd, spool) : 0) ?: rights_use(rights, finish_file, rs);
}

static int finish_directory(void *restore)
{
	const struct restore *rs = restore;
	_cleanup_close_ int fd = saved_dir_open_below(rs->top, rs->path, O_RDONLY | O_DIRECTORY);
	struct stat st;

	if (fd < 0 || (!fstat(fd, &st) && is_unchanged(&st, rs->e)))
		return fd < 0 ? fd : 0;
	return set_attributes(fd, rs->e);
}

/* ---- all ---- */

static int go_to(struct restore *rs, size_t nr)
{
	rs->e = &rs->d->entries[nr];
	return saved_dir_path(rs->d, nr, rs->path);
}

static int make_top(void *dir)
{
	return mkdir(((struct saved_dir *)dir)->head.path, 0700) ? -errno : 0;
}

int saved_dir_restore(struct saved_dir *d, const struct saved *s, struct saved_dir_restore *how)
{
	const struct rights *rights = &d->head.rights;
	_cleanup_free_ enum change *changes = calloc(d->nr, sizeof(*changes));
	struct restore rs = { d, s, changes, how };
	_cleanup_close_ int top = -1;
	int r = changes ? 0 : -ENOMEM;

	rights_use(rights, make_top, d);
	top = rs.top = saved_dir_open(d, s);
	if (top < 0)
		return top;
	for (size_t i = 0; !r && i < d->nr; i++)
		if (S_ISDIR(d->entries[i].mode))
			r = go_to(&rs, i) ?: rights_use(rights, restore_names, &rs);
	for (size_t i = 0; !r && i < d->nr; i++)
		if (d->entries[i].has_copy && changes[i] != CHANGED_NOTHING)
			r = go_to(&rs, i) ?: restore_file(&rs, i);
	for (size_t i = d->nr; !r && i--;)
		if (S_ISDIR(d->entries[i].mode))
			r = go_to(&rs, i) ?: rights_use(rights, finish_directory, &rs);
	return r ? saved_dir_fail(d, r, rs.path, NULL) : 0;
}
