/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/private.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "common/text_file.h"

enum { BLOCK = PRIVATE_BLOCK, PIECE = 64 * BLOCK, OPEN_TRIES = 8 };

const char *const private_dirs[PRIVATE_DIRS] = { "tmp", "dev/shm", "home", "root" };

/* ---- names ---- */

static bool is_plain(const char *path)
{
	for (const char *p = path; p; p = strchr(p, '/')) {
		size_t len = strcspn(p += *p == '/', "/");

		if (!len || (len == 1 && p[0] == '.') || (len == 2 && p[0] == '.' && p[1] == '.'))
			return false;
	}
	return true;
}

int private_dir_of(const char *path)
{
	if (!is_plain(path))
		return -EINVAL;
	for (int i = 0; i < PRIVATE_DIRS; i++)
		if (path_is_within(path, private_dirs[i]))
			return i;
	return -EINVAL;
}

size_t private_top_len(const char *path)
{
	/* The layers have these for themselves. */
	static const char *const reserved[] = { "dev", "view", "work-tmp", "work-home", "work-root" };
	int dir = private_dir_of(path);
	size_t len = strcspn(path, "/");

	if (dir >= 0)
		return strlen(private_dirs[dir]);
	for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++)
		if (strlen(reserved[i]) == len && !strncmp(path, reserved[i], len))
			return 0;
	return len <= NAME_MAX && is_plain(path) ? len : 0;
}

bool private_parent(const char *path, char ret_parent[PATH_MAX])
{
	size_t len = private_top_len(path);

	if (!len || !path[len])
		return false;
	len = (size_t)(strrchr(path, '/') - path);
	memmove(ret_parent, path, len);
	ret_parent[len] = 0;
	return true;
}

int private_root(pid_t pid)
{
	int fd = open(PROC_PATH("%d/root", pid), O_PATH | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

int private_open_beneath(int dir, const char *path, int flags, uint64_t resolve)
{
	struct open_how how = { .flags = (unsigned)(flags | O_NOFOLLOW | O_CLOEXEC),
				.resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | resolve };
	int fd = -1;

	/* EAGAIN says that something was renamed just then. */
	for (int i = 0; i < OPEN_TRIES && fd < 0 && (i == 0 || errno == EAGAIN); i++)
		fd = (int)syscall(SYS_openat2, dir, path, &how, sizeof(how));
	return fd < 0 ? -errno : fd;
}

int private_open(int root, const char *path, int flags)
{
	size_t len = private_top_len(path);
	_cleanup_close_ int top = -1;
	char name[NAME_MAX + 1];

	if (!len)
		return -EINVAL;
	snprintf(name, sizeof(name), "%.*s", (int)len, path);
	top = openat(root, name, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (top < 0)
		return -errno;
	return private_open_beneath(top, path[len] ? path + len + 1 : ".", flags, private_dir_of(path) >= 0 ? RESOLVE_NO_XDEV : 0);
}

void private_unlink(int root, const char *path, int flags)
{
	char above[PATH_MAX];
	_cleanup_close_ int dir = private_parent(path, above) ? private_open(root, above, O_PATH) : -1;

	if (dir >= 0)
		unlinkat(dir, basename(path), flags);
}

int private_reopen(int at, int flags)
{
	struct stat st;
	int fd;

	if (at < 0 || fstat(at, &st))
		return at < 0 ? at : -errno;
	if (!S_ISREG(st.st_mode))
		return -ESTALE;
	fd = open(FD_PATH(at), flags | O_NONBLOCK | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

/* ---- one file ---- */

static uint64_t hash_of(const void *buf, size_t len)
{
	uint8_t hash[EVP_MAX_MD_SIZE];

	if (!EVP_Digest(buf, len, hash, NULL, EVP_sha256(), NULL))
		abort(); /* out of memory: a change would be taken for none */
	return get_le64(hash);
}

int private_stat(int dir, const char *name, const char *path, struct private_version *ret_v)
{
	struct statx st;
	ssize_t n;

	if (statx(dir, name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, &st))
		return -errno;
	n = S_ISLNK(st.stx_mode) ? readlinkat(dir, name, ret_v->link, sizeof(ret_v->link) - 1) : 0;
	if (n < 0)
		return -errno;
	ret_v->link[n] = 0;
	ret_v->f = (struct wire_pfile){
		.path = path, .link = ret_v->link, .mode = st.stx_mode, .uid = st.stx_uid, .gid = st.stx_gid, .nlink = st.stx_nlink,
		.ino = st.stx_ino, .size = st.stx_size, .blocks = st.stx_blocks, .mtime = nsec_of_stamp(st.stx_mtime),
		.ctime = nsec_of_stamp(st.stx_ctime), .btime = st.stx_mask & STATX_BTIME ? nsec_of_stamp(st.stx_btime) : 0,
	};
	return 0;
}

int private_look(int root, const char *path, struct private_version *ret_v)
{
	_cleanup_close_ int at = private_open(root, path, O_PATH);

	return at < 0 ? at : private_stat(at, "", path, ret_v);
}

bool private_is_unchanged(const struct wire_pfile *a, const struct wire_pfile *b)
{
	if (a->ino != b->ino || (a->mode & S_IFMT) != (b->mode & S_IFMT) || a->uid != b->uid)
		return false;
	if (S_ISDIR(a->mode) || S_ISFIFO(a->mode))
		return true;
	/* Nobody can put a ctime back, but it also changes when another name of the file comes or goes. */
	return a->size == b->size && a->mtime == b->mtime && (a->ctime == b->ctime || a->nlink != b->nlink);
}

uint64_t private_sum(uint64_t off, const void *buf, size_t len)
{
	const uint8_t *p = buf;
	uint8_t placed[8 + BLOCK];
	uint64_t sum = 0;

	for (size_t at = 0; at < len; at += BLOCK) {
		size_t n = len - at < BLOCK ? len - at : BLOCK;

		if (!p[at] && !memcmp(p + at, p + at + 1, n - 1))
			continue;
		put_le64(placed, off + at);
		memcpy(placed + 8, p + at, n);
		sum += hash_of(placed, 8 + n);
	}
	return sum;
}

/* Reads the next blocks with data from *OFF on, and moves that to where they begin. Their length; 0: there are none, or -errno. */
static ssize_t read_piece(int fd, uint64_t size, uint64_t *off, uint8_t *buf)
{
	off_t data = *off < size ? lseek(fd, (off_t)*off, SEEK_DATA) : (off_t)size;
	uint64_t hole;
	size_t len;
	ssize_t n;

	if (data < 0 || (uint64_t)data >= size)
		return data >= 0 || errno == ENXIO ? 0 : -errno;
	*off = (uint64_t)data / BLOCK * BLOCK;
	hole = ((uint64_t)lseek(fd, data, SEEK_HOLE) + BLOCK - 1) / BLOCK * BLOCK;
	if (hole > *off && hole < size)
		size = hole;
	len = size - *off < PIECE ? size - *off : PIECE;
	for (size_t done = 0; done < len; done += (size_t)n) {
		n = pread(fd, buf + done, len - done, (off_t)(*off + done));
		if (n < 0)
			return -errno;
		if (!n) { /* Somebody has cut it meanwhile. */
			memset(buf + done, 0, len - done);
			break;
		}
	}
	return (ssize_t)len;
}

int private_read(int fd, uint64_t size, private_piece_fn fn, void *ctx, uint64_t *ret_sum)
{
	_cleanup_free_ uint8_t *buf = malloc(PIECE);
	int r = buf ? 0 : -ENOMEM;
	ssize_t n = 0;

	fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NOATIME); /* for private_was_read() */
	*ret_sum = size;
	for (uint64_t off = 0; !r && (n = read_piece(fd, size, &off, buf)) > 0; off += (uint64_t)n) {
		*ret_sum += private_sum(off, buf, (size_t)n);
		r = fn ? fn(ctx, off, buf, (size_t)n) : 0;
	}
	return r ? r : (int)n;
}

/* Unpacking sets both times to the same moment. */
bool private_was_read(int root, const char *path)
{
	_cleanup_close_ int at = private_open(root, path, O_PATH);
	struct stat st;

	return at >= 0 && !fstat(at, &st) && S_ISREG(st.st_mode) && nsec_of(st.st_atim) > nsec_of(st.st_ctim);
}

ssize_t private_load(int fd, char **ret_data)
{
	_cleanup_free_ char *data = NULL;
	struct stat st;

	if (fstat(fd, &st))
		return -errno;
	data = calloc(1, (size_t)st.st_size + 1);
	if (!data)
		return -ENOMEM;
	if (pread(fd, data, (size_t)st.st_size, 0) != st.st_size)
		return -EIO;
	*ret_data = TAKE_PTR(data);
	return st.st_size;
}

bool private_has(int fd, uint64_t off, const void *buf, size_t len)
{
	_cleanup_free_ uint8_t *has = malloc(len + 1);

	return !len || (has && pread(fd, has, len, (off_t)off) == (ssize_t)len && !memcmp(has, buf, len));
}

uint64_t private_mark(const struct wire_pfile *f, uint64_t sum)
{
	uint8_t all[28 + PATH_MAX];
	size_t len = strnlen(f->link, PATH_MAX);

	put_le64(all, sum);
	put_le64(all + 8, S_ISREG(f->mode) ? f->mtime : 0);
	put_le32(all + 16, f->mode);
	put_le32(all + 20, f->uid);
	put_le32(all + 24, f->gid);
	memcpy(all + 28, f->link, len);
	return hash_of(all, 28 + len) | 1;
}

void private_get_xattrs(int fd, struct wire_writer *w)
{
	_cleanup_free_ char *names = malloc(XATTR_LIST_MAX), *value = malloc(XATTR_SIZE_MAX);
	ssize_t len = names && value ? flistxattr(fd, names, XATTR_LIST_MAX) : 0;

	for (const char *name = names; len > 0 && name < names + len; name += strlen(name) + 1) {
		bool is_kept = !strncmp(name, "user.", 5) || !strncmp(name, "system.posix_acl_", 17);
		ssize_t n = is_kept ? fgetxattr(fd, name, value, XATTR_SIZE_MAX) : -1;

		if (n >= 0 && !wire_put_str(w, &name))
			wire_put_blob(w, &(struct wire_blob){ value, (uint32_t)n });
	}
}

void private_set_xattrs(int fd, const struct wire_blob *packed)
{
	struct wire_reader rd = wire_reader_of(packed);
	struct wire_blob value;
	const char *name;

	/* What a new file has inherited from its directory would open it to others than the original is open to. */
	fremovexattr(fd, "system.posix_acl_access");
	fremovexattr(fd, "system.posix_acl_default");
	while (!wire_get_str(&rd, &name) && !wire_get_blob(&rd, &value))
		fsetxattr(fd, name, value.p, value.len, 0);
}

/* ---- many files ---- */

int private_set(struct private_file **table, const struct wire_pfile *f)
{
	size_t len = strlen(f->path);
	struct private_file *old, *e = f->mode ? malloc(sizeof(*e) + len + strlen(f->link) + 2) : NULL;

	if (f->mode && !e)
		return -ENOMEM;
	HASH_FIND(hh, *table, f->path, len, old);
	if (old)
		HASH_DEL(*table, old);
	if (e) {
		e->f = *f;
		e->f.path = strcpy(e->strings, f->path);
		e->f.link = strcpy(e->strings + len + 1, f->link);
		HASH_ADD_KEYPTR(hh, *table, e->strings, len, e);
	}
	free(old);
	return 0;
}

struct wire_pfile *private_find(struct private_file *table, const char *path)
{
	struct private_file *e;

	HASH_FIND(hh, table, path, strlen(path), e);
	return e ? &e->f : NULL;
}

static int by_path(const struct private_file *a, const struct private_file *b)
{
	return strcmp(a->f.path, b->f.path);
}

void private_sort(struct private_file **table)
{
	HASH_SORT(*table, by_path);
}

void private_clear(struct private_file **table)
{
	struct private_file *e = *table, *next;

	HASH_CLEAR(hh, *table);
	for (; e; e = next) {
		next = e->hh.next;
		free(e);
	}
}

int private_each(int root, const char *path, int (*fn)(void *ctx, int dir, const char *name, const char *path), void *ctx)
{
	int fd = private_open(root, path, O_RDONLY | O_DIRECTORY), r;
	_cleanup_dir_ DIR *d = dir_from_fd(fd);
	char below[PATH_MAX];
	bool is_too_long = false;

	if (!d)
		return fd < 0 ? fd : -ENOMEM;
	DIR_FOREACH(d, e) {
		if (snprintf(below, sizeof(below), "%s/%s", path, e->d_name) >= PATH_MAX)
			is_too_long = true;
		else if ((r = fn(ctx, fd, e->d_name, below)))
			return r;
	}
	return is_too_long ? -ENAMETOOLONG : 0;
}

int private_list(int fd, uint64_t off, size_t max, struct wire_writer *w)
{
	_cleanup_dir_ DIR *d = dir_from_fd(fd);
	const struct dirent *e;
	int r = 0;

	if (!d)
		return -errno;
	seekdir(d, (long)off);
	while (w->len < max && (r = file_next_entry(d, &e)) > 0)
		wire_put_pentry(w, &(struct wire_pentry){ .entry = e->d_name, .type = e->d_type, .ino = e->d_ino, .next = (uint64_t)e->d_off });
	return r < 0 ? r : w->err;
}

static int add_of_layers(void *table, int dir, const char *name, const char *path)
{
	struct private_version v;
	int r = private_stat(dir, name, path, &v);

	return r ? r == -ENOENT ? 0 : r : private_set(table, &v.f);
}

static int add_tops(int layers, struct private_file **table)
{
	_cleanup_dir_ DIR *d = dir_from_fd(openat(layers, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	int r = d ? add_of_layers(table, layers, private_dirs[PRIVATE_SHM], private_dirs[PRIVATE_SHM]) : -errno;

	DIR_FOREACH(d, e)
		if (!r && e->d_type == DT_DIR && private_top_len(e->d_name))
			r = add_of_layers(table, layers, e->d_name, e->d_name);
	return r;
}

/* The table is its own queue: what a directory has is added at its end. */
int private_read_layers(int layers, struct private_file **table)
{
	int r = add_tops(layers, table);

	PRIVATE_FOREACH(*table, e) {
		int status = S_ISDIR(e->f.mode) ? private_each(layers, e->f.path, add_of_layers, table) : 0;

		if (status && status != -ENOENT && (!r || r == -ENAMETOOLONG))
			r = status;
	}
	return r;
}
