/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/saved_dir.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cluster/config/config.h"
#include "cluster/config/junction.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/nsec.h"
#include "wire/row_codec.h"

/* ---- the format: each row is a blob ---- */

/* clang-format off */
#define HEAD F(str, path) F(u32, rights.uid) F(u32, rights.gid) F(u32s, rights.groups)
#define ENTRY F(u8, depth) F(u8, has_copy) F(str, name) F(str, target) F(u32, mode) F(cred, owner) \
	F(u64, ino) F(u64, size) F(u64, mtime) F(u64, ctime) F(blob, xattrs)

#define F ROW_PUT
ROW_ENCODER(encode_head, struct saved_dir_head, HEAD)
ROW_ENCODER(encode_entry, struct saved_dir_entry, ENTRY)
#undef F
#define F ROW_GET
ROW_DECODER(decode_head, struct saved_dir_head, HEAD)
ROW_DECODER(decode_entry, struct saved_dir_entry, ENTRY)
#undef F
/* clang-format on */

static int put_row(struct wire_writer *list, int (*encode)(struct wire_writer *, const void *),
		   const void *value)
{
	struct wire_writer row = { 0 };
	int r = encode(&row, value);

	if (!r)
		r = wire_put_blob(list, &(struct wire_blob){ row.buf, (uint32_t)row.len });
	wire_writer_release(&row);
	return r;
}

static int get_row(struct wire_reader *list, int (*decode)(struct wire_reader *, void *),
		   void *ret_value)
{
	struct wire_reader rd;
	struct wire_blob row;

	if (wire_get_blob(list, &row) < 0)
		return -EBADMSG;
	rd = wire_reader_of(&row);
	return decode(&rd, ret_value);
}

/* D->bytes has LEN bytes. */
static int decode_list(struct saved_dir *d, size_t len)
{
	struct wire_reader list = { (uint8_t *)d->bytes, (uint8_t *)d->bytes + len };
	int r = get_row(&list, decode_head, &d->head);

	while (!r && list.p < list.end) {
		struct saved_dir_entry e;

		r = get_row(&list, decode_entry, &e) ?: ARRAY_ADD(d->entries, d->nr, e);
	}
	return r ?: d->nr ? 0 : -EBADMSG;
}

int saved_dir_load(struct saved_dir *d, const struct saved *s)
{
	size_t len;

	return saved_read(s, SAVED_DIR_LIST, &d->bytes, &len) ?: decode_list(d, len);
}

void saved_dir_release(struct saved_dir *d)
{
	free(d->entries);
	free(d->bytes);
}

/* ---- paths ---- */

int saved_dir_fail(struct saved_dir *d, int err, const char *below, const char *why)
{
	if (!strcmp(below, "."))
		below = "";
	if (!*d->problem)
		format_line(d->problem, sizeof(d->problem), "%.160s%s%.160s: %s", d->head.path,
			    *below ? "/" : "", below, why ?: strerror(-err));
	return err;
}

int saved_dir_path(const struct saved_dir *d, size_t nr, char ret_path[PATH_MAX])
{
	char *at = ret_path + PATH_MAX;

	strcpy(ret_path, ".");
	for (unsigned depth = d->entries[nr].depth; depth && nr; nr--) {
		const size_t len = strlen(d->entries[nr].name);

		if (d->entries[nr].depth != depth)
			continue;
		if (len >= (size_t)(at - ret_path))
			return -ENAMETOOLONG;
		at[-1] = at == ret_path + PATH_MAX ? 0 : '/';
		at = memcpy(at - len - 1, d->entries[nr].name, len);
		if (!--depth)
			memmove(ret_path, at, (size_t)(ret_path + PATH_MAX - at));
	}
	return 0;
}

int saved_dir_open_below(int top, const char *below, int flags)
{
	const struct open_how how = { .flags = (unsigned)(flags | O_CLOEXEC),
				      .mode = flags & O_CREAT ? 0600 : 0,
				      .resolve = RESOLVE_NO_SYMLINKS };
	const int fd = (int)syscall(SYS_openat2, top, below, &how, sizeof(how));

	return fd < 0 ? -errno : fd;
}

int saved_dir_next(DIR *dir, const struct dirent **ret_entry)
{
	errno = 0;
	*ret_entry = dir_next(dir);
	if (*ret_entry)
		return 1;
	return errno > 0 ? -errno : 0;
}

bool saved_dir_is_foreign(int top, int fd)
{
	char ours[CONFIG_NAME_MAX] = "", its[CONFIG_NAME_MAX] = "";

	return fgetxattr(top, JUNCTION_XATTR, ours, sizeof(ours) - 1) < 0 ||
	       fgetxattr(fd, JUNCTION_XATTR, its, sizeof(its) - 1) < 0 || strcmp(ours, its) != 0;
}

static int open_top(void *dir)
{
	return saved_dir_open_below(AT_FDCWD, ((struct saved_dir *)dir)->head.path,
				    O_RDONLY | O_DIRECTORY);
}

static bool is_below(int fd, int top)
{
	_cleanup_close_ int at = openat(fd, ".", O_PATH | O_CLOEXEC);
	struct stat wanted, st, before = { 0 };

	while (!fstat(top, &wanted) && !fstat(at, &st) &&
	       (st.st_dev != before.st_dev || st.st_ino != before.st_ino)) {
		const int parent = openat(at, "..", O_PATH | O_CLOEXEC);

		close(at);
		at = parent;
		if (st.st_dev == wanted.st_dev && st.st_ino == wanted.st_ino)
			return true;
		before = st;
	}
	return false;
}

int saved_dir_open(struct saved_dir *d, const struct saved *s)
{
	_cleanup_close_ int top = rights_use(&d->head.rights, open_top, d);

	if (top < 0)
		return saved_dir_fail(d, top, "", NULL);
	if (saved_dir_is_foreign(top, top))
		return saved_dir_fail(d, -EXDEV, "", "--files needs a directory of the cluster");
	if (is_below(s->dir, top))
		return saved_dir_fail(d, -EINVAL, "",
				      "the checkpoint is inside the directory of --files: keep it "
				      "elsewhere");
	return TAKE_FD(top);
}

/* ---- saving ---- */

enum { LIST_MAX = 32 << 20 };

struct walk {
	struct saved_dir *d;
	const struct saved_dir_source *from;
	int live; /* a snapshot does not show where other filesystems are mounted */
	struct wire_writer list;
	size_t nr;
	char path[PATH_MAX];
};

bool saved_dir_keeps_xattr(const char *name)
{
	return !strncmp(name, "user.", 5) || !strncmp(name, "system.posix_acl_", 17);
}

static int read_xattrs(int dir, const char *entry, struct wire_writer *xattrs)
{
	_cleanup_close_ int fd = saved_dir_open_below(dir, entry, O_RDONLY | O_NONBLOCK);
	_cleanup_free_ char *names = malloc(XATTR_LIST_MAX), *value = malloc(XATTR_SIZE_MAX);
	ssize_t len;

	if (fd < 0 || !names || !value)
		return fd < 0 ? fd : -ENOMEM;
	len = flistxattr(fd, names, XATTR_LIST_MAX);
	for (const char *name = names; len > 0 && name < names + len; name += strlen(name) + 1) {
		ssize_t size;

		if (!saved_dir_keeps_xattr(name))
			continue;
		size = fgetxattr(fd, name, value, XATTR_SIZE_MAX);
		if (size < 0)
			return -errno;
		wire_put_str(xattrs, &name);
		wire_put_blob(xattrs, &(struct wire_blob){ value, (uint32_t)size });
	}
	return len < 0 ? -errno : xattrs->err;
}

static int list_entry(struct walk *w, int dir, const char *name, unsigned depth);

static int list_children(struct walk *w, unsigned depth)
{
	_cleanup_close_ int live = saved_dir_open_below(w->live, w->path, O_RDONLY | O_DIRECTORY);
	const int fd = saved_dir_open_below(w->from->top, w->path, O_RDONLY | O_DIRECTORY);
	_cleanup_dir_ DIR *dir = fd < 0 ? NULL : dir_from_fd(fd);
	const size_t len = depth ? strlen(w->path) : 0;
	const struct dirent *e;
	int r;

	if (!dir)
		return fd < 0 ? fd : -ENOMEM;
	if (live >= 0 && saved_dir_is_foreign(w->live, live))
		return saved_dir_fail(w->d, -EXDEV, w->path,
				      "it is another filesystem: give --files a directory that is "
				      "in one");
	while ((r = saved_dir_next(dir, &e)) > 0) {
		if (!depth && !strncmp(e->d_name, SAVED_DIR_NEWER, strlen(SAVED_DIR_NEWER)))
			continue;
		if ((size_t)snprintf(w->path + len, PATH_MAX - len, "%s%s", depth ? "/" : "",
				     e->d_name) >= PATH_MAX - len)
			return -ENAMETOOLONG;
		r = list_entry(w, dirfd(dir), e->d_name, depth + 1);
		if (r)
			break;
	}
	return r;
}

static int list_entry(struct walk *w, int dir, const char *name, unsigned depth)
{
	const uint64_t without_slot = (UINT64_C(1) << (JUNCTION_INO_BITS + JUNCTION_TAG_BITS)) - 1;
	char target[PATH_MAX] = "";
	struct wire_writer xattrs = { 0 };
	struct saved_dir_entry e;
	struct stat st;
	int r;

	if (++w->nr > SAVED_DIR_ENTRIES_MAX + 1 || depth > SAVED_DIR_DEPTH_MAX)
		return saved_dir_fail(w->d, -E2BIG, "",
				      "--files takes at most 10,000 files in 64 levels: give a "
				      "smaller directory");
	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) ||
	    (S_ISLNK(st.st_mode) && readlinkat(dir, name, target, sizeof(target) - 1) < 0))
		return -errno;
	e = (struct saved_dir_entry){ .depth = (uint8_t)depth,
				      .name = name,
				      .target = target,
				      .mode = st.st_mode,
				      .owner = { st.st_uid, st.st_gid },
				      .ino = st.st_ino & without_slot,
				      .size = (uint64_t)st.st_size,
				      .mtime = nsec_of(st.st_mtim),
				      .ctime = nsec_of(st.st_ctim) };
	e.has_copy = S_ISREG(st.st_mode) && !w->from->is_saved(w->from->ctx, e.ino);
	r = S_ISREG(st.st_mode) || S_ISDIR(st.st_mode) ? read_xattrs(dir, name, &xattrs) : 0;
	e.xattrs = wire_blob_of(&xattrs);
	r = r ?: put_row(&w->list, encode_entry, &e);
	wire_writer_release(&xattrs);
	if (!r && w->list.len > LIST_MAX)
		return saved_dir_fail(w->d, -E2BIG, "",
				      "its names and extended attributes exceed 32 MiB: give a "
				      "smaller directory");
	return r || !S_ISDIR(st.st_mode) ? r : list_children(w, depth);
}

static int list_all(void *walk)
{
	struct walk *w = walk;

	strcpy(w->path, ".");
	return put_row(&w->list, encode_head, &w->d->head) ?: list_entry(w, w->from->top, ".", 0);
}

static int open_file(void *walk)
{
	const struct walk *w = walk;

	return saved_dir_open_below(w->from->top, w->path, O_RDONLY | O_NONBLOCK);
}

static int copy_file(struct walk *w, struct saved *s, size_t nr)
{
	_cleanup_close_ int fd = saved_dir_path(w->d, nr, w->path) ?:
					 rights_use(&w->d->head.rights, open_file, w);
	char name[32];

	snprintf(name, sizeof(name), SAVED_DIR_LIST ".%zu", nr);
	return fd < 0 ? fd : saved_add_file(s, name, fd);
}

int saved_dir_save(struct saved_dir *d, struct saved *s, const struct saved_dir_source *from)
{
	_cleanup_close_ int live = saved_dir_open(d, s);
	struct walk w = { .d = d, .from = from, .live = live };
	int r = live < 0 ? live : rights_use(&d->head.rights, list_all, &w);

	d->bytes = (char *)w.list.buf;
	if (!r)
		r = decode_list(d, w.list.len);
	for (size_t i = 0; !r && i < d->nr; i++)
		r = d->entries[i].has_copy ? copy_file(&w, s, i) : 0;
	if (r)
		return saved_dir_fail(d, r, w.path, NULL);
	return saved_add(s, SAVED_DIR_LIST, d->bytes, w.list.len);
}

void saved_dir_discard(const struct saved_dir *d, const struct saved *s)
{
	char name[32];

	for (size_t i = 0; i < d->nr; i++) {
		snprintf(name, sizeof(name), SAVED_DIR_LIST ".%zu", i);
		saved_remove_file(s, name);
	}
}
