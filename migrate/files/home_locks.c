/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/home_locks.h"

#include <errno.h>
#include <fcntl.h>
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
	struct home_lock *next;
};

static bool is_same_file(int a, int b)
{
	struct stat x, y;

	return !fstat(a, &x) && !fstat(b, &y) && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* AT is an O_PATH descriptor. Returns a descriptor that holds the lock, or -errno. */
static int open_locked(int at, const struct msg_home_lock_range_req *req)
{
	bool is_flock = req->flags & HOME_LOCK_FLOCK;
	bool is_exclusive = req->flags & HOME_LOCK_EXCLUSIVE;
	struct flock range = { .l_type = is_exclusive ? F_WRLCK : F_RDLCK,
			       .l_start = (off_t)req->start,
			       .l_len = (off_t)req->len };
	_cleanup_close_ int fd = openat(at, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		fd = private_reopen(at, is_exclusive && !is_flock ? O_WRONLY : O_RDONLY);
	if (fd < 0)
		return fd;
	/* An OFD lock, since POSIX locks of one process would not keep two jobs apart. */
	if (is_flock ? flock(fd, (is_exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB) :
		       fcntl(fd, F_OFD_SETLK, &range))
		return -errno;
	return TAKE_FD(fd);
}

int home_locks_take(struct home_lock **list, int root, const struct msg_home_lock_range_req *req)
{
	_cleanup_close_ int at = private_open(root, req->path, O_PATH), fd = -1;
	struct home_lock *l;
	int nr;

	LL_SEARCH_SCALAR(*list, l, id, req->id);
	if (l && is_same_file(l->fd, at))
		return 0;
	home_locks_drop(list, req->id);
	if (at < 0)
		return at;
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): LL_DELETE has unlinked the freed lock */
	LL_COUNT(*list, l, nr);
	fd = nr < HOME_LOCKS_MAX ? open_locked(at, req) : -ENOLCK;
	if (fd < 0)
		return fd;
	l = malloc(sizeof(*l));
	if (!l)
		return -ENOMEM;
	*l = (struct home_lock){ .id = req->id, .fd = TAKE_FD(fd) };
	LL_PREPEND(*list, l);
	return 0;
}

void home_locks_drop(struct home_lock **list, uint32_t id)
{
	struct home_lock *l;

	LL_SEARCH_SCALAR(*list, l, id, id);
	if (!l)
		return;
	LL_DELETE(*list, l);
	close(l->fd);
	free(l);
}

void home_locks_release(struct home_lock **list)
{
	while (*list)
		home_locks_drop(list, (*list)->id);
}
