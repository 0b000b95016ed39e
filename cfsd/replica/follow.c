/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/follow.h"

#include <errno.h>

#include "cfsd/replica/repair.h"
#include "cfsd/volume/errand.h"
#include "cfsd/volume/handover.h"
#include "cfsd/volume/room_io.h"
#include "common/log.h"

enum { CONNECT_MS = 1000, ATTACH_MS = 2000 };

void follow_end(struct volume *v)
{
	struct rpc_conn *conn = v->following.conn;

	v->following.conn = NULL;
	rpc_conn_close(conn);
}

void follow_fail(struct volume *v)
{
	follow_end(v);
	volume_post(v, (struct repl_event){ .type = REPL_EV_DETACHED, .node = v->following.node });
}

static void tell_disk(struct volume *v)
{
	const struct msg_repl_disk_req m = { v->fs, room_io_disk_of(v, v->svc->conf.self) };

	if (m.disk)
		rpc_send(v->following.conn, MSG_repl_disk, &m);
}

static void attach_done(struct volume *v, const struct errand *e, int status, const void *msg)
{
	const struct msg_repl_attach_rep *rep = msg;
	struct following *f = &v->following;
	struct repl_event ev = { .type = REPL_EV_ATTACHED, .node = f->node, .status = status };

	if (f->conn != e->conn)
		return;
	v->may_discard = status ? status == -ENOSPC : !rep->damaged;
	if (status < 0) {
		follow_end(v);
	} else {
		ev.mode = (enum repl_mode)rep->mode;
		ev.pos = rep->pos;
		ev.epoch = rep->epoch;
		f->loss = rep->loss;
		handover_followed(v);
		tell_disk(v);
	}
	if (!status && ev.mode == REPL_MODE_COPY && repl_is_ahead_of(v->repl, ev.pos))
		log_error("fs", "%s: the server, %s, went back in time: it lacks committed changes that this node has. "
			  "This node keeps its replica. See BACKUPS in cfsd(8)", v->name, file_service_node(v->svc, f->node));
	if (!status && ev.mode == REPL_MODE_TAIL) {
		f->ack_pos = repl_position(v->repl);
		f->told_free = 0;
		repair_retry_all(v);
	}
	volume_post(v, ev);
}

static void source_up(void *ctx, struct rpc_conn *conn)
{
	struct volume *v = ctx;
	struct msg_repl_attach_req m = {
		.fs = v->fs,
		.epoch = repl_epoch(v->repl),
		.pos = repl_position(v->repl),
		.flags = v->following.attach_flags | rollback_attach_flags(v),
	};

	room_io_measure(v, &m.total, &m.free);
	if (errand_call(v, MSG_repl_attach, &m, (struct errand){ .done = attach_done, .conn = conn, .timeout_ms = ATTACH_MS }) < 0)
		follow_fail(v);
	else
		rpc_conn_be_patient(conn);
}

static void source_down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)conn, (void)err;
	follow_fail(ctx);
}

void follow_begin(struct volume *v, const struct repl_action *a)
{
	static const struct rpc_conn_events events = { source_up, source_down };
	const struct config_node *n = config_node_by_id(v->svc->config, a->node);
	uint16_t port = n ? (uint16_t)(n->port + v->svc->conf.port_offset) : 0;

	follow_end(v);
	v->following = (struct following){ .node = a->node, .attach_flags = a->flags, .told_free = UINT64_MAX };
	/* A node that has handed over because it ends shall not join the in-sync set again. */
	if (!n || v->svc->leaving || rpc_connect(v->svc->conf.rpc, n->host, port, CONNECT_MS, &events, v, &v->following.conn) < 0) {
		follow_fail(v);
		return;
	}
	rpc_conn_expect(v->following.conn, a->node);
	rpc_conn_be_patient(v->following.conn);
}

void follow_record(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_repl_record_req *m = msg;
	struct volume_event *e = volume_post(v, (struct repl_event){ .type = REPL_EV_RECORD,
								     .node = rpc_conn_peer(conn)->node_id,
								     .epoch = m->epoch,
								     .prev = m->prev,
								     .pos = m->pos,
								     .committed = m->committed });

	(void)rq;
	e->conn = conn;
	e->record = m;
}

struct record follow_record_of(const struct msg_repl_record_req *m)
{
	return (struct record){ .prev = m->prev,
				.pos = m->pos,
				.batch = m->batch.p,
				.batch_len = m->batch.len,
				.extents = m->extents.p,
				.extents_len = m->extents.len };
}

void follow_send_ack(struct volume *v)
{
	struct msg_repl_ack_req m = { .fs = v->fs, .epoch = repl_epoch(v->repl), .pos = v->following.ack_pos };

	if (!v->following.conn || (!v->following.ack_due && !room_io_has_news(v)))
		return;
	v->following.ack_due = false;
	/* The store takes a question for its space as a sign that some is about to be used, so it is asked only now. */
	room_io_measure(v, &m.total, &m.free);
	if (v->following.told_free == UINT64_MAX)
		repair_retry_all(v);
	v->following.told_free = m.free;
	rpc_send(v->following.conn, MSG_repl_ack, &m);
}
