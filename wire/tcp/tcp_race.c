/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connects to the first of a node's addresses that answers. Each has a head start over the next,
 * as in RFC 8305. Loop thread only.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "wire/tcp/tcp_internal.h"

enum { HEAD_START_MS = 50 };

struct attempt {
	uv_poll_t poll;
	int fd; /* -1: it is not under way */
	struct sockaddr_storage address;
};

struct tcp_race {
	struct stream *stream;
	struct tcp *tcp;
	struct host_list hosts;
	uint16_t port;
	struct attempt attempts[HOSTS_MAX];
	size_t nr_started, nr_failed;
	int err; /* of the last that failed */
	uv_timer_t timer;
	unsigned nr_handles;
};

static void on_writable(uv_poll_t *poll, int status, int events);
static void on_head_start(uv_timer_t *timer);

static void handle_closed(uv_handle_t *h)
{
	struct tcp_race *race = h->data;

	tcp_unref(race->tcp);
	if (!--race->nr_handles)
		free(race);
}

static void count_handle(struct tcp_race *race, uv_handle_t *h)
{
	h->data = race;
	race->nr_handles++;
	race->tcp->nr_handles++;
}

static int take_socket(struct attempt *a)
{
	uv_close((uv_handle_t *)&a->poll, handle_closed);
	return TAKE_FD(a->fd);
}

void tcp_race_cancel(struct stream *s)
{
	struct tcp_race *race = TAKE_PTR(s->race);

	if (!race)
		return;
	for (size_t i = 0; i < race->nr_started; i++)
		if (race->attempts[i].fd >= 0)
			close(take_socket(&race->attempts[i]));
	uv_close((uv_handle_t *)&race->timer, handle_closed);
}

static int start_attempt(struct tcp_race *race, struct attempt *a, const char *host)
{
	_cleanup_close_ int fd = -1;
	int r = tcp_parse_address(host, race->port, &a->address);

	a->fd = -1;
	if (r < 0)
		return r;
	fd = socket(a->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0 || (connect(fd, (struct sockaddr *)&a->address, sizeof(a->address)) < 0 &&
		       errno != EINPROGRESS))
		return -errno;
	r = uv_poll_init(race->tcp->loop, &a->poll, fd);
	if (r < 0)
		return r;
	count_handle(race, (uv_handle_t *)&a->poll);
	a->fd = TAKE_FD(fd);
	uv_poll_start(&a->poll, UV_WRITABLE, on_writable);
	return 0;
}

/* 0, or -errno if all addresses have failed. */
static int start_next(struct tcp_race *race)
{
	while (race->nr_started < race->hosts.nr) {
		size_t i = race->nr_started++;
		int r = start_attempt(race, &race->attempts[i], race->hosts.v[i]);

		if (!r)
			return uv_timer_start(&race->timer, on_head_start, HEAD_START_MS, 0);
		race->err = r;
		race->nr_failed++;
	}
	return race->nr_failed == race->hosts.nr ? race->err : 0;
}

static void finish(struct tcp_race *race, int status)
{
	tcp_race_cancel(race->stream);
	tcp_connected(race->stream, status);
}

static void on_head_start(uv_timer_t *timer)
{
	struct tcp_race *race = timer->data;
	int r = start_next(race);

	if (r < 0)
		finish(race, r);
}

static void win(struct tcp_race *race, struct attempt *a)
{
	struct stream *s = race->stream;
	int fd = take_socket(a), r = uv_tcp_open(&s->handle, fd);

	if (r < 0)
		close(fd);
	tcp_format_address(&a->address, s->address, sizeof(s->address));
	memcpy(s->host, race->hosts.v[a - race->attempts], sizeof(s->host));
	finish(race, r);
}

static void on_writable(uv_poll_t *poll, int status, int events)
{
	struct attempt *a = (struct attempt *)poll;
	struct tcp_race *race = poll->data;
	socklen_t len = sizeof(int);
	int err = 0;

	(void)status, (void)events;
	getsockopt(a->fd, SOL_SOCKET, SO_ERROR, &err, &len);
	if (!err) {
		win(race, a);
		return;
	}
	close(take_socket(a));
	race->err = -err;
	race->nr_failed++;
	if (start_next(race) < 0)
		finish(race, race->err);
}

int tcp_race_connect(struct transport *base, const struct host_list *hosts, uint16_t port,
		     const struct stream_events *ev, void *ctx, struct stream **ret_s)
{
	struct tcp *t = (struct tcp *)base;
	struct tcp_race *race = calloc(1, sizeof(*race));
	struct stream *s;
	int r = race ? tcp_stream_new(t, false, &s) : -ENOMEM;

	if (!race || r < 0) {
		free(race);
		return r;
	}
	*race = (struct tcp_race){ .stream = s, .tcp = t, .hosts = *hosts, .port = port };
	uv_timer_init(t->loop, &race->timer);
	count_handle(race, (uv_handle_t *)&race->timer);
	s->race = race;
	r = start_next(race);
	if (r < 0) {
		tcp_stream_close(s);
		return r;
	}
	tcp_format_address(&race->attempts[0].address, s->address, sizeof(s->address));
	s->ev = ev;
	s->ctx = ctx;
	*ret_s = s;
	return 0;
}
