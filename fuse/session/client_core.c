/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * See client_core.h. Two things decide here: where to send (connection and session) and when an operation is over.
 * Whatever goes wrong with the first puts operations back into the queue; only an answer of the server, or the owner
 * being killed before anything was sent, ends one.
 */
#include "fuse/session/client_core.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <utlist.h>

bool core_status_bounces(int status)
{
	switch (status) {
	case -EREMCHG:
	case -ENOTCONN:
	case -ECONNRESET:
	case -ECONNREFUSED:
	case -ECONNABORTED:
	case -ETIMEDOUT:
	case -ECANCELED:
	case -EPIPE:
	case -ENOBUFS:
	case -EHOSTUNREACH:
	case -ENETUNREACH:
		return true;
	default:
		return false;
	}
}

void core_init(struct client_core *c, uint64_t soft_ms)
{
	memset(c, 0, sizeof(*c));
	c->soft_ms = soft_ms;
	c->open_ms = CORE_OPEN_MIN_MS;
	c->connect_ms = CORE_CONNECT_MIN_MS;
	c->slots = c->own_slots;
}

void core_inherit(struct client_core *c, struct core_slot *slots)
{
	c->slots = slots;
	for (size_t i = 0; i < CORE_SLOTS_MAX; i++)
		slots[i].left = slots[i].busy = slots[i].busy && slots[i].ident;
}

void core_caught_up(struct client_core *c)
{
	for (size_t i = 0; i < CORE_SLOTS_MAX; i++)
		if (c->slots[i].left)
			c->slots[i].left = c->slots[i].busy = false;
}

/* Puts OP back where its number says: operations that were bounced go out before those that came after them. */
static void enqueue(struct client_core *c, struct core_op *op)
{
	struct core_op *at = c->queue ? c->queue->prev : NULL; /* the last */

	op->state = CORE_OP_QUEUED;
	if (!at || at->number < op->number) {
		DL_APPEND(c->queue, op);
		return;
	}
	DL_FOREACH(c->queue, at) {
		if (at->number > op->number)
			break;
	}
	DL_PREPEND_ELEM(c->queue, at, op);
}

static void finish(struct client_core *c, struct core_op *op, int status)
{
	op->state = CORE_OP_FINISHED;
	op->status = status;
	DL_APPEND(c->finished, op);
}

static void disconnect(struct client_core *c, struct core_update *u)
{
	if (c->node)
		u->flags |= CORE_DISCONNECT;
	c->node = 0;
	c->conn_up = false;
	c->probing = false;
}

/* That way does not lead there (any more): the next try takes the other. */
static void lose_way(struct client_core *c, struct core_update *u)
{
	disconnect(c, u);
	c->detour = !c->detour;
}

static void leave_session(struct client_core *c, uint64_t now_ms, struct core_update *u)
{
	if (c->state == CORE_READY) {
		u->flags |= CORE_LOST;
		c->lost_ms = now_ms;
	}
	c->probing = false;
}

/* Goes where the configuration points; keeps a connection that is already there. */
static void try_now(struct client_core *c, uint64_t now_ms, struct core_update *u)
{
	if (!c->server) {
		disconnect(c, u);
		c->state = CORE_IDLE;
		u->flags |= CORE_REFRESH;
		return;
	}
	c->retry_at = now_ms + CORE_PROBE_AFTER_MS;
	if (c->conn_up && c->node == c->server) {
		c->state = CORE_OPENING;
		u->flags |= CORE_OPEN;
		u->epoch = c->epoch;
		u->open_ms = c->open_ms;
		c->heard_ms = now_ms;
		return;
	}
	disconnect(c, u);
	c->node = c->server;
	c->state = CORE_CONNECTING;
	u->flags |= CORE_CONNECT;
	u->node = c->node;
	u->detour = c->detour;
	u->connect_ms = c->connect_ms;
}

static void back_off(struct client_core *c, uint64_t now_ms, struct core_update *u)
{
	leave_session(c, now_ms, u);
	c->backoff_ms = c->backoff_ms ? c->backoff_ms * 2 : CORE_BACKOFF_MIN_MS;
	if (c->backoff_ms > CORE_BACKOFF_MAX_MS)
		c->backoff_ms = CORE_BACKOFF_MAX_MS;
	c->state = CORE_WAIT;
	c->retry_at = now_ms + c->backoff_ms;
	u->flags |= CORE_REFRESH;
}

static void on_config(struct client_core *c, const struct core_event *ev, uint64_t now_ms, struct core_update *u)
{
	bool newer = ev->epoch > c->epoch;

	if (ev->server != c->server)
		c->detour = false;
	c->server = ev->server;
	c->epoch = ev->epoch;
	/* Something has happened: whoever serves now is about to be ready. */
	if (newer) {
		c->backoff_ms = 0;
		c->open_ms = CORE_OPEN_MIN_MS;
		c->connect_ms = CORE_CONNECT_MIN_MS;
	}
	if (c->state == CORE_WAIT) {
		if (newer)
			try_now(c, now_ms, u);
		return;
	}
	/* The same server at another epoch says so itself, to the first operation that needs to know. */
	if (c->state != CORE_IDLE && c->server == c->node)
		return;
	leave_session(c, now_ms, u);
	try_now(c, now_ms, u);
}

static void on_gone(struct client_core *c, uint64_t now_ms, struct core_update *u)
{
	leave_session(c, now_ms, u);
	disconnect(c, u);
	c->gone = true;
	c->server = 0;
	c->state = CORE_IDLE;
}

static void refuse(struct client_core *c, int status)
{
	struct core_op *op;

	while ((op = c->queue)) {
		DL_DELETE(c->queue, op);
		finish(c, op, status);
	}
}

static void on_opened(struct client_core *c, const struct core_event *ev, uint64_t now_ms, struct core_update *u)
{
	if (c->state != CORE_OPENING)
		return;
	if (ev->status == -ETIMEDOUT && c->open_ms < CORE_OPEN_MAX_MS)
		c->open_ms *= 2;
	if (ev->status < 0) {
		/* There is no place for another mount. One that has had a session waits, as for a server. */
		if (ev->status == -ENFILE && !c->session)
			refuse(c, -ENFILE);
		if (ev->status != -ENFILE && ev->status != -EREMCHG)
			lose_way(c, u);
		back_off(c, now_ms, u);
		return;
	}
	c->state = CORE_READY;
	c->open_ms = CORE_OPEN_MIN_MS;
	c->direct_at = now_ms + CORE_DIRECT_MS;
	c->session++;
	c->session_epoch = ev->epoch;
	if (ev->epoch > c->epoch)
		c->epoch = ev->epoch;
	c->nr_slots = ev->slots < CORE_SLOTS_MAX ? ev->slots : CORE_SLOTS_MAX;
	c->fresh_ms = c->heard_ms; /* when session_open was sent */
	c->heard_ms = now_ms;
	u->flags |= CORE_OPENED;
}

static void on_reply(struct client_core *c, struct core_op *op, int status, uint64_t now_ms, struct core_update *u)
{
	assert(op->state == CORE_OP_SENT);
	DL_DELETE(c->sent, op);
	c->sent_bytes[op->change] -= op->bytes;
	if (!core_status_bounces(status)) {
		c->heard_ms = now_ms;
		if (op->session == c->session && op->sent_ms > c->fresh_ms)
			c->fresh_ms = op->sent_ms;
		c->backoff_ms = 0;
		finish(c, op, status);
		return;
	}
	if (op->given_up)
		finish(c, op, -EINTR);
	else
		enqueue(c, op);
	/* An answer to what was sent under an earlier opening says nothing about this one. */
	if (c->state != CORE_READY || op->session != c->session)
		return;
	if (status != -EREMCHG)
		lose_way(c, u);
	back_off(c, now_ms, u);
}

static uint64_t patience_end(const struct client_core *c, const struct core_op *op)
{
	if (op->soft_ms)
		return c->lost_ms + op->soft_ms;
	return c->soft_ms ? op->submitted_ms + c->soft_ms : UINT64_MAX;
}

static void expire_soft(struct client_core *c, uint64_t now_ms)
{
	struct core_op *op, *tmp;

	if (c->state == CORE_READY)
		return;
	DL_FOREACH_SAFE(c->queue, op, tmp) {
		if (now_ms < patience_end(c, op))
			continue;
		DL_DELETE(c->queue, op);
		finish(c, op, -EIO);
	}
}

static void on_tick(struct client_core *c, uint64_t now_ms, struct core_update *u)
{
	if (c->state == CORE_WAIT && now_ms >= c->retry_at)
		try_now(c, now_ms, u);
	/* These two wait long for a daemon that stands still, and meanwhile another one may have become the server. */
	if ((c->state == CORE_CONNECTING || c->state == CORE_OPENING) && now_ms >= c->retry_at) {
		c->retry_at = now_ms + CORE_PROBE_AFTER_MS;
		u->flags |= CORE_REFRESH;
	}
	if (c->state == CORE_READY && c->sent && !c->probing && now_ms >= c->heard_ms + CORE_PROBE_AFTER_MS) {
		c->probing = true;
		u->flags |= CORE_PROBE | CORE_REFRESH;
	}
	if (c->state == CORE_READY && c->detour && now_ms >= c->direct_at) {
		c->direct_at = now_ms + CORE_DIRECT_MS;
		u->flags |= CORE_TRY;
		u->node = c->node;
	}
	expire_soft(c, now_ms);
}

static void on_direct(struct client_core *c, uint64_t now_ms, struct core_update *u)
{
	if (c->state != CORE_READY || !c->detour)
		return;
	leave_session(c, now_ms, u);
	lose_way(c, u);
	try_now(c, now_ms, u);
}

static void on_probed(struct client_core *c, int status, uint64_t now_ms, struct core_update *u)
{
	if (!c->probing)
		return;
	c->probing = false;
	if (!core_status_bounces(status)) {
		c->heard_ms = now_ms;
		return;
	}
	lose_way(c, u);
	back_off(c, now_ms, u);
}

/* What was sent comes back only with the end of the connection. */
static bool is_any_wanted_back(const struct client_core *c, uint64_t now_ms)
{
	const struct core_op *op;

	DL_FOREACH(c->sent, op)
		if (op->given_up || (op->soft_ms ? op->soft_ms < CORE_SLOW_MS : now_ms >= patience_end(c, op)))
			return true;
	return false;
}

/* The way is whole, so the next tick asks again. */
static void on_slow(struct client_core *c, uint64_t now_ms, struct core_update *u)
{
	if (now_ms < c->heard_ms + CORE_SLOW_MS && !is_any_wanted_back(c, now_ms))
		c->probing = false;
	else
		on_probed(c, -ETIMEDOUT, now_ms, u);
}

static void use_slot(struct core_op *op, struct core_slot *slot, uint32_t i)
{
	op->has_slot = true;
	op->slot = i;
	op->seq = slot->seq;
}

/* The numbers that an earlier daemon sent it with. */
static void find_slot(struct client_core *c, struct core_op *op)
{
	for (uint32_t i = 0; i < CORE_SLOTS_MAX; i++) {
		if (!c->slots[i].left || c->slots[i].ident != op->ident)
			continue;
		c->slots[i].left = false;
		use_slot(op, &c->slots[i], i);
		return;
	}
}

/* The kernel hears of the change that is just ending only after OP. Until then it may ask the next daemon for it again. */
static void hold_slot(struct client_core *c, struct core_op *op)
{
	if (op->change || !op->ident || !c->ending || c->ending->ident != op->ident)
		return;
	op->holds = c->ending;
	c->ending = NULL;
}

void core_step(struct client_core *c, const struct core_event *ev, uint64_t now_ms, struct core_update *ret_update)
{
	struct core_update u = { 0 };

	if (!c->lost_ms)
		c->lost_ms = now_ms;
	switch (ev->kind) {
	case CORE_EV_CONFIG:
		on_config(c, ev, now_ms, &u);
		break;
	case CORE_EV_GONE:
		on_gone(c, now_ms, &u);
		break;
	case CORE_EV_UP:
		if (c->state == CORE_CONNECTING) {
			c->conn_up = true;
			c->connect_ms = CORE_CONNECT_MIN_MS;
			try_now(c, now_ms, &u);
		}
		break;
	case CORE_EV_DOWN:
		c->node = 0;
		c->conn_up = false;
		/* Neither way: not a link that is cut. */
		if (ev->status == -ETIMEDOUT && c->detour && c->connect_ms < CORE_CONNECT_MAX_MS)
			c->connect_ms *= 2;
		c->detour = !c->detour;
		if (c->state != CORE_IDLE && c->state != CORE_WAIT)
			back_off(c, now_ms, &u);
		break;
	case CORE_EV_OPENED:
		on_opened(c, ev, now_ms, &u);
		break;
	case CORE_EV_LOST:
		/* In any other state the session is about to be opened anyway. */
		if (c->state == CORE_READY)
			back_off(c, now_ms, &u);
		break;
	case CORE_EV_SUBMIT:
		assert(ev->op->state == CORE_OP_NEW);
		ev->op->number = ++c->last_number;
		ev->op->submitted_ms = now_ms;
		/* At once: others may want the slot when no more such changes come. */
		if (ev->op->change && ev->op->again)
			find_slot(c, ev->op);
		hold_slot(c, ev->op);
		enqueue(c, ev->op);
		break;
	case CORE_EV_REPLY:
		on_reply(c, ev->op, ev->status, now_ms, &u);
		break;
	case CORE_EV_INTERRUPT:
		/* It may have happened, if anything went out: nobody is left who would want to know. */
		if (ev->op->state == CORE_OP_QUEUED) {
			DL_DELETE(c->queue, ev->op);
			finish(c, ev->op, -EINTR);
		}
		ev->op->given_up = true;
		break;
	case CORE_EV_PROBED:
		on_probed(c, ev->status, now_ms, &u);
		break;
	case CORE_EV_SLOW:
		on_slow(c, now_ms, &u);
		break;
	case CORE_EV_DIRECT:
		on_direct(c, now_ms, &u);
		break;
	case CORE_EV_TICK:
		on_tick(c, now_ms, &u);
		break;
	}
	if (c->gone)
		refuse(c, -ESTALE);
	*ret_update = u;
}

/* Changes that wait behind it may have all other slots. */
static void take_reapply_slot(struct client_core *c, struct core_op *op)
{
	const uint32_t i = c->nr_slots < CORE_SLOTS_MAX ? c->nr_slots : CORE_SLOTS_MAX - 1;
	struct core_slot *slot = &c->slots[i];

	if (slot->ident != op->ident) {
		slot->seq++;
		__atomic_store_n(&slot->ident, op->ident, __ATOMIC_RELEASE);
	}
	use_slot(op, slot, i);
}

/* A slot for a change: a bounced one keeps its own, a new one takes any that is free. */
static bool take_slot(struct client_core *c, struct core_op *op)
{
	if (!op->change || op->has_slot)
		return true;
	if (op->is_reapply) {
		take_reapply_slot(c, op);
		return true;
	}
	for (uint32_t i = 0; i < c->nr_slots; i++) {
		struct core_slot *slot = &c->slots[i];

		if (slot->busy)
			continue;
		/* In this order: a daemon that comes after us finds it busy with a number that was not used, or not at all. */
		slot->ident = op->ident;
		slot->seq++;
		__atomic_store_n(&slot->busy, true, __ATOMIC_RELEASE);
		use_slot(op, slot, i);
		return true;
	}
	return false;
}

struct core_op *core_take(struct client_core *c, uint64_t now_ms)
{
	bool is_behind_held = c->is_paused;
	struct core_op *op;

	if (c->state != CORE_READY)
		return NULL;
	DL_FOREACH(c->queue, op) {
		is_behind_held |= op->is_held;
		if (is_behind_held && !op->overtakes)
			continue;
		if ((!op->bytes || c->sent_bytes[op->change] < CORE_WINDOW_BYTES) && take_slot(c, op))
			break;
	}
	if (!op)
		return NULL;
	DL_DELETE(c->queue, op);
	op->state = CORE_OP_SENT;
	op->sent_ms = now_ms;
	op->session = c->session;
	/* A silence is counted from the first thing asked in it. */
	if (!c->sent)
		c->heard_ms = now_ms;
	DL_APPEND(c->sent, op);
	c->sent_bytes[op->change] += op->bytes;
	return op;
}

struct core_op *core_finished(struct client_core *c)
{
	struct core_op *op = c->finished;

	if (c->ending)
		c->ending->busy = false;
	c->ending = !op ? NULL : op->has_slot ? &c->slots[op->slot] : op->holds;
	if (op)
		DL_DELETE(c->finished, op);
	return op;
}

uint64_t core_deadline(const struct client_core *c)
{
	const struct core_op *op;
	uint64_t at = UINT64_MAX;

	if (c->state != CORE_IDLE && c->state != CORE_READY)
		at = c->retry_at;
	else if (c->state == CORE_READY && c->sent && !c->probing)
		at = c->heard_ms + CORE_PROBE_AFTER_MS;
	if (c->state == CORE_READY && c->detour && c->direct_at < at)
		at = c->direct_at;
	if (c->state == CORE_READY)
		return at;
	DL_FOREACH(c->queue, op) {
		if (patience_end(c, op) < at)
			at = patience_end(c, op);
	}
	return at;
}

bool core_heard_within(const struct client_core *c, uint64_t ms, uint64_t now_ms)
{
	return c->state == CORE_READY && now_ms < c->fresh_ms + ms;
}

bool core_is_fresh(const struct client_core *c, uint64_t now_ms)
{
	return core_heard_within(c, TIME_FRESH_MS, now_ms);
}
