/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The queue pair of a TLS stream: connects the pure core (wire/rdma/flow.h, switchover.h) to the
 * device, the socket and the event loop. Loop thread only.
 *
 * Delivering bytes runs the user's handlers, which may close the stream or make it leave the queue
 * pair. So a link is only detached at first, and is freed when libuv has closed its handles.
 */
#include <errno.h>
#include <stdlib.h>

#include "common/process/long_work.h"
#include "wire/rdma/queue_pair.h"
#include "wire/tcp/tcp_internal.h"
#include "wire/tcp/tcp_pace.h"

struct rdma_link {
	struct stream *stream; /* NULL: detached */
	struct rdma_queue_pair *queue_pair;
	struct rdma_flow flow;
	uv_poll_t poll;
	uv_timer_t timer;
	unsigned nr_users; /* its two handles, and `connecting` */
	uv_work_t connecting;
	struct wire_rdma_address peer;
	int connect_status;
	bool is_connecting; /* that thread has the queue pair */
	bool is_connected; /* the peer has a queue pair too, and accepts markers */
	bool is_active; /* the stream sends on it */
	bool is_waiting; /* for credits: stream->sending is the link's, from `sending_done` on */
	size_t sending_done;
};

struct marker_write {
	uv_write_t req; /* first */
	struct wire_writer bytes;
};

/* ---- leaving the queue pair ---- */

static void link_unref(struct rdma_link *link)
{
	if (--link->nr_users)
		return;
	link->queue_pair->ops->free(link->queue_pair);
	free(link);
}

static void handle_closed(uv_handle_t *h)
{
	link_unref(h->data);
}

void tcp_rdma_cancel(struct stream *s)
{
	struct rdma_link *link = s->link;

	if (!link)
		return;
	if (link->is_waiting) {
		s->sending.len = 0;
		s->write_pending = false;
	}
	s->link = NULL;
	link->stream = NULL;
	uv_close((uv_handle_t *)&link->poll, handle_closed);
	uv_close((uv_handle_t *)&link->timer, handle_closed);
}

static void marker_written(uv_write_t *req, int status)
{
	struct marker_write *w = (struct marker_write *)req;
	struct stream *s = req->data;

	s->marker_backlog -= w->bytes.len;
	wire_writer_release(&w->bytes);
	free(w);
	if (status < 0 && status != UV_ECANCELED)
		tcp_stream_end(s, status, uv_strerror(status));
}

/*
 * Takes BYTES. libuv keeps the order of writes, and each write ends with a whole record, so the
 * marker lands between two records. A failure ends the stream at its next flush.
 */
static void write_marker(struct stream *s, struct wire_writer *bytes)
{
	struct marker_write *w = bytes->err || s->paths ? NULL : malloc(sizeof(*w));
	uv_buf_t buf = uv_buf_init((char *)bytes->buf, (unsigned)bytes->len);
	int r = -ENOMEM;

	if (w) {
		*w = (struct marker_write){ .req.data = s, .bytes = *bytes };
		r = uv_write(&w->req, (uv_stream_t *)&s->handle, &buf, 1, marker_written);
	}
	if (!r) {
		s->marker_backlog += bytes->len;
		return;
	}
	if (s->paths && !bytes->err)
		r = tcp_paths_write(s, bytes->buf, bytes->len);
	wire_writer_release(bytes);
	free(w);
	if (r < 0 && !s->fill_error)
		s->fill_error = r;
}

/* Hands everything that may not have arrived to the socket. */
static void leave(struct stream *s, enum rdma_marker marker)
{
	const struct rdma_link *link = s->link;
	struct wire_writer bytes = { 0 };
	struct wire_blob rest = { 0 };

	if (link->is_waiting)
		rest = (struct wire_blob){ s->sending.buf + link->sending_done,
					   (uint32_t)(s->sending.len - link->sending_done) };
	if (link->is_connected) {
		rdma_switchover_leave(&s->switchover, &link->flow, marker, rest, &bytes);
		write_marker(s, &bytes);
	}
	tcp_rdma_cancel(s);
}

/* The caller flushes the stream afterwards. */
static void fall_back(struct stream *s)
{
	enum rdma_obstacle obstacle = s->link->is_active ? RDMA_FABRIC_FAILED : RDMA_NO_PATH;

	leave(s, RDMA_MARKER_FAILED);
	s->ev->rdma_changed(s->ctx, obstacle);
}

void tcp_rdma_close(struct stream *s)
{
	if (s->link)
		leave(s, RDMA_MARKER_CLOSING);
}

/* ---- sending ---- */

static void on_tick(uv_timer_t *timer);

static void start_ticks(struct rdma_link *link)
{
	if (rdma_flow_needs_ticks(&link->flow) && !uv_is_active((uv_handle_t *)&link->timer))
		uv_timer_start(&link->timer, on_tick, RDMA_TICK_MS, RDMA_TICK_MS);
}

/* Sends as much of `sending` as the credits allow. 0 or -errno. */
static int send_waiting(struct stream *s)
{
	struct rdma_link *link = s->link;
	ssize_t n = rdma_switchover_send(&s->switchover, &link->flow,
					 s->sending.buf + link->sending_done,
					 s->sending.len - link->sending_done);

	if (n < 0)
		return (int)n;
	link->sending_done += (size_t)n;
	if (link->sending_done == s->sending.len) {
		s->sending.len = 0;
		s->write_pending = link->is_waiting = false;
	}
	start_ticks(link);
	return 0;
}

bool tcp_rdma_is_active(const struct stream *s)
{
	return s->link && s->link->is_active;
}

int tcp_rdma_send(struct stream *s)
{
	struct wire_writer idle = s->sending;

	s->sending = s->wire;
	s->wire = idle;
	s->link->sending_done = 0;
	s->write_pending = s->link->is_waiting = true;
	if (send_waiting(s) < 0)
		fall_back(s);
	return s->fill_error ? s->fill_error : !s->write_pending;
}

uint32_t tcp_rdma_silence(const struct stream *s)
{
	return rdma_flow_silence_ms(&s->link->flow);
}

/* ---- receiving ---- */

static int take_completions(struct rdma_link *link)
{
	struct rdma_completion done[RDMA_BUFFERS];
	int nr = link->queue_pair->ops->poll(link->queue_pair, done), r = nr < 0 ? nr : 0;

	for (int i = 0; i < nr && !r; i++)
		r = rdma_flow_complete(&link->flow, done[i].buffer, done[i].len);
	return r;
}

/* 0 or -errno. The link may be detached afterwards. */
static int deliver_messages(struct rdma_link *link)
{
	struct stream *s = link->stream;
	struct wire_blob bytes;
	int r = 0;

	while (!r && tcp_stream_wants_bytes(s) &&
	       (r = rdma_switchover_receive(&s->switchover, &link->flow, &bytes)) > 0) {
		tcp_stream_take_tls(s, bytes.p, bytes.len);
		if (!link->stream)
			return 0;
		r = rdma_flow_consume(&link->flow);
	}
	return r;
}

/* Does all that the queue pair allows now. R: 0, or a failure that is known already. */
static void serve(struct rdma_link *link, int r)
{
	struct stream *s = link->stream;

	if (!r)
		r = take_completions(link);
	if (!r && !link->is_active && rdma_flow_is_active(&link->flow)) {
		link->is_active = true;
		s->ev->rdma_changed(s->ctx, RDMA_USABLE);
	}
	if (!r)
		r = deliver_messages(link);
	if (!r && link->stream && link->is_waiting)
		r = send_waiting(s);
	if (!r && link->stream)
		r = rdma_flow_return_credits(&link->flow);
	if (r < 0)
		fall_back(s);
	else if (link->stream)
		start_ticks(link);
}

/*
 * Only what waited for credits is flushed here. Replies to what was just delivered are left to the
 * user's flush, which sends them together.
 */
static void serve_and_resume(struct rdma_link *link, int r)
{
	struct stream *s = link->stream;
	bool was_waiting = link->is_waiting;

	serve(link, r);
	if (!s->closing && (was_waiting || !link->stream))
		tcp_stream_flush(s);
}

static void on_completion(uv_poll_t *poll, int status, int events)
{
	struct rdma_link *link = poll->data;

	(void)events;
	serve_and_resume(link, status < 0 ? status : link->queue_pair->ops->arm(link->queue_pair));
}

static bool socket_is_acknowledged(const struct stream *s)
{
	return !tcp_silence_ms(tcp_stream_socket(s));
}

static void on_tick(uv_timer_t *timer)
{
	struct rdma_link *link = timer->data;
	struct stream *s = link->stream;
	struct wire_writer bytes = { 0 };

	serve_and_resume(link, 0);
	if (!link->stream)
		return;
	if (!rdma_flow_needs_ticks(&link->flow)) {
		uv_timer_stop(timer);
		return;
	}
	switch (rdma_flow_tick(&link->flow, socket_is_acknowledged(s))) {
	case RDMA_GO_ON:
		break;
	case RDMA_CHECK_SOCKET:
		rdma_switchover_check(&bytes);
		write_marker(s, &bytes);
		break;
	case RDMA_GIVE_UP:
		serve_and_resume(link, -ETIMEDOUT);
		break;
	}
}

void tcp_rdma_give_up(struct stream *s)
{
	if (tcp_rdma_is_active(s))
		serve_and_resume(s->link, -ETIMEDOUT);
}

void tcp_rdma_drain(struct stream *s)
{
	if (s->link && s->link->is_connected && !s->link->is_connecting &&
	    tcp_stream_wants_bytes(s))
		serve_and_resume(s->link, 0);
}

/* A peer that closes does not wait for its socket, so the queue pair may have brought more. */
static void peer_closes(struct stream *s)
{
	tcp_rdma_drain(s);
	tcp_rdma_cancel(s);
}

void tcp_rdma_read_socket(struct stream *s, const uint8_t *p, size_t len)
{
	struct wire_reader in = { p, p + len };
	struct wire_blob bytes;

	while (in.p < in.end && tcp_stream_wants_bytes(s)) {
		int marker = rdma_switchover_read(&s->switchover, &in, &bytes);

		if (marker < 0)
			tcp_stream_end(s, marker, "invalid switch from RDMA to TCP");
		else if (bytes.len)
			tcp_stream_take_tls(s, bytes.p, bytes.len);
		else if (marker == RDMA_MARKER_CLOSING)
			peer_closes(s);
		else if (marker == RDMA_MARKER_FAILED && s->link)
			serve_and_resume(s->link, -ECONNABORTED);
	}
	/* Messages may have waited for these bytes. */
	tcp_rdma_drain(s);
}

/* ---- setting up ---- */

/* Takes Q, also if it fails. */
static int attach_link(struct stream *s, struct rdma_queue_pair *q)
{
	struct rdma_link *link = calloc(1, sizeof(*link));
	int r = link ? rdma_flow_init(&link->flow, &q->ops->verbs, q, q->memory, RDMA_BUFFER_SIZE) :
		       -ENOMEM;

	if (!r)
		r = uv_poll_init(s->tcp->loop, &link->poll, q->fd);
	if (r < 0) {
		q->ops->free(q);
		free(link);
		return r;
	}
	uv_timer_init(s->tcp->loop, &link->timer);
	link->poll.data = link->timer.data = link;
	link->nr_users = 2;
	link->queue_pair = q;
	link->stream = s;
	s->link = link;
	s->switchover.accepts_markers = true;
	return 0;
}

enum rdma_obstacle tcp_rdma_open(struct stream *s, struct rdma_host *host,
				 const struct wire_rdma_address *peer,
				 struct wire_rdma_address *ret_address)
{
	struct sockaddr_storage local = { 0 };
	socklen_t len = sizeof(local);
	enum rdma_obstacle obstacle;
	struct rdma_queue_pair *q;

	if (s->link || s->other || !s->tls)
		return RDMA_DEVICE_ERROR;
	getsockname(tcp_stream_socket(s), (struct sockaddr *)&local, &len);
	obstacle = rdma_queue_pair_new(host, &local, peer, &q);
	if (obstacle)
		return obstacle;
	if (attach_link(s, q) < 0)
		return RDMA_DEVICE_ERROR;
	*ret_address = q->address;
	return RDMA_USABLE;
}

/*
 * The end that accepted has answered the offer before this. If the peer's probe has come too early,
 * the peer's device sends it again.
 */
static void start_link(struct rdma_link *link, int r)
{
	if (!r)
		r = uv_poll_start(&link->poll, UV_READABLE, on_completion);
	if (!r && link->is_connected)
		r = rdma_flow_probe(&link->flow);
	if (r) {
		serve_and_resume(link, r);
		return;
	}
	link->is_connected = true;
	start_ticks(link);
}

/* [thread] On RoCE this call waits a second for the hardware address of a silent peer. */
static void connect_queue_pair(uv_work_t *work)
{
	struct rdma_link *link = work->data;

	link->connect_status = link->queue_pair->ops->connect(link->queue_pair, &link->peer);
}

static void on_connected(uv_work_t *work, int status)
{
	struct rdma_link *link = work->data;

	link->is_connecting = false;
	if (link->stream)
		start_link(link, status ?: link->connect_status);
	link_unref(link);
}

enum rdma_obstacle tcp_rdma_connect(struct stream *s, const struct wire_rdma_address *peer,
				    bool peer_is_connected)
{
	struct rdma_link *link = s->link;

	if (!link)
		return RDMA_NO_PATH;
	link->is_connected = peer_is_connected;
	link->peer = *peer;
	link->connecting.data = link;
	if (long_work_queue(s->tcp->loop, &link->connecting, connect_queue_pair, on_connected)) {
		leave(s, RDMA_MARKER_FAILED);
		return RDMA_DEVICE_ERROR;
	}
	link->is_connecting = true;
	link->nr_users++;
	return RDMA_USABLE;
}

struct stream_traffic tcp_rdma_traffic(const struct stream *s)
{
	return (struct stream_traffic){ s->switchover.socket_bytes, s->switchover.rdma_bytes };
}
