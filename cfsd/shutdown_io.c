/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/shutdown_io.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/client/peers.h"
#include "common/boot.h"
#include "common/log.h"

struct shutdown_query {
	struct shutdown *shutdown;
	uint32_t node;
	bool is_pending;
};

static void on_phase_request(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct shutdown *s = ctx;
	struct msg_shutdown_phase_rep rep = { .phase = PHASE_FINISHED };

	(void)conn;
	(void)msg;
	if (!s->is_finished)
		rep.phase = machine_is_stopping() ? PHASE_STOPPING : PHASE_RUNNING;
	rpc_reply(rq, 0, &rep);
}

static void on_reply(void *ctx, int status, const void *msg)
{
	const struct msg_shutdown_phase_rep *rep = msg;
	struct shutdown_query *q = ctx;
	enum shutdown_phase *phase = &q->shutdown->phases[q->node];

	q->is_pending = false;
	q->shutdown->nr_pending--;
	*phase = shutdown_phase_after(*phase, status, status ? 0 : rep->phase);
}

static void on_connection(void *ctx, int status, struct rpc_conn *conn)
{
	if (!status)
		status = rpc_call(conn, MSG_shutdown_phase, &(struct msg_shutdown_phase_req){},
				  SHUTDOWN_REPLY_MS, on_reply, ctx);
	if (status)
		on_reply(ctx, status, NULL);
}

static void ask_node(void *ctx, const struct config_node *n)
{
	struct shutdown *s = ctx;
	struct shutdown_query *q = &s->queries[n->id];

	if (q->is_pending)
		return;
	*q = (struct shutdown_query){ .shutdown = s, .node = n->id, .is_pending = true };
	s->nr_pending++;
	peers_get(s->peers, n, on_connection, q);
}

static void log_verdict(struct shutdown *s, enum shutdown_verdict verdict,
			const struct config_node *node)
{
	switch (verdict) {
	case SHUTDOWN_WAIT:
		/* Before its first answer nothing is known about the node. */
		if (node->id == s->awaited || s->phases[node->id] == PHASE_UNKNOWN)
			break;
		s->awaited = node->id;
		log_info("cfsd", "waiting for %s, which needs this node's vote or replicas",
			 node->name);
		break;
	case SHUTDOWN_NOT_NEEDED:
		log_info("cfsd", "the other nodes can work without this node");
		break;
	case SHUTDOWN_ALL_FINISHED:
		log_info("cfsd", "no other node uses the cluster any more");
		break;
	case SHUTDOWN_NO_QUORUM:
		log_info("cfsd", "not waiting for other nodes: the cluster has no quorum");
		break;
	case SHUTDOWN_TIMED_OUT:
		log_warn("cfsd",
			 "not waiting for %s any longer: its file operations may block until this "
			 "node is back",
			 node->name);
		break;
	}
}

static void on_tick(uv_timer_t *t)
{
	struct shutdown *s = t->data;
	struct shutdown_view view = { s->cfsd->config, s->cfsd->id.id, s->phases, s->nr_phases,
				      uv_now(t->loop) - s->start_ms };
	const struct config_node *node;
	enum shutdown_verdict verdict = shutdown_decide(&view, &node);

	log_verdict(s, verdict, node);
	if (verdict == SHUTDOWN_WAIT)
		shutdown_choose(&view, s->nr_pending, &s->cursor, ask_node, s);
	else
		shutdown_end_wait(s);
}

static int prepare_queries(struct shutdown *s)
{
	struct peers_conf conf = { .rpc = s->cfsd->rpc,
				   .port_offset = PORT_FILES,
				   .connect_ms = SHUTDOWN_REPLY_MS };

	s->nr_phases = s->cfsd->config->next_node_id;
	s->phases = calloc(s->nr_phases, sizeof(*s->phases));
	s->queries = calloc(s->nr_phases, sizeof(*s->queries));
	if (!s->phases || !s->queries)
		return -ENOMEM;
	for (size_t i = 0; i < s->nr_phases; i++)
		s->phases[i] = PHASE_UNKNOWN;
	return peers_new(&conf, &s->peers);
}

void shutdown_init(struct shutdown *s, struct cfsd *d)
{
	*s = (struct shutdown){ .cfsd = d };
	rpc_handle(d->rpc, MSG_shutdown_phase, on_phase_request, s);
}

void shutdown_wait(struct shutdown *s, void (*done)(struct cfsd *d))
{
	s->is_finished = true;
	if (!machine_is_stopping() || !s->cfsd->config || prepare_queries(s) < 0) {
		done(s->cfsd);
		return;
	}
	s->done = done;
	s->is_waiting = true;
	s->start_ms = uv_now(&s->cfsd->loop);
	uv_timer_init(&s->cfsd->loop, &s->timer);
	s->timer.data = s;
	uv_timer_start(&s->timer, on_tick, 0, SHUTDOWN_POLL_MS);
}

void shutdown_end_wait(struct shutdown *s)
{
	if (!s->is_waiting)
		return;
	s->is_waiting = false;
	uv_close((uv_handle_t *)&s->timer, NULL);
	peers_free(s->peers);
	s->done(s->cfsd);
}

void shutdown_release(struct shutdown *s)
{
	free(s->phases);
	free(s->queries);
}
