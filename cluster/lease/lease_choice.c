/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compares the copies of a filesystem by what their nodes have reported (lease_choice.h). */
#include "cluster/lease/lease_choice.h"

#include <sys/param.h>

#include "common/by_id.h"

/* A living member that is not in sync has this long to report: it may fail to open its copy. */
enum { REPORT_WAIT_MS = 2000 };
/* After this time a member has applied the last records of a server that has exited, and its
 * heartbeats say so. */
enum { SETTLE_MS = 40 };

/* ---- nodes ---- */

static const struct lease_peer *peer_find(const struct lease_leader *l, uint32_t id)
{
	return BY_ID_FIND(l->peers, l->nr_peers, id);
}

static bool has_waited(const struct lease_leader *l, uint64_t last_ms, uint32_t lease_ms,
		       uint64_t now)
{
	return now >= MAX(last_ms, l->since_ms) +
			      MAX(lease_ms + l->times.margin_ms, patience_ms(&l->patience, now));
}

/* Grants up to LAST_MS have ended, and so have those of the leader before us. */
static bool has_ended(const struct lease_leader *l, uint64_t last_ms, uint64_t now)
{
	return has_waited(l, last_ms, l->times.lease_ms, now);
}

bool lease_over(const struct lease_leader *l, uint32_t node, uint64_t now)
{
	const struct lease_peer *p = peer_find(l, node);

	return (p && p->leaving) || has_ended(l, p ? p->heard_ms : 0, now);
}

bool lease_leader_alive(const struct lease_leader *l, uint32_t node, uint64_t now_ms)
{
	const struct lease_peer *p = peer_find(l, node);

	return p && p->heard && !p->leaving && !lease_over(l, node, now_ms);
}

bool lease_leader_saw_exit(const struct lease_leader *l, uint32_t node, uint64_t now_ms)
{
	const struct lease_peer *p = peer_find(l, node);

	return p && p->exited_ms && !lease_over(l, node, now_ms);
}

static bool is_given_up(const struct lease_view *v, uint32_t node)
{
	const struct config_node *n = config_node_by_id(v->c, node);

	return n && n->use == NODE_GIVEN_UP && lease_over(v->l, node, v->now);
}

/*
 * Each member that lives has reported since the server's last records. One that is chosen by an old
 * report may have a shorter log than another, which would then need a resync; and one that has not
 * reported at all would leave the in-sync set.
 */
static bool have_members_reported(const struct lease_view *v, uint64_t ended_ms)
{
	for (size_t i = 0; i < v->fs->nr_in_sync; i++) {
		uint32_t id = v->fs->in_sync[i];
		const struct lease_peer *p = peer_find(v->l, id);

		if (id != v->fs->server && !(p && p->heard_ms >= ended_ms + SETTLE_MS) &&
		    !lease_over(v->l, id, v->now))
			return false;
	}
	return true;
}

/* The server's daemon has exited, and the mounts' caches have expired. */
static bool has_server_exited(const struct lease_view *v)
{
	const struct lease_peer *server = peer_find(v->l, v->fs->server);

	return server && server->exited_ms && v->now >= server->exited_ms + v->l->times.margin_ms &&
	       have_members_reported(v, server->exited_ms);
}

/* Its lease and the mounts' caches have expired, though the node does not count as dead yet. */
static bool is_server_silent(const struct lease_view *v)
{
	const struct lease_peer *server = peer_find(v->l, v->fs->server);
	const struct cluster_times *t = &v->l->times;
	uint64_t heard_ms = server ? server->heard_ms : 0;

	return v->c->level >= LEASE_SHORT_LEVEL &&
	       has_waited(v->l, heard_ms, t->serve_ms, v->now) &&
	       have_members_reported(v, heard_ms + t->heartbeat_ms);
}

/* A node of the tree can get a replica and become the primary before its first heartbeat. */
static bool is_first_heartbeat_due(const struct lease_view *v)
{
	const struct lease_peer *server = peer_find(v->l, v->fs->server);

	return server && server->tree_until_ms && !has_ended(v->l, server->unwatched_ms, v->now);
}

/* ---- reports ---- */

const struct lease_position *lease_said(const struct lease_leader *l, uint32_t node, uint32_t fs)
{
	const struct lease_peer *p = peer_find(l, node);

	return p ? BY_ID_FIND(p->pos, p->nr_pos, fs) : NULL;
}

static const struct lease_position *said(const struct lease_view *v, uint32_t node)
{
	return lease_said(v->l, node, v->fs->id);
}

/* NULL if the node is dead. */
static const struct lease_position *says(const struct lease_view *v, uint32_t node)
{
	return lease_leader_alive(v->l, node, v->now) ? said(v, node) : NULL;
}

static struct wire_logpos end_of(const struct lease_position *pos)
{
	return (struct wire_logpos){ pos->epoch, pos->lsn };
}

static bool is_whole(const struct lease_position *pos)
{
	return pos && pos->copy == LEASE_COPY_WHOLE;
}

/* It said under this configuration that its copy is not whole: that holds for the whole epoch. */
static bool is_lost(const struct lease_view *v, uint32_t node)
{
	const struct lease_position *pos = said(v, node);

	return pos && pos->copy != LEASE_COPY_WHOLE && pos->at == v->fs->epoch;
}

/* ---- copies that may have gone back in time ---- */

struct wire_logpos lease_floor_of(const struct lease_view *v, uint32_t node)
{
	const struct lease_taking *t = BY_ID_FIND(v->l->taking, v->l->nr_taking, v->fs->id);
	struct wire_logpos floor = t ? t->floor : (struct wire_logpos){ 0 };

	/* A node of an older version cannot say how much of its copy was committed: all may be. */
	for (size_t i = 0; said(v, node)->unconfirmed && i < v->fs->nr_in_sync; i++) {
		uint32_t id = v->fs->in_sync[i];
		const struct lease_position *pos = said(v, id);

		if (pos && pos->copy == LEASE_COPY_SURVIVED && pos->epoch <= v->fs->epoch &&
		    !peer_find(v->l, id)->tells_history && logpos_is_before(floor, end_of(pos)))
			floor = end_of(pos);
	}
	return floor;
}

bool lease_is_below_floor(const struct lease_view *v, uint32_t node)
{
	const struct lease_position *pos = said(v, node);

	return is_whole(pos) && config_fs_in_sync(v->fs, node) &&
	       logpos_is_before(end_of(pos), lease_floor_of(v, node));
}

/* A report of OTHER from before NODE started says nothing of what they did before NODE ended. */
static const struct lease_position *says_since_start(const struct lease_view *v, uint32_t other,
						     uint32_t node)
{
	const struct lease_position *pos = says(v, other);

	if (pos && peer_find(v->l, other)->heard_ms < peer_find(v->l, node)->unconfirmed_ms)
		return NULL;
	return pos;
}

/* A member that is not in sync has yet to report, and may have more than the copy of NODE. */
static bool awaits_stale_member(const struct lease_view *v, uint32_t node)
{
	const struct lease_position *own = said(v, node);
	bool patient = own->unconfirmed &&
		       v->now < peer_find(v->l, node)->unconfirmed_ms + REPORT_WAIT_MS;

	/* In the first epoch no other member has ever been in sync. */
	for (size_t i = 0; v->fs->epoch > 1 && i < v->fs->nr_members; i++) {
		uint32_t id = v->fs->members[i];

		if (config_fs_in_sync(v->fs, id) || says(v, id) || is_given_up(v, id))
			continue;
		if (own->restored || (patient && !lease_over(v->l, id, v->now)))
			return true;
	}
	return false;
}

/* Have enough members reported to show it if the whole copy of NODE went back in time? */
static bool is_compared(const struct lease_view *v, uint32_t node)
{
	bool all = true;

	if (!said(v, node)->unconfirmed)
		return true;
	for (size_t i = 0; i < v->fs->nr_in_sync; i++) {
		uint32_t id = v->fs->in_sync[i];
		const struct lease_position *pos = says_since_start(v, id, node);

		if (id != node && is_whole(pos))
			return true;
		all &= id == node || pos || is_given_up(v, id);
	}
	return all && !awaits_stale_member(v, node);
}

/*
 * The whole copy of the server has less than another. Reports are of different moments, so two
 * copies that both take records cannot be compared: one of the two must be unconfirmed.
 */
static bool is_server_outdone(const struct lease_view *v)
{
	const struct lease_position *own = said(v, v->fs->server);

	for (size_t i = 0; is_whole(own) && i < v->fs->nr_members; i++) {
		uint32_t id = v->fs->members[i];
		const struct lease_position *pos = says(v, id);

		if (!pos || pos->epoch > v->fs->epoch)
			continue;
		if (pos->unconfirmed && logpos_is_before(end_of(own), pos->committed))
			return true;
		if (own->unconfirmed && is_whole(pos) && config_fs_in_sync(v->fs, id) &&
		    logpos_is_before(end_of(own), end_of(pos)))
			return true;
	}
	return false;
}

/* ---- the longest copy ---- */

/* Of the copies that were looked at so far; node 0: there was none. */
struct longest {
	uint32_t node;
	const struct lease_position *pos;
};

static bool may_lack_synced(const struct lease_position *pos)
{
	return pos->copy == LEASE_COPY_BROKEN || pos->restored;
}

/* How far the copy has come at least. Older versions report position 0 for a repaired one. */
static struct wire_logpos progress_of(const struct lease_position *pos)
{
	return logpos_is_before(end_of(pos), pos->committed) ? pos->committed : end_of(pos);
}

/* Among copies that are in sync, one that has all synced data counts as longer. */
static bool is_longer(const struct lease_position *a, const struct lease_position *b)
{
	if (may_lack_synced(a) != may_lack_synced(b))
		return may_lack_synced(b);
	/* A repaired copy may lack little, and can take that from an old backup. */
	if (a->restored != b->restored)
		return logpos_is_before(progress_of(b), progress_of(a));
	if (a->repaired != b->repaired && !a->restored)
		return b->repaired;
	return logpos_is_before(end_of(b), end_of(a));
}

static void keep_longest(struct longest *best, uint32_t node, const struct lease_position *pos)
{
	if (pos->copy != LEASE_COPY_NONE && (!best->node || is_longer(pos, best->pos)))
		*best = (struct longest){ node, pos };
}

/* Copies that are out of sync have left at different times, so even a broken one may have the most.
 */
static void keep_latest(struct longest *best, uint32_t node, const struct lease_position *pos)
{
	if (pos->copy == LEASE_COPY_NONE ||
	    (best->node && logpos_is_before(progress_of(pos), best->pos->committed)))
		return;
	if (!best->node || logpos_is_before(progress_of(best->pos), pos->committed) ||
	    is_longer(pos, best->pos))
		*best = (struct longest){ node, pos };
}

/*
 * The site's quorum bars NODE, or a longer copy to which that of NODE would have to yield. A
 * confirmed copy never has to: it has every acknowledged change.
 */
static bool awaits_site_quorum(const struct lease_view *v, uint32_t node)
{
	for (size_t i = 0; said(v, node)->unconfirmed && i < v->fs->nr_in_sync; i++) {
		const struct lease_position *pos = says(v, v->fs->in_sync[i]);

		if (site_quorum_bars(v->c, v->fs->in_sync[i]) && is_whole(pos) &&
		    is_longer(pos, said(v, node)))
			return true;
	}
	return site_quorum_bars(v->c, node);
}

/* The living whole copy with the longest log, or 0. IN_SYNC becomes the members to stay in sync. */
static uint32_t pick_whole(const struct lease_view *v, struct wire_u32s *in_sync)
{
	struct longest best = { 0 };

	in_sync->n = 0;
	for (size_t i = 0; i < v->fs->nr_in_sync; i++) {
		uint32_t id = v->fs->in_sync[i];

		if (id == v->fs->server || !lease_leader_alive(v->l, id, v->now) || is_lost(v, id))
			continue;
		in_sync->v[in_sync->n++] = id;
		if (is_whole(said(v, id)) && !lease_is_below_floor(v, id) &&
		    !awaits_site_quorum(v, id))
			keep_longest(&best, id, said(v, id));
	}
	return best.node && is_compared(v, best.node) ? best.node : 0;
}

/*
 * Has the copy at STALE, which is not in sync, everything that the in-sync one at BEST has left,
 * and more? One that lost power while it was catching up may lack data that was synced earlier.
 * True only if STALE has the greater progress, so two copies never replace each other in turn.
 */
static bool has_more(const struct lease_position *stale, const struct lease_position *best)
{
	if (stale->copy == LEASE_COPY_NONE || (stale->copy == LEASE_COPY_BROKEN && !best->restored))
		return false;
	/* A repair has lost even that note. It takes what it lacks from the others before it
	 * serves. */
	if (best->copy == LEASE_COPY_BROKEN && !best->committed.lsn &&
	    (best->repaired || !best->lsn))
		return false;
	if (best->restored)
		return logpos_is_before(progress_of(best), progress_of(stale));
	return !stale->restored && (is_whole(stale) || stale->was_in_sync) &&
	       logpos_is_before(progress_of(best), stale->committed);
}

/* BEST, or the longest living member that is not in sync and yet has more. */
static uint32_t prefer_stale(const struct lease_view *v, struct longest best)
{
	struct longest stale = { 0 };

	for (size_t i = 0; i < v->fs->nr_members; i++) {
		uint32_t id = v->fs->members[i];
		const struct lease_position *pos = says(v, id);

		if (!pos || config_fs_in_sync(v->fs, id))
			continue;
		if (pos->epoch <= v->fs->epoch && has_more(pos, best.pos))
			keep_latest(&stale, id, pos);
	}
	return stale.node ? stale.node : best.node;
}

/*
 * Most in-sync copies are back from a power loss with all that was synced. One alone would not do:
 * it may be an old disk snapshot.
 */
static bool have_most_survived(const struct lease_view *v)
{
	size_t nr = 0;

	for (size_t i = 0; i < v->fs->nr_in_sync; i++) {
		const struct lease_position *pos = says(v, v->fs->in_sync[i]);

		nr += pos && pos->copy == LEASE_COPY_SURVIVED && pos->unconfirmed &&
		      !pos->restored && !pos->damaged;
	}
	return 2 * nr > v->fs->nr_in_sync;
}

static bool stays_away(const struct lease_view *v, uint32_t node)
{
	const struct lease_peer *p = peer_find(v->l, node);

	return v->now >= MAX(p ? p->heard_ms : 0, v->l->since_ms) + TIME_POWER_LOSS_WAIT_MS;
}

/* The longest copy that is left, when no in-sync one is whole and all have said so; else 0. */
static uint32_t pick_survivor(const struct lease_view *v)
{
	struct longest best = { 0 };

	for (size_t i = 0; i < v->fs->nr_in_sync; i++) {
		uint32_t id = v->fs->in_sync[i];

		if (is_given_up(v, id) || (stays_away(v, id) && have_most_survived(v)))
			continue;
		if (!says(v, id) || !is_lost(v, id) || said(v, id)->checking)
			return 0;
		keep_longest(&best, id, said(v, id));
	}
	return !best.node || awaits_stale_member(v, best.node) ? 0 : prefer_stale(v, best);
}

/*
 * The longest copy of a living member, when all in-sync ones are given up; else 0. Without a
 * server none of them changes.
 */
static uint32_t pick_stale(const struct lease_view *v)
{
	struct longest best = { 0 };

	for (size_t i = 0; i < v->fs->nr_members; i++) {
		uint32_t id = v->fs->members[i];
		const struct lease_position *pos = said(v, id);

		if (config_fs_in_sync(v->fs, id) && !is_given_up(v, id) &&
		    !(says(v, id) && is_lost(v, id) && pos->given_up))
			return 0;
		if (lease_over(v->l, id, v->now))
			continue;
		if (!pos || pos->at != v->fs->epoch)
			return 0;
		keep_latest(&best, id, pos);
	}
	return best.node;
}

/* Each in-sync replica that has returned shows no other fault than a power loss. */
static bool have_lost_only_power(const struct lease_view *v)
{
	size_t nr = 0;

	for (size_t i = 0; i < v->fs->nr_in_sync; i++) {
		const struct lease_position *pos = says(v, v->fs->in_sync[i]);

		if (pos && (pos->copy != LEASE_COPY_SURVIVED || pos->restored || pos->given_up))
			return false;
		nr += !!pos;
	}
	return 2 * nr > v->fs->nr_in_sync;
}

/* ---- the decisions ---- */

bool lease_have_all_synced(const struct lease_view *v)
{
	for (size_t i = 0; i < v->fs->nr_in_sync; i++) {
		const struct lease_position *pos = says(v, v->fs->in_sync[i]);

		if (!is_whole(pos) || pos->at != v->fs->epoch || pos->owes_sync)
			return false;
	}
	return true;
}

bool lease_may_serve(const struct lease_view *v)
{
	uint32_t server = v->fs->server;
	const struct lease_position *pos = said(v, server);

	if (site_quorum_bars(v->c, server) || (pos && pos->given_up))
		return false;
	if (!pos)
		return v->fs->epoch == 1 || !peer_find(v->l, server)->tells_history;
	if (!pos->unconfirmed && !pos->restored)
		return !is_server_outdone(v);
	if (is_whole(pos))
		return !lease_is_below_floor(v, server) && !is_server_outdone(v) &&
		       is_compared(v, server);
	/* With a lease, the only copy in sync goes on with what it has left (cfsd/core/repl.h). */
	return v->fs->nr_in_sync == 1 && pick_survivor(v) == server;
}

bool lease_choose(const struct lease_view *v, struct cmd_fs_change *ret_cmd)
{
	const struct config_fs *fs = v->fs;
	const struct lease_taking *t = BY_ID_FIND(v->l->taking, v->l->nr_taking, fs->id);
	struct cmd_fs_change cmd = { .fs = fs->id, .expected = fs->epoch };
	bool dead = !is_first_heartbeat_due(v) && (lease_over(v->l, fs->server, v->now) ||
						   has_server_exited(v) || is_server_silent(v));
	bool no_lease = dead || has_ended(v->l, t ? t->granted_ms : 0, v->now);

	if (!dead && !is_lost(v, fs->server) &&
	    !(no_lease && (is_server_outdone(v) || site_quorum_bars(v->c, fs->server))))
		return false;
	cmd.server = pick_whole(v, &cmd.in_sync);
	if (!cmd.server) {
		cmd.server = pick_survivor(v);
		if (!cmd.server)
			cmd.server = pick_stale(v);
		if (cmd.server && !config_fs_in_sync(fs, cmd.server))
			cmd.force = fs->nr_departed && have_lost_only_power(v) ?
					    FS_FORCE_OVER_SURVIVORS :
					    FS_FORCE_ANY;
		cmd.in_sync = (struct wire_u32s){ .n = 1, .v = { cmd.server } };
	}
	/* A server that is the only one in sync recovers by itself while it has a lease. */
	if (!cmd.server || (fs->nr_in_sync == 1 && (cmd.server == fs->server || !no_lease)))
		return false;
	*ret_cmd = cmd;
	return true;
}
