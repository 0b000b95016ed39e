/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See filelocks.h. CRIU's image is written here byte by byte: it is one message of six numbers. */
#include "migrate/dump/filelocks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/local/lock_ioctl.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/mounts.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/files/homefs/homefs.h"

/* criu/include/magic.h, criu/include/file-lock.h */
#define IMG_COMMON_MAGIC 0x54564319u
#define FILE_LOCKS_MAGIC 0x54323616u
enum { CRIU_POSIX = 1, CRIU_FLOCK = 2, CRIU_OFD = 4 };

/* ---- the image ---- */

static uint8_t *put_varint(uint8_t *p, unsigned int field, uint64_t v)
{
	*p++ = (uint8_t)(field << 3);
	for (; v >= 0x80; v >>= 7)
		*p++ = (uint8_t)(v | 0x80);
	*p++ = (uint8_t)v;
	return p;
}

/* One message file_lock_entry of images/file-lock.proto, its length in front. */
static size_t encode(uint8_t buf[80], const struct lock_ioctl_next *l, pid_t nspid, int fd)
{
	static const uint8_t kinds[] = {
		[FILELOCK_PROCESS] = CRIU_POSIX, [FILELOCK_OPEN_FILE] = CRIU_OFD, [FILELOCK_WHOLE] = CRIU_FLOCK
	};
	uint8_t *p = buf + 4;

	p = put_varint(p, 1, kinds[l->kind]);
	p = put_varint(p, 2, l->type == FILELOCK_SHARED ? F_RDLCK : F_WRLCK);
	p = put_varint(p, 3, (uint64_t)nspid);
	p = put_varint(p, 4, (uint64_t)fd);
	p = put_varint(p, 5, l->start);
	p = put_varint(p, 6, l->end == FILELOCK_MAX_END ? 0 : l->end - l->start + 1);
	put_le32(buf, (uint32_t)(p - buf - 4));
	return (size_t)(p - buf);
}

/* CRIU makes the image only when it has something to put in. */
static int image_open(const char *images)
{
	int fd = open(PATH_JOIN(images, "filelocks.img"), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	uint8_t head[8];
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 || st.st_size)
		return fd;
	put_le32(head, IMG_COMMON_MAGIC);
	put_le32(head + 4, FILE_LOCKS_MAGIC);
	if (write(fd, head, sizeof(head)) == sizeof(head))
		return fd;
	close(fd);
	errno = ENOSPC;
	return -1;
}

/* ---- source ---- */

#define LOCKED_IMAGE "locked-files.img" /* their inode numbers in the cluster, as le64 */

struct dump {
	const struct plan_devs *cfs;
	const char *images;
	uint64_t move;
	int image; /* -1: not open yet */
	struct wire_writer locked; /* LOCKED_IMAGE */
};

static int add(struct dump *d, const struct lock_ioctl_next *l, pid_t nspid, int fd)
{
	uint8_t buf[80];
	size_t len;

	if (l->kind > FILELOCK_WHOLE)
		return -EPROTO;
	if (d->image < 0)
		d->image = image_open(d->images);
	if (d->image < 0)
		return -errno;
	len = encode(buf, l, nspid, fd);
	return write(d->image, buf, len) == (ssize_t)len ? 0 : -ENOSPC;
}

/* All locks that can be taken again through the descriptor FD of the process; OWN is a copy of it. */
static int dump_fd(struct dump *d, const struct tree_proc *p, int fd, int own, uint64_t ino)
{
	int flags = fcntl(own, F_GETFL), mode = flags & O_ACCMODE, r = 0;

	/* Who only names a file holds no locks of it. */
	while (!r && !(flags & O_PATH)) {
		struct lock_ioctl_next l = { .move = d->move,
					     .pid = (uint32_t)p->pid,
					     .readable = mode != O_WRONLY,
					     .writable = mode != O_RDONLY };

		if (ioctl(own, LOCK_IOCTL_NEXT, &l) < 0)
			return errno == ENODATA || errno == ENOTTY ? 0 : -errno; /* ENOTTY: no file, but one of /cluster/proc */
		r = add(d, &l, p->nspid, fd) ?: wire_put_u64(&d->locked, &ino);
	}
	return r;
}

struct home_locks_dump {
	struct dump *dump;
	pid_t nspid;
};

static int add_home_lock(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	const struct home_locks_dump *h = ctx;
	const struct lock_ioctl_next l = {
		.kind = lock->is_flock ? FILELOCK_WHOLE : lock->is_ofd ? FILELOCK_OPEN_FILE : FILELOCK_PROCESS,
		.type = lock->is_exclusive ? FILELOCK_EXCLUSIVE : FILELOCK_SHARED,
		.start = lock->start,
		.end = lock->len ? lock->start + lock->len - 1 : FILELOCK_MAX_END,
	};

	return add(h->dump, &l, h->nspid, fd->fd);
}

/* Nor does the kernel keep the locks on the files of a job's home node. */
static int dump_home_fd(void *ctx, const struct held *fd)
{
	const struct home_locks_dump *h = ctx;

	return fd->dev == h->dump->cfs->homefs ? homefs_locks(fd, add_home_lock, ctx) : 0;
}

static int dump_proc(struct dump *d, const struct tree_proc *p)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(p->pid);
	_cleanup_dir_ DIR *dir = file_open_dir(PROC_PATH("%d/fd", p->pid));

	if (pidfd < 0 || !dir)
		return -errno;
	DIR_FOREACH(dir, e) {
		_cleanup_close_ int own = -1;
		int fd = atoi(e->d_name), r;
		struct stat st;

		if (fstatat(dirfd(dir), e->d_name, &st, 0) || !S_ISREG(st.st_mode) || !plan_devs_has(d->cfs, st.st_dev))
			continue;
		own = unix_pidfd_getfd(pidfd, fd);
		r = own < 0 ? -errno : dump_fd(d, p, fd, own, st.st_ino);
		if (r)
			return r;
	}
	return 0;
}

void filelocks_dump(const struct tree *tree, const struct plan_devs *cfs, uint64_t move, const char *images,
		    struct reasons *reasons)
{
	struct dump d = { .cfs = cfs, .images = images, .move = move, .image = -1 };

	for (size_t i = 0; i < tree->nr; i++) {
		struct home_locks_dump home = { &d, tree->procs[i].nspid };
		int r = cfs->nr ? dump_proc(&d, &tree->procs[i]) : 0;

		if (!r && cfs->homefs)
			r = held_fds(tree->procs[i].pid, dump_home_fd, &home);
		if (r < 0)
			reasons_add(reasons, "lock: the file locks of process %d cannot be read: %s", tree->procs[i].nspid, strerror(-r));
	}
	if (d.image >= 0)
		close(d.image);
	if (d.locked.len && file_replace(images, LOCKED_IMAGE, d.locked.buf, d.locked.len, 0600))
		reasons_add(reasons, "lock: the file locks cannot be saved");
	wire_writer_release(&d.locked);
}

bool filelocks_were_held(const char *images, uint64_t ino)
{
	_cleanup_free_ char *inodes = NULL;
	size_t len = 0;
	const int r = file_load(images, LOCKED_IMAGE, SIZE_MAX / 2, &inodes, &len);

	for (size_t at = 0; !r && at + sizeof(ino) <= len; at += sizeof(ino))
		if (!ino || get_le64(inodes + at) == ino)
			return true;
	return r && r != -ENOENT;
}

/* ---- target ---- */

void filelocks_open(struct filelocks_mounts *m, const char *type)
{
	_cleanup_mounts_ struct mounts all = { 0 };

	mounts_read(&all, 0); /* A failure leaves the table empty. */
	for (size_t i = 0; i < all.nr && m->nr < ARRAY_LEN(m->fds); i++) {
		int fd = mounts_is_type(all.v[i].type, type) ? open(all.v[i].dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;

		if (fd >= 0)
			m->fds[m->nr++] = fd;
	}
}

void filelocks_close(struct filelocks_mounts *m)
{
	while (m->nr)
		close(m->fds[--m->nr]);
}

/* A mount answers these from its memory. */
static void tell(const struct filelocks_mounts *m, unsigned long what, const struct lock_ioctl_take *arg)
{
	for (size_t i = 0; i < m->nr; i++)
		if (ioctl(m->fds[i], what, arg) < 0 && errno != ENOTTY)
			log_warn("migrate", "cannot tell a mount that file locks move with a process: %s", strerror(errno));
}

void filelocks_take(const struct filelocks_mounts *m, uint64_t move, uint64_t pidns)
{
	tell(m, LOCK_IOCTL_TAKE, &(struct lock_ioctl_take){ .move = move, .pidns = pidns });
}

void filelocks_stop(const struct filelocks_mounts *m, uint64_t move)
{
	tell(m, LOCK_IOCTL_STOP, &(struct lock_ioctl_take){ .move = move });
}

void filelocks_moved(const struct filelocks_mounts *m, uint64_t move)
{
	tell(m, LOCK_IOCTL_MOVED, &(struct lock_ioctl_take){ .move = move });
}
