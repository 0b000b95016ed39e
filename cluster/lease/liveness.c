/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/liveness.h"

#include <sys/param.h>

#include "cluster/config/config_pair.h"
#include "cluster/config/tree_shape.h"
#include "cluster/lease/lease_choice.h"
#include "common/by_id.h"

void liveness_note(struct lease_peer *p, const struct lease_event *ev)
{
	p->seen_ms = ev->now_ms;
	p->said_goodbye = ev->leaving;
	if (ev->type == LEASE_HEARTBEAT)
		p->tree_until_ms = 0;
}

static void expect_heartbeats(struct lease_leader *l, uint32_t node, bool expected)
{
	struct lease_peer *p = BY_ID_ADD(l->peers, l->nr_peers, node);

	if (p)
		p->needs_heartbeats = expected;
}

/* The nodes of tree_is_watched(), in one pass. */
static void find_senders(struct lease_leader *l, const struct config *c)
{
	for (size_t i = 0; i < c->nr_nodes; i++)
		expect_heartbeats(l, c->nodes[i].id,
				  c->nodes[i].voter || c->nodes[i].nr_copies ||
					  !config_is_large(c));
	for (size_t i = 0; i < c->nr_fs; i++)
		for (size_t k = 0; k < c->fs[i].nr_members; k++)
			expect_heartbeats(l, c->fs[i].members[k], true);
	for (size_t i = 0; i < c->nr_pairs; i++) {
		expect_heartbeats(l, c->pairs[i].primary, true);
		expect_heartbeats(l, c->pairs[i].standby, true);
	}
}

void liveness_update(struct lease_leader *l, const struct config *c, uint64_t now)
{
	find_senders(l, c);
	for (size_t i = 0; i < l->nr_peers; i++) {
		struct lease_peer *p = &l->peers[i];

		/* A node that gets a replica keeps its last deadline until its first heartbeat. */
		if (!p->needs_heartbeats) {
			p->tree_until_ms = MAX(p->seen_ms, l->since_ms) + TIME_TREE_DOWN_MS;
			p->unwatched_ms = now;
		} else if (liveness_of(l, p->id, now) == LIVENESS_DEAD) {
			p->seen_ms = 0; /* or it would seem alive again when it loses its replica */
		}
	}
}

enum liveness liveness_of(const struct lease_leader *l, uint32_t node, uint64_t now)
{
	const struct lease_peer *p = BY_ID_FIND(l->peers, l->nr_peers, node);

	if (!p)
		return LIVENESS_UNKNOWN;
	if (p->tree_until_ms ? p->said_goodbye : p->leaving)
		return LIVENESS_LEAVING;
	if (p->tree_until_ms ? now >= p->tree_until_ms : lease_over(l, node, now))
		return LIVENESS_DEAD;
	/* It was found dead, and the leader has become more patient since. */
	if (!p->tree_until_ms && p->heard && !p->seen_ms)
		return LIVENESS_DEAD;
	if (p->tree_until_ms ? p->seen_ms && now < p->seen_ms + TIME_TREE_DOWN_MS : p->heard)
		return LIVENESS_ALIVE;
	return LIVENESS_UNKNOWN;
}

bool liveness_is_in_doubt(const struct lease_leader *l, uint64_t now)
{
	for (const struct lease_peer *p = l->peers; p < l->peers + l->nr_peers; p++)
		if (p->tree_until_ms && now >= p->seen_ms + TIME_CONTACT_MS &&
		    liveness_of(l, p->id, now) == LIVENESS_ALIVE)
			return true;
	return false;
}
