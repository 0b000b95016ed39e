/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The leader's duties, as lease.h states the rules: grants in answer to heartbeats; on each tick whatever has to change,
 * as commands for the log. What was proposed is not proposed again until the configuration shows it or a while passed.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/config/config_job.h"
#include "cluster/config/config_rebuild.h"
#include "cluster/config/config_service.h"
#include "cluster/config/tree_shape.h"
#include "cluster/lease/balance.h"
#include "cluster/lease/lease_choice.h"
#include "cluster/lease/liveness.h"
#include "cluster/lease/placement.h"
#include "cluster/lease/shard_plan.h"
#include "common/by_id.h"
#include "common/bytes.h"

enum {
	RETRY_MS = 500,		/* a proposal that had no effect is made again */
	AHEAD_PAUSE_MS = 1000,	/* a deposed leader learns of that meanwhile, and an only voter replaces its log */
	SHARD_ABSENT_MS = 5000, /* A shard volume on a living node has opened by then, unless its disk has failed. */
	CALM_MS = 10000,	/* without a change of the configuration, before the lead is passed on */
};

void lease_leader_init(struct lease_leader *l, uint32_t self, const struct cluster_times *times)
{
	*l = (struct lease_leader){ .times = *times, .self = self };
}

void lease_leader_release(struct lease_leader *l)
{
	for (size_t i = 0; i < l->nr_peers; i++)
		free(l->peers[i].pos);
	free(l->peers);
	free(l->taking);
	free(l->grants);
	free(l->floors);
}

void lease_actions_release(struct lease_actions *a)
{
	for (size_t i = 0; i < a->nr_proposals; i++)
		wire_writer_release(&a->proposals[i]);
	a->nr_proposals = 0;
}

static struct lease_peer *peer_find(const struct lease_leader *l, uint32_t id)
{
	return BY_ID_FIND(l->peers, l->nr_peers, id);
}

/* NULL without memory, here and below: what cannot be noted is neither granted nor proposed. */
static struct lease_peer *peer_get(struct lease_leader *l, uint32_t id)
{
	return BY_ID_ADD(l->peers, l->nr_peers, id);
}

static struct lease_taking *taking_get(struct lease_leader *l, uint32_t fs)
{
	return BY_ID_ADD(l->taking, l->nr_taking, fs);
}

/* A full list is continued at the next tick. */
static bool propose(struct lease_actions *out, enum config_cmd type, const void *cmd)
{
	struct wire_writer *w;

	if (out->nr_proposals == LEASE_PROPOSALS_MAX)
		return false;
	w = &out->proposals[out->nr_proposals];
	wire_writer_init(w);
	if (config_cmd_encode(w, type, cmd) < 0) {
		wire_writer_release(w);
		return false;
	}
	out->nr_proposals++;
	return true;
}

/* ---- heartbeats ---- */

static void note_positions(struct lease_peer *p, const struct lease_position *pos, size_t nr)
{
	if (nr > p->nr_pos) {
		free(p->pos);
		p->pos = calloc(nr, sizeof(*pos));
	}
	p->nr_pos = p->pos ? nr : 0;
	if (p->nr_pos)
		memcpy(p->pos, pos, nr * sizeof(*pos));
	BY_ID_SORT(p->pos, p->nr_pos);
}

static void note_history(struct lease_leader *l, const struct config *c, struct lease_peer *p)
{
	bool unconfirmed = false;

	for (const struct lease_position *pos = p->pos; pos < p->pos + p->nr_pos; pos++) {
		const struct config_fs *fs = config_fs_by_id(c, pos->fs);
		struct lease_taking *t = fs ? taking_get(l, fs->id) : NULL;

		unconfirmed |= pos->unconfirmed;
		/* What was committed at a later epoch did not wait for the in-sync set of ours. */
		if (!t || pos->at > fs->epoch || pos->committed.epoch > fs->epoch)
			continue;
		if (config_fs_is_member(fs, p->id) && logpos_is_before(t->floor, pos->committed))
			t->floor = pos->committed;
	}
	if (!unconfirmed)
		p->unconfirmed_ms = 0;
	else if (!p->unconfirmed_ms)
		p->unconfirmed_ms = p->heard_ms;
}

void lease_leader_doubt(struct lease_leader *l, uint32_t node)
{
	struct lease_peer *p = peer_find(l, node);

	for (size_t i = 0; p && i < p->nr_pos; i++)
		p->pos[i].unconfirmed = true;
}

/* A leader has every committed entry, so no node can know more unless the voters lost some. */
static void note_ahead(struct lease_leader *l, const struct lease_event *ev, const struct config *c)
{
	bool is_ahead = ev->config_version > MAX(c->version, ev->log_index);

	/* A follower can apply an entry before the leader does. */
	if (!ev->config_version || (!is_ahead && ev->config_version > c->version))
		return;
	for (const struct lease_position *pos = ev->pos; pos < ev->pos + ev->nr_pos; pos++) {
		const struct config_fs *fs = config_fs_by_id(c, pos->fs);
		struct lease_taking *t = fs ? taking_get(l, fs->id) : NULL;
		uint64_t epoch = MAX(pos->at, pos->epoch);

		if (!fs && !config_fs_was_destroyed(c, pos->fs)) {
			l->ahead.fs = pos->fs;
			is_ahead = true;
		} else if (t && epoch > MAX(fs->epoch, t->lost_epoch)) {
			t->lost_epoch = epoch;
			is_ahead = true;
		}
	}
	if (!is_ahead)
		return;
	if (!l->ahead.node) {
		l->ahead.node = ev->node;
		l->ahead.until_ms = ev->now_ms + AHEAD_PAUSE_MS;
	}
	l->ahead.version = MAX(l->ahead.version, ev->config_version);
}

/* The node takes no configuration before its version is higher than the one that it has. */
static void overtake(struct lease_leader *l, const struct config *c, uint64_t now, struct lease_actions *out)
{
	if (now < l->ahead.until_ms || l->ahead.fs)
		return;
	if (c->version > l->ahead.version) {
		l->ahead = (struct lease_ahead){ 0 };
		return;
	}
	for (uint64_t version = c->version; version <= l->ahead.version; version++)
		if (!propose(out, CMD_catch_up, &(struct cmd_catch_up){ l->self }))
			break;
}

static void tell_floors(struct lease_leader *l, const struct config *c, const struct lease_peer *p,
			struct lease_actions *out)
{
	if (p->nr_pos > l->max_floors) {
		free(l->floors);
		l->floors = calloc(p->nr_pos, sizeof(*l->floors));
		l->max_floors = l->floors ? p->nr_pos : 0;
	}
	for (size_t i = 0; l->floors && i < p->nr_pos; i++) {
		const struct config_fs *fs = config_fs_by_id(c, p->pos[i].fs);
		struct lease_view v = { l, c, fs, p->heard_ms };

		if (fs && lease_is_below_floor(&v, p->id))
			l->floors[out->nr_floors++] =
				(struct lease_floor){ fs->id, fs->epoch, lease_floor_of(&v, p->id) };
	}
	out->floors = l->floors;
}

static void grant(struct lease_leader *l, const struct config *c, uint32_t node, uint64_t now,
		  struct lease_actions *out)
{
	if (c->nr_fs > l->max_grants) {
		free(l->grants);
		l->grants = calloc(c->nr_fs, sizeof(*l->grants));
		l->max_grants = l->grants ? c->nr_fs : 0;
	}
	for (size_t i = 0; l->grants && i < c->nr_fs; i++) {
		const struct config_fs *fs = &c->fs[i];
		struct lease_taking *t = fs->server == node ? taking_get(l, fs->id) : NULL;

		if (!t || t->epoch == fs->epoch || fs->epoch <= t->lost_epoch ||
		    !lease_may_serve(&(struct lease_view){ l, c, fs, now }))
			continue;
		l->grants[out->nr_grants++] = (struct lease_grant){ fs->id, fs->epoch };
		t->granted_ms = now;
	}
	out->grants = l->grants;
}

/* Also to a node that has said goodbye: its jobs outlive a restart of cfsd. */
static void grant_jobs(const struct config *c, struct lease_peer *p, struct lease_actions *out)
{
	const struct config_node *n = config_node_by_id(c, p->id);

	if (!c->last_job_id || p->evicted_epoch == config_job_epoch(n) || site_quorum_bars(c, n->id))
		return;
	p->job_granted_ms = p->heard_ms;
	out->job_epoch = config_job_epoch(n);
}

static uint32_t heartbeat_period_ms(const struct lease_leader *l, const struct lease_event *ev, const struct config *c)
{
	for (size_t i = 0; ev->config_version == c->version && i < c->nr_fs; i++)
		if (c->fs[i].server == ev->node)
			return l->times.server_heartbeat_ms;
	return l->times.heartbeat_ms;
}

/*
 * A restart, a node that was dead and our own standstill say nothing about the links that replicas use. A quick restart shows
 * only in its new connection.
 */
static void note_delay(struct lease_leader *l, const struct lease_event *ev, const struct config *c, struct lease_peer *p)
{
	if (p->nr_pos && !p->exited_ms && p->heard_ms > l->since_ms && p->heard_ms >= ev->connected_ms &&
	    lease_leader_alive(l, p->id, ev->now_ms) && ev->now_ms > p->due_ms)
		patience_note(&l->patience, ev->now_ms - p->due_ms, ev->now_ms);
	p->due_ms = ev->now_ms + heartbeat_period_ms(l, ev, c);
}

static void heartbeat(struct lease_leader *l, const struct lease_event *ev, const struct config *c,
		      struct lease_actions *out)
{
	struct lease_peer *p = config_node_by_id(c, ev->node) ? peer_get(l, ev->node) : NULL;

	if (!p)
		return;
	liveness_note(p, ev);
	if (ev->type == LEASE_REPORT)
		return;
	note_delay(l, ev, c, p);
	out->patience_ms = patience_ms(&l->patience, ev->now_ms);
	p->heard = true;
	p->leaving = ev->leaving;
	p->heard_ms = ev->now_ms;
	p->exited_ms = 0;
	p->tells_history = ev->tells_history;
	note_positions(p, ev->pos, ev->nr_pos);
	note_history(l, c, p);
	if (!ev->sure || ev->now_ms < l->no_grant_until_ms)
		return;
	grant_jobs(c, p, out);
	if (p->leaving)
		return;
	note_ahead(l, ev, c);
	if (l->ahead.node)
		return;
	tell_floors(l, c, p, out);
	grant(l, c, ev->node, ev->now_ms, out);
}

/* ---- taking over ---- */

/* A predecessor may still have granted a lease just after we began to lead. */
static void note_exit(struct lease_leader *l, const struct lease_event *ev, const struct config *c)
{
	struct lease_peer *p = config_node_by_id(c, ev->node) ? peer_get(l, ev->node) : NULL;

	if (p && !p->exited_ms && ev->asked_ms > MAX(p->heard_ms, l->since_ms + l->times.margin_ms))
		p->exited_ms = ev->now_ms;
}

static void take_over(struct lease_leader *l, const struct config *c, const struct config_fs *fs, uint64_t now, struct lease_actions *out)
{
	struct lease_taking *t = taking_get(l, fs->id);
	struct cmd_fs_change cmd = { .fs = fs->id, .expected = fs->epoch, .server = fs->server };

	if (!t || t->epoch == fs->epoch)
		return;
	/* Up to an epoch that was lost, nothing changes but the epoch. */
	for (size_t i = 0; i < fs->nr_in_sync; i++)
		cmd.in_sync.v[cmd.in_sync.n++] = fs->in_sync[i];
	if (fs->epoch > t->lost_epoch && !lease_choose(&(struct lease_view){ l, c, fs, now }, &cmd))
		return;
	if (propose(out, CMD_fs_change, &cmd))
		t->epoch = fs->epoch;
}

static void forget_departed(struct lease_leader *l, const struct config *c, const struct config_fs *fs, uint64_t now, struct lease_actions *out)
{
	struct lease_taking *t = fs->nr_departed ? taking_get(l, fs->id) : NULL;

	if (!t || (t->forget_epoch == fs->epoch && now < t->forget_ms + RETRY_MS) ||
	    !lease_have_all_synced(&(struct lease_view){ l, c, fs, now }))
		return;
	if (propose(out, CMD_fs_forget_departed, &(struct cmd_fs_forget_departed){ fs->id, fs->epoch })) {
		t->forget_epoch = fs->epoch;
		t->forget_ms = now;
	}
}

static void evict_jobs(struct lease_leader *l, const struct config_node *n, uint64_t now, struct lease_actions *out)
{
	const struct cmd_jobs_evict cmd = { n->id, config_job_epoch(n) };
	struct lease_peer *p = peer_get(l, n->id);

	if (!p || now < MAX(p->job_granted_ms, l->since_ms) + TIME_JOB_LEASE_MS + TIME_JOB_MARGIN_MS)
		return;
	/* Once proposed it must take effect, or the node would never get a lease again. */
	if (p->evicted_epoch == cmd.expected ? now < p->evict_proposed_ms + RETRY_MS : !n->nr_copies)
		return;
	if (propose(out, CMD_jobs_evict, &cmd)) {
		p->evicted_epoch = cmd.expected;
		p->evict_proposed_ms = now;
	}
}

/* ---- members ---- */

static bool is_up(const struct lease_leader *l, const struct config_node *n, uint64_t now)
{
	return n->state == NODE_UP && liveness_of(l, n->id, now) == LIVENESS_ALIVE;
}

struct moment {
	const struct lease_leader *l;
	uint64_t now;
	uint32_t rebuild_after_s;
	const struct usages *usages;
};

static bool looks_up(const void *ctx, const struct config_node *n)
{
	const struct moment *m = ctx;

	return is_up(m->l, n, m->now);
}

static bool looks_whole(const void *ctx, const struct config_fs *fs, uint32_t node)
{
	const struct moment *m = ctx;
	const struct lease_position *pos = lease_said(m->l, node, fs->id);

	return lease_leader_alive(m->l, node, m->now) && pos && pos->copy == LEASE_COPY_WHOLE;
}

/* A new leader counts from the start, so a change of leader can only delay a rebuild. */
static bool looks_lost(const void *ctx, uint32_t node)
{
	const struct moment *m = ctx;
	const struct lease_peer *p = peer_find(m->l, node);

	if (!p || !p->down_since_ms || lease_leader_alive(m->l, node, m->now))
		return false;
	return m->now >= p->down_since_ms + (uint64_t)m->rebuild_after_s * 1000;
}

/* A report from an earlier epoch may predate the resync that has found the damage. */
static bool looks_damaged(const void *ctx, const struct config_fs *fs)
{
	const struct moment *m = ctx;

	for (size_t i = 0; i < fs->nr_in_sync; i++) {
		uint32_t node = fs->in_sync[i];
		const struct lease_position *pos = lease_said(m->l, node, fs->id);

		if (!lease_leader_alive(m->l, node, m->now) || !peer_find(m->l, node)->tells_history)
			continue;
		if (!pos || pos->damaged || pos->at != fs->epoch)
			return true;
	}
	return false;
}

/* A node of an older version checks nothing, and never says so. */
static bool looks_checked(const void *ctx, const struct config_fs *fs, uint32_t node)
{
	const struct moment *m = ctx;
	const struct lease_position *pos = lease_said(m->l, node, fs->id);

	return pos && !pos->checking && (pos->at == fs->epoch || !peer_find(m->l, node)->tells_history);
}

static bool looks_empty(const void *ctx, const struct config_fs *fs, uint32_t node)
{
	const struct lease_position *pos = lease_said(((const struct moment *)ctx)->l, node, fs->id);

	return pos && pos->copy == LEASE_COPY_NONE;
}

static int64_t room_for(const void *ctx, const struct config_fs *fs, const struct config_node *n, unsigned nr)
{
	const struct usages *all = ((const struct moment *)ctx)->usages;
	const struct wire_usage *u = usages_find(all, fs->id, fs->server);
	const enum disk_class disk_class = config_node_has_class(n, config_fs_class(fs)) ? config_fs_class(fs) : CLASS_ANY;

	if (!u)
		return -1;
	return usages_has_room(all, n, disk_class, u->bytes * nr) ? (int64_t)usages_free(all, n, disk_class) : 0;
}

static bool propose_step(const struct config_fs *fs, struct placement_step step, struct lease_actions *out)
{
	switch (step.what) {
	case PLACEMENT_ADD:
		return propose(out, CMD_fs_add_member, &(struct cmd_fs_add_member){ fs->id, step.node });
	case PLACEMENT_SERVE:
		return propose(out, CMD_fs_want, &(struct cmd_fs_want){ fs->id, fs->epoch, step.node });
	case PLACEMENT_DROP:
		return propose(out, CMD_fs_drop_member, &(struct cmd_fs_drop_member){ fs->id, fs->epoch, step.node });
	case PLACEMENT_STAY:
		break;
	}
	return false;
}

static void keep_members(struct lease_leader *l, struct placement *p, const struct config_fs *fs, uint64_t now, struct lease_actions *out)
{
	struct lease_taking *t = taking_get(l, fs->id);

	if (!t || (t->nr_members == fs->nr_members && now < t->members_ms + RETRY_MS))
		return;
	if (propose_step(fs, placement_next(p, fs), out)) {
		t->members_ms = now;
		t->nr_members = fs->nr_members;
	}
}

/* ---- stripe sets ---- */

/* Since when the volume has had no whole replica; 0: it has one. */
static uint64_t note_absence(struct lease_leader *l, const struct moment *m, const struct config_fs *fs)
{
	struct lease_taking *t = taking_get(l, fs->id);
	bool is_whole = false;

	for (size_t i = 0; i < fs->nr_in_sync; i++)
		is_whole |= looks_whole(m, fs, fs->in_sync[i]);
	if (t && (is_whole || !t->absent_ms))
		t->absent_ms = is_whole ? 0 : m->now;
	return t ? t->absent_ms : 0;
}

/* True: the volume is to be replaced. One that a living node cannot serve counts as lacking until then. */
static bool watch_shard(struct lease_leader *l, const struct config *c, const struct moment *m, const struct config_fs *fs,
			struct lease_actions *out)
{
	const struct lease_position *pos = lease_said(l, fs->server, fs->id);
	const uint64_t since_ms = note_absence(l, m, fs);
	const bool is_alive = lease_leader_alive(l, fs->server, m->now);

	if (!since_ms || m->now < since_ms + (is_alive ? SHARD_ABSENT_MS : 0))
		return false;
	if (is_alive && pos && pos->copy >= LEASE_COPY_NONE && config_shard_stock(fs) != SHARDS_LACKING)
		propose(out, CMD_shard_set_lacking, &(struct cmd_shard_set_lacking){ fs->id, fs->epoch, SHARDS_LACKING });
	if (is_alive ? pos && pos->given_up : !config_node_stores(c, fs->server))
		return true;
	/* One that has only lost power is recovering. */
	if (m->rebuild_after_s == CONFIG_REBUILD_NEVER || (is_alive && pos && pos->copy == LEASE_COPY_SURVIVED))
		return false;
	return is_alive ? m->now >= since_ms + (uint64_t)m->rebuild_after_s * 1000 : looks_lost(m, fs->server);
}

/* Reads and the rebuild wait for a former volume that may have a shard, unless an administrator has given up its disk. */
static void watch_former(struct lease_leader *l, const struct config *c, const struct moment *m, const struct config_fs *fs,
			 struct lease_actions *out)
{
	const struct lease_position *pos = lease_said(l, fs->server, fs->id);

	if (watch_shard(l, c, m, fs, out) && lease_leader_alive(l, fs->server, m->now) && pos && pos->given_up && config_shard_is_spare(c, fs))
		propose(out, CMD_fs_destroy, &(struct cmd_fs_destroy){ fs->id });
}

static void keep_slots(struct lease_leader *l, struct placement *p, const struct moment *m, struct lease_actions *out)
{
	struct cmd_shard_make cmd;

	if (m->now < l->stripes_ms + 2 * RETRY_MS)
		return;
	l->stripes_ms = m->now;
	for (struct stripe s = { 0 }; config_stripe_next(p->c, &s);) {
		bool has_proposed = false;

		for (unsigned i = 0; i < s.nr_volumes; i++)
			if (s.volumes[i] != s.slots[s.volumes[i]->slot])
				watch_former(l, p->c, m, s.volumes[i], out);
		for (uint8_t slot = 0; slot < s.width; slot++)
			if ((!s.slots[slot] || watch_shard(l, p->c, m, s.slots[slot], out)) && !has_proposed &&
			    shard_plan_replacement(p, &s, slot, &cmd))
				has_proposed = propose(out, CMD_shard_make, &cmd);
	}
}

/* ---- states and voters ---- */

/* The state that follows for a node that is alive, leaving or dead; its own when there is nothing to do. */
static enum node_state next_state(enum node_state s, bool alive, bool gone)
{
	if (alive)
		switch (s) {
		case NODE_NEVERUP:
		case NODE_DOWN:
			return NODE_COMINGUP;
		case NODE_COMINGUP:
		case NODE_SHUTDOWN:
			return NODE_UP;
		case NODE_GOINGDOWN:
			return NODE_KCLEANUP;
		default:
			break;
		}
	if (s == NODE_KCLEANUP)
		return NODE_UCLEANUP;
	if (s == NODE_UCLEANUP)
		return NODE_DOWN;
	if (gone && (s == NODE_COMINGUP || s == NODE_UP || s == NODE_SHUTDOWN || s == NODE_GOINGDOWN))
		return NODE_KCLEANUP;
	return s;
}

/* With a BATCH, the change goes there: thousands of nodes may come or go at once. */
static void watch_state(struct lease_leader *l, const struct config_node *n, uint64_t now, struct wire_writer *batch,
			struct lease_actions *out)
{
	enum liveness liveness = liveness_of(l, n->id, now);
	bool alive = liveness == LIVENESS_ALIVE, leaving = liveness == LIVENESS_LEAVING;
	bool over = leaving || liveness == LIVENESS_DEAD;
	struct lease_peer *p = peer_get(l, n->id);
	enum node_state next;
	struct cmd_node_set_state cmd = { .node = n->id };

	if (!p)
		return;
	if (!over)
		p->down_since_ms = 0;
	else if (!p->down_since_ms)
		p->down_since_ms = now;
	next = leaving && n->state == NODE_UP ? NODE_GOINGDOWN : next_state(n->state, alive, over);
	if (next == n->state || (next == p->proposed && now < p->proposed_ms + RETRY_MS))
		return;
	cmd.state = (uint8_t)next;
	if (batch ? !wire_put_u32(batch, &cmd.node) && !wire_put_u8(batch, &cmd.state) : propose(out, CMD_node_set_state, &cmd)) {
		p->proposed = next;
		p->proposed_ms = now;
	}
}

static bool votes(const struct lease_event *ev, uint32_t id)
{
	for (size_t i = 0; i < ev->nr_voters; i++)
		if (ev->voters[i] == id)
			return true;
	return false;
}

/* The configuration says who votes, for those who look for the quorum; the consensus membership decides. */
static void mirror_voter(struct lease_leader *l, const struct config_node *n, const struct lease_event *ev,
			 struct lease_actions *out)
{
	struct lease_peer *p = peer_get(l, n->id);
	struct cmd_node_set_voter cmd = { .node = n->id, .voter = votes(ev, n->id) };

	if (!p || n->voter == cmd.voter || (p->voter_proposed_ms && ev->now_ms < p->voter_proposed_ms + RETRY_MS))
		return;
	if (propose(out, CMD_node_set_voter, &cmd))
		p->voter_proposed_ms = ev->now_ms;
}

/* What the node said last; of one that is away the last known stays. One without copies says nothing, and may be tried again. */
static void mirror_disk(struct lease_leader *l, const struct config_node *n, bool has_copies, uint64_t now, struct lease_actions *out)
{
	struct lease_peer *p = peer_get(l, n->id);
	struct cmd_node_set_disk_full cmd = { .node = n->id };

	if (!p || !(p->heard || p->seen_ms) || (has_copies && !p->nr_pos))
		return;
	for (size_t i = 0; p->needs_heartbeats && i < p->nr_pos; i++)
		cmd.full |= p->pos[i].full;
	if (n->disk_full == cmd.full || (p->full_proposed_ms && now < p->full_proposed_ms + RETRY_MS))
		return;
	if (propose(out, CMD_node_set_disk_full, &cmd))
		p->full_proposed_ms = now;
}

/* Odd, and small: two nodes with two votes would stand still with either, so two nodes have one voter. */
static size_t voters_wanted(size_t nr_known)
{
	return nr_known < 3 ? 1 : nr_known < 5 ? 3 : nr_known < 7 ? 5 : LEASE_VOTERS_MAX;
}

static bool is_long_dead(const struct lease_leader *l, uint32_t id, uint64_t now)
{
	const struct lease_peer *p = peer_find(l, id);

	return id != l->self && p && p->down_since_ms && now >= p->down_since_ms + TIME_REPLACE_VOTER_MS;
}

/* Some files are here alone: with the vote elsewhere, both nodes would be needed for them. */
static bool holds_the_last_copy(const struct lease_leader *l, const struct config *c)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].nr_in_sync == 1 && c->fs[i].in_sync[0] == l->self)
			return true;
	return false;
}

static bool is_leaving(const struct lease_leader *l, uint32_t id)
{
	const struct lease_peer *p = peer_find(l, id);

	return p && p->leaving;
}

/*
 * Of an even number of votes one goes: of a dead node, or else of the leader that is ending, or else of any but the
 * leader. So of two voters the one that leads stays: by this the one that took over ends what its predecessor began.
 */
static void make_odd(const struct lease_leader *l, uint64_t now, struct lease_actions *out)
{
	size_t victim = out->nr_voters;
	int least = 3;

	if (out->nr_voters % 2)
		return;
	for (size_t i = 0; i < out->nr_voters; i++) {
		uint32_t id = out->voters[i];
		int worth = id == l->self ? (is_leaving(l, id) ? 1 : 3) : lease_leader_alive(l, id, now) ? 2 : 0;

		if (worth < least) {
			least = worth;
			victim = i;
		}
	}
	for (size_t i = victim + 1; i < out->nr_voters; i++)
		out->voters[i - 1] = out->voters[i];
	out->nr_voters -= victim < out->nr_voters;
}

/* This voter makes place for another node that is up. */
static bool is_replaced(const struct lease_leader *l, const struct lease_event *ev, const struct config *c, uint32_t id)
{
	/* Without its vote nobody could go on; of several voters the others do. */
	if (id == l->self && is_leaving(l, id))
		return ev->nr_voters == 1 && !holds_the_last_copy(l, c);
	return !config_node_by_id(c, id) || is_long_dead(l, id, ev->now_ms);
}

/*
 * A node behind a firewall sends heartbeats, but the log cannot be sent to it. Voters are added one
 * at a time, so it would hold up all that come after it.
 */
static bool could_vote(const struct lease_leader *l, const struct lease_event *ev,
		       const struct config_node *n)
{
	return is_up(l, n, ev->now_ms) && (!ev->reaches || ev->reaches(ev->ctx, n->id));
}

/* Adds to the NR of SPARE those that could vote and do not: the WITNESSES, which are there for that, or the others. */
static size_t list_spare(const struct lease_leader *l, const struct lease_event *ev, const struct config *c, bool witnesses,
			 uint32_t spare[LEASE_VOTERS_MAX], size_t nr)
{
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes && nr < LEASE_VOTERS_MAX; n++)
		if ((n->use == NODE_WITNESS) == witnesses && !votes(ev, n->id) && could_vote(l, ev, n))
			spare[nr++] = n->id;
	return nr;
}

static void choose_voters(const struct lease_leader *l, const struct lease_event *ev, const struct config *c,
			  struct lease_actions *out)
{
	uint32_t spare[LEASE_VOTERS_MAX];
	size_t nr_spare, used = 0, known = 0, gone = 0, wanted;

	for (size_t i = 0; i < c->nr_nodes; i++)
		known += c->nodes[i].state != NODE_NEVERUP;
	nr_spare = list_spare(l, ev, c, true, spare, 0);
	nr_spare = list_spare(l, ev, c, false, spare, nr_spare);
	wanted = voters_wanted(known);
	for (size_t i = 0; i < ev->nr_voters && out->nr_voters < LEASE_VOTERS_MAX; i++) {
		uint32_t id = ev->voters[i];

		if (used < nr_spare && is_replaced(l, ev, c, id))
			id = spare[used++];
		if (!config_node_by_id(c, id))
			gone++;
		else
			out->voters[out->nr_voters++] = id;
	}
	/* In pairs, so that the number stays odd. */
	while (out->nr_voters + 2 <= wanted && out->nr_voters % 2 && nr_spare - used >= 2) {
		out->voters[out->nr_voters++] = spare[used++];
		out->voters[out->nr_voters++] = spare[used++];
	}
	if (out->nr_voters % 2 == 0 && out->nr_voters < wanted && used < nr_spare)
		out->voters[out->nr_voters++] = spare[used++];
	/* First the removed: one that lives goes only when all that count can still be asked. */
	if (!gone)
		make_odd(l, ev->now_ms, out);
}

static bool serves_or_directs(const struct config *c, uint32_t node)
{
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].server == node && !c->fs[i].is_data)
			return true;
	for (size_t i = 0; i < c->nr_vips; i++)
		if (c->vips[i].director == node)
			return true;
	return false;
}

/* If the leader dies, a failover waits for an election. So a voter should lead that has nothing to fail over. */
static void choose_successor(struct lease_leader *l, const struct lease_event *ev, const struct config *c, struct lease_actions *out)
{
	uint32_t idle = 0;

	if (c->version != l->version) {
		l->version = c->version;
		l->calm_since_ms = ev->now_ms;
	}
	if (c->level < LEASE_SHORT_LEVEL || ev->nr_voters < 3 || ev->now_ms < l->calm_since_ms + CALM_MS)
		return;
	l->calm_since_ms = ev->now_ms;
	for (size_t i = 0; i < ev->nr_voters; i++) {
		const struct config_node *n = config_node_by_id(c, ev->voters[i]);

		if (!n || !could_vote(l, ev, n))
			return;
		if (n->use != NODE_DRAINED && !serves_or_directs(c, n->id))
			idle = n->id;
	}
	/* A new leader would begin to count that node's silence anew, and be too late for a job's standby. */
	if (serves_or_directs(c, l->self) && !liveness_is_in_doubt(l, ev->now_ms))
		out->successor = idle;
}

static void tick(struct lease_leader *l, const struct lease_event *ev, const struct config *c, struct lease_actions *out)
{
	struct moment m = { l, ev->now_ms, config_rebuild_after_s(c), ev->usages };
	PLACEMENT_SCOPE(p);
	bool known = placement_init(&p, c, looks_up, looks_whole, &m) == 0;
	struct wire_writer states;

	wire_writer_init(&states);
	liveness_update(l, c, ev->now_ms);
	p.is_lost = m.rebuild_after_s == CONFIG_REBUILD_NEVER ? NULL : looks_lost;
	p.may_be_damaged = c->level < PLACEMENT_CHECK_LEVEL ? looks_damaged : NULL;
	p.is_checked = looks_checked;
	p.is_empty = looks_empty;
	p.room = ev->usages ? room_for : NULL;
	/* A tick has room for few proposals, and users wait for these. */
	for (size_t i = 0; i < c->nr_fs; i++)
		take_over(l, c, &c->fs[i], ev->now_ms, out);
	for (size_t i = 0; c->last_job_id && i < c->nr_nodes; i++)
		evict_jobs(l, &c->nodes[i], ev->now_ms, out);
	for (size_t i = 0; i < c->nr_fs; i++)
		forget_departed(l, c, &c->fs[i], ev->now_ms, out);
	for (size_t i = 0; known && i < c->nr_fs && out->nr_proposals < LEASE_PROPOSALS_MAX; i++)
		keep_members(l, &p, &c->fs[i], ev->now_ms, out);
	if (known)
		keep_slots(l, &p, &m, out);
	for (size_t i = 0; i < c->nr_nodes; i++) {
		watch_state(l, &c->nodes[i], ev->now_ms, config_is_large(c) ? &states : NULL, out);
		mirror_voter(l, &c->nodes[i], ev, out);
		mirror_disk(l, &c->nodes[i], !known || p.nodes[i].copies, ev->now_ms, out);
	}
	if (states.len)
		propose(out, CMD_nodes_set_state, &(struct cmd_nodes_set_state){ wire_blob_of(&states) });
	wire_writer_release(&states);
	choose_voters(l, ev, c, out);
	choose_successor(l, ev, c, out);
}

static void lead(struct lease_leader *l, const struct lease_event *ev)
{
	struct lease_leader fresh = { .times = l->times, .self = l->self };
	struct lease_peer *predecessor;

	lease_leader_release(l);
	*l = fresh;
	l->leading = true;
	l->since_ms = l->last_ms = ev->now_ms;
	l->patience = (struct patience){ ev->patience_ms, ev->now_ms };
	/* Nobody has led since it exited, so a new daemon on that node has no lease. */
	predecessor = ev->node ? peer_get(l, ev->node) : NULL;
	if (predecessor)
		predecessor->exited_ms = ev->exited_ms;
}

void lease_leader_step(struct lease_leader *l, const struct lease_event *ev, const struct config *c,
		       struct lease_actions *out)
{
	out->grants = NULL;
	out->floors = NULL;
	out->job_epoch = out->patience_ms = out->successor = 0;
	out->nr_grants = out->nr_floors = out->nr_proposals = out->nr_voters = 0;
	if (ev->type == LEASE_LEAD) {
		lead(l, ev);
		return;
	}
	if (ev->type == LEASE_FOLLOW)
		l->leading = false;
	if (!l->leading)
		return;
	/*
	 * We stood still (stopped, starved): heartbeats may wait unread, so nobody is dead; and another may lead by
	 * now while old answers still make the consensus core believe in us.
	 */
	if (ev->now_ms > l->last_ms + l->times.lease_ms / 3) {
		l->since_ms = ev->now_ms;
		l->no_grant_until_ms = ev->now_ms + l->times.raft_election_ms;
	}
	l->last_ms = ev->now_ms;
	if (ev->type == LEASE_HEARTBEAT || ev->type == LEASE_REPORT)
		heartbeat(l, ev, c, out);
	else if (ev->type == LEASE_EXITED)
		note_exit(l, ev, c);
	else if (l->ahead.node)
		overtake(l, c, ev->now_ms, out);
	else
		tick(l, ev, c, out);
}
