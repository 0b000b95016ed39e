/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/home_locks.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "migrate/files/private.h"

struct home_lock {
	uint32_t id;
	int fd;
	struct home_lock *next; /* of the same job */
	struct home_lock *any_prev, *any_next;
};

/* Those of all jobs, each of which has its own thread. The mutex also covers their lock calls. */
static struct home_lock *all;
static pthread_mutex_t all_mutex = PTHREAD_MUTEX_INITIALIZER;

static struct home_lock *find(struct home_lock *list, uint32_t id)
{
	struct home_lock *l;

	LL_SEARCH_SCALAR(list, l, id, id);
	return l;
}

static bool is_same_file(int a, int b)
{
	struct stat x, y;

	return !fstat(a, &x) && !fstat(b, &y) && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

static bool is_locked_for_other(const struct home_lock *l)
{
	const struct home_lock *other;

	DL_FOREACH2(all, other, any_next)
	if (other != l && is_same_file(other->fd, l->fd))
		return true;
	return false;
}

/* An OFD lock, since POSIX locks of one process would not keep two jobs apart. */
static int set_range(int fd, short type, uint64_t start, uint64_t len)
{
	return fcntl(fd, F_OFD_SETLK,
		     &(struct flock){
			     .l_type = type, .l_start = (off_t)start, .l_len = (off_t)len });
}

/* Leaves L with just this lock. */
static int set_lock(const struct home_lock *l, const struct msg_home_lock_range_req *req)
{
	const bool is_exclusive = req->flags & HOME_LOCK_EXCLUSIVE;

	if (req->flags & HOME_LOCK_FLOCK)
		return flock(l->fd, (is_exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB) ? -errno : 0;
	if (set_range(l->fd, is_exclusive ? F_WRLCK : F_RDLCK, req->start, req->len))
		return -errno;
	if (req->start)
		set_range(l->fd, F_UNLCK, 0, req->start);
	if (req->len)
		set_range(l->fd, F_UNLCK, req->start + req->len, 0);
	return 0;
}

/* AT is an O_PATH descriptor. Adds an entry without a lock. 0 or -errno. */
static int add(struct home_lock **list, int at, const struct msg_home_lock_range_req *req)
{
	_cleanup_close_ int fd = openat(at, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct home_lock *l;
	int nr;

	if (fd < 0)
		fd = private_reopen(at, req->flags == HOME_LOCK_EXCLUSIVE ? O_RDWR : O_RDONLY);
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): LL_DELETE has unlinked the freed lock */
	LL_COUNT(*list, l, nr);
	if (fd < 0 || nr >= HOME_LOCKS_MAX)
		return fd < 0 ? fd : -ENOLCK;
	l = malloc(sizeof(*l));
	if (!l)
		return -ENOMEM;
	*l = (struct home_lock){ .id = req->id, .fd = TAKE_FD(fd) };
	LL_PREPEND(*list, l);
	return 0;
}

int home_locks_take(struct home_lock **list, int root, const struct msg_home_lock_range_req *req)
{
	_cleanup_close_ int at = private_open(root, req->path, O_PATH);
	struct home_lock *l = find(*list, req->id);
	int r;

	if (!l || !is_same_file(l->fd, at)) {
		home_locks_drop(list, req->id);
		r = at < 0 ? at : add(list, at, req);
		if (r)
			return r;
		l = *list;
	}
	pthread_mutex_lock(&all_mutex);
	if (!l->any_prev)
		DL_APPEND2(all, l, any_prev, any_next);
	r = set_lock(l, req);
	if (r == -EAGAIN && is_locked_for_other(l))
		r = -EBUSY;
	pthread_mutex_unlock(&all_mutex);
	if (r)
		home_locks_drop(list, req->id);
	return r;
}

void home_locks_drop(struct home_lock **list, uint32_t id)
{
	struct home_lock *l = find(*list, id);

	if (!l)
		return;
	LL_DELETE(*list, l);
	pthread_mutex_lock(&all_mutex);
	DL_DELETE2(all, l, any_prev, any_next);
	close(l->fd);
	pthread_mutex_unlock(&all_mutex);
	free(l);
}

void home_locks_release(struct home_lock **list)
{
	while (*list)
		home_locks_drop(list, (*list)->id);
}
