/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The server's half of repl.h: who follows, what is committed, who leaves and who joins the in-sync set. */
#include <assert.h>
#include <errno.h>
#include <string.h>

#include "cfsd/core/repl_internal.h"

static struct repl_peer *peer_of(struct repl *r, uint32_t node)
{
	for (size_t i = 0; i < r->nr_peers; i++)
		if (r->peers[i].node == node)
			return &r->peers[i];
	return NULL;
}

static bool follows(const struct repl_peer *p)
{
	return p->state >= PEER_FOLLOWING;
}

/* Does the record name it as in sync, or may it? */
static bool counts(const struct repl *r, const struct repl_peer *p)
{
	return p->proposed_at == r->fs.epoch || config_fs_in_sync(&r->fs, p->node);
}

/* Must a commit wait for it? */
static bool required(const struct repl *r, const struct repl_peer *p)
{
	return p->state >= PEER_JOINING || counts(r, p);
}

/* Would it have everything, as far as is known now? */
static bool is_fit(const struct repl *r, const struct repl_peer *p)
{
	return config_fs_in_sync(&r->fs, p->node) && follows(p);
}

void repl_server_resume(struct repl *r, uint64_t now_ms)
{
	/* A follower that could not answer while we were fenced gets its time again. */
	for (size_t i = 0; i < r->nr_peers; i++)
		if (r->peers[i].deadline_ms)
			r->peers[i].deadline_ms = now_ms + r->conf.attach_ms;
}

void repl_server_stop(struct repl *r, struct repl_actions *out)
{
	for (size_t i = 0; i < r->nr_peers; i++)
		if (follows(&r->peers[i]))
			repl_emit(out, REPL_ACT_DROP)->node = r->peers[i].node;
	r->nr_peers = 0;
	r->changing = false;
}

static void adopt_member(struct repl *r, uint32_t node, const struct repl_peer *old, uint64_t now_ms)
{
	bool in_sync = config_fs_in_sync(&r->fs, node);
	struct repl_peer *p = &r->peers[r->nr_peers++];

	*p = old ? *old : (struct repl_peer){ .node = node };
	if (in_sync && follows(p))
		p->state = PEER_FOLLOWING;
	if (p->state == PEER_DROPPED && !counts(r, p))
		p->state = PEER_AWAY;
	if (in_sync && p->state == PEER_AWAY && !p->deadline_ms)
		p->deadline_ms = now_ms + r->conf.attach_ms;
	if (!required(r, p))
		p->deadline_ms = 0;
}

void repl_server_adopt(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	struct repl_peer old[CONFIG_MEMBERS_MAX];
	size_t nr_old = r->nr_peers;

	memcpy(old, r->peers, sizeof(old));
	r->nr_peers = 0;
	for (size_t i = 0; i < r->fs.nr_members; i++) {
		const struct repl_peer *o = NULL;

		if (r->fs.members[i] == r->conf.self)
			continue;
		for (size_t k = 0; k < nr_old; k++)
			if (old[k].node == r->fs.members[i])
				o = &old[k];
		adopt_member(r, r->fs.members[i], o, now_ms);
	}
	/* A removed member may miss this epoch and be added again. On its old connection it would never attach. */
	for (size_t k = 0; k < nr_old; k++)
		if (follows(&old[k]) && !peer_of(r, old[k].node))
			repl_emit(out, REPL_ACT_DROP)->node = old[k].node;
	if (r->changing && r->fs.epoch > r->changing_epoch)
		r->changing = false;
}

/* ---- events ---- */

static void refuse(struct repl *r, uint32_t node, int status, struct repl_actions *out)
{
	struct repl_action *a = repl_emit(out, REPL_ACT_REFUSE);

	a->node = node;
	a->status = status;
	a->epoch = r->fs.epoch;
}

static void accept_follower(struct repl *r, struct repl_peer *p, enum repl_mode mode, struct wire_logpos pos,
			    struct repl_actions *out)
{
	struct repl_action *a = repl_emit(out, REPL_ACT_ACCEPT);

	a->node = p->node;
	a->mode = mode;
	a->pos = pos;
	a->epoch = r->fs.epoch;
	p->state = PEER_FOLLOWING;
	p->deadline_ms = 0;
}

/* A member that has been running all along may lack what was on its way when its server died. */
static bool may_lack_committed(const struct repl *r, const struct repl_event *ev)
{
	return ev->pos.lsn < r->committed ||
	       (ev->flags & REPL_ATTACH_UNCONFIRMED && ev->pos.lsn < r->began_lsn);
}

static void on_attach(struct repl *r, const struct repl_event *ev, struct repl_actions *out)
{
	struct repl_peer *p = peer_of(r, ev->node);
	bool tail;

	/* One that is ahead of our configuration asks again when we have it, too. */
	if (r->role != REPL_SERVER || !p || ev->epoch > r->fs.epoch) {
		refuse(r, ev->node, p && r->role == REPL_SERVER ? -EAGAIN : -EREMCHG, out);
		return;
	}
	if (ev->status < 0 && (p->state == PEER_DROPPED || !required(r, p))) {
		refuse(r, ev->node, ev->status, out);
		return;
	}
	p->answered_ms = ev->now_ms;
	tail = !(ev->flags & REPL_ATTACH_LOST) && repl_log_follows(r->log, ev->pos);
	if ((!tail || may_lack_committed(r, ev)) && counts(r, p)) {
		/* It may not touch its copy while it counts as one. */
		p->state = PEER_DROPPED;
		refuse(r, ev->node, -EAGAIN, out);
		return;
	}
	if (!tail) {
		p->acked = 0;
		accept_follower(r, p, REPL_MODE_COPY, r->last, out);
		return;
	}
	p->acked = ev->pos.lsn;
	accept_follower(r, p, REPL_MODE_TAIL, ev->pos, out);
	if (p->acked < r->last.lsn) {
		struct repl_action *a = repl_emit(out, REPL_ACT_TAIL);

		a->node = p->node;
		a->pos = ev->pos;
		a->epoch = r->fs.epoch;
	}
}

static void on_made(struct repl *r, const struct repl_event *ev, struct repl_actions *out)
{
	assert(r->role == REPL_SERVER && ev->pos.lsn == r->last.lsn + 1);
	r->last = ev->pos;
	for (size_t i = 0; i < r->nr_peers; i++) {
		struct repl_action *a;

		if (!follows(&r->peers[i]))
			continue;
		a = repl_emit(out, REPL_ACT_SEND);
		a->node = r->peers[i].node;
		a->pos = ev->pos;
		a->epoch = r->fs.epoch;
	}
}

static void on_ack(struct repl *r, const struct repl_event *ev)
{
	struct repl_peer *p = peer_of(r, ev->node);

	/* A position that is not in our log is no acknowledgement of it. */
	if (!p || !follows(p) || ev->pos.lsn <= p->acked || ev->pos.lsn > r->last.lsn)
		return;
	if (repl_log_get(r->log, ev->pos.lsn) && !repl_log_has(r->log, ev->pos))
		return;
	p->acked = ev->pos.lsn;
	p->answered_ms = ev->now_ms;
	p->deadline_ms = 0;
}

/* Its disk may be busy for a moment: a copy less is worse than a short wait. */
static void on_heard(struct repl *r, const struct repl_event *ev)
{
	struct repl_peer *p = peer_of(r, ev->node);

	if (!p || !follows(p) || !p->deadline_ms)
		return;
	/* No tick has come for long, so this node has stalled, and the answer may be unread. */
	if (ev->now_ms >= p->deadline_ms + r->conf.ack_ms)
		p->slow_until_ms += ev->now_ms - p->deadline_ms;
	if (ev->now_ms + r->conf.ack_ms <= p->slow_until_ms)
		p->deadline_ms = ev->now_ms + r->conf.ack_ms;
}

static void lose(struct repl *r, struct repl_peer *p)
{
	p->state = counts(r, p) ? PEER_DROPPED : PEER_AWAY;
	p->deadline_ms = 0;
}

static struct repl_action *let_go(struct repl *r, struct repl_peer *p, struct repl_actions *out)
{
	struct repl_action *a = repl_emit(out, REPL_ACT_DROP);

	a->node = p->node;
	lose(r, p);
	return a;
}

static void on_synced(struct repl *r, const struct repl_event *ev, struct repl_actions *out)
{
	struct repl_peer *p = peer_of(r, ev->node);

	if (!p || p->state != PEER_SYNCING)
		return;
	if (ev->status < 0)
		let_go(r, p, out);
	else
		p->state = PEER_DURABLE;
}

static void on_full(struct repl *r, uint32_t node, struct repl_actions *out)
{
	struct repl_peer *p = peer_of(r, node);

	if (r->role == REPL_SERVER && p && (repl_can_spare(r, node) || !required(r, p)))
		let_go(r, p, out);
}

static void on_yield(struct repl *r, const struct repl_event *ev)
{
	if (r->role != REPL_SERVER || !repl_can_hand_over(r, ev->node))
		return;
	r->yields = true;
	r->yield_to = ev->node;
	r->yield_stays = ev->stays;
}

/* Only at a tick, which follows REPL_EV_HEARD for all: after a stall of this node, their answers are still unread. */
static void drop_late_followers(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	for (struct repl_peer *p = r->peers; p < r->peers + r->nr_peers; p++)
		if (follows(p) && p->deadline_ms && now_ms >= p->deadline_ms)
			let_go(r, p, out)->status = -ETIMEDOUT;
}

void repl_server_event(struct repl *r, const struct repl_event *ev, struct repl_actions *out)
{
	struct repl_peer *p;

	switch (ev->type) {
	case REPL_EV_TICK:
		drop_late_followers(r, ev->now_ms, out);
		break;
	case REPL_EV_MADE:
		on_made(r, ev, out);
		break;
	case REPL_EV_ATTACH:
		on_attach(r, ev, out);
		break;
	case REPL_EV_ACK:
		on_ack(r, ev);
		break;
	case REPL_EV_HEARD:
		on_heard(r, ev);
		break;
	case REPL_EV_LOST:
		p = peer_of(r, ev->node);
		if (p)
			lose(r, p);
		break;
	case REPL_EV_SYNCED:
		on_synced(r, ev, out);
		break;
	case REPL_EV_FULL:
		on_full(r, ev->node, out);
		break;
	case REPL_EV_YIELD:
		on_yield(r, ev);
		break;
	case REPL_EV_CHANGED:
		/* Success, too, is only believed when the configuration arrives. Failure may be success unheard of:
		   the same compare-and-swap again finds out. */
		if (ev->status < 0 && r->changing && ev->epoch == r->changing_epoch) {
			r->changing = false;
			r->change_at_ms = ev->now_ms + r->conf.retry_ms;
		}
		break;
	default:
		assert(false && "not an event of the server");
	}
}

/* ---- what follows ---- */

static void commit(struct repl *r, struct repl_actions *out)
{
	uint64_t upto = r->last.lsn;

	for (size_t i = 0; i < r->nr_peers; i++)
		if (required(r, &r->peers[i]) && r->peers[i].acked < upto)
			upto = r->peers[i].acked;
	if (upto <= r->committed)
		return;
	repl_note_committed(r, upto);
	repl_emit(out, REPL_ACT_COMMIT)->pos.lsn = upto;
}

/* Late ones are lost; those nearly level are waited for from here on. */
static void watch(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	for (size_t i = 0; i < r->nr_peers; i++) {
		struct repl_peer *p = &r->peers[i];

		if (!follows(p) && p->deadline_ms && now_ms >= p->deadline_ms)
			let_go(r, p, out);
		if (follows(p) && !required(r, p) && p->acked && r->last.lsn - p->acked <= r->conf.join_lag)
			p->state = PEER_JOINING;
		/* Whatever is synced from now on is asked of it, too; what was synced so far is committed. */
		if (p->state == PEER_JOINING && p->acked >= r->committed) {
			struct repl_action *a = repl_emit(out, REPL_ACT_SYNC);

			a->node = p->node;
			a->pos.lsn = p->acked;
			p->state = PEER_SYNCING;
		}
		if (follows(p) && required(r, p) && p->acked < r->last.lsn && !p->deadline_ms) {
			p->deadline_ms = now_ms + r->conf.ack_ms;
			p->slow_until_ms = now_ms + (config_fs_is_bulk(&r->fs) ? r->conf.bulk_slow_ms : r->conf.slow_ms);
		}
	}
}

static void propose(struct repl *r, struct repl_actions *out, uint32_t server, const uint32_t *in_sync, size_t n)
{
	struct repl_action *a = repl_emit(out, REPL_ACT_CHANGE);

	a->epoch = r->fs.epoch;
	a->server = server;
	memcpy(a->in_sync, in_sync, n * sizeof(*in_sync));
	a->nr_in_sync = n;
	r->changing = true;
	r->changing_epoch = r->fs.epoch;
}

/* The set as it should be: without the lost, with those who joined. Sorted as members are. */
static size_t target_set(struct repl *r, uint32_t set[CONFIG_MEMBERS_MAX], bool *ret_unsure)
{
	bool unsure = false;
	size_t n = 0;

	for (size_t i = 0; i < r->fs.nr_members; i++) {
		struct repl_peer *p = peer_of(r, r->fs.members[i]);
		bool in;

		if (!p) {
			set[n++] = r->conf.self;
			continue;
		}
		unsure |= p->proposed_at == r->fs.epoch;
		if (config_fs_in_sync(&r->fs, p->node))
			in = p->state != PEER_DROPPED;
		else
			in = p->state >= PEER_DURABLE && p->acked >= r->committed;
		if (in)
			set[n++] = p->node;
	}
	*ret_unsure = unsure;
	return n;
}

static void reconfigure(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	uint32_t set[CONFIG_MEMBERS_MAX];
	bool unsure, same;
	size_t n;

	if (r->changing || now_ms < r->change_at_ms)
		return;
	n = target_set(r, set, &unsure);
	same = n == r->fs.nr_in_sync && !memcmp(set, r->fs.in_sync, n * sizeof(set[0]));
	/* An earlier proposal of unknown outcome is settled by any that succeeds, even one that changes nothing. */
	if (same && !unsure)
		return;
	for (size_t i = 0; i < n; i++) {
		struct repl_peer *p = peer_of(r, set[i]);

		if (p && !config_fs_in_sync(&r->fs, p->node))
			p->proposed_at = r->fs.epoch;
	}
	propose(r, out, r->conf.self, set, n);
}

void repl_server_settle(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	watch(r, now_ms, out);
	commit(r, out);
	reconfigure(r, now_ms, out);
}

bool repl_waits_for(const struct repl *r, uint32_t node)
{
	for (size_t i = 0; i < r->nr_peers; i++)
		if (r->peers[i].node == node)
			return required(r, &r->peers[i]);
	return false;
}

bool repl_can_spare(const struct repl *r, uint32_t node)
{
	size_t others = node != r->conf.self;

	for (size_t i = 0; i < r->nr_peers; i++)
		others += r->peers[i].node != node && is_fit(r, &r->peers[i]);
	return others >= 2;
}

bool repl_can_hand_over(const struct repl *r, uint32_t node)
{
	for (size_t i = 0; i < r->nr_peers; i++)
		if (is_fit(r, &r->peers[i]) && (!node || r->peers[i].node == node))
			return true;
	return false;
}

uint32_t repl_best_member(const struct repl *r)
{
	const struct repl_peer *best = NULL;

	for (size_t i = 0; i < r->nr_peers; i++)
		if (is_fit(r, &r->peers[i]) && (!best || r->peers[i].acked > best->acked))
			best = &r->peers[i];
	return best ? best->node : 0;
}

bool repl_is_changing(const struct repl *r)
{
	return r->changing;
}

/* Who was asked for; for one who cannot stay anybody will do. */
static uint32_t successor(const struct repl *r)
{
	if (r->yields && r->yield_to && repl_can_hand_over(r, r->yield_to))
		return r->yield_to;
	return r->yields && r->yield_to && r->yield_stays ? 0 : repl_best_member(r);
}

void repl_server_hand_over(struct repl *r, uint64_t now_ms, struct repl_actions *out)
{
	bool stays = r->yields && r->yield_stays && !r->broken;
	uint32_t set[CONFIG_MEMBERS_MAX], server = successor(r);
	size_t n = 0;

	if (r->changing || now_ms < r->change_at_ms)
		return;
	/*
	 * An idle server does not notice that a member has died. A handover to it would make the
	 * living replicas stale. So the leader chooses instead, which knows who is alive.
	 */
	if (r->broken && server && now_ms >= peer_of(r, server)->answered_ms + r->conf.ack_ms)
		return;
	for (size_t i = 0; i < r->fs.nr_in_sync; i++) {
		const struct repl_peer *p = peer_of(r, r->fs.in_sync[i]);

		if (p ? is_fit(r, p) : stays)
			set[n++] = r->fs.in_sync[i];
	}
	if (server)
		propose(r, out, server, set, n);
	else if (r->yields && !r->broken)
		/* They are gone. An earlier proposal may still succeed: one of the two settles it. */
		propose(r, out, r->conf.self, r->fs.in_sync, r->fs.nr_in_sync);
}
