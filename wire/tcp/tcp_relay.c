/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A socket of ours and one to somewhere else become one way: what comes on either is sent on the other, as it is. Who
 * speaks over it secures that end to end, so nothing is learnt here and nobody has to be trusted more than before.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "wire/tcp/tcp_internal.h"

/* So much waits for the slower end; then the faster one is not listened to. */
enum { HELD_FROM = 1 << 20 };

struct relay_call {
	uv_connect_t connecting;
	struct stream *to;
	void (*done)(void *ctx, int status);
	void *ctx;
};

static void connected(uv_connect_t *req, int status)
{
	struct relay_call *call = req->data;
	struct stream *to = call->to;

	/* Without `other` the one who asked is gone. */
	if (!status && !to->other)
		status = -ECANCELED;
	if (!status) {
		to->joined = to->other->joined = true;
		status = tcp_stream_listen(to);
	}
	if (status < 0 && to->other) {
		to->other->joined = false;
		to->other->other = NULL;
		to->other = NULL;
		tcp_stream_close(to);
	}
	call->done(call->ctx, status);
	free(call);
}

int tcp_relay(struct stream *s, const char *host, uint16_t port, void (*done)(void *ctx, int status), void *ctx)
{
	struct relay_call *call;
	struct sockaddr_storage addr;
	struct stream *to;
	int r = s->other || s->offload || s->switchover.accepts_markers ? -EBUSY : tcp_parse_address(host, port, &addr);

	if (r < 0 || (r = tcp_stream_new(s->tcp, false, &to)) < 0)
		return r;
	/* It is not we who speak there. */
	tls_stream_free(to->tls);
	to->tls = NULL;
	call = malloc(sizeof(*call));
	if (!call) {
		tcp_stream_close(to);
		return -ENOMEM;
	}
	*call = (struct relay_call){ .to = to, .done = done, .ctx = ctx };
	call->connecting.data = call;
	r = uv_tcp_connect(&call->connecting, &to->handle, (const struct sockaddr *)&addr, connected);
	if (r < 0) {
		free(call);
		tcp_stream_close(to);
		return r;
	}
	to->other = s;
	s->other = to;
	return 0;
}

void tcp_relay_received(struct stream *s, const uint8_t *p, size_t len)
{
	struct stream *to = s->other;
	uint8_t *room = to ? wire_reserve(&to->wire, len) : NULL;

	if (!room) {
		tcp_stream_end(s, -ENOMEM, "no memory");
		return;
	}
	memcpy(room, p, len);
	tcp_stream_flush(to);
	if (s->ended || s->closing || tcp_stream_backlog(to) < HELD_FROM)
		return;
	s->held = true;
	tcp_stream_pause(s);
}

void tcp_relay_sent(struct stream *s)
{
	struct stream *from = s->other;

	if (!from || !from->held || from->ended || tcp_stream_backlog(s) >= HELD_FROM)
		return;
	from->held = false;
	if (tcp_stream_listen(from) < 0)
		tcp_stream_end(from, -EIO, "cannot resume reading from the connection");
}
