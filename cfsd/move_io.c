/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Drives the core that hands a filesystem over (move.h): messages to members and mounts, requests that are kept, and who
 * wants it. At the end of each turn of the loop, where commits are possible.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/handover.h"
#include "common/fault.h"
#include "common/log.h"
#include "wire/fileop.h"

enum {
	KEEP_MS = 1500,	 /* for the next server; longer than any move takes, shorter than `df` waits */
	EARLY_MS = 150,	 /* for our lease */
	PLANNED_MS = 3000, /* between the question whether we can serve and our beginning */
	COME_MS = 250,	   /* for the members, then */
	RETRY_MS = 1000, /* a wish that could not be fulfilled is tried again */
};

bool move_is_under_way(const struct volume *v)
{
	return move_state(v->move) != MOVE_NONE;
}

static void tell(struct volume *v, struct move_event ev)
{
	ev.now_ms = volume_now_ms(v);
	move_step(v->move, &ev, NULL);
}

static const char *name_of(const struct volume *v, uint32_t node)
{
	const struct config_node *n = config_node_by_id(v->svc->config, node);

	return n ? n->name : "?";
}

/* ---- who wants it ---- */

int move_begin(struct volume *v, uint32_t node, bool leaves)
{
	if (!node)
		node = repl_best_member(v->repl);
	if (!move_is_under_way(v)) {
		if (!v->serving || !node || !repl_can_hand_over(v->repl, node))
			return -EHOSTDOWN;
		v->move_leaves = false;
		v->move_times[MOVE_PREPARE] = uv_hrtime();
		tell(v, (struct move_event){ .type = MOVE_EV_BEGIN, .node = node });
	}
	v->move_leaves |= leaves;
	return 0;
}

void move_cancel(struct volume *v)
{
	tell(v, (struct move_event){ .type = MOVE_EV_CANCEL });
}

/* ---- members ---- */

struct next_call {
	struct volume *v; /* holds a reference */
	uint32_t node;
};

static void next_answered(void *ctx, int status, const void *rep)
{
	struct next_call *call = ctx;
	struct volume *v = call->v;

	(void)rep;
	if (!v->closed)
		tell(v, (struct move_event){ .type = MOVE_EV_READY, .node = call->node, .status = status });
	volume_unref(v);
	free(call);
}

void move_connect_ahead(struct volume *v, uint32_t node)
{
	const struct config_node *n = config_node_by_id(v->svc->config, node);

	if (n)
		rpc_connect_ahead(v->svc->conf.rpc, n->host, (uint16_t)(n->port + v->svc->conf.port_offset), node);
}

static void prepare(struct volume *v, uint32_t next)
{
	struct msg_repl_next_req req = { .fs = v->fs, .epoch = v->epoch, .next = next };

	fault_hit(FAULT_fs_move_prepare);
	for (size_t i = 0; i < v->nr_followers; i++) {
		struct follower *f = &v->followers[i];
		struct next_call *call = f->conn ? malloc(sizeof(*call)) : NULL;

		if (!call)
			continue;
		*call = (struct next_call){ v, f->node };
		if (rpc_call(f->conn, MSG_repl_next, &req, 0, next_answered, call) < 0)
			free(call);
		else
			v->refs++;
	}
	move_connect_ahead(v, next);
}

void move_serve_next(struct volume *v, struct rpc_req *rq, const struct msg_repl_next_req *m)
{
	bool can = repl_copy(v->repl) == LEASE_COPY_WHOLE && !v->svc->leaving && !v->sync_failed;

	fault_hit(FAULT_fs_move_asked);
	if (m->next == v->svc->conf.self)
		v->asked_ms = volume_now_ms(v);
	if (m->next != v->svc->conf.self)
		move_connect_ahead(v, m->next);
	rpc_reply(rq, m->next != v->svc->conf.self || can ? 0 : -EAGAIN, NULL);
}

/*
 * Serving has begun. Members get their time to come, for as a rule somebody has died and all are late. When it was planned they
 * followed a moment ago: one that does not come now is gone, and every change waits for it.
 */
void move_started(struct volume *v)
{
	uint64_t now = volume_now_ms(v);

	v->expect_ms = v->asked_ms && now < v->asked_ms + PLANNED_MS ? now + COME_MS : 0;
	v->asked_ms = 0;
}

static void miss_members(struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);
	uint32_t missing[CONFIG_MEMBERS_MAX];
	size_t n = 0;

	if (!v->serving || !v->expect_ms || volume_now_ms(v) < v->expect_ms)
		return;
	v->expect_ms = 0;
	for (size_t i = 0; i < fs->nr_in_sync; i++)
		if (fs->in_sync[i] != v->svc->conf.self && !repl_io_follower(v, fs->in_sync[i]))
			missing[n++] = fs->in_sync[i];
	while (n)
		volume_step(v, &(struct repl_event){ .type = REPL_EV_LOST, .node = missing[--n] });
}

/* The first sign that the one we have handed over to serves. */
void move_followed(struct volume *v)
{
	if (!v->move_pausing)
		return;
	v->move_pausing = false;
	v->move_pause_ms = (uint32_t)((uv_hrtime() - v->move_times[MOVE_DRAIN]) / 1000000);
	log_info("fs", "%s: nobody was served for %u ms", v->name, v->move_pause_ms);
}

/* ---- mounts ---- */

struct recall {
	struct volume *v; /* holds a reference */
	uint64_t move, session;
};

static void recalled(void *ctx, int status, const void *rep)
{
	struct recall *rc = ctx;
	struct volume *v = rc->v;

	(void)rep;
	/* As with a revoke any answer is one. */
	if (status != -ECONNRESET && status != -ETIMEDOUT && status != -ECANCELED && v->tokens && v->nr_moves == rc->move &&
	    move_is_under_way(v))
		tell(v, (struct move_event){ .type = MOVE_EV_CLEAN, .session = rc->session });
	volume_unref(v);
	free(rc);
}

/* What does not reach the mount is not answered, and it is fenced. */
static void ask(void *ctx, uint64_t session)
{
	struct volume *v = ctx;
	struct msg_recall_req req = { .fs = v->fs, .epoch = v->epoch, .next = move_target(v->move) };
	struct rpc_conn *conn = (struct rpc_conn *)session_conn(v->sessions, session);
	struct recall *rc = conn ? malloc(sizeof(*rc)) : NULL;

	tell(v, (struct move_event){ .type = MOVE_EV_ASKED, .session = session });
	if (!rc)
		return;
	*rc = (struct recall){ v, v->nr_moves, session };
	if (rpc_call(conn, MSG_recall, &req, 0, recalled, rc) < 0)
		free(rc);
	else
		v->refs++;
}

void move_session_ended(struct volume *v, uint64_t session)
{
	tell(v, (struct move_event){ .type = MOVE_EV_CLEAN, .session = session });
}

void move_session_came(struct volume *v, uint64_t session)
{
	move_session_ended(v, session);
	/* Its kernel may still have pages of before. */
	if (move_state(v->move) == MOVE_RECALL)
		ask(v, session);
}

void move_session_gone(struct volume *v, uint64_t session)
{
	tell(v, (struct move_event){ .type = MOVE_EV_GONE, .session = session });
}

static void fence_silent(struct volume *v)
{
	uint64_t session;

	while ((session = move_silent(v->move))) {
		log_warn("fs", "%s: session %016" PRIx64 " does not say that it has dropped what it caches: fenced", v->name,
			 session);
		volume_fence(v, session);
	}
}

/* ---- requests ---- */

bool move_keep(struct volume *v, struct rpc_req *rq)
{
	if (!move_keeps(v->move))
		return false;
	volume_keep(v, rq, KEEP_MS);
	return true;
}

bool move_keep_early(struct volume *v, uint64_t epoch, struct rpc_req *rq)
{
	bool ours = repl_config(v->repl)->server == v->svc->conf.self;

	if (v->closed || v->store_broken || v->svc->stopping)
		return false;
	if (v->serving ? !move_keeps(v->move) : epoch <= repl_epoch(v->repl) && !ours)
		return false;
	volume_keep(v, rq, v->serving || move_is_under_way(v) ? KEEP_MS : EARLY_MS);
	return true;
}

void move_keep_refused(struct volume *v, struct rpc_req *rq)
{
	volume_keep(v, rq, KEEP_MS);
}

/* ---- the core ---- */

static unsigned ms_between(const struct volume *v, enum move_state from, uint64_t to)
{
	return (unsigned)((to - v->move_times[from]) / 1000000);
}

static void end(struct volume *v, uint32_t node, int status)
{
	uint64_t now = uv_hrtime();

	v->move_status = status;
	if (!status) {
		v->move_pausing = true;
		log_info("fs", "%s: %s serves from here on: prepared in %u ms, caches dropped in %u, all answered in %u, recorded in %u",
			 v->name, name_of(v, repl_config(v->repl)->server), ms_between(v, MOVE_PREPARE, v->move_times[MOVE_RECALL]),
			 ms_between(v, MOVE_RECALL, v->move_times[MOVE_DRAIN]),
			 ms_between(v, MOVE_DRAIN, v->move_times[MOVE_SWITCH]), ms_between(v, MOVE_SWITCH, now));
		volume_kept_part(v);
		return;
	}
	v->move_at_ms = volume_now_ms(v) + RETRY_MS;
	log_info("fs", "%s: is not handed over to %s: %s", v->name, name_of(v, node), strerror(-status));
}

static void run_action(struct volume *v, enum move_action_type type, uint32_t node, int status)
{
	switch (type) {
	case MOVE_ACT_PREPARE:
		v->nr_moves++;
		prepare(v, node);
		break;
	case MOVE_ACT_RECALL:
		v->move_times[MOVE_RECALL] = uv_hrtime();
		fault_hit(FAULT_fs_move_recall);
		sessions_each(v->sessions, ask, v);
		break;
	case MOVE_ACT_FENCE:
		fence_silent(v);
		break;
	case MOVE_ACT_DRAIN:
		v->move_times[MOVE_DRAIN] = uv_hrtime();
		fault_hit(FAULT_fs_move_drain);
		volume_refuse_waiting(v);
		break;
	case MOVE_ACT_SWITCH:
		v->move_times[MOVE_SWITCH] = uv_hrtime();
		volume_step(v, &(struct repl_event){ .type = REPL_EV_YIELD, .node = node, .stays = !v->move_leaves });
		fault_hit(FAULT_fs_move_switch);
		break;
	case MOVE_ACT_END:
		end(v, node, status);
		break;
	}
}

static bool is_idle(const struct volume *v)
{
	return !v->nr_requests && !repl_is_changing(v->repl) && repl_committed(v->repl) == repl_position(v->repl).lsn;
}

void move_run(struct volume *v)
{
	struct move_actions out = { .n = 1 };

	while (move_is_under_way(v) && out.n) {
		move_step(v->move,
			  &(struct move_event){ .type = MOVE_EV_TURN,
						.now_ms = volume_now_ms(v),
						.serving = v->serving,
						.fit = repl_can_hand_over(v->repl, move_target(v->move)),
						.idle = is_idle(v),
						.recorded = repl_config(v->repl)->server == v->svc->conf.self,
						.epoch = repl_epoch(v->repl) },
			  &out);
		for (size_t i = 0; i < out.n; i++)
			run_action(v, out.v[i].type, out.v[i].node, out.v[i].status);
	}
	miss_members(v);
	volume_kept_check(v);
}
