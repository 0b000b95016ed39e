/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/followers.h"

#include <errno.h>
#include <inttypes.h>

#include "cfsd/replica/donors.h"
#include "cfsd/replica/meta_check.h"
#include "cfsd/replica/repair.h"
#include "cfsd/volume/room_io.h"
#include "cfsd/store/damage.h"
#include "cfsd/store/store_copy.h"
#include "cluster/config/times.h"
#include "common/log.h"

/* Less than the member waits for the answer to its repl_attach. */
enum { HOLD_BACK_MS = 1000 };

struct follower *follower_of(struct volume *v, uint32_t node)
{
	for (size_t i = 0; i < v->nr_followers; i++)
		if (v->followers[i].node == node)
			return &v->followers[i];
	return NULL;
}

void follower_forget(struct volume *v, uint32_t node, int status)
{
	struct follower *f = follower_of(v, node);

	if (!f)
		return;
	if (f->attach)
		rpc_reply(f->attach, status, NULL);
	*f = v->followers[--v->nr_followers];
}

static void lost(struct volume *v, uint32_t node)
{
	volume_post(v, (struct repl_event){ .type = REPL_EV_LOST, .node = node });
}

void follower_drop(struct volume *v, uint32_t node)
{
	struct follower *f = follower_of(v, node);
	struct rpc_conn *conn = f ? f->conn : NULL;

	follower_forget(v, node, -EREMCHG);
	if (!conn)
		return;
	log_info("fs", "%s: stopped replicating to node %u", v->name, node);
	rpc_conn_close(conn);
}

void follower_lose(struct volume *v, uint32_t node)
{
	lost(v, node);
	follower_drop(v, node);
}

void followers_conn_down(struct volume *v, struct rpc_conn *conn)
{
	for (size_t i = 0; i < v->nr_followers; i++) {
		uint32_t node = v->followers[i].node;

		if (v->followers[i].conn != conn)
			continue;
		follower_forget(v, node, -ECONNRESET);
		lost(v, node);
		return;
	}
}

bool follower_is_there(struct volume *v, const struct follower *f)
{
	const struct config_node *n = config_node_by_id(v->svc->config, f->node);
	const struct config_fs *fs = config_fs_by_id(v->svc->config, v->fs);
	const struct file_service_host *h = &v->svc->host;
	const bool is_bulk = fs && config_fs_is_bulk(fs);
	const uint32_t patience_ms = h->allowed_silence_ms ? h->allowed_silence_ms(h->ctx) : 0;
	const uint32_t limit_ms = is_bulk ? TIME_BULK_SILENT_MS + patience_ms : MAX(TIME_MEMBER_ANSWER_MS, patience_ms);

	return n && n->state == NODE_UP && rpc_conn_silence(f->conn) < limit_ms;
}

void follower_log_late(struct volume *v, uint32_t node)
{
	const struct follower *f = follower_of(v, node);

	if (f)
		log_info("fs", "%s: node %u has not confirmed a change in time: %s", v->name, node,
			 follower_is_there(v, f) ? "its machine answers, so check its disk" :
						   "its machine is silent");
}

void followers_listen(struct volume *v)
{
	for (const struct follower *f = v->followers; f < v->followers + v->nr_followers; f++)
		if (f->acked < repl_position(v->repl).lsn && follower_is_there(v, f))
			volume_post(v, (struct repl_event){ .type = REPL_EV_HEARD, .node = f->node });
}

/* ---- what goes out ---- */

/* A member that makes its copy cannot copy from file to file, for its files are not as they were at this record: it gets the bytes. */
static int send_with_bytes(struct volume *v, struct rpc_conn *conn, struct msg_repl_record_req *m)
{
	struct txn txn;
	int r;

	txn_init(&txn);
	r = store_copies_to_writes(v->store, m->extents.p, m->extents.len, &txn);
	m->extents = (struct wire_blob){ txn.extents.buf, (uint32_t)txn.extents.len };
	if (!r)
		r = rpc_send(conn, MSG_repl_record, m);
	txn_release(&txn);
	return r;
}

static int send_record(struct volume *v, const struct follower *f, uint64_t epoch, const struct record *rec)
{
	struct msg_repl_record_req m = {
		.fs = v->fs,
		.epoch = epoch,
		.prev = rec->prev,
		.pos = rec->pos,
		.committed = repl_committed(v->repl),
		.batch = { rec->batch, (uint32_t)rec->batch_len },
		.extents = { rec->extents, (uint32_t)rec->extents_len },
	};

	return f->copies ? send_with_bytes(v, f->conn, &m) : rpc_send(f->conn, MSG_repl_record, &m);
}

void follower_send(struct volume *v, const struct repl_action *a, uint64_t first, uint64_t last)
{
	const struct follower *f = follower_of(v, a->node);

	for (uint64_t lsn = first; lsn <= last; lsn++) {
		const struct record *rec = repl_log_get(v->log, lsn);

		if (!f || !rec || send_record(v, f, a->epoch, rec) < 0) {
			follower_lose(v, a->node);
			return;
		}
	}
}

void follower_accept(struct volume *v, const struct repl_action *a)
{
	struct follower *f = follower_of(v, a->node);
	struct msg_repl_attach_rep rep = {
		.epoch = a->epoch, .mode = (uint8_t)a->mode, .pos = a->pos, .loss = store_loss(v->store),
		.damaged = damage_is_known(v->store)
	};

	if (!f || !f->attach)
		return;
	log_info("fs", "%s: replicating to node %u from position %" PRIu64 "%s", v->name, a->node, a->pos.lsn,
		 a->mode == REPL_MODE_COPY ? ", after a resync" : "");
	rpc_reply(f->attach, 0, &rep);
	f->attach = NULL;
	rollback_note_joined(v);
	repair_retry_all(v);
	f->copies = a->mode == REPL_MODE_COPY;
	f->acked = f->copies ? 0 : a->pos.lsn;
}

/* ---- what comes in ---- */

/*
 * A resync overwrites the member, so the last in-sync replica first makes sure that it needs nothing from it. If it does, it stops
 * serving for a repair (donors.h), but not while that might have to wait for a node. True: R is answered, or waits.
 */
static bool holds_back_resync(struct request *r)
{
	const struct msg_repl_attach_req *m = r->msg;
	struct volume *v = r->v;
	int status;

	if (repl_config(v->repl)->nr_in_sync > 1 || (!(m->flags & REPL_ATTACH_LOST) && repl_log_follows(v->log, m->pos)))
		return false;
	status = meta_check(v);
	if (!status)
		return false;
	if (!r->missing_ms)
		r->missing_ms = volume_now_ms(v);
	if (status == -EIO && donors_are_present(v) && !v->nr_followers && !repl_is_changing(v->repl)) {
		log_error("fs", "%s: the metadata of the last in-sync replica is damaged: repairing it with the help of the others", v->name);
		request_refuse(r, -EAGAIN);
		volume_give_up(v);
	} else if (volume_now_ms(v) < r->missing_ms + HOLD_BACK_MS) {
		request_wait(r, WAIT_ROOM);
	} else {
		request_refuse(r, -EAGAIN);
	}
	return true;
}

void follower_attach(struct request *r)
{
	const struct msg_repl_attach_req *m = r->msg;
	struct rpc_conn *conn = rpc_req_conn(r->rq);
	uint32_t node = conn ? rpc_conn_peer(conn)->node_id : 0;
	struct repl_event ev = { .type = REPL_EV_ATTACH, .node = node, .epoch = m->epoch, .pos = m->pos, .flags = m->flags };
	struct volume *v = r->v;

	/* The connection has ended while the request was held back. */
	if (!conn) {
		request_refuse(r, -ECONNRESET);
		return;
	}
	/* This may be an attempt that it has given up, and the other its present one: then it must learn that no records come there. */
	if (follower_of(v, node) && follower_of(v, node)->conn != conn)
		follower_drop(v, node);
	follower_forget(v, node, -ECANCELED);
	rollback_check_member(v, node, m);
	if (holds_back_resync(r))
		return;
	if (v->nr_followers == CONFIG_MEMBERS_MAX) {
		request_refuse(r, -EREMCHG);
		return;
	}
	v->followers[v->nr_followers++] = (struct follower){ .node = node, .conn = conn, .attach = request_take(r), .free = m->free, .total = m->total };
	ev.status = room_io_fits(v, node, m->free) ? 0 : damage_is_known(v->store) ? REPL_KEEP_REPLICA : -ENOSPC;
	volume_post(v, ev);
}

void follower_disk(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct follower *f = follower_of(v, rpc_conn_peer(conn)->node_id);

	(void)rq;
	if (f && f->conn == conn)
		f->disk = ((const struct msg_repl_disk_req *)msg)->disk;
}

void follower_ack(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_repl_ack_req *m = msg;
	uint32_t node = rpc_conn_peer(conn)->node_id;
	struct follower *f = follower_of(v, node);

	(void)rq;
	if (!f || f->conn != conn)
		return;
	if (config_fs_in_sync(repl_config(v->repl), node))
		rollback_confirm(v, m->pos);
	f->acked = m->pos.lsn;
	if (f->copies)
		repair_retry_all(v);
	f->copies = false;
	f->free = m->free;
	f->total = m->total;
	room_io_check_follower(v, f);
	volume_post(v, (struct repl_event){ .type = REPL_EV_ACK, .node = node, .pos = m->pos });
}

void follower_refuses(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_repl_refuse_req *m = msg;

	(void)rq;
	volume_post(v, (struct repl_event){ .type = REPL_EV_REFUSED, .node = rpc_conn_peer(conn)->node_id, .epoch = m->epoch });
}
