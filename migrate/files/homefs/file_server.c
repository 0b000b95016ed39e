/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/file_server.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/fsuid.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <sys/xattr.h>

#include "common/boot.h"
#include "common/cleanup.h"
#include "common/nsec.h"
#include "migrate/files/lost_append.h"
#include "migrate/files/kept_locks.h"
#include "migrate/files/lock_depot.h"
#include "migrate/files/private.h"
#include "migrate/files/sharing.h"
#include "migrate/files/stores.h"
#include "migrate/files/ticks.h"
#include "migrate/files/watch/watch_feed.h"
#include "migrate/process/rights.h"

#define OPEN_FLAGS (O_ACCMODE | O_TRUNC | O_NOATIME)
#define CTIME_TICK_MS 10 /* A file's times lag behind the clock by at most this. */
#define CHANGES (IN_MODIFY | IN_ATTRIB | IN_CREATE | IN_DELETE | IN_MOVE)

struct served_file {
	uint64_t id;
	int fd;
	UT_hash_handle hh;
};

struct entry {
	int dir; /* O_PATH */
	const char *name;
};

/* One operation. */
struct call {
	struct file_server *server;
	int root;
	const struct msg_home_file_req *req;
	int fd; /* the file: open, or O_PATH */
	int owned; /* closed after the operation */
	char link[32]; /* leads to FD */
	struct entry entry, new_entry; /* of `path` and of `name` */
	struct wire_writer *out;
};

static int status_of(long result)
{
	return result < 0 ? -errno : 0;
}

/* ---- finding files ---- */

/*
 * In these filesystems, which a chroot in a data directory may have, the user would act as a thread
 * of cfs-migrated, whose effective user is root.
 */
static bool is_of_kernel(int fd)
{
	static const uint32_t types[] = {
		PROC_SUPER_MAGIC,    SYSFS_MAGIC,   CGROUP_SUPER_MAGIC,
		CGROUP2_SUPER_MAGIC, DEBUGFS_MAGIC, TRACEFS_MAGIC,
		SECURITYFS_MAGIC,    SELINUX_MAGIC, RDTGROUP_SUPER_MAGIC
	};
	struct statfs fs;

	if (fstatfs(fd, &fs))
		return true;
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		if ((uint32_t)fs.f_type == types[i])
			return true;
	return false;
}

static int find(int root, const char *path)
{
	_cleanup_close_ int fd = -1;

	if (!private_top_len(path))
		return -EINVAL;
	fd = private_open_beneath(root, path, O_PATH, 0);
	if (fd < 0)
		return fd == -ELOOP ? -ESTALE : fd;
	return is_of_kernel(fd) ? -EACCES : TAKE_FD(fd);
}

static int find_parent(int root, const char *path, struct entry *ret_entry)
{
	char parent[PATH_MAX];

	if (!private_parent(path, parent))
		return -EINVAL;
	*ret_entry = (struct entry){ find(root, parent), path + strlen(parent) + 1 };
	return MIN(ret_entry->dir, 0);
}

static struct served_file *handle_of(const struct file_server *s, uint64_t id)
{
	struct served_file *h;

	HASH_FIND(hh, s->handles, &id, sizeof(id), h);
	return h;
}

static void handle_free(struct file_server *s, struct served_file *h)
{
	struct watch_own own = { .mask = IN_CLOSE };
	const bool is_watched = watch_own_begin(s->feed, &own);

	if (is_watched)
		watch_own_add_file(&own, h->fd);
	lock_depot_close(h->fd);
	free(h);
	if (is_watched)
		watch_own_end(s->feed, &own);
}

static void handle_close(struct file_server *s, struct served_file *h)
{
	HASH_DEL(s->handles, h);
	handle_free(s, h);
}

int file_server_adopt(struct file_server *s, uint64_t handle, int fd)
{
	struct served_file *h = handle_of(s, handle);
	struct rlimit limit;

	if (h)
		handle_close(s, h);
	/* One job must not use up the descriptors of the daemon. */
	if (getrlimit(RLIMIT_NOFILE, &limit) || HASH_COUNT(s->handles) >= limit.rlim_cur / 4 ||
	    !(h = malloc(sizeof(*h)))) {
		close(fd);
		return -ENFILE;
	}
	*h = (struct served_file){ .id = handle, .fd = fd };
	HASH_ADD(hh, s->handles, id, sizeof(h->id), h);
	return 0;
}

void file_server_release(struct file_server *s)
{
	struct served_file *h = s->handles, *next;

	HASH_CLEAR(hh, s->handles);
	for (; h; h = next) {
		next = h->hh.next;
		handle_free(s, h);
	}
	watch_feed_close(TAKE_PTR(s->feed), false);
	watch_feed_close(TAKE_PTR(s->next_feed), false);
}

static struct wire_hattr attr_of(int fd)
{
	struct statx st;

	if (fd < 0 || statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, &st))
		return (struct wire_hattr){ 0 };
	return (struct wire_hattr){
		.dev = makedev(st.stx_dev_major, st.stx_dev_minor),
		.ino = st.stx_ino,
		.btime = st.stx_mask & STATX_BTIME ? nsec_of_stamp(st.stx_btime) : 0,
		.mode = st.stx_mode,
		.uid = st.stx_uid,
		.gid = st.stx_gid,
		.nlink = st.stx_nlink,
		.size = st.stx_size,
		.blocks = st.stx_blocks,
		.atime = nsec_of_stamp(st.stx_atime),
		.mtime = nsec_of_stamp(st.stx_mtime),
		.ctime = nsec_of_stamp(st.stx_ctime),
	};
}

/* ---- attributes ---- */

static int do_stat(struct call *c)
{
	return wire_put_u64(c->out, &(uint64_t){ ticks_now_ns() });
}

static int do_access(struct call *c)
{
	return status_of(faccessat(c->fd, "", (int)c->req->mode, AT_EMPTY_PATH | AT_EACCESS));
}

/* Ends an answer for which MAX bytes were reserved, and N were read. */
static int trim(struct call *c, size_t max, ssize_t n)
{
	c->out->len -= max - (size_t)MAX(n, 0);
	return status_of(n);
}

static int do_readlink(struct call *c)
{
	char *buf = (char *)wire_reserve(c->out, PATH_MAX);

	return buf ? trim(c, PATH_MAX, readlinkat(c->fd, "", buf, PATH_MAX)) : -ENOMEM;
}

static int do_statfs(struct call *c)
{
	struct statfs fs;

	if (fstatfs(c->fd, &fs))
		return -errno;
	const uint64_t v[] = { (uint64_t)fs.f_frsize, fs.f_blocks, fs.f_bfree,
			       fs.f_bavail,	      fs.f_files,  fs.f_ffree };

	for (size_t i = 0; i < sizeof(v) / sizeof(v[0]); i++)
		wire_put_u64(c->out, &v[i]);
	return 0;
}

static struct timespec time_to_set(bool is_set, uint64_t ns)
{
	if (is_set && ns != FILE_TIME_NOW)
		return nsec_to_timespec(ns);
	return (struct timespec){ .tv_nsec = is_set ? UTIME_NOW : UTIME_OMIT };
}

static int do_setattr(struct call *c)
{
	const struct msg_home_file_req *req = c->req;
	const struct timespec times[2] = { time_to_set(req->flags & FILE_SET_ATIME, req->atime),
					   time_to_set(req->flags & FILE_SET_MTIME, req->mtime) };
	struct wire_hattr before = attr_of(c->fd);

	wire_put_hattr(c->out, &before);
	if (req->flags & (FILE_SET_UID | FILE_SET_GID) &&
	    fchownat(c->fd, "", req->flags & FILE_SET_UID ? req->uid : (uid_t)-1,
		     req->flags & FILE_SET_GID ? req->gid : (gid_t)-1, AT_EMPTY_PATH))
		return -errno;
	if (req->flags & FILE_SET_MODE && chmod(c->link, req->mode & 07777))
		return -errno;
	if (req->flags & FILE_SET_SIZE &&
	    (req->flags & FILE_SET_BY_NAME ? truncate(c->link, (off_t)req->len) :
					     ftruncate(c->fd, (off_t)req->len)))
		return -errno;
	if (req->flags & (FILE_SET_ATIME | FILE_SET_MTIME))
		return status_of(utimensat(AT_FDCWD, c->link, times, 0));
	return 0;
}

static int do_xattr(struct call *c)
{
	const struct msg_home_file_req *req = c->req;
	char *buf;

	if (req->op == FILE_SETXATTR)
		return status_of(
			setxattr(c->link, req->name, req->data.p, req->data.len, (int)req->flags));
	if (req->op == FILE_REMOVEXATTR)
		return status_of(removexattr(c->link, req->name));
	buf = (char *)wire_reserve(c->out, XATTR_SIZE_MAX);
	if (!buf)
		return -ENOMEM;
	return trim(c, XATTR_SIZE_MAX,
		    req->op == FILE_GETXATTR ? getxattr(c->link, req->name, buf, XATTR_SIZE_MAX) :
					       listxattr(c->link, buf, XATTR_SIZE_MAX));
}

/* ---- names ---- */

static int do_list(struct call *c)
{
	int fd = openat(c->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return private_list(fd, c->req->off, c->out->len + MIN(c->req->len, FILE_DATA_MAX), c->out);
}

static int make(const struct msg_home_file_req *req, int dir, const char *name)
{
	if (req->op == FILE_CREATE)
		return openat(dir, name,
			      (int)(req->flags & O_ACCMODE) | O_CREAT | O_EXCL | O_CLOEXEC,
			      req->mode & 07777);
	if (S_ISDIR(req->mode))
		return mkdirat(dir, name, req->mode & 07777);
	if (S_ISLNK(req->mode))
		return symlinkat(req->name, dir, name);
	if (S_ISREG(req->mode) || S_ISFIFO(req->mode) || S_ISSOCK(req->mode))
		return mknodat(dir, name, req->mode, 0);
	errno = EPERM;
	return -1;
}

/* After a lost answer, an empty file of the caller's is the one that the first attempt has made. */
static int open_created(const struct call *c)
{
	_cleanup_close_ int at = openat(c->entry.dir, c->entry.name,
					O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct wire_hattr attr = attr_of(at);

	if (!S_ISREG(attr.mode) || attr.size || attr.uid != (uid_t)setfsuid((uid_t)-1))
		return -EEXIST;
	return private_reopen(at, (int)c->req->flags & O_ACCMODE);
}

static int do_make(struct call *c)
{
	const struct msg_home_file_req *req = c->req;
	mode_t mask = umask(req->len & 0777);
	int r = make(req, c->entry.dir, c->entry.name);

	r = r < 0 ? -errno : r;
	umask(mask);
	if (req->op == FILE_CREATE) {
		c->fd = r = r == -EEXIST && req->again ? open_created(c) : r;
		return r < 0 ? r : file_server_adopt(c->server, req->off, r);
	}
	if (r && !(r == -EEXIST && req->again))
		return r;
	c->fd = c->owned = openat(c->entry.dir, c->entry.name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	return status_of(c->fd);
}

static int do_link(struct call *c)
{
	const struct entry *to = &c->new_entry;
	int r = status_of(linkat(AT_FDCWD, c->link, to->dir, to->name, AT_SYMLINK_FOLLOW));

	return r == -EEXIST && c->req->again ? 0 : r;
}

static int do_remove(struct call *c)
{
	int r = status_of(unlinkat(c->entry.dir, c->entry.name, c->req->flags & AT_REMOVEDIR));

	return r == -ENOENT && c->req->again ? 0 : r;
}

static int do_rename(struct call *c)
{
	const struct entry *from = &c->entry, *to = &c->new_entry;
	int r;

	if (c->req->flags & ~(unsigned)(RENAME_NOREPLACE | RENAME_EXCHANGE))
		return -EINVAL;
	/* Nothing tells whether the first attempt has exchanged them. */
	if (c->req->again && c->req->flags & RENAME_EXCHANGE)
		return -EIO;
	r = status_of(renameat2(from->dir, from->name, to->dir, to->name, c->req->flags));
	c->fd = c->owned = openat(to->dir, to->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	return r == -ENOENT && c->req->again && c->fd >= 0 ? 0 : r;
}

/* ---- open files ---- */

static int open_regular(const struct call *c, int flags)
{
	int fd = private_reopen(c->fd, flags);

	/* A process at home has a lease, and has been told to give it up. */
	if (fd == -EWOULDBLOCK) {
		fd = open(c->link, flags | O_CLOEXEC);
		fd = fd < 0 ? -errno : fd;
	}
	/* An append-only file */
	return fd == -EPERM ? private_reopen(c->fd, flags | O_APPEND) : fd;
}

struct granted_open {
	const struct call *call;
	int fd;
};

/* The effective user is still root, without capabilities. So there is no way back to the user. */
static void *open_as_root(void *arg)
{
	struct granted_open *g = arg;

	setfsuid(0);
	g->fd = open_regular(g->call, (int)g->call->req->flags & O_ACCMODE);
	return NULL;
}

static int open_granted(const struct call *c)
{
	struct wire_hattr attr = attr_of(c->fd);
	struct granted_open g = { c, -EACCES };
	pthread_t thread;

	if (!attr.uid && attr.btime && attr.ino == c->req->len && attr.btime == c->req->atime &&
	    !pthread_create(&thread, NULL, open_as_root, &g))
		pthread_join(thread, NULL);
	return g.fd;
}

/* Takes FD, which may be -errno, as the new handle. */
static int adopt(struct call *c, int fd)
{
	const struct msg_home_file_req *req = c->req;
	int r = fd < 0 ? fd : file_server_adopt(c->server, req->off, fd);

	if (r || !req->mtime)
		return r;
	return lock_depot_note(req->mtime, &(struct locked_file){ fd, .is_flock = req->uid & 1 },
			       (uint32_t)setfsuid((uid_t)-1));
}

static int do_open(struct call *c)
{
	int flags = (int)c->req->flags & OPEN_FLAGS, fd = open_regular(c, flags);
	struct stat st;

	if (fd == -EACCES && c->req->mode == FILE_REOPEN_GRANTED)
		fd = open_granted(c);
	/* A program may create a read-only file and go on writing. Only the owner can chmod. */
	if (fd == -EACCES && c->req->mode && !fstat(c->fd, &st) &&
	    !chmod(c->link, st.st_mode | S_IRUSR | S_IWUSR)) {
		fd = open_regular(c, flags);
		chmod(c->link, st.st_mode);
	}
	return adopt(c, fd) ?: do_stat(c);
}

static int do_close(struct call *c)
{
	struct served_file *h = handle_of(c->server, c->req->handle);

	if (h)
		handle_close(c->server, h);
	return 0;
}

static int do_read(struct call *c)
{
	_cleanup_close_ int own = c->req->handle ? -1 : private_reopen(c->fd, O_RDONLY);
	size_t len = MIN(c->req->len, FILE_DATA_MAX);
	uint8_t *buf = wire_reserve(c->out, len);

	if (!c->req->handle && own < 0)
		return own;
	if (!buf)
		return -ENOMEM;
	return trim(c, len, pread(own < 0 ? c->fd : own, buf, len, (off_t)c->req->off));
}

static int do_write(struct call *c)
{
	const struct msg_home_file_req *req = c->req;
	struct iovec data = { (void *)(uintptr_t)req->data.p, req->data.len };
	struct wire_hattr before = attr_of(c->fd);
	bool appends = req->flags & O_APPEND;
	struct lost_append first = { .off = req->off };
	uint64_t off, len = req->data.len;

	if (appends && req->again)
		first = lost_append_find(c->fd, req->off, before.size, &req->data);
	off = first.off;
	if (!first.has_arrived) {
		ssize_t n = appends ? pwritev2(c->fd, &data, 1, -1, RWF_APPEND) :
				      pwritev(c->fd, &data, 1, (off_t)off);

		if (n < 0)
			return -errno;
		len = (uint64_t)n;
		if (appends)
			off = (uint64_t)lseek(c->fd, 0, SEEK_CUR) - len;
	}
	wire_put_hattr(c->out, &before);
	wire_put_u64(c->out, &off);
	wire_put_u64(c->out, &len);
	return wire_put_u64(c->out, &(uint64_t){ first.is_in_doubt });
}

static int do_store(struct call *c)
{
	const struct msg_home_file_req *req = c->req;
	const uint8_t *data = req->data.p;
	struct wire_hattr before = attr_of(c->fd);

	if (req->len > FILE_DATA_MAX || req->data.len != req->len + STORES_MASK_SIZE(req->len))
		return -EINVAL;
	wire_put_hattr(c->out, &before);
	return stores_write(c->fd, &(struct stores){ req->off, req->len, data, data + req->len });
}

static int do_sync(struct call *c)
{
	_cleanup_close_ int dir = c->req->handle ?
					  -1 :
					  openat(c->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int fd = c->req->handle ? c->fd : dir;

	return fd < 0 ? -errno : status_of(c->req->flags & 1 ? fdatasync(fd) : fsync(fd));
}

static int do_allocate(struct call *c)
{
	const struct msg_home_file_req *req = c->req;
	struct wire_hattr before = attr_of(c->fd);

	wire_put_hattr(c->out, &before);
	return status_of(fallocate(c->fd, (int)req->mode, (off_t)req->off, (off_t)req->len));
}

static int do_seek(struct call *c)
{
	const off_t off = lseek(c->fd, (off_t)c->req->off,
				c->req->flags & 1 ? SEEK_HOLE : SEEK_DATA);

	return off < 0 ? -errno : wire_put_u64(c->out, &(uint64_t){ (uint64_t)off });
}

/* OFD locks, since the POSIX locks of one daemon would not keep two jobs apart. */
static int do_lock(struct call *c)
{
	const struct msg_home_file_req *req = c->req;
	struct flock range = { .l_type = (short)req->mode,
			       .l_start = (off_t)req->off,
			       .l_len = (off_t)req->len };
	int how = req->mode == F_UNLCK ? LOCK_UN : req->mode == F_WRLCK ? LOCK_EX : LOCK_SH;
	bool is_gated = lock_depot_await(req->atime, c->fd);

	if (req->op == FILE_LOCK) {
		const struct held_lock lock = { .start = req->off, .len = req->len };
		int r = status_of(req->flags & 1 ? flock(c->fd, how | LOCK_NB) :
						   fcntl(c->fd, F_OFD_SETLK, &range));

		/* The job's original has it. */
		if (r == -EAGAIN && is_gated && !(req->flags & 1) && req->mode == F_WRLCK)
			return lock_depot_owe(req->atime, c->fd, &lock);
		return r;
	}
	if (fcntl(c->fd, F_OFD_GETLK, &range))
		return -errno;
	wire_put_u64(c->out, &(uint64_t){ (uint64_t)range.l_type });
	wire_put_u64(c->out, &(uint64_t){ (uint64_t)range.l_start });
	return wire_put_u64(c->out, &(uint64_t){ (uint64_t)range.l_len });
}

static int do_offer(struct call *c)
{
	const struct msg_home_file_req *req = c->req;

	if (!req->len)
		return req->mode && !c->server->has_gate ? -ENOLCK : 0;
	if (!req->handle)
		return -EBADF;
	return lock_depot_offer(req->len,
				&(struct locked_file){ .fd = c->fd,
						       .is_flock = req->flags & 1,
						       .needs_gate = req->mode },
				(uint32_t)setfsuid((uid_t)-1));
}

static int do_claim(struct call *c)
{
	return adopt(c, lock_depot_claim(c->req->len, c->fd, c->req->flags & 1));
}

static int do_keeps_locks(struct call *c)
{
	return kept_locks_are_possible(c->fd, (uint32_t)setfsuid((uid_t)-1)) ? 0 : -ENOLCK;
}

static int do_reclaimed(struct call *c)
{
	if (c->req->len)
		lock_depot_release(c->req->len);
	return 0;
}

static int do_sharer(struct call *c)
{
	return wire_put_u64(c->out,
			    &(uint64_t){ (uint64_t)sharing_find(c->fd, c->req->flags & 1) });
}

/* ---- inotify ---- */

static int do_feed(struct call *c)
{
	struct file_server *s = c->server;

	watch_feed_close(TAKE_PTR(s->feed), !c->req->off);
	if (!c->req->off)
		return 0;
	return (c->req->flags & 1 ? watch_feed_new : watch_feed_open)(c->req->off, &s->feed);
}

static int put_id(struct call *c, int id)
{
	return id < 0 ? id : wire_put_u32(c->out, &(uint32_t){ (uint32_t)id });
}

/* Of a watch that is new to the job too, the changes before its own last one do not matter. */
static int do_watch(struct call *c)
{
	const struct msg_home_file_req *req = c->req;
	const int id = watch_feed_add(c->server->feed, c->fd, req->mode);
	const bool was_lost = req->flags & 1;
	const uint64_t now_ns = nsec_now();
	const uint64_t from_ns = MAX(now_ns - (req->len + CTIME_TICK_MS) * 1000000,
				     was_lost ? 0 : c->server->changed_ns);
	const uint32_t has_changed = id >= 0 && req->len &&
				     watch_has_changed(c->fd, from_ns, now_ns);
	const int r = put_id(c, id) ?: wire_put_u32(c->out, &has_changed);

	if (r || !has_changed || !was_lost)
		return r;
	return watch_feed_catch_up(c->server->feed, (uint32_t)id, c->fd, req->mode, from_ns,
				   c->out);
}

static int do_find_watch(struct call *c)
{
	return put_id(c, watch_feed_find(c->server->feed, c->req->off, c->req->len));
}

static int do_unwatch(struct call *c)
{
	watch_feed_remove(c->server->feed, (uint32_t)c->req->off);
	return 0;
}

static int do_events(struct call *c)
{
	return watch_feed_read(c->server->feed, c->req->off, c->out);
}

/* An event that comes while the watches are added may or may not reach the next feed. */
static int begin_next_feed(struct call *c, struct watch_position *ret_position)
{
	const struct msg_home_file_req *req = c->req;
	struct file_server *s = c->server;
	int r;

	watch_feed_close(TAKE_PTR(s->next_feed), true);
	*ret_position = watch_feed_position(s->feed);
	r = watch_feed_prepare(req->off, c->root, wire_reader_of(&req->data), req->flags & 1,
			       &s->next_feed);
	return r ? r : watch_feed_position(s->feed).bytes == ret_position->bytes ? 0 : -EAGAIN;
}

static int do_next_feed(struct call *c)
{
	struct watch_position at = watch_feed_position(c->server->feed);
	int r = c->req->data.len ? begin_next_feed(c, &at) : 0;

	wire_put_u64(c->out, &at.bytes);
	wire_put_u64(c->out, &at.nr_own);
	return r;
}

/* ---- dispatch ---- */

/* The thread gets a umask of its own. */
static int do_hello(struct call *c)
{
	char boot[BOOT_ID_LEN];

	file_server_release(c->server);
	if (unshare(CLONE_FS))
		return -errno;
	c->server->is_greeted = true;
	watch_feed_open(c->req->off, &c->server->feed);
	if (boot_id(boot))
		return 0;
	wire_put_bytes(c->out, boot, sizeof(boot));
	return c->req->flags & 1 ? wire_put_bytes(c->out, c->server->shut_down, BOOT_ID_LEN) : 0;
}

/* What is found before an operation runs. */
enum { ON_FILE = 1, ON_ENTRY = 2, ON_NEW_ENTRY = 4, ON_FEED = 8 };

static const struct {
	int (*fn)(struct call *c);
	unsigned needs;
	uint32_t events; /* of inotify, that it can cause; handle_free() has the closes */
} operations[FILE_OPS] = {
	[FILE_HELLO] = { do_hello, 0 },
	[FILE_STAT] = { do_stat, ON_FILE },
	[FILE_ACCESS] = { do_access, ON_FILE },
	[FILE_READLINK] = { do_readlink, ON_FILE },
	[FILE_LIST] = { do_list, ON_FILE, WATCHES_READS },
	[FILE_STATFS] = { do_statfs, ON_FILE },
	[FILE_SETATTR] = { do_setattr, ON_FILE, IN_MODIFY | IN_ATTRIB | IN_ACCESS },
	[FILE_OPEN] = { do_open, ON_FILE, IN_OPEN },
	[FILE_CREATE] = { do_make, ON_ENTRY, IN_CREATE | IN_OPEN },
	[FILE_MAKE] = { do_make, ON_ENTRY, IN_CREATE },
	[FILE_LINK] = { do_link, ON_FILE | ON_NEW_ENTRY, IN_CREATE | IN_ATTRIB },
	[FILE_REMOVE] = { do_remove, ON_ENTRY, IN_DELETE | IN_ATTRIB },
	[FILE_RENAME] = { do_rename, ON_ENTRY | ON_NEW_ENTRY, IN_MOVE | IN_MOVE_SELF | IN_ATTRIB },
	[FILE_CLOSE] = { do_close, 0 },
	[FILE_READ] = { do_read, ON_FILE, WATCHES_READS },
	[FILE_WRITE] = { do_write, ON_FILE, IN_MODIFY },
	[FILE_SYNC] = { do_sync, ON_FILE, WATCHES_READS },
	[FILE_ALLOCATE] = { do_allocate, ON_FILE, IN_MODIFY },
	[FILE_LOCK] = { do_lock, ON_FILE },
	[FILE_TEST_LOCK] = { do_lock, ON_FILE },
	[FILE_GETXATTR] = { do_xattr, ON_FILE },
	[FILE_LISTXATTR] = { do_xattr, ON_FILE },
	[FILE_SETXATTR] = { do_xattr, ON_FILE, IN_ATTRIB },
	[FILE_REMOVEXATTR] = { do_xattr, ON_FILE, IN_ATTRIB },
	[FILE_OFFER] = { do_offer, ON_FILE },
	[FILE_CLAIM] = { do_claim, ON_FILE },
	[FILE_SHARER] = { do_sharer, ON_FILE },
	[FILE_FEED] = { do_feed, 0 },
	[FILE_WATCH] = { do_watch, ON_FEED | ON_FILE, WATCHES_READS },
	[FILE_FIND_WATCH] = { do_find_watch, ON_FEED },
	[FILE_UNWATCH] = { do_unwatch, ON_FEED },
	[FILE_EVENTS] = { do_events, ON_FEED },
	[FILE_NEXT_FEED] = { do_next_feed, 0 },
	[FILE_KEEPS_LOCKS] = { do_keeps_locks, ON_FILE },
	[FILE_RECLAIMED] = { do_reclaimed, 0 },
	[FILE_SEEK] = { do_seek, ON_FILE },
	[FILE_STORE] = { do_store, ON_FILE, IN_MODIFY },
};

static int find_file(struct call *c)
{
	const struct served_file *h = handle_of(c->server, c->req->handle);

	if (c->req->handle)
		c->fd = h ? h->fd : -EBADF;
	else
		c->fd = c->owned = find(c->root, c->req->path);
	snprintf(c->link, sizeof(c->link), "/proc/self/fd/%d", c->fd);
	return MIN(c->fd, 0);
}

int file_server_file_of(const struct file_server *s, int root, const struct msg_home_file_req *req)
{
	const struct served_file *h = handle_of(s, req->handle);
	int fd;

	if (!h)
		return req->handle ? -EBADF : find(root, req->path);
	fd = fcntl(h->fd, F_DUPFD_CLOEXEC, 0);
	return fd < 0 ? -errno : fd;
}

static int find_all(struct call *c)
{
	unsigned needs = operations[c->req->op].needs;
	int r = needs & ON_FEED && !c->server->feed ? -ESRCH : 0;

	if (!r && needs & ON_FILE)
		r = find_file(c);
	if (!r && needs & ON_ENTRY)
		r = find_parent(c->root, c->req->path, &c->entry);
	if (!r && needs & ON_NEW_ENTRY)
		r = find_parent(c->root, c->req->name, &c->new_entry);
	return r;
}

static int execute(void *ctx)
{
	struct call *c = ctx;

	return operations[c->req->op].fn(c);
}

/* A thread that serves another user than root has no capabilities, so this fails there. */
static int execute_as_caller(struct call *c)
{
	const struct msg_home_file_req *whole = c->req;
	struct wire_reader rd = wire_reader_of(&whole->data);
	struct msg_home_file_req rest = *whole;
	struct rights caller;
	int r;

	if (wire_get_u32(&rd, &caller.uid) || wire_get_u32(&rd, &caller.gid) ||
	    wire_get_u32s(&rd, &caller.groups))
		return -EBADMSG;
	rest.again &= FILE_AGAIN;
	rest.data = (struct wire_blob){ rd.p, (uint32_t)(rd.end - rd.p) };
	c->req = &rest;
	r = rights_use(&caller, execute, c);
	c->req = whole;
	return r;
}

static uint32_t events_of(const struct msg_home_file_req *req)
{
	const uint32_t events = operations[req->op].events;

	if (req->op == FILE_OPEN)
		return events | (req->flags & O_TRUNC ? IN_MODIFY : 0) |
		       (req->mode ? IN_ATTRIB : 0);
	if (req->op == FILE_WRITE && req->again & FILE_AGAIN)
		return events | WATCHES_READS;
	/* Only an operation without a handle opens its file. */
	return req->handle ? events & ~(unsigned)(IN_OPEN | IN_CLOSE) : events;
}

/* The job's own kernel tells its inotify watches of the operation, so the feed must not. */
static int execute_unwatched(struct call *c)
{
	struct watch_own own = { .mask = events_of(c->req) };
	const bool is_watched = watch_own_begin(c->server->feed, &own);
	int r;

	if (is_watched && c->fd >= 0)
		watch_own_add_file(&own, c->fd);
	if (is_watched && c->entry.dir >= 0)
		watch_own_add_entry(&own, c->entry.dir, c->entry.name);
	if (is_watched && c->new_entry.dir >= 0)
		watch_own_add_entry(&own, c->new_entry.dir, c->new_entry.name);
	r = c->req->again & FILE_AS_CALLER ? execute_as_caller(c) : execute(c);
	if (is_watched)
		watch_own_end(c->server->feed, &own);
	if (own.mask & CHANGES && !(c->req->op == FILE_OPEN && c->req->mode))
		c->server->changed_ns = nsec_now();
	return r;
}

/* A network filesystem below a data directory can give errors that cfs-home takes for the link's.
 */
static int hide_link_error(int status)
{
	static const int errors[] = { ENOTCONN,	 EHOSTUNREACH, ECONNRESET, ETIMEDOUT,
				      ECANCELED, ENOSYS,       ERESTART };

	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++)
		if (status == -errors[i])
			return -EIO;
	return status;
}

int file_server_answer(struct file_server *s, int root, const struct msg_home_file_req *req,
		       struct wire_writer *out)
{
	struct call c = { .server = s,
			  .root = root,
			  .req = req,
			  .fd = -1,
			  .owned = -1,
			  .entry.dir = -1,
			  .new_entry.dir = -1,
			  .out = out };
	struct wire_hattr attr = { 0 };
	size_t len;
	int r;

	out->len = 0;
	if (req->op >= FILE_OPS)
		return -EOPNOTSUPP;
	if (req->op != FILE_HELLO && !s->is_greeted)
		return -ENOTCONN;
	r = wire_put_hattr(out, &attr);
	r = r ? r : find_all(&c);
	r = r ? r : execute_unwatched(&c);
	r = r ? r : out->err;
	len = r ? 0 : out->len;
	out->len = 0;
	if (!r) {
		attr = attr_of(c.fd);
		wire_put_hattr(out, &attr);
	}
	out->len = len;
	cleanup_close_p(&c.owned);
	cleanup_close_p(&c.entry.dir);
	cleanup_close_p(&c.new_entry.dir);
	return hide_link_error(r);
}
