/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/lock_opens.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/fanotify.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/process/tree.h"

#define SOCKET "/proc/self/fd/%d/home-opens" /* in the layers */
#define LOCK_FILE_MAX 4096 /* A larger file holds data, and its opens must stay fast. */

static int add(int epoll, int fd)
{
	return epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){ .events = EPOLLIN });
}

int lock_opens_watch(pid_t job, int layers, struct lock_opens *ret)
{
	ret->listener = unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0600, SOMAXCONN, SOCKET,
				    layers);
	if (ret->listener < 0)
		return ret->listener;
	ret->ready = epoll_create1(EPOLL_CLOEXEC);
	if (ret->ready < 0 || add(ret->ready, ret->listener))
		return -errno;
	/* The mirror's own opens go through the layers, which are another mount. */
	ret->group = fanotify_init(FAN_CLASS_CONTENT | FAN_CLOEXEC | FAN_NONBLOCK,
				   O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (ret->group < 0 || add(ret->ready, ret->group) ||
	    fanotify_mark(ret->group, FAN_MARK_ADD | FAN_MARK_MOUNT, FAN_OPEN_PERM, AT_FDCWD,
			  PROC_PATH("%d/root/dev/shm", job)))
		return -errno;
	return 0;
}

static void serve_file(int group, lock_opens_fn fn, void *ctx)
{
	struct fanotify_event_metadata e;
	struct held file;

	if (read(group, &e, sizeof(e)) != sizeof(e) || e.fd < 0)
		return;
	if (held_fd(getpid(), e.fd, &file) && file.nlink && file.size <= LOCK_FILE_MAX &&
	    tree_namespace(e.pid, "pid") != tree_namespace(getpid(), "pid"))
		fn(ctx, &file);
	/* The answer fails if the process was killed meanwhile. */
	(void)!write(group, &(struct fanotify_response){ e.fd, FAN_ALLOW },
		     sizeof(struct fanotify_response));
	close(e.fd);
}

static void serve_directory(int listener, lock_opens_fn fn, void *ctx)
{
	_cleanup_close_ int asker = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	struct held dir;

	if (asker >= 0 && recv(asker, &dir, sizeof(dir), 0) == sizeof(dir))
		fn(ctx, &dir);
}

void lock_opens_serve(const struct lock_opens *o, lock_opens_fn fn, void *ctx)
{
	serve_file(o->group, fn, ctx);
	serve_directory(o->listener, fn, ctx);
}

int lock_opens_announce(int layers, const char *path, uint64_t ino)
{
	_cleanup_close_ int sock = unix_connect(SOCK_SEQPACKET | SOCK_NONBLOCK, SOCKET, layers);
	struct held dir = { .mode = S_IFDIR, .ino = ino };

	snprintf(dir.link, sizeof(dir.link), "/%s", path);
	return sock < 0 || unix_send_fds(sock, &dir, sizeof(dir), NULL, 0) ? -1 : TAKE_FD(sock);
}
