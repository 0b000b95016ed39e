/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How often the cluster thread wakes up, and whether it talks to the voters itself or only through
 * the tree. It ticks quickly while something is under way, and else only with each heartbeat.
 * Cluster thread only.
 */
#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "cluster/member/internal.h"

enum {
	LINGER_MS = 10000, /* the links to the voters stay this long after their last use */
	FIND_LEADER_MS = 1000,
};

struct deferred {
	struct deferred *next;
	struct rpc_req *rq;
};

void pace_tick_now(struct cluster *cl)
{
	if (cl->on_tick)
		uv_timer_start(&cl->tick, cl->on_tick, 0, 0);
}

void pace_tick_soon(struct cluster *cl)
{
	if (cl->on_tick && !uv_is_active((uv_handle_t *)&cl->tick))
		uv_timer_start(&cl->tick, cl->on_tick, CLUSTER_TICK_MS, 0);
}

void pace_need_voters(struct cluster *cl)
{
	uint64_t now = cluster_now_ms();

	cl->direct_until_ms = now + LINGER_MS;
	if (cl->is_direct)
		return;
	cl->is_direct = true;
	cl->direct_since_ms = cl->sure_ms = now;
	pace_tick_now(cl);
}

static bool is_finding_leader(const struct cluster *cl)
{
	return !cl->overlay.needs_heartbeats && cl->leader_heard_ms < cl->direct_since_ms &&
	       cluster_now_ms() < cl->direct_since_ms + FIND_LEADER_MS;
}

bool pace_defer(struct cluster *cl, struct rpc_req *rq)
{
	struct deferred *d;

	pace_need_voters(cl);
	d = is_finding_leader(cl) ? malloc(sizeof(*d)) : NULL;
	if (!d)
		return false;
	d->rq = rq;
	LL_APPEND(cl->deferred, d);
	return true;
}

static struct rpc_req *take_deferred(struct cluster *cl)
{
	struct deferred d = *cl->deferred;

	free(cl->deferred);
	cl->deferred = d.next;
	return d.rq;
}

static bool is_busy(const struct cluster *cl, uint64_t now)
{
	bool misses_leader = now > cl->leader_heard_ms + 2 * (uint64_t)cl->times.heartbeat_ms;

	return cl->leaving || cl->proposals || (cl->is_direct && (misses_leader || !cl->polling)) ||
	       raft_core_is_leader(cl->core);
}

void pace_tick(struct cluster *cl, uint64_t now)
{
	size_t nr;

	/* After a crash the log may know of a vote that the configuration on disk lacks. */
	if (cluster_votes(cl) ||
	    (cluster_votes_by_log(cl, &nr) && !overlay_leader(&cl->overlay, now)))
		pace_need_voters(cl);
	if (cl->is_direct && now >= cl->direct_until_ms) {
		cl->is_direct = false;
		config_cursor_release(&cl->cursor);
	}
	while (cl->deferred && !is_finding_leader(cl))
		rpc_req_again(take_deferred(cl));
	if (is_busy(cl, now))
		pace_tick_soon(cl);
	else if (!cl->is_direct && !uv_is_active((uv_handle_t *)&cl->tick))
		uv_timer_start(&cl->tick, cl->on_tick, CLUSTER_IDLE_TICK_MS, 0);
}

void pace_stop(struct cluster *cl)
{
	cl->on_tick = NULL;
	uv_close((uv_handle_t *)&cl->tick, NULL);
	while (cl->deferred)
		rpc_reply(take_deferred(cl), -ESHUTDOWN, NULL);
}
