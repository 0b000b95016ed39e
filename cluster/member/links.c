/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connections that a direct node (pace.c) dials and keeps: to every voter, and to all servers of the consensus membership; the
 * leader also to a few nodes that could get a vote. A dead one is
 * dialled again after 50 to 500 ms. Consensus messages, heartbeats and proposals leave on these; what others send comes
 * on those that they dialled. Cluster thread only.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "cluster/config/tree_shape.h"
#include "cluster/member/internal.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "wire/errors.h"

enum { BACKOFF_MIN_MS = 50, BACKOFF_MAX_MS = 500, DIAL_TIMEOUT_MS = 500, UNUSED_MS = 1000 };

static struct link *find(struct cluster *cl, uint32_t node)
{
	struct link *l;

	LL_SEARCH_SCALAR(cl->links, l, node, node);
	return l;
}

struct link *link_of(struct cluster *cl, uint32_t node)
{
	struct link *l = find(cl, node);

	if (l || !node)
		return node ? l : NULL;
	l = find(cl, 0);
	if (!l) {
		l = calloc(1, sizeof(*l));
		if (!l)
			return NULL;
		LL_APPEND(cl->links, l);
	}
	*l = (struct link){ .next = l->next, .cl = cl, .node = node, .backoff_ms = BACKOFF_MIN_MS };
	return l;
}

struct rpc_conn *link_conn(struct cluster *cl, uint32_t node)
{
	struct link *l = node ? find(cl, node) : NULL;

	return l && l->up ? l->conn : NULL;
}

struct link *link_to_ask(struct cluster *cl)
{
	uint32_t leader = cluster_leader(cl);
	struct link *l = leader ? find(cl, leader) : NULL;

	for (const struct link *turn = cl->links; turn && !(l && l->up); turn = turn->next)
		l = cl->asked = cl->asked && cl->asked->next ? cl->asked->next : cl->links;
	return l && l->up ? l : NULL;
}

/* ---- dialling ---- */

static void link_up(void *ctx, struct rpc_conn *conn)
{
	struct link *l = ctx;

	(void)conn;
	l->up = true;
	l->cl->told_removed = false;
	l->backoff_ms = BACKOFF_MIN_MS;
	log_debug("cluster", "connected to node %u", l->node);
}

static void link_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct link *l = ctx;

	(void)conn;
	/* Its own configuration may be as old as the day it was removed; else it is the other one that we refuse. */
	if (err == -EKEYREVOKED && !config_node_was_removed(l->cl->config, l->node) && !l->cl->told_removed) {
		log_error("cluster", "node %u was removed from the cluster, so the other nodes refuse it: "
			  "to use this machine again, unmount CFS, stop cfsd, empty %s and run cfs up TOKEN", l->cl->id.id, l->cl->state_dir);
		l->cl->told_removed = true;
	}
	if (l->up)
		log_info("cluster", "connection to node %u lost: %s", l->node, wire_error_text(err));
	else
		log_debug("cluster", "node %u cannot be reached: %s", l->node, wire_error_text(err));
	if (l->up)
		lease_leader_doubt(&l->cl->lease_leader, l->node);
	pace_tick_soon(l->cl);
	l->conn = NULL;
	l->up = false;
	l->dial_ms = cluster_now_ms() + l->backoff_ms;
	l->backoff_ms = l->backoff_ms * 2 < BACKOFF_MAX_MS ? l->backoff_ms * 2 : BACKOFF_MAX_MS;
}

static const struct rpc_conn_events link_events = { .up = link_up, .down = link_down };

/* A node's own word first. Else a hint and the configuration take turns. */
static struct node_address choose_address(const struct link *l, const struct config_node *n, uint64_t now)
{
	const struct node_address *claim = address_claim_of(&l->cl->addresses.hints, l->node, now);
	const struct node_address *hint = address_hint_of(&l->cl->addresses.hints, l->node, now);

	if (claim)
		return *claim;
	return hint && !node_address_equal(hint, &l->address) ? *hint : node_address_of(n);
}

/* TCP takes ten seconds to notice that an address is gone. */
static void close_if_moved(struct link *l, uint64_t now)
{
	const struct node_address *claim = address_claim_of(&l->cl->addresses.hints, l->node, now);

	/* A proposal would fail with its call. */
	if (!l->conn || !claim || node_address_equal(claim, &l->address) || l->cl->proposals)
		return;
	l->up = false;
	rpc_conn_close(TAKE_PTR(l->conn));
}

static void dial(struct cluster *cl, struct link *l, uint64_t now)
{
	const struct config_node *n = config_node_by_id(cl->config, l->node);

	close_if_moved(l, now);
	if (!n || l->conn)
		return;
	if (now < l->dial_ms) {
		pace_tick_soon(cl);
		return;
	}
	l->address = choose_address(l, n, now);
	if (rpc_connect(cl->rpc, l->address.host, l->address.port, DIAL_TIMEOUT_MS, &link_events, l, &l->conn) < 0) {
		l->conn = NULL;
		l->dial_ms = now + BACKOFF_MAX_MS;
		return;
	}
	rpc_conn_expect(l->conn, l->node);
}

/* Ids are not used again: what is left of nodes that were removed must not pile up. */
static void forget_removed(struct cluster *cl)
{
	for (struct link *l = cl->links; l; l = l->next) {
		if (!config_node_was_removed(cl->config, l->node))
			continue;
		rpc_conn_close(l->conn);
		*l = (struct link){ .next = l->next, .cl = cl };
	}
}

static void keep_up(struct cluster *cl, uint32_t node, uint64_t now)
{
	struct link *l = node == cl->id.id ? NULL : link_of(cl, node);

	if (!l)
		return;
	l->wanted_ms = now;
	dial(cl, l, now);
}

static void close_unused(struct cluster *cl, uint64_t now)
{
	for (struct link *l = cl->links; l; l = l->next) {
		if (!l->conn || now < l->wanted_ms + UNUSED_MS)
			continue;
		l->up = false;
		rpc_conn_close(TAKE_PTR(l->conn));
	}
}

/*
 * Only a node that the leader is connected to gets a vote. NR are chosen already; returns the new
 * number. A node whose dial has failed is tried again, but takes nobody's place.
 */
static size_t keep_up_candidates(struct cluster *cl, bool witnesses, size_t nr, uint64_t now)
{
	const struct config *c = cl->config;

	for (size_t i = 0; i < c->nr_nodes && nr < LEASE_VOTERS_MAX; i++) {
		const struct config_node *n = &c->nodes[i];
		const struct link *l;

		if (n->voter || n->state != NODE_UP || (n->use == NODE_WITNESS) != witnesses)
			continue;
		keep_up(cl, n->id, now);
		l = find(cl, n->id);
		nr += l && l->backoff_ms == BACKOFF_MIN_MS;
	}
	return nr;
}

static void keep_up_voters(struct cluster *cl, uint64_t now)
{
	uint32_t servers[RAFT_CORE_SERVERS_MAX];
	size_t nr = raft_core_servers(cl->core, servers);

	for (size_t i = 0; i < nr; i++)
		keep_up(cl, servers[i], now);
	for (size_t i = 0; i < cl->config->nr_nodes; i++)
		if (cl->config->nodes[i].voter)
			keep_up(cl, cl->config->nodes[i].id, now);
	if (cl->lease_leader.leading)
		keep_up_candidates(cl, false, keep_up_candidates(cl, true, 0, now), now);
}

void links_tick(struct cluster *cl, uint64_t now)
{
	forget_removed(cl);
	if (cl->is_direct)
		keep_up_voters(cl, now);
	if (config_is_large(cl->config) && !cl->proposals)
		close_unused(cl, now);
}

void links_stop(struct cluster *cl)
{
	for (struct link *l = cl->links; l; l = l->next)
		l->up = false;
}

/* ---- accepted connections ---- */

static void accept_up(void *ctx, struct rpc_conn *conn)
{
	struct cluster *cl = ctx;
	struct link *l = rpc_conn_peer(conn)->role == RPC_ROLE_NODE ? find(cl, rpc_conn_peer(conn)->node_id) : NULL;

	/* That node is back, and its vote may be needed before the backoff has ended. */
	if (l)
		l->dial_ms = 0;
	/* Numbered in the order in which they came up; 0 is none. */
	rpc_conn_set_data(conn, (void *)(uintptr_t)++cl->next_seq);
}

static void accept_down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)err;
	overlay_child_down(&((struct cluster *)ctx)->overlay, rpc_conn_peer(conn)->node_id, conn);
}

const struct rpc_conn_events links_accept_events = { accept_up, accept_down };
