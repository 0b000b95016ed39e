/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The transport over TCP: dialling, addresses. Sockets themselves are in tcp_stream.c. Loop thread only.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "wire/tcp/tcp_internal.h"
#include "wire/tls/tls.h"

void tcp_unref(struct tcp *t)
{
	if (--t->nr_handles)
		return;
	tcp_free_tls_threads(t);
	free(t->neighbours);
	free(t);
}

int tcp_parse_address(const char *host, uint16_t port, struct sockaddr_storage *ret_addr)
{
	memset(ret_addr, 0, sizeof(*ret_addr));
	if (strchr(host, ':'))
		return uv_ip6_addr(host, port, (struct sockaddr_in6 *)ret_addr);
	return uv_ip4_addr(host, port, (struct sockaddr_in *)ret_addr);
}

uint16_t tcp_format_address(const struct sockaddr_storage *ss, char *ret_text, size_t size)
{
	char host[INET6_ADDRSTRLEN] = "?";
	uint16_t port;

	if (ss->ss_family == AF_INET6) {
		const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)ss;

		port = ntohs(in6->sin6_port);
		uv_ip6_name(in6, host, sizeof(host));
		snprintf(ret_text, size, "[%s]:%u", host, port);
	} else {
		const struct sockaddr_in *in = (const struct sockaddr_in *)ss;

		port = ntohs(in->sin_port);
		uv_ip4_name(in, host, sizeof(host));
		snprintf(ret_text, size, "%s:%u", host, port);
	}
	return port;
}

void tcp_connected(struct stream *s, int status)
{
	if (status == UV_ECANCELED || s->closing)
		return;
	if (status < 0)
		tcp_stream_end(s, status, uv_strerror(status));
	else
		tcp_stream_start(s);
}

static void connected(uv_connect_t *req, int status)
{
	tcp_connected(req->data, status);
}

static int tcp_connect(struct transport *base, const char *host, uint16_t port, const struct stream_events *ev,
		       void *ctx, struct stream **ret_s)
{
	struct tcp *t = (struct tcp *)base;
	struct sockaddr_storage addr;
	struct stream *s;
	int r = tcp_parse_address(host, port, &addr);

	if (r < 0 || (r = tcp_stream_new(t, false, &s)) < 0)
		return r;
	tcp_format_address(&addr, s->address, sizeof(s->address));
	s->connecting.data = s;
	r = uv_tcp_connect(&s->connecting, &s->handle, (const struct sockaddr *)&addr, connected);
	if (r < 0) {
		tcp_stream_close(s);
		return r;
	}
	s->ev = ev;
	s->ctx = ctx;
	*ret_s = s;
	return 0;
}

static void attach(struct stream *s, const struct stream_events *ev, void *ctx)
{
	s->ev = ev;
	s->ctx = ctx;
	tcp_stream_start(s);
}

static int descriptor(const struct stream *s)
{
	int fd = s->is_local || s->switchover.accepts_markers ? -EBUSY : tcp_stream_socket(s);

	if (fd < 0)
		return fd;
	fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	return fd < 0 ? -errno : fd;
}

static int adopt(struct transport *base, int fd, stream_accepted accepted, void *ctx)
{
	struct sockaddr_storage addr = { 0 };
	int len = sizeof(addr);
	struct stream *s;
	int r = tcp_stream_new((struct tcp *)base, true, &s);

	if (!r && (r = uv_tcp_open(&s->handle, fd)) < 0)
		tcp_stream_close(s);
	if (r < 0) {
		close(fd);
		return r;
	}
	uv_tcp_getpeername(&s->handle, (struct sockaddr *)&addr, &len);
	tcp_format_address(&addr, s->address, sizeof(s->address));
	accepted(ctx, s);
	return 0;
}

static bool tls_session(const struct stream *s, struct former_keys *ret_former, uint8_t ret_binding[32])
{
	if (!s->tls || !s->secured)
		return false;
	tls_stream_peer_former_keys(s->tls, ret_former);
	return tls_stream_binding(s->tls, ret_binding);
}

static bool proven_node(const struct stream *s, uint32_t *ret_node, uint8_t ret_key[32])
{
	if (s->is_local && s->tcp->tls) {
		*ret_node = tls_identity_node(s->tcp->tls, ret_key);
		return true;
	}
	*ret_node = s->tls && s->secured ? tls_stream_peer_node(s->tls, ret_key) : 0;
	return s->tls;
}

static bool is_neighbour(const struct stream *s)
{
	return s->neighbour;
}

static const char *address(const struct stream *s)
{
	return s->address;
}

static void tcp_free(struct transport *base)
{
	struct tcp *t = (struct tcp *)base;

	tcp_close_listeners(t);
	tcp_local_close_listener(t);
	tcp_unref(t);
}

static const struct transport_rdma_ops rdma_ops = { tcp_rdma_open, tcp_rdma_connect, tcp_rdma_cancel, tcp_rdma_traffic };

static const struct transport_path_ops path_ops = {
	.listen = tcp_listen_free,
	.connect = tcp_race_connect,
	.enable = tcp_paths_enable,
	.add_spare = tcp_paths_add_spare,
	.use_spare = tcp_paths_use_spare,
	.host = tcp_paths_host,
	.spare_host = tcp_paths_spare_host,
};

static const struct transport_ops tcp_ops = {
	.name = "tcp",
	.rdma = &rdma_ops,
	.paths = &path_ops,
	.listen = tcp_listen,
	.prefer = tcp_prefer,
	.is_neighbour = is_neighbour,
	.connect = tcp_connect,
	.listen_local = tcp_local_listen,
	.connect_local = tcp_local_connect,
	.use_tls_threads = tcp_use_tls_threads,
	.attach = attach,
	.relay = tcp_relay,
	.restart = tcp_stream_restart,
	.descriptor = descriptor,
	.adopt = adopt,
	.out = tcp_stream_out,
	.fill = tcp_stream_fill,
	.give = tcp_stream_give,
	.flush = tcp_stream_flush,
	.backlog = tcp_stream_backlog,
	.has_large_buffers = tcp_stream_has_large_buffers,
	.trim = tcp_stream_trim,
	.pace = tcp_stream_pace,
	.silence = tcp_stream_silence,
	.close = tcp_stream_close,
	.proven_node = proven_node,
	.tls_session = tls_session,
	.address = address,
	.free = tcp_free,
};

int tcp_transport_new(uv_loop_t *loop, struct tls_identity *tls, struct transport **ret_t)
{
	struct tcp *t = calloc(1, sizeof(*t));

	if (!t)
		return -ENOMEM;
	t->base.ops = &tcp_ops;
	t->loop = loop;
	t->tls = tls;
	t->nr_handles = 1;
	*ret_t = &t->base;
	return 0;
}
