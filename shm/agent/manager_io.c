/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/manager_io.h"

#include <string.h>

#include "common/clock.h"
#include "common/escape.h"
#include "common/log.h"
#include "shm/agent/file.h"

/* ---- connections ---- */

void shm_manager_io_send(void *agent, uint32_t slot, enum msg_type type, const void *msg)
{
	struct shm_agent *a = agent;
	struct shm_peer *p = &a->peers[slot];

	if (slot == a->segment.slot && a->is_linked)
		shm_segment_require(&a->segment, message_queue_push(&a->to_member, type, msg),
				    "queue a message");
	else if (p->conn && !p->is_broken)
		p->is_broken = rpc_send(p->conn, type, msg) < 0;
}

static uint32_t slot_of(const struct shm_agent *a, const struct shm_peer *p)
{
	return (uint32_t)(p - a->peers);
}

static void forget_connection(struct shm_agent *a, struct shm_peer *p)
{
	*p = (struct shm_peer){ .heard_ms = p->heard_ms };
	shm_manager_disconnect(a->manager, slot_of(a, p));
}

static void close_connection(struct shm_agent *a, struct shm_peer *p)
{
	rpc_conn_close(p->conn);
	forget_connection(a, p);
}

static void on_down(void *agent, struct rpc_conn *conn, int err)
{
	struct shm_agent *a = agent;

	(void)err;
	if (rpc_conn_data(conn))
		forget_connection(a, rpc_conn_data(conn));
	a->needs_probe = true;
}

static void on_join(void *agent, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_shm_join_req *join = msg;
	struct shm_agent *a = agent;

	(void)rq;
	if (rpc_conn_data(conn) || join->slot == a->segment.slot ||
	    shm_manager_join(a->manager, join) < 0) {
		rpc_send(conn, MSG_shm_expelled, &(struct msg_shm_expelled_req){});
		return;
	}
	rpc_conn_close(a->peers[join->slot].conn);
	a->peers[join->slot] = (struct shm_peer){ conn, monotonic_ms() };
	rpc_conn_set_data(conn, &a->peers[join->slot]);
}

static void on_heartbeat(void *agent, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct shm_peer *p = rpc_conn_data(conn);
	const struct shm_agent *a = agent;

	(void)msg;
	if (p)
		p->heard_ms = monotonic_ms();
	rpc_reply(rq, p && p->heard_ms < a->lease_ms ? 0 : -EAGAIN, NULL);
}

static void on_message(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct shm_route *route = ctx;
	struct shm_peer *p = rpc_conn_data(conn);
	struct shm_agent *a = route->agent;
	int r;

	(void)rq;
	if (!p || p->is_broken)
		return;
	r = shm_manager_receive(a->manager, slot_of(a, p), route->type, msg);
	if (r < 0) {
		log_warn("shm", "%s: cannot handle a message of node %u (%s); it will reconnect",
			 ESCAPED_PATH(a->segment.path),
			 a->manager->sync.state.members[slot_of(a, p)].node, strerror(-r));
		p->is_broken = true;
	}
}

void shm_manager_io_receive_own(void *agent, enum msg_type type, const void *msg)
{
	struct shm_agent *a = agent;

	if (type == MSG_shm_join)
		shm_segment_require(&a->segment, shm_manager_join(a->manager, msg), SHM_REJOIN);
	else
		shm_segment_require(&a->segment,
				    shm_manager_receive(a->manager, a->segment.slot, type, msg),
				    "manage its pages");
}

void shm_manager_io_start(struct shm_agent *a, struct shm_manager *m)
{
	a->manager = m;
	shm_manager_start(m);
	shm_manager_io_reset_silence(a);
	rpc_on_accept(a->client.rpc, &(struct rpc_conn_events){ .down = on_down }, a);
	rpc_handle(a->client.rpc, MSG_shm_join, on_join, a);
	rpc_handle(a->client.rpc, MSG_shm_heartbeat, on_heartbeat, a);
	shm_agent_route(a, MSG_shm_ready, on_message);
	shm_agent_route(a, MSG_shm_want, on_message);
	shm_agent_route(a, MSG_shm_update, on_message);
	shm_agent_route(a, MSG_shm_release, on_message);
	shm_agent_route(a, MSG_shm_call, on_message);
	shm_segment_require(&a->segment, worker_new(&a->loop, &a->writer), "start a thread");
	shm_segment_require(&a->segment, shm_segment_claim_members(&a->segment),
			    "accept other nodes");
}

/* ---- commits ---- */

static void on_committed(void *agent)
{
	struct shm_agent *a = agent;

	shm_manager_committed(a->manager, shm_last_commit(&a->segment.file.stamp));
}

/* On the writer's thread. */
static void write_commit(void *agent)
{
	struct shm_agent *a = agent;
	int r = shm_file_commit(&a->segment.file, &a->manager->commit);

	shm_segment_require(&a->segment, r ?: worker_back(a->writer, on_committed, agent),
			    "write its file");
}

void shm_manager_io_flush(struct shm_agent *a)
{
	for (struct shm_peer *p = a->peers; p < a->peers + SHM_MEMBERS; p++)
		if (p->is_broken)
			close_connection(a, p);
	if (shm_manager_next_commit(a->manager))
		shm_segment_require(&a->segment, worker_do(a->writer, write_commit, a),
				    "write its file");
}

/* ---- silent members ---- */

uint64_t shm_manager_io_suspects(const struct shm_agent *a)
{
	uint64_t suspects = 0, now_ms = monotonic_ms();

	for (uint32_t slot = 0; a->manager && slot < SHM_MEMBERS; slot++)
		if (slot != a->segment.slot && a->manager->sync.state.members[slot].id &&
		    (!a->peers[slot].conn || now_ms > a->peers[slot].heard_ms + SHM_SUSPECT_MS))
			suspects |= shm_bit(slot);
	return suspects;
}

void shm_manager_io_reset_silence(struct shm_agent *a)
{
	for (uint32_t slot = 0; slot < SHM_MEMBERS; slot++)
		a->peers[slot].heard_ms = monotonic_ms();
}

void shm_manager_io_judge(struct shm_agent *a, uint32_t slot, bool has_lost_lock)
{
	const struct shm_state *state = &a->manager->sync.state;
	uint32_t deaths = state->deaths, node = state->members[slot].node;

	if (!has_lost_lock && monotonic_ms() < a->peers[slot].heard_ms + SHM_EXPEL_MS)
		return;
	close_connection(a, &a->peers[slot]);
	shm_manager_expel(a->manager, slot);
	if (state->deaths != deaths)
		log_warn("shm",
			 "%s: node %u has lost the segment, died or been cut off; its unpublished "
			 "stores may be lost",
			 ESCAPED_PATH(a->segment.path), node);
}
