/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * TCP, with TLS when there is an identity. One struct stream per socket; loop thread only.
 *
 * Sending: rpc appends frames to `plain`. A flush turns slices of it into `wire` (encrypted, or as they are) and gives
 * these to the kernel; what the kernel does not take waits in `sending`, under one uv_write, and `plain` grows meanwhile,
 * so that many small messages become one record and one system call. `sending` is not touched until it was taken: `wire`
 * may grow at any time, by what TLS answers of its own accord. A large blob passes `plain` by, for as long as the kernel takes it.
 * Once `plain` is large, further frames wait in `later`.
 *
 * Receiving: ciphertext comes into one buffer shared by all streams of the loop and is decrypted straight into the frame at hand.
 *
 * Memory: a stream lives until libuv has closed its handle, whatever happens inside its events.
 */
#include <assert.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/clock.h"
#include "wire/tcp/tcp_internal.h"
#include "wire/tcp/tcp_pace.h"

enum {
	SLICE_SIZE = 256 << 10, /* encrypted at once: bounds `wire`, fits the cache */
	RECORD_SIZE = 16 << 10, /* the most that TLS puts into one */
	DIRECT_MIN = 16 << 10,	/* plain: from here on received without a copy */
	KEEP_CAP = 1 << 20,	/* an idle stream keeps no larger buffer */
	KEEPALIVE_IDLE_S = 5,
	KEEPALIVE_INTERVAL_S = 2,
	KEEPALIVE_COUNT = 3,
	USER_TIMEOUT_MS = 10000,
	RETRANSMIT_MAX_MS = 1000, /* the least that the kernel accepts */
	IDLE_MIN_MS = 20, /* a shorter pause between two writes is not worth a system call */
	ANSWERS_MAX = 1 << 20, /* ciphertext that waits: more than a slice and TLS' own messages cannot come together */
};

void tcp_stream_end(struct stream *s, int err, const char *reason)
{
	if (s->ended || s->closing)
		return;
	s->ended = true;
	tcp_stream_pause(s);
	if (s->ev)
		s->ev->ended(s->ctx, err, reason);
	else if (s->other)
		tcp_stream_end(s->other, err, reason);
}

/* ---- sending ---- */

static void empty(struct wire_writer *w)
{
	w->len = 0;
	if (w->cap > KEEP_CAP)
		wire_writer_release(w);
}

void tcp_stream_sent(struct stream *s)
{
	s->write_pending = false;
	tcp_stream_flush(s);
	tcp_relay_sent(s);
}

static void written(uv_write_t *req, int status)
{
	struct stream *s = req->data;

	s->write_pending = false;
	empty(&s->sending);
	if (status == UV_ECANCELED)
		return;
	if (status < 0)
		tcp_stream_end(s, status, uv_strerror(status));
	else
		tcp_stream_sent(s);
}

/* Bytes taken (some may be left), or -errno. */
static ssize_t try_write(struct stream *s, uint8_t *p, size_t len)
{
	uv_buf_t buf = uv_buf_init((char *)p, (unsigned)len);
	int r = uv_try_write((uv_stream_t *)&s->handle, &buf, 1);

	return r == UV_EAGAIN ? 0 : r;
}

/* When all of `plain` has been sent, the next buffer takes its place. */
static void renew_plain(struct stream *s)
{
	while (s->plain_done == s->plain.len) {
		s->plain_done = 0;
		empty(&s->plain);
		if (!buffer_queue_take(&s->later, &s->plain))
			return;
	}
}

struct wire_writer *tcp_stream_out(struct stream *s)
{
	return buffer_queue_out(&s->later, &s->plain);
}

int tcp_stream_give(struct stream *s, struct wire_writer *bytes)
{
	return buffer_queue_add(&s->later, bytes);
}

static int put_on_wire(struct stream *s, const uint8_t *p, size_t len)
{
	return s->tls ? tls_stream_write(s->tls, p, len) : wire_put_bytes(&s->wire, p, len);
}

/* Moves the next slice of `plain` into `wire`. 1, 0 when there is nothing (to say yet), or -errno. */
static int fill_wire(struct stream *s)
{
	size_t n = MIN(s->plain.len - s->plain_done, SLICE_SIZE);
	int r;

	if (!n || !s->secured)
		return 0;
	/* A Unix socket needs no encryption, and takes a large buffer as it is. */
	if (s->is_local && !s->plain_done && n == SLICE_SIZE) {
		const struct wire_writer idle = s->wire;

		s->wire = s->plain;
		s->plain = idle;
		return 1;
	}
	r = put_on_wire(s, s->plain.buf + s->plain_done, n);
	if (r < 0)
		return r;
	s->plain_done += n;
	return 1;
}

/* `wire` without its first N bytes. */
static int write_rest(struct stream *s, size_t n)
{
	struct wire_writer idle = s->sending;
	uv_buf_t buf;
	int r;

	assert(!idle.len);
	s->sending = s->wire;
	s->wire = idle;
	buf = uv_buf_init((char *)s->sending.buf + n, (unsigned)(s->sending.len - n));
	s->writing.data = s;
	r = uv_write(&s->writing, (uv_stream_t *)&s->handle, &buf, 1, written);
	if (!r)
		s->write_pending = true;
	return r;
}

static int send_on_paths(struct stream *s)
{
	int r = tcp_paths_write(s, s->wire.buf, s->wire.len);

	empty(&s->wire);
	if (!r)
		tcp_paths_wait(s);
	return r;
}

/* The kernel counts silence from the last acknowledgement, even if none was due for seconds after that. */
static void note_write(struct stream *s)
{
	const uint64_t now_ms = monotonic_ms();

	if (!s->is_local && now_ms >= s->written_ms + IDLE_MIN_MS && tcp_is_idle(tcp_stream_socket(s)))
		s->busy_since_ms = now_ms;
	s->written_ms = now_ms;
}

/* 1: the kernel has taken all of `wire`; 0: it is full; or -errno. */
static int send_wire(struct stream *s)
{
	ssize_t n;

	if (tcp_rdma_is_active(s))
		return tcp_rdma_send(s);
	rdma_switchover_wrote(&s->switchover, s->wire.len);
	if (s->paths)
		return send_on_paths(s);
	note_write(s);
	s->nr_written += s->wire.len;
	n = try_write(s, s->wire.buf, s->wire.len);
	if (n < 0)
		return (int)n;
	if ((size_t)n < s->wire.len)
		return write_rest(s, (size_t)n);
	empty(&s->wire);
	return 1;
}

/* One step of sending: 1 go on, 0 nothing to do or the kernel is full, -errno. */
static int flush_step(struct stream *s)
{
	int r;

	if (s->fill_error)
		return s->fill_error;
	renew_plain(s);
	/* A thread encrypts the next slice while the loop sends this one. */
	if (tcp_offload_send(s))
		return s->wire.len ? send_wire(s) : 0;
	r = s->wire.len ? 1 : fill_wire(s);
	return r > 0 ? send_wire(s) : r;
}

void tcp_stream_flush(struct stream *s)
{
	int r = 1;

	while (r > 0 && !s->write_pending && !s->ended)
		r = flush_step(s);
	renew_plain(s);
	if (r < 0)
		tcp_stream_end(s, r, uv_strerror(r));
}

/* Sends `plain` up to GAP, and then of its bytes what the kernel takes. GAP is what is left of it afterwards. */
static int send_from_source(struct stream *s, struct wire_gap *gap)
{
	int r = gap->at > s->plain_done ? put_on_wire(s, s->plain.buf + s->plain_done, gap->at - s->plain_done) : 0;

	s->plain_done = gap->at;
	while (r >= 0 && !s->write_pending && gap->bytes.len > RECORD_SIZE) {
		uint32_t n = MIN((gap->bytes.len - 1) / RECORD_SIZE * RECORD_SIZE, SLICE_SIZE);

		r = put_on_wire(s, gap->bytes.p, n);
		if (!r)
			r = send_wire(s);
		gap->bytes = (struct wire_blob){ (const uint8_t *)gap->bytes.p + n, gap->bytes.len - n };
	}
	return r;
}

void tcp_stream_fill(struct stream *s, const struct wire_gap *gap)
{
	struct wire_writer *out = buffer_queue_last(&s->later) ?: &s->plain;
	bool may_send = out == &s->plain && s->secured && !s->write_pending && !s->ended && !s->closing && !s->fill_error &&
			!s->offload && !tcp_offload_is_allowed(s);
	struct wire_gap left = *gap;
	int r = may_send && gap->at - s->plain_done <= SLICE_SIZE ? send_from_source(s, &left) : 0;

	if (r >= 0)
		r = wire_fill_gap(out, &left);
	if (r < 0 && !s->fill_error)
		s->fill_error = r;
}

size_t tcp_stream_backlog(const struct stream *s)
{
	return s->plain.len - s->plain_done + s->wire.len + s->sending.len + s->marker_backlog + tcp_offload_backlog(s) +
	       tcp_paths_backlog(s) + buffer_queue_bytes(&s->later);
}

bool tcp_stream_has_large_buffers(const struct stream *s)
{
	return s->offload || s->plain.cap + s->wire.cap + s->sending.cap > RECORD_SIZE || tcp_paths_has_large_buffer(s);
}

void tcp_stream_trim(struct stream *s)
{
	if (s->offload || s->write_pending || s->plain.len || tcp_stream_backlog(s))
		return;
	wire_writer_release(&s->plain);
	wire_writer_release(&s->wire);
	wire_writer_release(&s->sending);
	tcp_paths_trim(s);
}

int tcp_stream_socket(const struct stream *s)
{
	int fd;

	return s->paths ? tcp_paths_socket(s) : uv_fileno((const uv_handle_t *)&s->handle, &fd) ?: fd;
}

uint64_t tcp_stream_pace(struct stream *s)
{
	if (s->is_local || tcp_rdma_is_active(s))
		return 0;
	tcp_pace_look(tcp_stream_socket(s), &s->pace);
	return s->pace;
}

uint32_t tcp_stream_silence(const struct stream *s)
{
	uint32_t silence_ms;

	if (s->is_local)
		return 0;
	if (tcp_rdma_is_active(s))
		return tcp_rdma_silence(s);
	if (s->paths)
		return tcp_paths_silence(s);
	silence_ms = tcp_silence_ms(tcp_stream_socket(s));
	if (silence_ms == UINT32_MAX)
		return silence_ms;
	return (uint32_t)MIN(silence_ms, monotonic_ms() - s->busy_since_ms);
}

/* ---- receiving ---- */

/* N bytes are where space() said. False when no more are wanted, or the stream was closed meanwhile. */
bool tcp_stream_deliver(struct stream *s, size_t n)
{
	if (s->ev->received(s->ctx, n) < 0 && !s->closing) {
		s->deaf = true;
		tcp_stream_pause(s);
	}
	return !s->deaf && !s->closing;
}

static void secured(struct stream *s)
{
	s->secured = true;
	s->ev->open(s->ctx);
	if (!s->closing)
		tcp_stream_flush(s);
}

void tcp_stream_receive_plain(struct stream *s, const uint8_t *p, size_t len)
{
	size_t n;

	for (bool more = true; more && len > 0; p += n, len -= n) {
		uint8_t *to = s->ev->space(s->ctx, &n);

		if (n > len)
			n = len;
		memcpy(to, p, n);
		more = tcp_stream_deliver(s, n);
	}
}

/* Decrypts until OpenSSL wants more: then it has taken everything that was lent. */
static void receive_tls(struct stream *s)
{
	while (!s->closing && !s->ended) {
		size_t len;
		uint8_t *to = s->ev->space(s->ctx, &len);
		ssize_t n = tls_stream_read(s->tls, to, len);

		if (n < 0)
			tcp_stream_end(s, (int)n, tls_stream_reason(s->tls));
		if (n <= 0 || !tcp_stream_deliver(s, (size_t)n))
			return;
	}
}

/* TLS answers some messages by itself (KeyUpdate): one who sends many and takes no answers does not fill our memory. */
static bool answers_pile_up(const struct stream *s)
{
	return s->wire.len > ANSWERS_MAX;
}

static bool has_hung_up(const struct stream *s)
{
	struct pollfd p = { .events = POLLRDHUP };

	return uv_fileno((const uv_handle_t *)&s->handle, &p.fd) == 0 && poll(&p, 1, 0) > 0;
}

/*
 * Only now, for it takes some ten KiB and anybody can connect and say nothing. Who has given up while it waited in the queue gets
 * no handshake: with those a busy daemon would never come to the ones that are still there.
 */
static int answer_first_bytes(struct stream *s)
{
	if (has_hung_up(s))
		return -ECONNRESET;
	s->is_silent = false;
	return tls_stream_new(s->tcp->tls, true, &s->wire, &s->tls);
}

static void decrypt(struct stream *s, const uint8_t *p, size_t len)
{
	int r;

	tls_stream_lend(s->tls, p, len);
	if (!s->secured) {
		r = tls_stream_handshake(s->tls);
		if (r < 0)
			tcp_stream_end(s, r, tls_stream_reason(s->tls));
		else if (r > 0)
			secured(s);
		else
			tcp_stream_flush(s);
		if (r <= 0)
			return;
	}
	receive_tls(s);
}

void tcp_stream_decrypt(struct stream *s, const uint8_t *p, size_t len)
{
	s->is_decrypting = true;
	decrypt(s, p, len);
	s->is_decrypting = false;
}

void tcp_stream_take_tls(struct stream *s, const uint8_t *p, size_t len)
{
	if (answers_pile_up(s))
		tcp_stream_end(s, -ENOBUFS, "the peer does not read its TLS replies");
	else if (!tcp_offload_receive(s, p, len))
		tcp_stream_decrypt(s, p, len);
}

/* The place libuv reads into: the frame itself, or the queue of a TLS thread, when that saves a copy of some size. */
static void alloc(uv_handle_t *h, size_t suggested, uv_buf_t *ret_buf)
{
	struct stream *s = h->data;
	uint8_t *to = s->tcp->receive;
	size_t len = TCP_RECEIVE_SIZE;

	(void)suggested;
	if (!s->tls && !s->joined) {
		uint8_t *direct = s->ev->space(s->ctx, &len);

		if (len >= DIRECT_MIN)
			to = direct;
		else
			len = TCP_RECEIVE_SIZE;
	} else {
		to = tcp_offload_space(s, len) ?: to;
	}
	*ret_buf = uv_buf_init((char *)to, (unsigned)len);
}

void tcp_stream_got(struct stream *s, const uint8_t *p, ssize_t n)
{
	int r;

	if (n < 0) {
		tcp_rdma_drain(s);
		tcp_offload_drain(s);
	}
	if (n == 0 || !tcp_stream_wants_bytes(s))
		return;
	if (n < 0)
		tcp_stream_end(s, n == UV_EOF ? -ECONNRESET : (int)n, n == UV_EOF ? "closed by the other end" : uv_strerror((int)n));
	else if (s->is_silent && (r = answer_first_bytes(s)) < 0)
		tcp_stream_end(s, r, uv_strerror(r));
	else if (s->joined)
		tcp_relay_received(s, p, (size_t)n);
	else if (s->tls)
		tcp_rdma_read_socket(s, p, (size_t)n);
	else if (p != s->tcp->receive)
		tcp_stream_deliver(s, (size_t)n);
	else
		tcp_stream_receive_plain(s, p, (size_t)n);
}

static void got(uv_stream_t *h, ssize_t n, const uv_buf_t *buf)
{
	struct stream *s = h->data;

	s->nr_read += (size_t)MAX(n, 0);
	tcp_stream_got(s, (const uint8_t *)buf->base, n);
}

/* ---- making and closing ---- */

static void stream_closed(uv_handle_t *h)
{
	struct stream *s = h->data;

	if (s->ev)
		s->ev->closed(s->ctx);
	tls_stream_free(s->tls);
	buffer_queue_release(&s->later);
	wire_writer_release(&s->plain);
	wire_writer_release(&s->wire);
	wire_writer_release(&s->sending);
	tcp_unref(s->tcp);
	free(s);
}

void tcp_stream_close(struct stream *s)
{
	struct stream *other = s->other;

	if (s->closing)
		return;
	if (other) {
		s->other = other->other = NULL;
		tcp_stream_close(other);
	}
	s->stays_on_loop = true;
	tcp_offload_cancel(s);
	tcp_rdma_close(s);
	/* Also after `ended`: an alert or a last reply tells the other end why. */
	if (uv_is_writable((uv_stream_t *)&s->handle))
		for (int r = 1; r > 0 && !s->write_pending;)
			r = flush_step(s);
	s->closing = true;
	tcp_race_cancel(s);
	tcp_paths_close(s);
	uv_close((uv_handle_t *)&s->handle, stream_closed);
}

int tcp_stream_new(struct tcp *t, bool server, struct stream **ret_s)
{
	struct stream *s = calloc(1, sizeof(*s));
	int r;

	if (!s)
		return -ENOMEM;
	s->tcp = t;
	s->is_silent = server && t->tls;
	if (t->tls && !server && (r = tls_stream_new(t->tls, false, &s->wire, &s->tls)) < 0) {
		free(s);
		return r;
	}
	r = uv_tcp_init(t->loop, &s->handle);
	if (r < 0) {
		tls_stream_free(s->tls);
		free(s);
		return r;
	}
	s->handle.data = s;
	t->nr_handles++;
	*ret_s = s;
	return 0;
}

int tcp_stream_new_local(struct tcp *t, struct stream **ret_s)
{
	struct stream *s = calloc(1, sizeof(*s));

	if (!s)
		return -ENOMEM;
	s->tcp = t;
	s->is_local = true;
	uv_pipe_init(t->loop, &s->pipe, 0);
	s->pipe.data = s;
	t->nr_handles++;
	*ret_s = s;
	return 0;
}

/*
 * tcp(7): small frames must not wait for acknowledgements, and a dead host is noticed in about ten seconds, with data
 * on the way (TCP_USER_TIMEOUT) or without. A convenience: who depends on a peer has deadlines of its own.
 */
static void set_options(struct stream *s)
{
	const int idle = KEEPALIVE_IDLE_S, interval = KEEPALIVE_INTERVAL_S, count = KEEPALIVE_COUNT;
	const int yes = 1, retransmit_max_ms = RETRANSMIT_MAX_MS;
	const unsigned timeout = USER_TIMEOUT_MS;
	int fd;

	uv_tcp_nodelay(&s->handle, 1);
	uv_tcp_keepalive(&s->handle, 1, (unsigned)idle);
	if (uv_fileno((uv_handle_t *)&s->handle, &fd) < 0)
		return;
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout, sizeof(timeout));
	/* With pauses that double, three losses in a row on a full link would stall a connection for over 3 s. */
	setsockopt(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &yes, sizeof(yes));
	setsockopt(fd, IPPROTO_TCP, TCP_RTO_MAX_MS, &retransmit_max_ms, sizeof(retransmit_max_ms));
}

void tcp_stream_pause(struct stream *s)
{
	if (s->paths)
		tcp_paths_set_paused(s, true);
	else
		uv_read_stop((uv_stream_t *)&s->handle);
}

int tcp_stream_resume(struct stream *s)
{
	if (!s->paths)
		return uv_read_start((uv_stream_t *)&s->handle, alloc, got);
	tcp_paths_set_paused(s, false);
	return 0;
}

int tcp_stream_listen(struct stream *s)
{
	if (!s->is_local)
		set_options(s);
	return tcp_stream_resume(s);
}

static void begin(struct stream *s, int r)
{
	if (!r && s->is_silent)
		return;
	if (!r && !s->tls) {
		secured(s);
		return;
	}
	if (!r)
		r = tls_stream_handshake(s->tls);
	if (r < 0)
		tcp_stream_end(s, r, s->tls ? tls_stream_reason(s->tls) : uv_strerror(r));
	else
		tcp_stream_flush(s);
}

/* The socket is connected: the handshake begins, or there is none. */
void tcp_stream_start(struct stream *s)
{
	begin(s, tcp_stream_listen(s));
}

int tcp_stream_restart(struct stream *s)
{
	int r = 0;

	/* The relay has sent bulk data behind its reply. */
	if (s->offload)
		return -EPROTO;
	assert(!tcp_stream_backlog(s));
	if (s->tls) {
		tls_stream_free(s->tls);
		s->tls = NULL;
		r = tls_stream_new(s->tcp->tls, false, &s->wire, &s->tls);
	}
	s->secured = false;
	s->switchover = (struct rdma_switchover){ 0 };
	s->nr_written = s->nr_read = 0;
	if (!r)
		begin(s, 0);
	return r;
}
