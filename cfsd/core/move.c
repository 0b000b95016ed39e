/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/move.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "common/hash.h"

enum { TRIES_MAX = 4 };

struct move {
	struct move_conf conf;
	enum move_state state;
	uint32_t node;
	bool told, ready, cancelled; /* PREPARE was done, and answered */
	int refused;		     /* and how */
	uint64_t until_ms;	     /* of the state; in RECALL each session has its own */
	uint64_t now_ms;	     /* of the last event */
	uint64_t fresh_until_ms;     /* somebody who does not hear us may use what he knows */
	uint64_t epoch;		     /* SWITCH: what was asked to change */
	unsigned tries;		     /* that ended in DRAIN, one after the other */
	struct asked {
		uint64_t session, until_ms;
		UT_hash_handle hh;
	} *asked; /* by session; the first has the earliest deadline */
};

static void add_asked(struct move *m, uint64_t session, uint64_t until_ms)
{
	struct asked *a = malloc(sizeof(*a));

	if (!a)
		abort(); /* out of memory: the move would not wait for this mount */
	*a = (struct asked){ session, until_ms };
	HASH_ADD(hh, m->asked, session, sizeof(a->session), a);
}

static void answered(struct move *m, uint64_t session)
{
	for (struct asked *a; (a = HASH_LOOKUP(m->asked, session, session)); free(a))
		HASH_DEL(m->asked, a);
}

static void forget_asked(struct move *m)
{
	while (m->asked)
		answered(m, m->asked->session);
}

int move_new(const struct move_conf *conf, struct move **ret_m)
{
	struct move *m = calloc(1, sizeof(*m));

	if (!m)
		return -ENOMEM;
	m->conf = *conf;
	*ret_m = m;
	return 0;
}

void move_free(struct move *m)
{
	if (m)
		forget_asked(m);
	free(m);
}

enum move_state move_state(const struct move *m)
{
	return m->state;
}

uint32_t move_target(const struct move *m)
{
	return m->state == MOVE_NONE ? 0 : m->node;
}

uint64_t move_silent(const struct move *m)
{
	return m->asked && m->now_ms >= m->asked->until_ms ? m->asked->session : 0;
}

bool move_grants(const struct move *m)
{
	return m->state < MOVE_RECALL;
}

bool move_keeps(const struct move *m)
{
	return m->state >= MOVE_DRAIN;
}

/* ---- events ---- */

static void begin(struct move *m, const struct move_event *ev)
{
	if (m->state != MOVE_NONE)
		return;
	m->state = MOVE_PREPARE;
	m->node = ev->node;
	m->told = m->ready = m->cancelled = false;
	m->until_ms = ev->now_ms + m->conf.prepare_ms;
	forget_asked(m);
}

static void note(struct move *m, const struct move_event *ev)
{
	switch (ev->type) {
	case MOVE_EV_BEGIN:
		begin(m, ev);
		break;
	case MOVE_EV_READY:
		if (m->state == MOVE_PREPARE && ev->node == m->node) {
			m->ready = true;
			m->refused = ev->status;
		}
		break;
	case MOVE_EV_ASKED:
		assert(m->state == MOVE_RECALL);
		add_asked(m, ev->session, ev->now_ms + m->conf.recall_ms);
		break;
	case MOVE_EV_GONE:
		/* Counted from here: it was fenced first, so nothing it asked later was answered. Who has answered the recall has
		   nothing to trust. */
		if (move_grants(m) || HASH_LOOKUP(m->asked, session, ev->session))
			m->fresh_until_ms = ev->now_ms + m->conf.fresh_ms;
		answered(m, ev->session);
		break;
	case MOVE_EV_CLEAN:
		answered(m, ev->session);
		break;
	case MOVE_EV_CANCEL:
		m->cancelled = true;
		break;
	case MOVE_EV_TURN:
		break;
	}
}

/* ---- what follows ---- */

static void emit(struct move *m, struct move_actions *out, enum move_action_type type, int status)
{
	assert(out->n < sizeof(out->v) / sizeof(out->v[0]));
	out->v[out->n].type = type;
	out->v[out->n].node = m->node;
	out->v[out->n++].status = status;
}

static void end(struct move *m, struct move_actions *out, int status)
{
	m->tries = m->state == MOVE_DRAIN && status == -ETIMEDOUT ? m->tries + 1 : 0;
	emit(m, out, MOVE_ACT_END, status);
	m->state = MOVE_NONE;
}

static void enter(struct move *m, struct move_actions *out, enum move_state state, uint64_t until_ms,
		  enum move_action_type type)
{
	m->state = state;
	m->until_ms = until_ms;
	emit(m, out, type, 0);
}

static void prepare(struct move *m, const struct move_event *ev, struct move_actions *out)
{
	if (!m->told) {
		m->told = true;
		emit(m, out, MOVE_ACT_PREPARE, 0);
	} else if (m->ready && m->refused < 0) {
		end(m, out, m->refused);
	} else if (m->ready) {
		enter(m, out, MOVE_RECALL, UINT64_MAX, MOVE_ACT_RECALL);
	} else if (ev->now_ms >= m->until_ms) {
		end(m, out, -ETIMEDOUT);
	}
}

static void recall(struct move *m, const struct move_event *ev, struct move_actions *out)
{
	unsigned tries = m->tries < TRIES_MAX ? m->tries : TRIES_MAX;

	if (move_silent(m))
		emit(m, out, MOVE_ACT_FENCE, 0);
	else if (!m->asked && ev->now_ms >= m->fresh_until_ms)
		enter(m, out, MOVE_DRAIN, ev->now_ms + (m->conf.drain_ms << tries), MOVE_ACT_DRAIN);
}

static void drain(struct move *m, const struct move_event *ev, struct move_actions *out)
{
	if (ev->idle) {
		m->epoch = ev->epoch;
		enter(m, out, MOVE_SWITCH, UINT64_MAX, MOVE_ACT_SWITCH);
	} else if (ev->now_ms >= m->until_ms) {
		end(m, out, -ETIMEDOUT);
	}
}

static void turn(struct move *m, const struct move_event *ev, struct move_actions *out)
{
	if (m->state == MOVE_NONE)
		return;
	if (m->state == MOVE_SWITCH) {
		/* Serving at the same epoch: nothing was ever proposed. */
		if (ev->epoch != m->epoch || ev->serving)
			end(m, out, ev->recorded ? -EAGAIN : 0);
		return;
	}
	if (!ev->serving || !ev->fit || m->cancelled) {
		end(m, out, !ev->serving ? -EREMCHG : !ev->fit ? -EHOSTDOWN : -ECANCELED);
		return;
	}
	if (m->state == MOVE_PREPARE)
		prepare(m, ev, out);
	else if (m->state == MOVE_RECALL)
		recall(m, ev, out);
	else
		drain(m, ev, out);
}

void move_step(struct move *m, const struct move_event *ev, struct move_actions *out)
{
	if (out)
		out->n = 0;
	m->now_ms = ev->now_ms;
	note(m, ev);
	if (ev->type == MOVE_EV_TURN)
		turn(m, ev, out);
}
