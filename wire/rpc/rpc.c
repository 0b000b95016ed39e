/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Requests, replies, pending calls. Loop thread only.
 *
 * A call of the user does not send its frame: frames are encoded into the stream's buffer and the connection is
 * marked dirty; just before the loop sleeps (uv_prepare) all dirty connections are flushed, so what one turn of the
 * loop has to say to a peer goes out together. Connections that failed are dropped at the same place, therefore no
 * event comes from inside a call of the user. Only a large blob may begin to leave at once, behind the frames before it, which
 * saves a copy of it; the end of its frame waits like any other.
 */
#include "wire/rpc/rpc.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "wire/errors.h"
#include "wire/rpc/pack_parts.h"
#include "wire/rpc/rpc_internal.h"
#include "wire/rpc/rpc_latency.h"

/* ---- deadlines: one timer ---- */

static void timer_fired(uv_timer_t *timer);

static void arm(struct rpc *rpc)
{
	struct deadline *first = deadline_first(&rpc->deadlines);

	rpc->timer_due = first ? first->due : UINT64_MAX;
	if (first) {
		uint64_t now = uv_now(rpc->loop);

		uv_timer_start(&rpc->timer, timer_fired, first->due > now ? first->due - now : 0, 0);
	}
}

/*
 * libuv runs timers before it reads sockets: to a process that stood still, what has come in time would look late. So they
 * are read once more before anything expires.
 */
static void timer_fired(uv_timer_t *timer)
{
	struct rpc *rpc = timer->data;
	struct deadline *first = deadline_first(&rpc->deadlines);

	rpc->has_read = !rpc->has_read && first && first->due <= uv_now(rpc->loop);
	if (rpc->has_read) {
		uv_timer_start(timer, timer_fired, 1, 0);
		return;
	}
	while ((first = deadline_first(&rpc->deadlines)) && first->due <= uv_now(rpc->loop)) {
		struct rpc_due *due = (struct rpc_due *)first;

		deadline_remove(&rpc->deadlines, first);
		due->expired(due);
	}
	if (!uv_is_closing((uv_handle_t *)timer))
		arm(rpc);
}

int rpc_due_add(struct rpc *rpc, struct rpc_due *due, uint32_t timeout_ms)
{
	int r;

	/* The loop's clock stands since its last turn, which may be long ago when a callback took its time. */
	uv_update_time(rpc->loop);
	r = deadline_add(&rpc->deadlines, &due->d, uv_now(rpc->loop) + timeout_ms);
	/* One that leaves early does not stop the timer: it fires once for nothing. */
	if (!r && due->d.due < rpc->timer_due)
		arm(rpc);
	return r;
}

void rpc_due_remove(struct rpc *rpc, struct rpc_due *due)
{
	deadline_remove(&rpc->deadlines, &due->d);
}

void rpc_conn_be_patient(struct rpc_conn *conn)
{
	conn->setup.patient_until_ms = uv_now(conn->rpc->loop) + RPC_PATIENCE_MS;
	for (struct rpc_call *call = conn->calls; call; call = call->hh.next)
		call->due.patient_until_ms = conn->setup.patient_until_ms;
}

bool rpc_conn_machine_answers(const struct rpc_conn *conn)
{
	return !conn->is_detour && rpc_conn_silence(conn) < RPC_PATIENCE_LOOK_MS;
}

uint64_t rpc_conn_age_ms(const struct rpc_conn *conn)
{
	return uv_now(conn->rpc->loop) - conn->created_ms;
}

bool rpc_due_goes_on(struct rpc_conn *conn, struct rpc_due *due)
{
	return uv_now(conn->rpc->loop) < due->patient_until_ms && rpc_conn_machine_answers(conn) &&
	       rpc_due_add(conn->rpc, due, RPC_PATIENCE_LOOK_MS) == 0;
}

/* ---- before the loop sleeps ---- */

void rpc_mark_dirty(struct rpc_conn *conn)
{
	if (conn->is_dirty || conn->state == CONN_OVER)
		return;
	conn->is_dirty = true;
	DL_APPEND2(conn->rpc->dirty, conn, dirty_prev, dirty_next);
	/* A loop that has nothing else left must not end before this is done. */
	uv_ref((uv_handle_t *)&conn->rpc->prepare);
}

static void trim(struct rpc_due *due);

/* Otherwise a server would keep megabytes for each mount that has ever read a large file. */
static void trim_later(struct rpc_conn *conn)
{
	if (conn->trim.d.pos || conn->state == CONN_OVER || !conn->ops->trim || !conn->ops->has_large_buffers(conn->stream))
		return;
	conn->trim.expired = trim;
	rpc_due_add(conn->rpc, &conn->trim, RPC_TRIM_MS);
}

static void trim(struct rpc_due *due)
{
	struct rpc_conn *conn = (struct rpc_conn *)((char *)due - offsetof(struct rpc_conn, trim));

	conn->ops->trim(conn->stream);
	trim_later(conn);
}

static void flush(struct rpc_conn *conn)
{
	conn->ops->flush(conn->stream);
	rpc_rdma_notice_traffic(conn);
	trim_later(conn);
}

static void before_sleep(uv_prepare_t *prepare)
{
	struct rpc *rpc = prepare->data;

	while (rpc->dirty) {
		struct rpc_conn *conn = rpc->dirty;

		DL_DELETE2(rpc->dirty, conn, dirty_prev, dirty_next);
		conn->is_dirty = false;
		if (conn->err)
			rpc_conn_drop(conn);
		else if (conn->restart)
			rpc_conn_restart(conn);
		else if (conn->tell_up)
			rpc_conn_tell_up(conn);
		else
			flush(conn);
	}
	uv_unref((uv_handle_t *)prepare);
}

/* ---- calls ---- */

static void call_finish(struct rpc_call *call, int status, const void *rep)
{
	struct rpc_conn *conn = call->conn;

	HASH_DEL(conn->calls, call);
	rpc_due_remove(conn->rpc, &call->due);
	call->done(call->ctx, status, rep);
	free(call);
}

static void call_expired(struct rpc_due *due)
{
	struct rpc_call *call = (struct rpc_call *)due;

	if (!rpc_due_goes_on(call->conn, due))
		call_finish(call, -ETIMEDOUT, NULL);
}

void rpc_complete_all(struct rpc_conn *conn, int status)
{
	while (conn->calls)
		call_finish(conn->calls, status, NULL);
}

/* Decoding shows where in the body the extents are. */
static bool pack_extents(struct packer *p, struct wire_writer *w, size_t start, uint16_t type)
{
	const uint8_t *body = w->buf + start + FRAME_HEADER_LEN;
	struct pack_part parts[PACK_PARTS_MAX];
	union {
		struct msg_ship_req ship;
		struct msg_repl_record_req record;
	} req;
	size_t nr;

	if (msg_info(type)->decode_req(&(struct wire_reader){ body, w->buf + w->len }, &req) < 0)
		return false;
	nr = pack_extent_parts(pack_extents_of(type, &req), body, parts);
	return nr && pack_body_parts(p, w, start, parts, nr);
}

/* A body that would wait for a slow link is packed meanwhile. For that it has to be whole. REQ: the request, also for a reply. */
static void pack_if_it_pays(struct rpc_conn *conn, struct wire_writer *w, size_t start, struct wire_gap *gap, struct frame_header *h,
			    const void *req)
{
	const struct transport_ops *ops = conn->ops;
	size_t raw = w->len - start + gap->bytes.len;
	bool is_one_part;
	uint64_t begun;

	if (w->err || raw < PACK_MIN || !req || !ops->pace || !rpc_conn_is_up(conn))
		return;
	is_one_part = pack_is_one_part(h->type, req);
	if (!is_one_part && (h->kind == FRAME_REPLY || pack_extents_of(h->type, req).len < PACK_MIN))
		return;
	if (!pack_pays(&conn->gauge, ops->pace(conn->stream)) || wire_fill_gap(w, gap) < 0)
		return;
	gap->bytes.len = 0;
	begun = uv_hrtime();
	h->packed = is_one_part ? pack_body(conn->rpc->packer, w, start) : pack_extents(conn->rpc->packer, w, start, h->type);
	pack_measured(&conn->gauge, raw, w->len - start, uv_hrtime() - begun);
}

/* True if the stream has taken the buffer that has the bytes of GAP, at the end of W. */
static bool give_gap(struct rpc_conn *conn, const struct wire_writer *w, const struct wire_gap *gap)
{
	struct wire_writer *given = conn->rpc->given;

	return given && conn->ops->give && gap->at == w->len && gap->bytes.p == given->buf && gap->bytes.len == given->len &&
	       !conn->ops->give(conn->stream, given);
}

/* Appends a frame to what the stream has to send. Without ENCODE it has no body. */
static int put_frame(struct rpc_conn *conn, struct frame_header *h, int (*encode)(struct wire_writer *w, const void *msg), const void *msg,
		     const void *req)
{
	const struct transport_ops *ops = conn->ops;
	struct wire_writer *w = ops->out(conn->stream);
	size_t start = frame_begin(w);
	struct wire_gap gap = { 0 };
	int r;

	w->level = conn->rpc->level;
	w->gap = ops->fill || conn->rpc->given ? &gap : NULL;
	if (encode)
		encode(w, msg);
	w->gap = NULL;
	pack_if_it_pays(conn, w, start, &gap, h, req);
	r = frame_end_with_gap(w, start, gap.bytes.len, h);
	if (r || !gap.bytes.len || give_gap(conn, w, &gap))
		return r;
	if (!ops->fill)
		return wire_fill_gap(w, &gap);
	ops->fill(conn->stream, &gap);
	return 0;
}

static int send_frame(struct rpc_conn *conn, enum frame_kind kind, const struct msg_info *info, uint64_t id,
		      const void *msg)
{
	const struct transport_ops *ops = conn->ops;
	struct frame_header h = { .version = WIRE_VERSION, .kind = (uint8_t)kind, .type = info->number, .id = id };
	int r;

	if (ops->backlog(conn->stream) > RPC_CALL_BACKLOG_MAX)
		return -ENOBUFS;
	r = put_frame(conn, &h, info->encode_req, msg, msg);
	if (!r)
		rpc_mark_dirty(conn);
	return r;
}

int rpc_start_call(struct rpc_conn *conn, enum msg_type type, const void *req, uint32_t timeout_ms, rpc_done done,
		   void *ctx)
{
	const struct msg_info *info = msg_info((uint16_t)type);
	struct rpc_call *call;
	int r;

	assert(info && !info->oneway);
	r = info->state == MSG_STATE_NEW ? rpc_announce_level(conn) : 0;
	if (r < 0)
		return r;
	call = calloc(1, sizeof(*call));
	if (!call)
		return -ENOMEM;
	call->due.expired = call_expired;
	call->conn = conn;
	call->info = info;
	call->id = ++conn->next_id;
	call->done = done;
	call->ctx = ctx;
	HASH_ADD(hh, conn->calls, id, sizeof(call->id), call);
	r = call->oom ? -ENOMEM : 0;
	if (!r && timeout_ms)
		r = rpc_due_add(conn->rpc, &call->due, timeout_ms);
	if (!r)
		r = send_frame(conn, FRAME_REQUEST, info, call->id, req);
	if (r < 0) {
		if (!call->oom)
			HASH_DEL(conn->calls, call);
		rpc_due_remove(conn->rpc, &call->due);
		free(call);
	}
	return r;
}

int rpc_call(struct rpc_conn *conn, enum msg_type type, const void *req, uint32_t timeout_ms, rpc_done done, void *ctx)
{
	if (!rpc_conn_is_up(conn))
		return -ENOTCONN;
	return rpc_start_call(conn, type, req, timeout_ms, done, ctx);
}

int rpc_start_send(struct rpc_conn *conn, enum msg_type type, const void *msg)
{
	const struct msg_info *info = msg_info((uint16_t)type);

	assert(info && info->oneway);
	return send_frame(conn, FRAME_ONEWAY, info, 0, msg);
}

int rpc_send(struct rpc_conn *conn, enum msg_type type, const void *msg)
{
	return rpc_conn_is_up(conn) ? rpc_start_send(conn, type, msg) : -ENOTCONN;
}

/* Every struct of the table, to decode one on the stack. */
union any_msg {
#define MSG(number, name, from, state, request, reply) \
	struct msg_##name##_req name##_req;            \
	struct msg_##name##_rep name##_rep;
#define ONEWAY(number, name, from, state, request) struct msg_##name##_req name##_req;
#include "wire/messages.def"
#undef MSG
#undef ONEWAY
	uint64_t align;
};

static void received_reply(struct rpc_conn *conn, struct frame *frame)
{
	struct wire_reader rd = { frame->body, frame->body + frame->h.length };
	int status = wire_status_to_errno(frame->h.status);
	struct rpc_call *call;
	union any_msg rep;

	HASH_FIND(hh, conn->calls, &frame->h.id, sizeof(frame->h.id), call);
	/* Its caller has given up on it. */
	if (!call)
		return;
	if (call->info->number != frame->h.type || (!status && call->info->decode_rep(&rd, &rep) < 0)) {
		log_error("wire", "%s: reply to %s cannot be decoded: connection dropped", conn->peer.address,
			  call->info->name);
		rpc_conn_fail(conn, -EBADMSG);
		call_finish(call, -EBADMSG, NULL);
		return;
	}
	call_finish(call, status, status ? NULL : &rep);
}

/* ---- requests ---- */

/* REQ: what is answered; may be NULL. */
static void send_reply(struct rpc_conn *conn, const struct msg_info *info, uint16_t type, uint64_t id, int status, const void *rep,
		       const void *req)
{
	const struct transport_ops *ops = conn->ops;
	struct frame_header h = { .version = rpc_reply_version(conn, type, status), .kind = FRAME_REPLY, .type = type, .id = id };
	bool has_body = !status && info->rep_size;
	int r;

	assert(rep || !has_body);
	/* The level has risen, and this peer could not read the reply. */
	if (conn->state == CONN_UP && conn->err == -EPROTONOSUPPORT && has_body)
		return;
	h.status = wire_status_from_errno(status);
	r = put_frame(conn, &h, has_body ? info->encode_rep : NULL, rep, req);
	if (r == -EMSGSIZE) {
		log_error("wire", "%s: reply to %s is too large", conn->peer.address, info->name);
		send_reply(conn, info, type, id, r, NULL, NULL);
		return;
	}
	if (!r && ops->backlog(conn->stream) > RPC_REPLY_BACKLOG_MAX) {
		log_warn("wire", "%s does not read its replies: connection dropped", conn->peer.address);
		r = -ENOBUFS;
	}
	if (r < 0)
		rpc_conn_fail(conn, r);
	rpc_mark_dirty(conn);
}

void rpc_send_reply(struct rpc_conn *conn, const struct msg_info *info, uint16_t type, uint64_t id, int status,
		    const void *rep)
{
	send_reply(conn, info, type, id, status, rep, NULL);
}

static void forget(struct rpc_req *rq)
{
	struct rpc_conn *conn = rq->conn;

	DL_DELETE(conn->reqs, rq);
	conn->nr_reqs--;
	conn->held_bytes -= rq->frame->h.length;
	rq->conn = NULL;
}

void rpc_reply(struct rpc_req *rq, int status, const void *rep)
{
	struct rpc_conn *conn = rq->conn;

	assert(status <= 0);
	if (conn) {
		if (rq->arrived_ns)
			latencies_add(conn->rpc->latencies, latency_kind_of(rq->info->number), (uv_hrtime() - rq->arrived_ns) / 1000);
		forget(rq);
		send_reply(conn, rq->info, rq->info->number, rq->id, status, rep, rq->msg);
	}
	free(rq->frame);
	free(rq);
}

void rpc_reply_giving(struct rpc_req *rq, int status, const void *rep, struct wire_writer *bytes)
{
	struct rpc *rpc = rq->conn ? rq->conn->rpc : NULL;

	if (rpc)
		rpc->given = bytes;
	rpc_reply(rq, status, rep);
	if (rpc)
		rpc->given = NULL;
	wire_writer_release(bytes);
}

static void serve_latencies(void *latencies, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	uint8_t bytes[LATENCIES_PACKED_SIZE];

	(void)conn, (void)msg;
	latencies_pack(latencies, bytes);
	rpc_reply(rq, 0, &(struct msg_latency_get_rep){ { bytes, sizeof(bytes) } });
}

void rpc_measure_latencies(struct rpc *rpc, struct latencies *l)
{
	rpc->latencies = l;
	if (l)
		rpc_handle(rpc, MSG_latency_get, serve_latencies, l);
}

struct rpc_conn *rpc_req_conn(const struct rpc_req *rq)
{
	return rq->conn;
}

/* The row says who may send it and when. */
static bool is_permitted(const struct rpc_conn *conn, const struct msg_info *info)
{
	if (info->state == MSG_STATE_NEW)
		return conn->dialled == (info->number == MSG_path_offer) && conn->state == CONN_NEW;
	if (conn->state != CONN_UP)
		return false;
	switch (info->from) {
	case MSG_FROM_NODE:
		return conn->peer.role == RPC_ROLE_NODE;
	case MSG_FROM_CLIENT:
		return conn->peer.role == RPC_ROLE_CLIENT;
	case MSG_FROM_MEMBER:
		return conn->peer.role != RPC_ROLE_NONE;
	case MSG_FROM_ANY:
		break;
	}
	return false;
}

static void not_permitted(struct rpc_conn *conn, const struct msg_info *info)
{
	bool is_new = conn->state != CONN_UP;

	if (!conn->complained && rpc_conn_is_told_of(conn))
		log_warn("wire", "%s (node %u) may not send %s%s", conn->peer.address, conn->peer.node_id, info->name,
			 is_new ? " before hello: connection dropped" : "");
	conn->complained = true;
	if (is_new)
		rpc_conn_fail(conn, -EPERM);
}

static void undecodable(struct rpc_conn *conn, const struct msg_info *info)
{
	if (rpc_conn_is_told_of(conn))
		log_error("wire", "%s: %s cannot be decoded: connection dropped", conn->peer.address, info->name);
	rpc_conn_fail(conn, -EBADMSG);
}

static struct rpc_service *service_of(struct rpc *rpc, const struct msg_info *info)
{
	size_t n;

	return &rpc->services[info - msg_table(&n)];
}

void rpc_req_again(struct rpc_req *rq)
{
	struct rpc_service *service = rq->conn ? service_of(rq->conn->rpc, rq->info) : NULL;

	if (service && service->fn)
		service->fn(service->ctx, rq->conn, rq, rq->msg);
	else
		rpc_reply(rq, -ENOSYS, NULL);
}

/* Decodes and hands over; the frame is taken in any case. */
static void serve(struct rpc_conn *conn, const struct msg_info *info, const struct rpc_service *service,
		  struct frame *frame)
{
	struct wire_reader rd = { frame->body, frame->body + frame->h.length };
	struct rpc_req *rq = calloc(1, sizeof(*rq) + info->req_size);

	if (!rq || info->decode_req(&rd, rq->msg) < 0) {
		if (rq)
			undecodable(conn, info);
		else
			rpc_conn_fail(conn, -ENOMEM);
		free(rq);
		free(frame);
		return;
	}
	rq->conn = conn;
	rq->info = info;
	rq->id = frame->h.id;
	rq->frame = frame;
	if (conn->rpc->latencies && latency_kind_of(info->number) != LATENCY_KINDS)
		rq->arrived_ns = uv_hrtime();
	DL_APPEND(conn->reqs, rq);
	conn->nr_reqs++;
	conn->held_bytes += frame->h.length;
	service->fn(service->ctx, conn, rq, rq->msg);
}

static void received_request(struct rpc_conn *conn, struct frame *frame)
{
	const struct msg_info *info = msg_info(frame->h.type);
	struct rpc_service *service = info ? service_of(conn->rpc, info) : NULL;
	int refuse = 0;

	if (!info || info->oneway) {
		refuse = -ENOSYS; /* of a newer version, perhaps */
	} else if (!is_permitted(conn, info)) {
		refuse = -EPERM;
		not_permitted(conn, info);
	} else if (!service->fn) {
		refuse = -ENOSYS;
	} else if (rpc_conn_is_newcomer(conn) && conn->nr_reqs) {
		/* Who has proved nothing has one question at a time. */
		if (rpc_conn_is_told_of(conn))
			log_warn("wire", "%s sent a second request before hello, without waiting for the first reply: "
				 "connection dropped",
				 conn->peer.address);
		refuse = -ENOBUFS;
		rpc_conn_fail(conn, -ENOBUFS);
	} else if (conn->nr_reqs >= RPC_HELD_MAX || conn->held_bytes > RPC_HELD_BYTES_MAX) {
		log_error("wire", "%s has %u unanswered requests of %zu bytes: connection dropped", conn->peer.address,
			  conn->nr_reqs, conn->held_bytes);
		refuse = -ENOBUFS;
		rpc_conn_fail(conn, -ENOBUFS);
	}
	if (!refuse) {
		serve(conn, info, service, frame);
		return;
	}
	rpc_send_reply(conn, info, frame->h.type, frame->h.id, refuse, NULL);
	free(frame);
}

static void received_oneway(struct rpc_conn *conn, struct frame *frame)
{
	struct wire_reader rd = { frame->body, frame->body + frame->h.length };
	const struct msg_info *info = msg_info(frame->h.type);
	struct rpc_service *service;
	union any_msg msg;

	if (!info || !info->oneway)
		return;
	service = service_of(conn->rpc, info);
	if (!is_permitted(conn, info))
		not_permitted(conn, info);
	else if (info->decode_req(&rd, &msg) < 0)
		undecodable(conn, info);
	else if (service->fn)
		service->fn(service->ctx, conn, NULL, &msg);
}

void **rpc_conn_message_block(struct rpc_conn *conn)
{
	return &conn->message_block;
}

void *rpc_take_reply_block(struct rpc *rpc)
{
	return TAKE_PTR(rpc->reply_block);
}

void rpc_received(struct rpc_conn *conn, struct frame *frame)
{
	if (frame->h.version != WIRE_VERSION) {
		rpc_conn_other_version(conn, &frame->h);
	} else if (rpc_branch_takes(conn, frame)) {
		return;
	} else if (frame->h.kind == FRAME_REQUEST) {
		received_request(conn, frame);
		return;
	} else if (frame->h.kind == FRAME_REPLY) {
		conn->rpc->reply_block = frame;
		received_reply(conn, frame);
		frame = TAKE_PTR(conn->rpc->reply_block);
	} else {
		conn->message_block = frame;
		received_oneway(conn, frame);
		frame = TAKE_PTR(conn->message_block);
	}
	free(frame);
}

/* ---- the rpc itself ---- */

static void serve_ping(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_ping_req *req = msg;
	struct msg_ping_rep rep = { .stamp = req->stamp };

	(void)ctx, (void)conn;
	rpc_reply(rq, 0, &rep);
}

/* libuv writes without MSG_NOSIGNAL; a peer that went away must not end the process. */
static void ignore_sigpipe(void)
{
	struct sigaction old;

	if (!sigaction(SIGPIPE, NULL, &old) && old.sa_handler == SIG_DFL)
		signal(SIGPIPE, SIG_IGN);
}

static void handle_closed(uv_handle_t *h)
{
	rpc_unref(h->data);
}

int rpc_new(uv_loop_t *loop, const struct rpc_self *self, struct tls_identity *tls, struct rpc **ret_rpc)
{
	struct rpc *rpc = calloc(1, sizeof(*rpc));
	size_t nr_rows;
	int r = -ENOMEM;

	if (!rpc)
		return r;
	msg_table(&nr_rows);
	rpc->services = calloc(nr_rows, sizeof(*rpc->services));
	rpc->packer = packer_new();
	if (rpc->services && rpc->packer)
		r = tcp_transport_new(loop, tls, &rpc->transport);
	if (r < 0) {
		packer_free(rpc->packer);
		free(rpc->services);
		free(rpc);
		return r;
	}
	ignore_sigpipe();
	rpc->loop = loop;
	rpc->self = *self;
	rpc_set_level(rpc, self->level);
	rpc->tls = tls;
	rpc->timer_due = UINT64_MAX;
	rpc->new_timeout_ms = RPC_NEW_TIMEOUT_MS;
	rpc->refs = 3;
	rpc->timer.data = rpc->prepare.data = rpc;
	uv_timer_init(loop, &rpc->timer);
	uv_prepare_init(loop, &rpc->prepare);
	uv_prepare_start(&rpc->prepare, before_sleep);
	/* Connections and listeners keep the loop running, these two do not. */
	uv_unref((uv_handle_t *)&rpc->timer);
	uv_unref((uv_handle_t *)&rpc->prepare);
	rpc_handle(rpc, MSG_hello, rpc_serve_hello, NULL);
	rpc_handle(rpc, MSG_speaks, rpc_serve_speaks, NULL);
	rpc_handle(rpc, MSG_ping, serve_ping, NULL);
	rpc_paths_serve(rpc);
	rpc_handle(rpc, MSG_key_prove, rpc_serve_key_prove, NULL);
	*ret_rpc = rpc;
	return 0;
}

void rpc_unref(struct rpc *rpc)
{
	if (--rpc->refs)
		return;
	deadlines_release(&rpc->deadlines);
	packer_free(rpc->packer);
	rdma_host_unref(rpc->rdma);
	free(rpc->closed.v);
	free(rpc->services);
	free(rpc);
}

void rpc_free(struct rpc *rpc)
{
	if (!rpc)
		return;
	rpc->freed = true;
	while (rpc->conns)
		rpc_conn_close(rpc->conns);
	rpc->transport->ops->free(rpc->transport);
	uv_close((uv_handle_t *)&rpc->timer, handle_closed);
	uv_close((uv_handle_t *)&rpc->prepare, handle_closed);
	rpc_unref(rpc);
}

uv_loop_t *rpc_loop(const struct rpc *rpc)
{
	return rpc->loop;
}

void rpc_handle(struct rpc *rpc, enum msg_type type, rpc_handler handler, void *ctx)
{
	const struct msg_info *info = msg_info((uint16_t)type);

	assert(info);
	*service_of(rpc, info) = (struct rpc_service){ handler, ctx };
}

void rpc_on_accept(struct rpc *rpc, const struct rpc_conn_events *events, void *ctx)
{
	rpc->accept_events = *events;
	rpc->accept_ctx = ctx;
}

int rpc_use_tls_threads(struct rpc *rpc, unsigned nr)
{
	const struct transport_ops *ops = rpc->transport->ops;

	return nr && ops->use_tls_threads ? ops->use_tls_threads(rpc->transport, nr) : 0;
}

int rpc_listen(struct rpc *rpc, const char *host, uint16_t port, uint16_t *ret_port)
{
	const struct transport_ops *ops = rpc->transport->ops;
	const struct host_list hosts = host_list_of(host, ops->paths ? rpc->self.other_hosts : NULL);
	int r = 0;

	/* A network manager removes the address of a link that is down. */
	for (size_t i = 0; i < hosts.nr && !r; i++)
		r = (hosts.nr > 1 ? ops->paths->listen : ops->listen)(rpc->transport, hosts.v[i], port, rpc_accepted, rpc, &port);
	if (!r && ret_port)
		*ret_port = port;
	return r;
}
