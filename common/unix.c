/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/unix.h"

#include <errno.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/cleanup.h"

__attribute__((format(printf, 3, 0))) static int socket_for(int type, struct sockaddr_un *ret_at,
							    const char *fmt, va_list ap)
{
	const int size = sizeof(ret_at->sun_path);
	int fd;

	*ret_at = (struct sockaddr_un){ .sun_family = AF_UNIX };
	if (vsnprintf(ret_at->sun_path, (size_t)size, fmt, ap) >= size)
		return -ENAMETOOLONG;
	fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
	return fd < 0 ? -errno : fd;
}

int unix_connect(int type, const char *fmt, ...)
{
	_cleanup_close_ int fd = -1;
	struct sockaddr_un at;
	va_list ap;

	va_start(ap, fmt);
	fd = socket_for(type, &at, fmt, ap);
	va_end(ap);
	if (fd >= 0 && connect(fd, (struct sockaddr *)&at, sizeof(at)))
		return -errno;
	return TAKE_FD(fd);
}

int unix_listen(int type, mode_t mode, int backlog, const char *fmt, ...)
{
	_cleanup_close_ int fd = -1;
	struct sockaddr_un at;
	va_list ap;

	va_start(ap, fmt);
	fd = socket_for(type, &at, fmt, ap);
	va_end(ap);
	if (fd < 0)
		return fd;
	unlink(at.sun_path);
	if (bind(fd, (struct sockaddr *)&at, sizeof(at)) || (mode && chmod(at.sun_path, mode)) ||
	    listen(fd, backlog))
		return -errno;
	return TAKE_FD(fd);
}

union control {
	char buf[CMSG_SPACE(UNIX_FDS_MAX * sizeof(int))];
	struct cmsghdr hdr;
};

int unix_send_fds(int sock, const void *buf, size_t len, const int *fds, size_t nr_fds)
{
	union control control = { 0 };
	struct iovec iov = { .iov_base = (void *)(uintptr_t)buf, .iov_len = len };
	struct msghdr msg = { .msg_iov = &iov, .msg_iovlen = 1 };

	if (nr_fds > UNIX_FDS_MAX)
		return -EINVAL;
	if (nr_fds) {
		msg.msg_control = control.buf;
		msg.msg_controllen = CMSG_SPACE(nr_fds * sizeof(int));
		control.hdr.cmsg_level = SOL_SOCKET;
		control.hdr.cmsg_type = SCM_RIGHTS;
		control.hdr.cmsg_len = CMSG_LEN(nr_fds * sizeof(int));
		memcpy(control.buf + CMSG_LEN(0), fds, nr_fds * sizeof(int));
	}
	return sendmsg(sock, &msg, MSG_NOSIGNAL) < 0 ? -errno : 0;
}

ssize_t unix_recv_fds(int sock, void *buf, size_t len, int flags, int *ret_fds, size_t max_fds)
{
	union control control = { 0 };
	struct iovec iov = { .iov_base = buf, .iov_len = len };
	struct msghdr msg = { .msg_iov = &iov, .msg_iovlen = 1, .msg_control = control.buf };
	ssize_t n;

	for (size_t i = 0; i < max_fds; i++)
		ret_fds[i] = -1;
	if (max_fds > UNIX_FDS_MAX)
		return -EINVAL;
	/* Not CMSG_SPACE: the kernel would put one more descriptor into its padding. */
	msg.msg_controllen = CMSG_LEN(max_fds * sizeof(int));
	n = recvmsg(sock, &msg, flags | MSG_CMSG_CLOEXEC);
	if (n < 0)
		return -errno;
	if (control.hdr.cmsg_level == SOL_SOCKET && control.hdr.cmsg_type == SCM_RIGHTS)
		memcpy(ret_fds, control.buf + CMSG_LEN(0), control.hdr.cmsg_len - CMSG_LEN(0));
	return n;
}

int unix_pidfd_open(pid_t pid)
{
	return (int)syscall(SYS_pidfd_open, pid, 0);
}

int unix_pidfd_getfd(int pidfd, int fd)
{
	return (int)syscall(SYS_pidfd_getfd, pidfd, fd, 0);
}

int unix_pidfd_send_signal(int pidfd, int signo, siginfo_t *info)
{
	return (int)syscall(SYS_pidfd_send_signal, pidfd, signo, info, 0);
}
