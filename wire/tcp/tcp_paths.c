/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The sockets of a stream to or from a node with several addresses: the one in use, a spare one on
 * another network, and former ones that may still hold bytes. See "Several addresses" in
 * docs/design/wire.md. Loop thread only.
 *
 * On a spare socket, the end that dialled first sends one byte, once it has stopped reading TLS
 * there. An end that starts to use the socket sends the offset of its next byte, as le64.
 *
 * Delivering bytes runs the user's handlers, which may close the stream. So memory is freed only
 * when libuv has closed the handles.
 */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "wire/tcp/tcp_internal.h"
#include "wire/tcp/tcp_pace.h"

enum { OFFSET_SIZE = 8, LOOK_BYTES = 256 << 10, LARGE_BUFFER = 16 << 10 };

struct path {
	uv_poll_t poll;
	struct tcp_paths *paths;
	int fd; /* -1: closed */
	int events; /* that are polled */
	uint8_t header[1 + OFFSET_SIZE];
	size_t header_len;
	uint64_t offset; /* of the next byte to read, once the header is complete */
	char host[HOST_SIZE];
	struct path *next;
};

struct tcp_paths {
	struct stream *stream;
	struct tcp *tcp;
	struct path *current, *spare, *former;
	struct resend out;
	uint64_t looked_at; /* out.written at the last look */
	uint64_t received;
	uv_timer_t timer; /* runs while bytes are not acknowledged */
	unsigned nr_handles;
	bool is_paused;
	bool is_waited_for; /* It has set the stream's write_pending. */
};

static void on_poll(uv_poll_t *poll, int status, int events);
static void on_tick(uv_timer_t *timer);

/* ---- sockets ---- */

static void paths_unref(struct tcp_paths *ps)
{
	tcp_unref(ps->tcp);
	if (--ps->nr_handles)
		return;
	resend_release(&ps->out);
	free(ps);
}

static void path_closed(uv_handle_t *h)
{
	struct path *p = h->data;

	paths_unref(p->paths);
	free(p);
}

static void path_close(struct path *p)
{
	if (!p)
		return;
	uv_close((uv_handle_t *)&p->poll, path_closed);
	close(TAKE_FD(p->fd));
}

/* Otherwise the kernel would go on sending. The peer can still read what it has acknowledged. */
static void path_abort(struct path *p)
{
	if (p)
		(void)!connect(p->fd, &(struct sockaddr){ .sa_family = AF_UNSPEC },
			       sizeof(struct sockaddr));
	path_close(p);
}

/* Takes FD, also if it fails. */
static int path_new(struct tcp_paths *ps, int fd, size_t header_len, struct path **ret_path)
{
	struct path *p = calloc(1, sizeof(*p));
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);
	int r = p ? uv_poll_init(ps->tcp->loop, &p->poll, fd) : -ENOMEM;

	if (!p || r < 0) {
		close(fd);
		free(p);
		return r;
	}
	if (getpeername(fd, (struct sockaddr *)&peer, &len) == 0)
		getnameinfo((struct sockaddr *)&peer, len, p->host, sizeof(p->host), NULL, 0,
			    NI_NUMERICHOST);
	p->poll.data = p;
	p->paths = ps;
	p->fd = fd;
	p->header_len = header_len;
	ps->nr_handles++;
	ps->tcp->nr_handles++;
	*ret_path = p;
	return 0;
}

static bool has_offset(const struct path *p)
{
	return p->header_len == sizeof(p->header);
}

/* A socket waits until former ones have delivered the bytes before its first. */
static bool may_read(const struct path *p)
{
	const struct tcp_paths *ps = p->paths;

	if (!tcp_stream_wants_bytes(ps->stream))
		return false;
	return !has_offset(p) || (!ps->is_paused && p->offset <= ps->received);
}

static void watch(struct path *p, bool wants_to_write)
{
	int events = (may_read(p) ? UV_READABLE : 0) | (wants_to_write ? UV_WRITABLE : 0);

	if (events != p->events)
		uv_poll_start(&p->poll, events, on_poll);
	p->events = events;
}

/* After any change: polls what is needed now. */
static void update(struct tcp_paths *ps)
{
	if (!ps->current)
		return;
	watch(ps->current, !ps->stream->ended && resend_unwritten(&ps->out).len);
	if (ps->spare)
		watch(ps->spare, false);
	for (struct path *p = ps->former; p; p = p->next)
		watch(p, false);
	if (resend_unacked(&ps->out) && !uv_is_active((uv_handle_t *)&ps->timer))
		uv_timer_start(&ps->timer, on_tick, RESEND_LOOK_MS, RESEND_LOOK_MS);
}

/* ---- switching ---- */

/* True: the socket in use has stalled. */
static bool look(struct tcp_paths *ps)
{
	struct resend_sample sample;

	ps->looked_at = ps->out.written;
	return tcp_sample(ps->current->fd, &sample) &&
	       resend_look(&ps->out, &sample, monotonic_ms());
}

static void drop_spare(struct tcp_paths *ps)
{
	path_abort(TAKE_PTR(ps->spare));
	ps->stream->ev->path_changed(ps->stream->ctx, NULL);
}

/* False: there is no spare socket that works. */
static bool switch_over(struct tcp_paths *ps, const char *failure)
{
	uint8_t offset[OFFSET_SIZE];

	if (!ps->spare || !ps->spare->header_len)
		return false;
	put_le64(offset, ps->out.acked);
	if (send(ps->spare->fd, offset, sizeof(offset), MSG_NOSIGNAL) != sizeof(offset)) {
		drop_spare(ps);
		return false;
	}
	ps->looked_at = resend_rewind(&ps->out, monotonic_ms());
	LL_APPEND(ps->former, ps->current);
	ps->current = TAKE_PTR(ps->spare);
	ps->stream->pace = 0;
	ps->stream->ev->path_changed(ps->stream->ctx, failure);
	return true;
}

/* The peer never closes the socket in use unless the stream ends. */
static bool switch_after_error(struct tcp_paths *ps, int err)
{
	return err != UV_EOF && err != -ECONNRESET && err != -EPIPE &&
	       switch_over(ps, uv_strerror(err));
}

/* ---- sending ---- */

/* 1: the kernel has taken everything; 0: it is full; or -errno. */
static int write_kept(struct tcp_paths *ps)
{
	struct wire_blob rest;

	while ((rest = resend_unwritten(&ps->out)).len) {
		ssize_t n = send(ps->current->fd, rest.p, rest.len, MSG_NOSIGNAL);
		int err = n < 0 ? -errno : 0;

		if (err == -EAGAIN)
			return 0;
		if (!err)
			resend_wrote(&ps->out, (size_t)n, monotonic_ms());
		else if (!switch_after_error(ps, err))
			return err;
	}
	return 1;
}

int tcp_paths_write(struct stream *s, const uint8_t *p, size_t len)
{
	struct tcp_paths *ps = s->paths;
	int r;

	if (ps->out.written - ps->looked_at >= LOOK_BYTES)
		look(ps);
	r = resend_append(&ps->out, p, len) ?: write_kept(ps);
	update(ps);
	return r;
}

void tcp_paths_wait(struct stream *s)
{
	s->write_pending = s->paths->is_waited_for = true;
}

/* Outside the stream's own flush. */
static void resume_writing(struct tcp_paths *ps)
{
	struct stream *s = ps->stream;
	int r = ps->current && !s->ended ? write_kept(ps) : 0;

	if (r < 0) {
		tcp_stream_end(s, r, uv_strerror(r));
	} else if (r && ps->is_waited_for) {
		ps->is_waited_for = false;
		tcp_stream_sent(s);
	}
	update(ps);
}

static void on_tick(uv_timer_t *timer)
{
	struct tcp_paths *ps = timer->data;

	if (look(ps) && !ps->stream->ended && switch_over(ps, "no answer")) {
		tcp_rdma_give_up(ps->stream);
		resume_writing(ps);
	} else if (!resend_unacked(&ps->out)) {
		uv_timer_stop(timer);
	}
}

/* ---- receiving ---- */

/* These three return the number of bytes read, UV_EOF or -errno. */
static ssize_t read_some(const struct path *p, uint8_t *to, size_t len)
{
	ssize_t n = recv(p->fd, to, len, 0);

	return n > 0 ? n : n ? -errno : UV_EOF;
}

static ssize_t read_header(struct path *p)
{
	ssize_t n = read_some(p, p->header + p->header_len, sizeof(p->header) - p->header_len);

	if (n > 0)
		p->header_len += (size_t)n;
	if (has_offset(p))
		p->offset = get_le64(p->header + 1);
	return n;
}

/* Drops the bytes that another socket has delivered. */
static ssize_t read_bytes(struct path *p)
{
	struct tcp_paths *ps = p->paths;
	uint8_t *buf = ps->tcp->receive;
	ssize_t n = read_some(p, buf, TCP_RECEIVE_SIZE);
	size_t nr_new;

	if (n < 0)
		return n;
	p->offset += (size_t)n;
	if (p->offset <= ps->received)
		return n;
	nr_new = (size_t)(p->offset - ps->received);
	ps->received = p->offset;
	if (nr_new < (size_t)n)
		memmove(buf, buf + n - nr_new, nr_new);
	tcp_stream_got(ps->stream, buf, (ssize_t)nr_new);
	return n;
}

/* The peer may have closed the stream before it saw the switch. */
static void end_stream(struct tcp_paths *ps, int err)
{
	struct stream *s = ps->stream;

	for (struct path *p = ps->former; p && tcp_stream_wants_bytes(s); p = p->next)
		while (tcp_stream_wants_bytes(s) && has_offset(p) && p->offset <= ps->received &&
		       read_bytes(p) > 0)
			;
	if (!s->closing)
		tcp_stream_got(s, NULL, err);
}

static void path_failed(struct path *p, int err)
{
	struct tcp_paths *ps = p->paths;

	if (p == ps->spare) {
		drop_spare(ps);
	} else if (p != ps->current) {
		LL_DELETE(ps->former, p);
		path_abort(p);
	} else if (!switch_after_error(ps, err)) {
		end_stream(ps, err);
	}
}

static void close_former(struct tcp_paths *ps)
{
	while (ps->former) {
		struct path *p = ps->former;

		ps->former = p->next;
		path_abort(p);
	}
}

static void read_path(struct path *p)
{
	struct tcp_paths *ps = p->paths;
	ssize_t n = has_offset(p) ? read_bytes(p) : read_header(p);

	if (p->fd >= 0 && n < 0 && n != -EAGAIN)
		path_failed(p, (int)n);
	/* The peer has switched, so this end follows. */
	else if (p == ps->spare && has_offset(p) && !switch_over(ps, NULL))
		end_stream(ps, -ECONNRESET);
	if (!ps->current || !has_offset(ps->current))
		return;
	if (ps->current->offset <= ps->received)
		close_former(ps);
	else if (!ps->former)
		tcp_stream_end(ps->stream, -ECONNRESET, "bytes were lost with a network");
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
	struct path *p = poll->data;
	struct tcp_paths *ps = p->paths;
	const struct path *current = ps->current;

	/* libuv has stopped polling. The next call on the socket returns the error. */
	if (status < 0) {
		events = p->events;
		p->events = 0;
	}
	if (events & UV_READABLE && may_read(p))
		read_path(p);
	if (events & UV_WRITABLE || ps->current != current)
		resume_writing(ps);
	else
		update(ps);
}

/* ---- what the stream and its user call ---- */

static void timer_closed(uv_handle_t *h)
{
	paths_unref(h->data);
}

int tcp_paths_enable(struct stream *s)
{
	struct tcp_paths *ps;
	int r, fd;

	if (s->is_local || s->paths || s->write_pending || s->other)
		return -EBUSY;
	/* A pending write of libuv could not be taken back, so these sockets are polled here. */
	fd = fcntl(tcp_stream_socket(s), F_DUPFD_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	ps = calloc(1, sizeof(*ps));
	if (!ps) {
		close(fd);
		return -ENOMEM;
	}
	*ps = (struct tcp_paths){ .stream = s, .tcp = s->tcp, .received = s->nr_read };
	r = path_new(ps, fd, sizeof(ps->current->header), &ps->current);
	if (r < 0) {
		free(ps);
		return r;
	}
	ps->current->offset = s->nr_read;
	ps->looked_at = s->nr_written;
	resend_init(&ps->out, s->nr_written);
	uv_timer_init(s->tcp->loop, &ps->timer);
	uv_unref((uv_handle_t *)&ps->timer);
	ps->timer.data = ps;
	ps->nr_handles++;
	ps->tcp->nr_handles++;
	tcp_stream_pause(s);
	s->paths = ps;
	update(ps);
	return 0;
}

int tcp_paths_add_spare(struct stream *s, int fd, bool has_dialled)
{
	struct tcp_paths *ps = s->paths;
	struct path *p;
	int r;

	if (has_dialled && send(fd, "", 1, MSG_NOSIGNAL) < 0) {
		r = -errno;
		close(fd);
		return r;
	}
	r = path_new(ps, fd, has_dialled, &p);
	if (r < 0)
		return r;
	path_abort(ps->spare);
	ps->spare = p;
	update(ps);
	return 0;
}

void tcp_paths_use_spare(struct stream *s)
{
	if (switch_over(s->paths, NULL))
		update(s->paths);
}

const char *tcp_paths_host(const struct stream *s)
{
	return s->paths ? s->paths->current->host : *s->host ? s->host : NULL;
}

const char *tcp_paths_spare_host(const struct stream *s)
{
	return s->paths->spare ? s->paths->spare->host : NULL;
}

void tcp_paths_set_paused(struct stream *s, bool is_paused)
{
	s->paths->is_paused = is_paused;
	update(s->paths);
}

int tcp_paths_socket(const struct stream *s)
{
	return s->paths->current->fd;
}

size_t tcp_paths_backlog(const struct stream *s)
{
	return s->paths ? resend_unwritten(&s->paths->out).len : 0;
}

uint32_t tcp_paths_silence(const struct stream *s)
{
	look(s->paths);
	return resend_silence_ms(&s->paths->out, monotonic_ms());
}

bool tcp_paths_has_large_buffer(const struct stream *s)
{
	return s->paths && s->paths->out.kept.cap > LARGE_BUFFER;
}

void tcp_paths_trim(struct stream *s)
{
	if (s->paths)
		resend_trim(&s->paths->out);
}

void tcp_paths_close(struct stream *s)
{
	struct tcp_paths *ps = TAKE_PTR(s->paths);

	if (!ps)
		return;
	/* The peer may not have seen the switch yet, and must not lose bytes to a reset. */
	for (struct path *p = TAKE_PTR(ps->former); p; p = p->next)
		path_close(p);
	path_close(TAKE_PTR(ps->current));
	path_close(TAKE_PTR(ps->spare));
	uv_close((uv_handle_t *)&ps->timer, timer_closed);
}
