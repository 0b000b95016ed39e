/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who was removed from the cluster is refused by the nodes that know it. One that is cut off does not: so a node asks its
 * cfsd whether it hears from the quorum before it gives others rights on it. What runs goes on.
 */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "migrate/guest/context.h"
#include "migrate/guest/quorum.h"
#include "wire/errors.h"

enum { ASK_TIMEOUT_MS = 1000, PATIENCE_MS = 3000 /* a new leader, or the first contact after the start, takes a moment */ };

/* A request that waits for cfsd's answer; the service's tick asks again, or gives up. */
struct guarded {
	const struct guard *guard;
	struct rpc_req *rq;
	const void *msg; /* lives until the reply */
	uint64_t until_ms;
	bool asked;
	struct guarded *next;
};

static void refuse(struct service *svc, enum msg_type type, struct rpc_req *rq)
{
	uint32_t error = wire_status_from_errno(-EHOSTUNREACH);
	char reason[REASON_MAX];
	struct msg_job_start_rep start = { .error = error, .reason = reason, .job = "" };
	struct msg_move_begin_rep begin = { .error = error, .reason = reason };
	struct msg_goto_rep go = { .error = error, .reason = reason };

	snprintf(reason, sizeof(reason), "%s has no contact with the quorum: see cfs status",
		 service_node_name(svc, svc->conf.node_id));
	switch ((int)type) {
	case MSG_job_start: rpc_reply(rq, 0, &start); break;
	case MSG_job_start_supervised: rpc_reply(rq, 0, &(struct msg_job_start_supervised_rep){ error, reason, "" }); break;
	case MSG_move_begin: rpc_reply(rq, 0, &begin); break;
	case MSG_goto: rpc_reply(rq, 0, &go); break;
	case MSG_goto_flags: rpc_reply(rq, 0, &(struct msg_goto_flags_rep){ .error = error, .reason = reason }); break;
	default: rpc_reply(rq, -EHOSTUNREACH, NULL);
	}
}

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_status_rep *rep = msg;
	struct guarded *w = ctx;
	struct service *svc = w->guard->svc;
	struct rpc_conn *conn = rpc_req_conn(w->rq);

	w->asked = false;
	if (status || !rep->quorum)
		return;
	LL_DELETE(svc->guarded, w);
	/* With the quorum came the newest configuration, which may have ended the connection. */
	if (conn && rpc_conn_is_up(conn))
		w->guard->handler(svc, conn, w->rq, w->msg);
	else
		rpc_reply(w->rq, -ECONNRESET, NULL);
	free(w);
}

static void ask(struct service *svc, struct guarded *w)
{
	struct rpc_conn *cfsd = confwatch_own_conn(svc->conf.watch);

	w->asked = cfsd && !rpc_call(cfsd, MSG_status, &(struct msg_status_req){}, ASK_TIMEOUT_MS, answered, w);
}

/* A command of this node: not cfsd, which also passes on what others ask. */
static bool is_of_this_node(const struct service *svc, const struct rpc_conn *conn)
{
	const struct rpc_peer *peer = rpc_conn_peer(conn);

	return peer->node_id == svc->conf.node_id && peer->role == RPC_ROLE_CLIENT;
}

static void on_request(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct guard *g = ctx;
	struct guarded *w;

	if (is_of_this_node(g->svc, conn)) {
		g->handler(g->svc, conn, rq, msg);
		return;
	}
	w = malloc(sizeof(*w));
	if (!w) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	*w = (struct guarded){ .guard = g, .rq = rq, .msg = msg, .until_ms = uv_now(g->svc->loop) + PATIENCE_MS };
	LL_PREPEND(g->svc->guarded, w);
	ask(g->svc, w);
}

void quorum_handle(struct service *svc, enum msg_type type, rpc_handler handler)
{
	struct guard *g = &svc->guards[svc->nr_guards++];

	assert(svc->nr_guards <= GUARDS_MAX);
	*g = (struct guard){ svc, type, handler };
	rpc_handle(svc->rpc, type, on_request, g);
}

void quorum_tick(struct service *svc)
{
	struct guarded *w, *next;

	LL_FOREACH_SAFE(svc->guarded, w, next)
	{
		if (w->asked)
			continue;
		if (uv_now(svc->loop) < w->until_ms) {
			ask(svc, w);
			continue;
		}
		LL_DELETE(svc->guarded, w);
		refuse(svc, w->guard->type, w->rq);
		free(w);
	}
}
