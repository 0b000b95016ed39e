/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/sock_link.h"

#include <errno.h>

#include "common/cleanup.h"

static void on_poll(uv_poll_t *poll, int status, int events)
{
	struct sock_link *l = poll->data;

	(void)events;
	l->readable(l->ctx, status < 0);
}

int sock_link_open(struct sock_link *l, uv_loop_t *loop, int fd, sock_link_readable readable,
		   void *ctx)
{
	int r;

	*l = (struct sock_link){ .fd = fd, .nr_handles = 2, .readable = readable, .ctx = ctx };
	r = fd < 0 ? fd : uv_poll_init(loop, &l->poll, fd);
	if (r) {
		cleanup_close_p(&fd);
		return r;
	}
	uv_timer_init(loop, &l->timer);
	l->poll.data = l->timer.data = l;
	uv_poll_start(&l->poll, UV_READABLE, on_poll);
	return 0;
}

int sock_link_accept(struct sock_link *l, const struct sock_link *listener,
		     sock_link_readable readable, void *ctx)
{
	const int fd = accept4(listener->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	return sock_link_open(l, listener->poll.loop, fd < 0 ? -errno : fd, readable, ctx);
}

void sock_link_stop_reading(struct sock_link *l)
{
	uv_poll_stop(&l->poll);
}

static void on_timer(uv_timer_t *timer)
{
	struct sock_link *l = timer->data;

	l->expired(l->ctx);
}

void sock_link_set_timer(struct sock_link *l, uint64_t ms, void (*expired)(void *ctx))
{
	l->expired = expired;
	uv_timer_start(&l->timer, on_timer, ms, 0);
}

static void on_closed(uv_handle_t *handle)
{
	struct sock_link *l = handle->data;

	if (--l->nr_handles)
		return;
	close(TAKE_FD(l->fd));
	l->closed(l->ctx);
}

void sock_link_close(struct sock_link *l, void (*closed)(void *ctx))
{
	l->closed = closed;
	uv_close((uv_handle_t *)&l->poll, on_closed);
	uv_close((uv_handle_t *)&l->timer, on_closed);
}
