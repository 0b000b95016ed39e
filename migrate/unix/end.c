/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What every part of a relay's end needs: to watch a descriptor, and to send frames and replies. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/unix/relay.h"

int relay_watch(struct relay_end *e, int fd, uint32_t events, void *tag)
{
	struct epoll_event event = { .events = events, .data.ptr = tag };

	return epoll_ctl(e->epoll, EPOLL_CTL_ADD, fd, &event) ? -errno : 0;
}

void relay_put(struct relay_end *e, enum frame_type type, uint32_t channel, const void *body,
	       size_t len)
{
	if (!e->peer_is_gone)
		link_put(&e->link, (uint8_t)type, channel,
			 (struct wire_blob){ body, (uint32_t)len }, (struct wire_blob){ 0 });
}

int relay_fail(struct relay_end *e, int error, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vformat_line(e->reason, sizeof(e->reason), fmt, ap);
	va_end(ap);
	return error;
}

int relay_send_control(struct relay_end *e, struct iovec *iov, size_t nr)
{
	const struct msghdr msg = { .msg_iov = iov, .msg_iovlen = nr };

	return sendmsg(e->control, &msg, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}

int relay_reply(struct relay_end *e, int status, const void *data, size_t len)
{
	struct relay_control head = { .op = e->request.op,
				      .move = e->request.move,
				      .status = status };
	struct iovec iov[] = { { &head, sizeof(head) }, { (void *)(uintptr_t)data, len } };
	int r;

	if (status && !e->reason[0])
		relay_fail(e, status, "%s", strerror(-status));
	if (status)
		iov[1] = (struct iovec){ e->reason, strlen(e->reason) };
	r = relay_send_control(e, iov, 2);
	e->reason[0] = 0;
	e->request.op = 0;
	for (size_t i = 0; i < ARRAY_LEN(e->request_fds); i++) {
		cleanup_close_p(&e->request_fds[i]);
		e->request_fds[i] = -1;
	}
	return r;
}

int nonblocking_begin(int fd)
{
	int flags = fcntl(fd, F_GETFL);

	if (flags < 0 || flags & O_NONBLOCK)
		return -1;
	fcntl(fd, F_SETFL, flags | O_NONBLOCK);
	return flags;
}

void nonblocking_end(int fd, int flags)
{
	if (flags >= 0)
		fcntl(fd, F_SETFL, flags);
}
