/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * New connections of a job to the sockets of its home. The job end listens at a proxy for each such
 * socket, and the home end connects to the real one with the user's rights. The connection is an
 * ordinary channel from then on. Proxies do not move: the next node makes its own.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/files/homefs/proxy_request.h"
#include "migrate/unix/bind.h"
#include "migrate/unix/names.h"
#include "migrate/unix/privilege.h"
#include "migrate/unix/proxy.h"
#include "migrate/unix/relay.h"

enum { PROXIES_MAX = 64, PROBE_MS = 20000 };

struct proxy {
	int fd; /* -1: it does not listen yet */
	uint32_t type;
	struct rights server; /* the owner of the real socket's file */
	char name[32];
	struct proxy *prev, *next;
	char path[PATH_MAX];
};

/* ---- home ---- */

/* Through a descriptor, because the path may be too long for an address. 0 or -errno. */
static int connect_to(int sock, const char *path, struct stat *ret_file)
{
	_cleanup_close_ int file = open(path, O_PATH | O_CLOEXEC);
	struct sockaddr_un name = { .sun_family = AF_UNIX };

	if (file < 0 || fstat(file, ret_file))
		return -errno;
	snprintf(name.sun_path, sizeof(name.sun_path), "/proc/self/fd/%d", file);
	return connect(sock, (struct sockaddr *)&name, sizeof(name)) ? -errno : 0;
}

/* A datagram socket finds out whether a server is there, and the server does not notice. */
static void take_probe(struct relay_end *e, struct link_frame *f)
{
	_cleanup_close_ int sock = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct stat file = { 0 };
	const char *path;
	uint8_t body[12];
	int r = wire_get_str(&f->body, &path) ?: connect_to(sock, path, &file);

	put_le32(body, r == -EPROTOTYPE ? 0 : r ? (uint32_t)-r : EPROTOTYPE);
	put_le32(body + 4, file.st_uid);
	put_le32(body + 8, file.st_gid);
	relay_put(e, FRAME_PROBED, f->channel, body, sizeof(body));
}

void proxy_connect(struct relay_end *e, struct channel *c)
{
	_cleanup_close_ int sock = socket(AF_UNIX, (int)c->spec.type | SOCK_CLOEXEC | SOCK_NONBLOCK,
					  0);
	struct stat st = { 0 };
	const int r = sock < 0 ? -errno : connect_to(sock, c->spec.path, &st);
	uint8_t body[24];

	if (r == -EAGAIN) { /* The server's queue is full. */
		e->look_soon = true;
		return;
	}
	if (r || fstat(sock, &st)) {
		channel_cut(e, c, "%s", strerror(r ? -r : errno));
		return;
	}
	home_end_read_peer(e, sock, &c->spec.peer);
	senders_ask(e, c, sock);
	put_le32(body, (uint32_t)getpid());
	put_le32(body + 4, (uint32_t)sock);
	put_le64(body + 8, st.st_dev);
	put_le64(body + 16, st.st_ino);
	relay_put(e, FRAME_CONNECTED, c->id, body, sizeof(body));
	channel_attach(e, c, TAKE_FD(sock));
}

static void take_connect(struct relay_end *e, struct link_frame *f)
{
	struct channel_spec spec = { 0 };
	struct channel *c = NULL;

	if (!channel_find(e, f->channel) && !spec_decode(&f->body, &spec) && spec.path &&
	    spec.kind == CHANNEL_SOCKET)
		c = channel_new(e, f->channel, &spec);
	free(spec.path);
	if (c)
		proxy_connect(e, c);
	else
		relay_put(e, FRAME_CLOSE, f->channel, NULL, 0);
}

/* ---- the job end: proxies ---- */

static void remove_proxy(struct relay_end *e, struct proxy *p)
{
	privilege_raise();
	if (p->fd >= 0)
		unlinkat(e->proxy_dir, p->name, 0);
	privilege_drop(e);
	cleanup_close_p(&p->fd);
	DL_DELETE(e->proxies, p);
	free(p);
}

void proxies_release(struct relay_end *e)
{
	while (e->proxies)
		remove_proxy(e, e->proxies);
}

/* Makes the proxy of REQUEST the first in the list. The one that was needed least recently goes. */
static int put_first(struct relay_end *e, const struct proxy_request *request)
{
	struct proxy *p;
	size_t nr = 0;

	for (p = e->proxies; p && (p->type != request->type || strcmp(p->path, request->path) != 0);
	     p = p->next)
		nr++;
	if (p) {
		DL_DELETE(e->proxies, p);
	} else {
		p = calloc(1, sizeof(*p));
		if (!p)
			return -ENOMEM;
		if (nr == PROXIES_MAX)
			remove_proxy(e, e->proxies->prev);
		p->fd = -1;
		p->type = request->type;
		snprintf(p->path, sizeof(p->path), "%s", request->path);
		snprintf(p->name, sizeof(p->name), "%" PRIx64 "-%u", e->id, e->nr_probes);
	}
	DL_PREPEND(e->proxies, p);
	return 0;
}

static int open_proxy(struct relay_end *e, struct proxy *p)
{
	_cleanup_close_ int sock = socket(AF_UNIX, (int)p->type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	const int r = sock < 0 ? -errno : names_bind_proxy(e, sock, p->path, p->name);

	if (r)
		return r;
	p->fd = TAKE_FD(sock);
	return relay_watch(e, p->fd, EPOLLIN | EPOLLET, &e->proxies);
}

/* Only the user may connect. The client sees the one who has called listen(2) as the server. */
static int listen_at(struct relay_end *e, struct proxy *p)
{
	int r = p->fd < 0 ? open_proxy(e, p) : 0;

	privilege_raise();
	if (!r && fchownat(e->proxy_dir, p->name, e->user.uid, e->user.gid, 0))
		r = -errno;
	privilege_act_as(&p->server);
	if (!r && listen(p->fd, SOMAXCONN))
		r = -errno;
	privilege_drop(e);
	return r;
}

int proxy_read_request(const struct relay_end *e, struct proxy_request *ret_request)
{
	return pread(e->request_fds[1], ret_request, sizeof(*ret_request), 0) ==
			       sizeof(*ret_request) ?
		       0 :
		       -EBADMSG;
}

void proxy_take_request(struct relay_end *e)
{
	struct proxy_request request;
	int r = e->has_proxies ? proxy_read_request(e, &request) : -EBUSY;

	bind_cancel(e);
	if (!r)
		e->binder = request.bind;
	e->nr_probes++;
	e->is_probing = false;
	e->request_deadline_ms = e->now_ms + PROBE_MS;
	r = r || request.bind.pid ? r : put_first(e, &request);
	if (r)
		relay_reply(e, r, NULL, 0);
}

static void take_probed(struct relay_end *e, struct link_frame *f)
{
	struct proxy *p = e->proxies;
	uint32_t error;
	int r;

	if (e->request.op != RELAY_PROXY || f->channel != e->nr_probes ||
	    wire_get_u32(&f->body, &error) || wire_get_u32(&f->body, &p->server.uid) ||
	    wire_get_u32(&f->body, &p->server.gid))
		return;
	r = error ? -(int)error : listen_at(e, p);
	relay_reply(e, r, p->name, strlen(p->name));
}

/* ---- the job end: connections ---- */

static void open_connection(struct relay_end *e, const struct proxy *p, int fd)
{
	struct channel_spec spec = { CHANNEL_SOCKET, .type = p->type, .access = O_RDWR,
				     .peer = p->server, .path = strdup(p->path) };
	struct wire_writer w = { 0 };
	struct channel *c;

	spec_encode(&spec, &w);
	c = channel_new(e, channel_next_of_job(e), &spec);
	if (c) {
		c->is_dead = w.err;
		senders_ask(e, c, fd);
		if (!w.err)
			relay_put(e, FRAME_CONNECT, c->id, w.buf, w.len);
		channel_attach(e, c, fd);
	} else {
		close(fd);
	}
	wire_writer_release(&w);
}

/* While home is away, the clients wait in the queue. */
void proxies_accept(struct relay_end *e)
{
	for (const struct proxy *p = e->proxies; p && !e->peer_is_gone; p = p->next)
		for (int fd; (fd = accept4(p->fd, NULL, NULL, SOCK_CLOEXEC)) >= 0;)
			open_connection(e, p, fd);
}

/* So the job gets the real socket when it comes home. */
static void take_connected(struct relay_end *e, struct link_frame *f)
{
	struct channel *c = channel_find(e, f->channel);
	uint32_t pid;

	if (c && !wire_get_u32(&f->body, &pid) && !wire_get_u32(&f->body, &c->spec.real_fd) &&
	    !wire_get_u64(&f->body, &c->spec.real_dev) &&
	    !wire_get_u64(&f->body, &c->spec.real_ino))
		e->home_pid = (pid_t)pid;
}

static void ask_home(struct relay_end *e)
{
	struct proxy_request request;
	struct wire_writer w = { 0 };

	if (proxy_read_request(e, &request))
		return;
	if (request.bind.pid)
		bind_ask(e, &request);
	else if (!wire_put_str(&w, &(const char *){ request.path }))
		relay_put(e, FRAME_PROBE, e->nr_probes, w.buf, w.len);
	wire_writer_release(&w);
}

void proxy_step(struct relay_end *e)
{
	if (e->now_ms >= e->request_deadline_ms) {
		relay_reply(e, -ETIMEDOUT, NULL, 0);
	} else if (!e->is_probing && !e->peer_is_gone) {
		e->is_probing = true;
		ask_home(e);
	}
}

bool proxy_take_frame(struct relay_end *e, struct link_frame *f)
{
	if (e->is_home && f->type == FRAME_PROBE)
		take_probe(e, f);
	else if (e->is_home && f->type == FRAME_CONNECT)
		take_connect(e, f);
	else if (!e->is_home && f->type == FRAME_PROBED)
		take_probed(e, f);
	else if (!e->is_home && f->type == FRAME_CONNECTED)
		take_connected(e, f);
	else
		return false;
	return true;
}
