/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files by number, each with its claims and the requests that cannot be decided yet; sessions that are away. */
#include "cfsd/core/lock.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "cfsd/core/multimap.h"
#include "common/array.h"
#include "common/hash.h"

enum claim_state { YOURS, RECALLED, SHARED, AWAITED };

struct claim {
	struct multimap_link link; /* by session and inode */
	struct file *file;
	uint64_t session;
	enum claim_state state;
	uint64_t yours;	      /* YOURS, RECALLED: under which number: what is said about an earlier one comes too late */
	uint64_t deadline_ms; /* of the recall */
	uint64_t confirmed;   /* Its locks may refuse the requests up to this number. */
	uint64_t confirming;  /* What that will be when it has answered; 0: it is not being asked. */
	struct claim *prev, *next;
};

struct pending {
	struct lock_request rq;
	uint64_t number; /* in the order of arrival */
	struct pending *prev, *next;
};

struct file {
	uint64_t ino;
	struct claim *claims;
	struct pending *pending;
	struct pending *parked; /* until a confirmation; out of the queue, so that unlocks get past them */
	uint64_t last; /* session that asked last, and how often in a row */
	uint32_t in_a_row;
	struct file *prev, *next; /* in `contended` */
	UT_hash_handle hh;
};

struct away {
	uint64_t session, since_ms;
	UT_hash_handle hh;
};

struct locks {
	struct lock_conf conf;
	struct filelocks *held;
	struct file *files;
	struct file *contended; /* at least the files for which a request waits */
	struct multimap claims;
	uint64_t all_void_ms; /* by then every session that is away has been so for keep_ms */
	struct away *away;
	uint64_t last_yours, last_request;
	struct lock_action *actions; /* [first, end) are to be done */
	size_t first, end;
};

int locks_new(const struct lock_conf *conf, struct locks **ret_t)
{
	struct locks *t = calloc(1, sizeof(*t));

	if (!t)
		return -ENOMEM;
	t->conf = *conf;
	if (filelocks_new(&t->held) < 0) {
		free(t);
		return -ENOMEM;
	}
	*ret_t = t;
	return 0;
}

/* ---- actions ---- */

static void act(struct locks *t, const struct lock_action *a)
{
	if (ARRAY_ADD(t->actions, t->end, *a))
		abort(); /* out of memory: neither doing nor forgetting it would be right */
}

const struct lock_action *lock_next_action(struct locks *t)
{
	return t->first < t->end ? &t->actions[t->first] : NULL;
}

void lock_action_done(struct locks *t)
{
	if (++t->first == t->end)
		t->first = t->end = 0;
}

static void answer(struct locks *t, void *op, int status)
{
	act(t, &(struct lock_action){ .kind = LOCK_ANSWER, .op = op, .status = status });
}

static void note(struct locks *t, const struct file *f, uint64_t session, bool may_hold)
{
	act(t, &(struct lock_action){ .kind = LOCK_NOTE, .session = session, .ino = f->ino, .may_hold = may_hold });
}

/* ---- files and claims ---- */

static struct file *file_find(const struct locks *t, uint64_t ino)
{
	return HASH_LOOKUP(t->files, ino, ino);
}

static void file_put(struct locks *t, struct file *f)
{
	bool is_contended = f->pending || f->parked || (f->claims && filelocks_is_waited_for(t->held, f->ino));

	if (is_contended && !f->prev)
		DL_APPEND(t->contended, f);
	if (!is_contended && f->prev) {
		DL_DELETE(t->contended, f);
		f->prev = NULL;
	}
	if (f->claims || is_contended)
		return;
	HASH_DEL(t->files, f);
	free(f);
}

static struct claim *claim_find(const struct locks *t, const struct file *f, uint64_t session)
{
	MULTIMAP_CANDIDATES(&t->claims, session, f->ino, struct claim, c)
		if (c->file == f)
			return c;
	return NULL;
}

static struct claim *claim_add(struct locks *t, struct file *f, uint64_t session, enum claim_state state)
{
	struct claim *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->session = session;
	c->state = state;
	c->file = f;
	multimap_add(&t->claims, &c->link, session, f->ino);
	DL_APPEND(f->claims, c);
	return c;
}

/* It holds nothing of the file any more, and whoever says it does is wrong. */
static void claim_drop(struct locks *t, struct file *f, struct claim *c)
{
	filelocks_drop(t->held, f->ino, c->session);
	note(t, f, c->session, false);
	multimap_remove(&t->claims, &c->link, f->ino);
	DL_DELETE(f->claims, c);
	free(c);
}

/* ---- deciding ---- */

static bool is_void(const struct locks *t, const struct claim *c, uint64_t now_ms)
{
	const struct away *a = HASH_LOOKUP(t->away, session, c->session);

	return a && now_ms >= a->since_ms + t->conf.keep_ms;
}

static void recall(struct locks *t, const struct file *f, struct claim *c, uint64_t now_ms)
{
	c->state = RECALLED;
	c->deadline_ms = now_ms + t->conf.recall_ms;
	act(t, &(struct lock_action){
		       .kind = LOCK_RECALL, .session = c->session, .ino = f->ino, .yours = c->yours });
}

/*
 * Is it known what everybody but SESSION holds? Asks those who decide by themselves. Those who have been away for long
 * lose what they had.
 */
static bool others_known(struct locks *t, struct file *f, uint64_t session, uint64_t now_ms)
{
	struct claim *c, *next;
	bool known = true;

	DL_FOREACH_SAFE(f->claims, c, next) {
		if (c->session != session && is_void(t, c, now_ms)) {
			claim_drop(t, f, c);
			continue;
		}
		/* Its own recall is to be answered first, too. */
		if (c->state == SHARED || (c->session == session && c->state == YOURS))
			continue;
		known = false;
		if (c->state == YOURS)
			recall(t, f, c, now_ms);
	}
	return known;
}

/* May C decide alone from now on? Nobody else has or wants anything, and has not for a while. */
static bool may_be_yours(const struct locks *t, const struct file *f, const struct claim *c)
{
	const struct claim *o;
	const struct pending *p;

	if (f->parked || (f->claims->next && f->in_a_row < t->conf.quiet))
		return false;
	DL_FOREACH(f->pending, p)
		if (p->rq.lock.session != c->session)
			return false;
	DL_FOREACH(f->claims, o)
		if (o != c && filelocks_has(t->held, f->ino, o->session))
			return false;
	return !filelocks_is_waited_for(t->held, f->ino);
}

static void make_yours(struct locks *t, struct file *f, struct claim *c)
{
	struct claim *o, *next;

	DL_FOREACH_SAFE(f->claims, o, next)
		if (o != c)
			claim_drop(t, f, o);
	/* It knows them; they are told when it is asked for them. */
	filelocks_drop(t->held, f->ino, c->session);
	c->state = YOURS;
	c->yours = ++t->last_yours;
}

static void answer_yours(struct locks *t, const struct claim *c, void *op)
{
	act(t, &(struct lock_action){ .kind = LOCK_ANSWER, .op = op, .yours = c->yours });
}

static void answer_test(struct locks *t, const struct lock_request *rq)
{
	const struct wire_filelock *l = filelocks_conflict(t->held, &rq->lock);
	struct lock_action a = { .kind = LOCK_ANSWER, .op = rq->op };

	if (l)
		a.lock = *l;
	act(t, &a);
}

/* Those who waited for what is free now. */
static void wake(struct locks *t, uint64_t ino)
{
	void *op;

	while ((op = filelocks_next_ready(t->held, ino)))
		answer(t, op, 0);
}

static void decide(struct locks *t, struct file *f, struct claim *c, const struct lock_request *rq)
{
	int r;

	if (f->last != c->session)
		f->in_a_row = 0;
	f->last = c->session;
	f->in_a_row++;
	if (c->state == YOURS) {
		answer_yours(t, c, rq->op);
		return;
	}
	if (filelocks_give_up(t->held, &rq->lock))
		wake(t, f->ino);
	r = filelocks_set(t->held, &rq->lock, 0);
	if (r == -EAGAIN && rq->wait) {
		r = filelocks_wait(t->held, &rq->lock, rq->op);
		if (r < 0)
			answer(t, rq->op, r);
	} else if (!r && may_be_yours(t, f, c)) {
		/* Its own locks with this one: it takes it by itself. */
		make_yours(t, f, c);
		answer_yours(t, c, rq->op);
	} else {
		answer(t, rq->op, r);
	}
}

/* Would P be refused for a lock whose file may have been closed before P came? Asks the mount that holds it. */
static bool needs_confirmation(struct locks *t, struct file *f, const struct pending *p)
{
	const struct wire_filelock *l = NULL;
	struct claim *c;

	if (!p->rq.wait && p->rq.lock.type != FILELOCK_NONE)
		l = filelocks_conflict(t->held, &p->rq.lock);
	/* A mount has looked at its own locks before it asks. */
	if (!l || l->session == p->rq.lock.session)
		return false;
	if (HASH_LOOKUP(t->away, session, l->session))
		return true;
	if (l->kind == FILELOCK_PROCESS && !(t->conf.is_node_down && t->conf.is_node_down(t->conf.ctx, l->session)))
		return false;
	c = claim_find(t, f, l->session);
	if (!c || c->confirmed >= p->number)
		return false;
	if (!c->confirming) {
		c->confirming = t->last_request;
		act(t, &(struct lock_action){ .kind = LOCK_CONFIRM, .session = c->session, .ino = f->ino, .number = c->confirming });
	}
	return true;
}

static void go_one(struct locks *t, struct file *f, const struct lock_request *rq)
{
	struct claim *c = claim_find(t, f, rq->lock.session);

	if (rq->test) {
		if (c && c->state == YOURS)
			answer_yours(t, c, rq->op);
		else
			answer_test(t, rq);
		return;
	}
	if (!c) {
		c = claim_add(t, f, rq->lock.session, SHARED);
		if (c)
			note(t, f, c->session, true);
	}
	if (c)
		decide(t, f, c, rq);
	else
		answer(t, rq->op, -ENOLCK);
}

static void pending_free(struct pending **list, struct pending *p)
{
	DL_DELETE(*list, p);
	free(p);
}

/* Puts those back into the queue that need no confirmation any more. */
static void unpark(struct locks *t, struct file *f)
{
	struct pending *p, *next;

	DL_FOREACH_SAFE(f->parked, p, next) {
		if (needs_confirmation(t, f, p))
			continue;
		DL_DELETE(f->parked, p);
		DL_APPEND(f->pending, p);
	}
}

/* After anything that may let somebody have what he asked for. F may be gone afterwards. */
static void go(struct locks *t, struct file *f, uint64_t now_ms)
{
	for (;;) {
		struct pending *p;

		wake(t, f->ino);
		unpark(t, f);
		p = f->pending;
		if (!p || !others_known(t, f, p->rq.lock.session, now_ms))
			break;
		if (needs_confirmation(t, f, p)) {
			DL_DELETE(f->pending, p);
			DL_APPEND(f->parked, p);
		} else {
			go_one(t, f, &p->rq);
			pending_free(&f->pending, p);
		}
	}
	file_put(t, f);
}

void lock_ask(struct locks *t, const struct lock_request *rq, uint64_t now_ms)
{
	struct file *f = HASH_LOOKUP_OR_ADD(t->files, ino, rq->lock.ino);
	struct pending *p = f ? malloc(sizeof(*p)) : NULL;

	if (!p) {
		if (f)
			file_put(t, f);
		answer(t, rq->op, -ENOLCK);
		return;
	}
	p->rq = *rq;
	p->number = ++t->last_request;
	DL_APPEND(f->pending, p);
	if (f->pending == p)
		go(t, f, now_ms);
}

static bool cancel_in(struct pending **list, const void *op)
{
	struct pending *p;

	DL_SEARCH_SCALAR(*list, p, rq.op, op);
	if (!p)
		return false;
	pending_free(list, p);
	return true;
}

bool lock_cancel(struct locks *t, void *op, uint64_t now_ms)
{
	struct file *f, *next;

	if (filelocks_cancel(t->held, op))
		return true;
	DL_FOREACH_SAFE(t->contended, f, next) {
		if (!cancel_in(&f->pending, op) && !cancel_in(&f->parked, op))
			continue;
		go(t, f, now_ms);
		return true;
	}
	return false;
}

/* ---- what mounts say ---- */

/* Out of memory: somebody would get what is another's. */
static void put(struct locks *t, uint64_t session, uint64_t ino, const struct wire_filelock *l)
{
	struct wire_filelock own = *l;

	own.session = session;
	own.ino = ino;
	if (filelocks_put(t->held, &own, 0) < 0)
		abort();
}

void lock_returned(struct locks *t, uint64_t session, uint64_t ino, uint64_t yours, const struct wire_filelock *locks,
		   size_t n, uint64_t now_ms)
{
	struct file *f = file_find(t, ino);
	struct claim *c = f ? claim_find(t, f, session) : NULL;

	if (!c || (c->state != YOURS && c->state != RECALLED) || c->yours != yours)
		return;
	for (size_t i = 0; i < n; i++)
		put(t, session, ino, &locks[i]);
	c->state = SHARED;
	f->in_a_row = 0;
	go(t, f, now_ms);
}

void lock_confirmed(struct locks *t, uint64_t session, uint64_t ino, uint64_t number, uint64_t now_ms)
{
	struct file *f = file_find(t, ino);
	struct claim *c = f ? claim_find(t, f, session) : NULL;

	if (!c || c->confirming != number)
		return;
	c->confirmed = number;
	c->confirming = 0;
	go(t, f, now_ms);
}

static void end_claim(struct locks *t, struct file *f, uint64_t session, uint64_t now_ms)
{
	struct claim *c = claim_find(t, f, session);

	if (!c)
		return;
	claim_drop(t, f, c);
	go(t, f, now_ms);
}

void lock_released(struct locks *t, uint64_t session, uint64_t ino, uint64_t now_ms)
{
	struct file *f = file_find(t, ino);

	if (f)
		end_claim(t, f, session, now_ms);
}

/* ---- sessions ---- */

static int set_away(struct locks *t, uint64_t session, uint64_t now_ms)
{
	struct away *a = HASH_LOOKUP(t->away, session, session);

	if (a)
		return 0;
	a = calloc(1, sizeof(*a));
	if (!a)
		return -ENOMEM;
	a->session = session;
	a->since_ms = now_ms;
	t->all_void_ms = now_ms + t->conf.keep_ms;
	HASH_ADD(hh, t->away, session, sizeof(a->session), a);
	return 0;
}

static void set_here(struct locks *t, uint64_t session)
{
	struct away *a = HASH_LOOKUP(t->away, session, session);

	if (!a)
		return;
	HASH_DEL(t->away, a);
	free(a);
}

int lock_restore(struct locks *t, uint64_t session, uint64_t ino, uint64_t now_ms)
{
	struct file *f = HASH_LOOKUP_OR_ADD(t->files, ino, ino);

	if (!f || !claim_add(t, f, session, AWAITED)) {
		if (f)
			file_put(t, f);
		return -ENOMEM;
	}
	return set_away(t, session, now_ms);
}

/* Drops the claims of SESSION, or only those without a lock. Claims that waiting requests get meanwhile stay. */
static void drop_claims(struct locks *t, uint64_t session, bool only_empty, uint64_t now_ms)
{
	struct claim *c = multimap_first(&t->claims, session), *next;
	const struct multimap_link *last = c ? c->link.prev : NULL;

	for (; c; c = next) {
		struct file *f = c->file;

		next = &c->link == last ? NULL : (struct claim *)c->link.next;
		if (!only_empty || !filelocks_has(t->held, f->ino, session))
			claim_drop(t, f, c);
		go(t, f, now_ms);
	}
}

void lock_attach(struct locks *t, uint64_t session, const struct wire_filelock *locks, size_t n,
		 void (*lost)(void *ctx, uint64_t ino), void *ctx, uint64_t now_ms)
{
	set_here(t, session);
	/* What it says replaces what was known. */
	MULTIMAP_EACH(&t->claims, session, struct claim, c) {
		filelocks_drop(t->held, c->file->ino, session);
		c->state = SHARED;
	}
	for (size_t i = 0; i < n; i++) {
		const struct file *f = file_find(t, locks[i].ino);

		if (f && claim_find(t, f, session))
			put(t, session, f->ino, &locks[i]);
		else
			lost(ctx, locks[i].ino);
	}
	drop_claims(t, session, true, now_ms);
}

void lock_detach(struct locks *t, uint64_t session, uint64_t now_ms)
{
	if (set_away(t, session, now_ms) < 0)
		lock_end(t, session, now_ms);
}

void lock_moved(struct locks *t, uint64_t move, bool (*is_target)(void *ctx, uint64_t session),
		void *ctx, uint64_t now_ms)
{
	struct file *f, *next;

	HASH_ITER(hh, t->files, f, next) {
		filelocks_drop_moved(t->held, f->ino, move, is_target, ctx);
		go(t, f, now_ms);
	}
}

void lock_end(struct locks *t, uint64_t session, uint64_t now_ms)
{
	set_here(t, session);
	drop_claims(t, session, false, now_ms);
}

/* ---- the clock ---- */

static void fence_silent(struct locks *t, struct file *f, uint64_t now_ms)
{
	struct claim *c;

	DL_FOREACH(f->claims, c) {
		if (c->state != RECALLED || now_ms < c->deadline_ms)
			continue;
		c->deadline_ms = UINT64_MAX;
		act(t, &(struct lock_action){ .kind = LOCK_FENCE, .session = c->session });
	}
}

/* Somebody waits for a lock of one that has been away for long. */
static void drop_void(struct locks *t, struct file *f, uint64_t now_ms)
{
	struct claim *c, *next;

	if (!f->parked && !filelocks_is_waited_for(t->held, f->ino))
		return;
	DL_FOREACH_SAFE(f->claims, c, next)
		if (is_void(t, c, now_ms))
			claim_drop(t, f, c);
}

void lock_tick(struct locks *t, uint64_t now_ms)
{
	struct file *f, *next;

	DL_FOREACH_SAFE(t->contended, f, next) {
		fence_silent(t, f, now_ms);
		drop_void(t, f, now_ms);
		go(t, f, now_ms);
	}
}

bool locks_need_tick(const struct locks *t, uint64_t now_ms)
{
	return t->contended || (t->away && now_ms < t->all_void_ms);
}

void locks_free(struct locks *t)
{
	struct file *f, *next;

	if (!t)
		return;
	HASH_ITER(hh, t->files, f, next) {
		struct pending *p, *pnext;
		struct claim *c, *cnext;

		DL_FOREACH_SAFE(f->pending, p, pnext)
			pending_free(&f->pending, p);
		DL_FOREACH_SAFE(f->parked, p, pnext)
			pending_free(&f->parked, p);
		DL_FOREACH_SAFE(f->claims, c, cnext) {
			DL_DELETE(f->claims, c);
			free(c);
		}
		file_put(t, f);
	}
	HASH_FREE_ALL(t->away);
	multimap_release(&t->claims);
	filelocks_free(t->held);
	free(t->actions);
	free(t);
}
