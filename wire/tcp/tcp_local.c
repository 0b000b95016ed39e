/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Streams between two programs of one node: a Unix socket without TLS. Loop thread only.
 *
 * Both ends check that the peer runs as their own user or as root. Such a process can read the
 * node's key, so it counts as the node, as it would after a handshake. The socket is a file and not
 * an abstract name, which root in a container on the host's network could reach.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "wire/tcp/tcp_internal.h"

/* The default send buffer takes a fifth of a 1 MiB write, and the rest would need a copy. */
enum { BACKLOG = 256, SEND_BUFFER = 4 << 20, RETRY_MS = 10 };

struct tcp_local_listener {
	uv_pipe_t handle;
	uv_timer_t retry;
	unsigned nr_handles;
	struct tcp *tcp;
	stream_accepted accepted;
	void *ctx;
	struct sockaddr_un address;
};

static int make_address(const char *path, struct sockaddr_un *ret_address)
{
	size_t len = strlen(path);

	if (len >= sizeof(ret_address->sun_path))
		return -ENAMETOOLONG;
	*ret_address = (struct sockaddr_un){ .sun_family = AF_UNIX };
	memcpy(ret_address->sun_path, path, len);
	return 0;
}

/* Checks the peer of a connected stream, and prepares the socket. */
static int admit(struct stream *s)
{
	const int size = SEND_BUFFER;
	struct ucred peer;
	socklen_t len = sizeof(peer);
	int fd, r = uv_fileno((uv_handle_t *)&s->pipe, &fd);

	if (r < 0)
		return r;
	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
		return -errno;
	if (peer.uid != 0 && peer.uid != geteuid())
		return -EACCES;
	if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size)) < 0)
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
	snprintf(s->address, sizeof(s->address), "local:%d", peer.pid);
	return 0;
}

/* ---- connecting ---- */

static void connected(uv_write_t *req, int status)
{
	tcp_connected(req->data, status);
}

int tcp_local_connect(struct transport *base, const char *path, const struct stream_events *ev,
		      void *ctx, struct stream **ret_s)
{
	_cleanup_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	uv_buf_t nothing = uv_buf_init(NULL, 0);
	struct sockaddr_un address;
	struct stream *s;
	int r = fd < 0 ? -errno : make_address(path, &address);

	if (r < 0)
		return r;
	/* A Unix socket connects or fails at once. */
	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
		return -errno;
	r = tcp_stream_new_local((struct tcp *)base, &s);
	if (r < 0)
		return r;
	r = uv_pipe_open(&s->pipe, fd);
	if (!r) {
		fd = -1;
		r = admit(s);
	}
	/* `open` must come after this function has returned, as the end of an empty write does. */
	s->writing.data = s;
	if (!r)
		r = uv_write(&s->writing, (uv_stream_t *)&s->pipe, &nothing, 1, connected);
	if (r < 0) {
		tcp_stream_close(s);
		return r;
	}
	s->ev = ev;
	s->ctx = ctx;
	*ret_s = s;
	return 0;
}

/* ---- listening ---- */

static void accept_next(uv_timer_t *retry)
{
	struct tcp_local_listener *l = retry->data;
	struct stream *s;

	/* libuv reports no further connection until this one is accepted. */
	if (tcp_stream_new_local(l->tcp, &s) < 0) {
		uv_timer_start(retry, accept_next, RETRY_MS, 0);
		return;
	}
	if (uv_accept((uv_stream_t *)&l->handle, (uv_stream_t *)&s->pipe) < 0 || admit(s) < 0) {
		tcp_stream_close(s);
		return;
	}
	s->neighbour = true;
	l->accepted(l->ctx, s);
}

static void on_connection(uv_stream_t *server, int status)
{
	struct tcp_local_listener *l = server->data;

	if (status == 0)
		accept_next(&l->retry);
}

static void handle_closed(uv_handle_t *h)
{
	struct tcp_local_listener *l = h->data;

	if (--l->nr_handles)
		return;
	tcp_unref(l->tcp);
	free(l);
}

void tcp_local_close_listener(struct tcp *t)
{
	struct tcp_local_listener *l = TAKE_PTR(t->local);

	if (!l)
		return;
	unlink(l->address.sun_path);
	uv_close((uv_handle_t *)&l->retry, handle_closed);
	uv_close((uv_handle_t *)&l->handle, handle_closed);
}

static int open_socket(struct tcp_local_listener *l)
{
	_cleanup_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int r;

	/* A killed process leaves its file behind. The new file gets the socket's mode. */
	unlink(l->address.sun_path);
	if (fd < 0 || fchmod(fd, 0600) < 0 ||
	    bind(fd, (struct sockaddr *)&l->address, sizeof(l->address)) < 0)
		return -errno;
	r = uv_pipe_open(&l->handle, fd);
	if (r < 0)
		return r;
	fd = -1;
	return uv_listen((uv_stream_t *)&l->handle, BACKLOG, on_connection);
}

int tcp_local_listen(struct transport *base, const char *path, stream_accepted accepted, void *ctx)
{
	struct tcp *t = (struct tcp *)base;
	struct tcp_local_listener *l;
	struct sockaddr_un address;
	int r = t->local ? -EBUSY : make_address(path, &address);

	if (r < 0)
		return r;
	l = malloc(sizeof(*l));
	if (!l)
		return -ENOMEM;
	*l = (struct tcp_local_listener){
		.nr_handles = 2, .tcp = t, .accepted = accepted, .ctx = ctx, .address = address
	};
	uv_pipe_init(t->loop, &l->handle, 0);
	uv_timer_init(t->loop, &l->retry);
	l->handle.data = l->retry.data = l;
	t->nr_handles++;
	t->local = l;
	r = open_socket(l);
	if (r < 0)
		tcp_local_close_listener(t);
	return r;
}
