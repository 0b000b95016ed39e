/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/tree/uplink.h"

#include <sys/param.h>

#include "cluster/config/times.h"
#include "cluster/config/tree_shape.h"

enum {
	AVOID_MS = TIME_TREE_DOWN_MS + 2000, /* by then the configuration shows a dead parent */
	QUICK_TRIES = 4, /* the parent, and as many voters as may be dead */
	PAUSE_MAX_MS = 1000,
	QUICK_DIAL_MS = 120,
	DIAL_MS = 1000,
	STALL_DOUBLINGS_MAX = 4,
};

void uplink_release(struct uplink *u)
{
	config_set(&u->config, NULL);
}

void uplink_set_config(struct uplink *u, const struct config *c)
{
	const struct config_node *substitute = config_node_by_id(c, u->substitute);

	config_set(&u->config, c);
	u->nr_voters = 0;
	u->is_voter = false;
	for (size_t i = 0; i < c->nr_nodes && u->nr_voters < UPLINK_VOTERS_MAX; i++) {
		if (!c->nodes[i].voter)
			continue;
		u->voters[u->nr_voters++] = c->nodes[i].id;
		u->is_voter |= c->nodes[i].id == u->self;
	}
	if (!substitute || !substitute->voter)
		u->substitute = 0;
}

void uplink_set_shape(struct uplink *u, const struct config *c)
{
	if (c->version == u->shape_version)
		return;
	u->shape_version = c->version;
	u->is_top = tree_is_top(c, u->self);
	u->regular = u->is_top ? 0 : tree_parent_of(c, u->self);
}

/* What we know of the voters may be old, so after a few failures each of them gets its turn. */
static uint32_t next_voter(struct uplink *u, uint32_t leader)
{
	uint32_t good[UPLINK_VOTERS_MAX];
	size_t nr = 0, turn = u->self + u->turn++;

	for (size_t i = 0; i < u->nr_voters && u->nr_failures <= QUICK_TRIES; i++)
		if (u->voters[i] != leader &&
		    config_node_by_id(u->config, u->voters[i])->state == NODE_UP)
			good[nr++] = u->voters[i];
	if (nr)
		return good[turn % nr];
	return u->nr_voters ? u->voters[turn % u->nr_voters] : 0;
}

/* Without a quorum no parent makes progress, and the voters must not drown in handshakes. */
static uint64_t stall_ms(const struct uplink *u)
{
	return u->progress_ms +
	       ((uint64_t)TIME_CONTACT_MS << MIN(u->nr_stalls, STALL_DOUBLINGS_MAX));
}

static uint64_t timeout_ms(const struct uplink *u)
{
	return MIN(u->heard_ms + TIME_PARENT_SILENT_MS, stall_ms(u));
}

uint32_t uplink_dial_ms(const struct uplink *u)
{
	return u->nr_failures > QUICK_TRIES ? DIAL_MS : QUICK_DIAL_MS;
}

/* The orphans of a large failure spread their handshakes over this time. */
static uint32_t spread_ms(const struct uplink *u)
{
	if (u->nr_failures > QUICK_TRIES)
		return PAUSE_MAX_MS;
	return u->nr_failures == 1 ? 10 + (uint32_t)u->config->nr_nodes / 32 : 10;
}

void uplink_failed(struct uplink *u, uint64_t now_ms)
{
	u->nr_failures++;
	if (u->parent == u->regular) {
		u->avoided = u->parent;
		u->avoid_until_ms = now_ms + AVOID_MS;
	}
	u->parent = u->substitute = 0;
	u->pause_until_ms = now_ms + spread_ms(u) / 4 +
			    (u->self * 2654435761u >> 16) % spread_ms(u);
}

void uplink_progress(struct uplink *u, uint64_t now_ms)
{
	u->progress_ms = now_ms;
	u->nr_failures = u->nr_stalls = 0;
}

static uint32_t wanted(struct uplink *u, uint32_t forced, uint32_t leader, uint64_t now_ms)
{
	if (now_ms < u->pause_until_ms)
		return 0;
	if (forced || u->is_voter)
		return forced;
	if (u->regular && (u->regular != u->avoided || now_ms >= u->avoid_until_ms))
		return u->regular;
	if (!u->substitute)
		u->substitute = next_voter(u, leader);
	return u->substitute;
}

void uplink_choose(struct uplink *u, uint32_t forced, uint32_t leader, uint64_t now_ms)
{
	uint32_t parent;

	if (u->parent && now_ms >= timeout_ms(u)) {
		u->nr_stalls += now_ms >= stall_ms(u);
		uplink_failed(u, now_ms);
	}
	parent = wanted(u, forced, leader, now_ms);
	if (parent != u->parent)
		u->heard_ms = u->progress_ms = now_ms;
	u->parent = parent;
}

uint64_t uplink_due(const struct uplink *u, uint64_t now_ms)
{
	if (u->parent)
		return timeout_ms(u);
	return now_ms < u->pause_until_ms ? u->pause_until_ms : UINT64_MAX;
}
