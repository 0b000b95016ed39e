/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Grants by (inode, session), resources by inode with their grants, waiting operations in the order they came. The
 * list `oldest` has every grant by age; `leaving` those that are being taken back.
 */
#include "cfsd/token.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>
#include <utlist.h>

enum { NR_BITS = 4, OF_ONE_INODE = (1 << NR_BITS) - 1, CONFLICTS_MAX = 4 };

struct resource;

struct grant_key {
	uint64_t ino, session;
};

struct grant {
	struct grant_key key;
	uint32_t tokens;
	uint32_t leaving; /* those of them that were asked back, or are void at the deadline */
	bool detached;	  /* the client need not answer: void at the deadline */
	uint64_t deadline_ms, generation;
	struct resource *res;
	struct listed *listed;			   /* what its TOKEN_LISTING stands for */
	struct grant *prev, *next;		   /* res->grants */
	struct grant *prev_old, *next_old;	   /* oldest */
	struct grant *prev_listing, *next_listing; /* listings */
	struct grant *prev_leaving, *next_leaving; /* leaving, while `leaving` is not 0 */
	UT_hash_handle hh;
};

/* An inode in a listing. Files do not know their directories, so this is how a change finds the grant. */
struct listed {
	struct grant *g;
	struct resource *res;
	struct listed *prev, *next; /* res->listed */
	struct listed *next_of_grant;
};

struct resource {
	uint64_t ino;
	struct grant *grants;
	struct listed *listed;
	size_t waited[NR_BITS]; /* operations that wait for a token of this kind to go */
	UT_hash_handle hh;
};

struct waiter {
	void *op;
	uint64_t session;
	struct op_conflict c[CONFLICTS_MAX];
	size_t n;
	struct waiter *prev, *next;
};

struct tokens {
	struct token_conf conf;
	struct token_events events;
	void *ctx;
	struct grant *grants, *oldest, *leaving;
	struct resource *resources;
	struct waiter *waiters;
	struct waiter *turn; /* whose operation runs now, after its wait */
	bool stirred;	     /* grants have gone since the waiters were looked through */
	uint64_t generation, now_ms;
	struct grant *listings; /* those with TOKEN_LISTING, the oldest first */
	size_t nr_listed;
};

int tokens_new(const struct token_conf *conf, const struct token_events *events, void *ctx, struct tokens **ret_t)
{
	struct tokens *t = calloc(1, sizeof(*t));

	if (!t)
		return -ENOMEM;
	t->conf = *conf;
	t->events = *events;
	t->ctx = ctx;
	*ret_t = t;
	return 0;
}

/* ---- resources and grants ---- */

static struct resource *resource_find(const struct tokens *t, uint64_t ino)
{
	struct resource *res;

	HASH_FIND(hh, t->resources, &ino, sizeof(ino), res);
	return res;
}

static struct resource *resource_get(struct tokens *t, uint64_t ino)
{
	struct resource *res = resource_find(t, ino);

	if (res)
		return res;
	res = calloc(1, sizeof(*res));
	if (!res)
		return NULL;
	res->ino = ino;
	HASH_ADD(hh, t->resources, ino, sizeof(res->ino), res);
	return res;
}

/* A resource lives while anybody has, or waits for, something of it. */
static void resource_put(struct tokens *t, struct resource *res)
{
	if (res->grants || res->listed)
		return;
	for (unsigned bit = 0; bit < NR_BITS; bit++)
		if (res->waited[bit])
			return;
	HASH_DEL(t->resources, res);
	free(res);
}

static struct grant *grant_find(const struct tokens *t, uint64_t ino, uint64_t session)
{
	struct grant_key key = { ino, session };
	struct grant *g;

	HASH_FIND(hh, t->grants, &key, sizeof(key), g);
	return g;
}

static void drop_listed(struct tokens *t, struct grant *g)
{
	DL_DELETE2(t->listings, g, prev_listing, next_listing);
	for (struct listed *e; (e = g->listed); free(e)) {
		g->listed = e->next_of_grant;
		DL_DELETE(e->res->listed, e);
		resource_put(t, e->res);
		t->nr_listed--;
	}
}

static void set_tokens(struct tokens *t, struct grant *g, uint32_t tokens)
{
	if (g->listed && !(tokens & TOKEN_LISTING))
		drop_listed(t, g);
	if ((g->tokens ^ tokens) & TOKEN_STORE)
		t->events.stores(t->ctx, g->key.ino, tokens & TOKEN_STORE ? g->key.session : 0);
	g->tokens = tokens;
}

static void grant_free(struct tokens *t, struct grant *g)
{
	struct resource *res = g->res;

	set_tokens(t, g, 0);
	HASH_DEL(t->grants, g);
	DL_DELETE(res->grants, g);
	DL_DELETE2(t->oldest, g, prev_old, next_old);
	if (g->leaving)
		DL_DELETE2(t->leaving, g, prev_leaving, next_leaving);
	free(g);
	resource_put(t, res);
}

static struct grant *grant_new(struct tokens *t, uint64_t ino, uint64_t session)
{
	struct resource *res = resource_get(t, ino);
	struct grant *g = res ? calloc(1, sizeof(*g)) : NULL;

	if (!g) {
		if (res)
			resource_put(t, res);
		return NULL;
	}
	g->key = (struct grant_key){ ino, session };
	g->res = res;
	g->generation = ++t->generation;
	HASH_ADD(hh, t->grants, key, sizeof(g->key), g);
	DL_APPEND(res->grants, g);
	DL_APPEND2(t->oldest, g, prev_old, next_old);
	return g;
}

static void set_leaving(struct tokens *t, struct grant *g, uint32_t tokens)
{
	if (!g->leaving && tokens)
		DL_APPEND2(t->leaving, g, prev_leaving, next_leaving);
	if (g->leaving && !tokens)
		DL_DELETE2(t->leaving, g, prev_leaving, next_leaving);
	g->leaving = tokens;
}

/* Asks the client for those of TOKENS that were not asked for yet. Pages that may be stored into go as a whole. */
static void recall(struct tokens *t, struct grant *g, uint32_t tokens, uint64_t now_ms)
{
	uint32_t ask = g->tokens & tokens;

	if (ask & TOKEN_STORE)
		ask |= TOKEN_DATA;
	if (ask & TOKEN_DATA)
		ask |= g->tokens & TOKEN_STORE;
	ask &= ~g->leaving;
	if (!ask || g->detached)
		return;
	if (!g->leaving)
		g->deadline_ms = now_ms + t->conf.revoke_ms;
	set_leaving(t, g, g->leaving | ask);
	t->events.revoke(t->ctx, g->key.session, g->key.ino, ask);
}

/* ---- waiting ---- */

static void count_waiter(struct tokens *t, const struct waiter *w, bool comes)
{
	for (size_t i = 0; i < w->n; i++) {
		struct resource *res = resource_find(t, w->c[i].ino);

		for (unsigned bit = 0; bit < NR_BITS; bit++) {
			if (!(w->c[i].tokens & 1u << bit))
				continue;
			if (comes)
				res->waited[bit]++;
			else
				res->waited[bit]--;
		}
		if (!comes)
			resource_put(t, res);
	}
}

static bool conflict_stands(const struct tokens *t, uint64_t session, const struct op_conflict *c)
{
	const struct resource *res = resource_find(t, c->ino);
	const struct grant *g;

	if (!res)
		return false;
	DL_FOREACH(res->grants, g)
		if (g->key.session != session && g->tokens & c->tokens)
			return true;
	for (const struct listed *e = res->listed; e && c->tokens & TOKEN_ATTR; e = e->next)
		if (e->g->key.session != session)
			return true;
	return false;
}

/* What others wait for to go of INO, those only that came before UPTO (NULL: all). */
static uint32_t waited_for(const struct tokens *t, uint64_t session, uint64_t ino, const struct waiter *upto)
{
	const struct resource *res = resource_find(t, ino);
	const struct waiter *w;
	uint32_t tokens = 0;

	for (unsigned bit = 0; res && bit < NR_BITS; bit++)
		tokens |= res->waited[bit] ? 1u << bit : 0;
	if (!tokens)
		return 0;
	tokens = 0;
	for (w = t->waiters; w && w != upto; w = w->next)
		for (size_t i = 0; w->session != session && i < w->n; i++)
			if (w->c[i].ino == ino)
				tokens |= w->c[i].tokens;
	return tokens;
}

/*
 * Is SESSION asked to drop what C is about, and may be unable to before this is answered? So it is with a read, and with
 * the next part of a record.
 */
static bool must_go_first(const struct tokens *t, uint64_t session, const struct op_conflict *c)
{
	const struct grant *g = grant_find(t, c->ino, session);
	bool change = c->tokens & TOKEN_ATTR;

	return c->wants && g && g->leaving & (uint32_t)(change ? TOKEN_STORE : TOKEN_DATA);
}

/* What the operation whose turn it is has waited for: it gets that, though others wait behind it. */
static uint32_t due(const struct tokens *t, uint64_t session, uint64_t ino)
{
	const struct waiter *w = t->turn;

	return w && w->session == session && w->c[0].ino == ino ? w->c[0].wants : 0;
}

static bool may_run(const struct tokens *t, uint64_t session, const struct op_conflict *c, size_t n,
		    const struct waiter *w)
{
	for (size_t i = 0; i < n; i++) {
		if (must_go_first(t, session, &c[i]))
			continue;
		if (conflict_stands(t, session, &c[i]) ||
		    c[i].wants & waited_for(t, session, c[i].ino, w) & ~due(t, session, c[i].ino))
			return false;
	}
	return true;
}

static void recall_conflicts(struct tokens *t, const struct waiter *w, uint64_t now_ms)
{
	for (size_t i = 0; i < w->n; i++) {
		struct resource *res = resource_find(t, w->c[i].ino);
		struct grant *g;

		DL_FOREACH(res->grants, g)
			if (g->key.session != w->session)
				recall(t, g, w->c[i].tokens, now_ms);
		for (struct listed *e = res->listed; e && w->c[i].tokens & TOKEN_ATTR; e = e->next)
			if (e->g->key.session != w->session)
				recall(t, e->g, TOKEN_LISTING, now_ms);
	}
}

void *token_next_ready(struct tokens *t)
{
	struct waiter *w;

	if (!t->stirred)
		return NULL;
	free(t->turn);
	t->turn = NULL;
	/* From the start each time: the operation before may have changed everything. */
	DL_FOREACH(t->waiters, w)
		if (may_run(t, w->session, w->c, w->n, w))
			break;
	if (w) {
		t->turn = w;
		DL_DELETE(t->waiters, w);
		count_waiter(t, w, false);
		return w->op;
	}
	t->stirred = false;
	/* What a read was granted in its turn is in the way of those behind it. */
	DL_FOREACH(t->waiters, w)
		recall_conflicts(t, w, t->now_ms);
	return NULL;
}

/* Only those kinds and inodes that can be taken into account; same inode twice is fine. */
static struct waiter *waiter_new(struct tokens *t, uint64_t session, const struct op_conflict *c, size_t n, void *op)
{
	struct waiter *w = calloc(1, sizeof(*w));

	assert(n <= CONFLICTS_MAX);
	if (!w)
		return NULL;
	w->op = op;
	w->session = session;
	for (; w->n < n; w->n++) {
		struct waiter upto = *w;

		w->c[w->n] = c[w->n];
		if (!resource_get(t, c[w->n].ino)) {
			for (size_t i = 0; i < upto.n; i++)
				resource_put(t, resource_find(t, upto.c[i].ino));
			free(w);
			return NULL;
		}
	}
	return w;
}

/* Who writes because it was asked to drop pages, or has a record to finish first, has not gone silent. */
static void note_progress(struct tokens *t, uint64_t session, const struct op_conflict *c)
{
	struct grant *g = grant_find(t, c->ino, session);

	if (g && c->tokens & TOKEN_ATTR && !g->detached && g->leaving & TOKEN_STORE)
		g->deadline_ms = t->now_ms + t->conf.revoke_ms;
}

bool token_acquire(struct tokens *t, uint64_t session, const struct op_conflict *c, size_t n, void *op, uint64_t now_ms)
{
	struct waiter *w;

	t->now_ms = now_ms;
	for (size_t i = 0; i < n; i++)
		note_progress(t, session, &c[i]);
	if (may_run(t, session, c, n, NULL))
		return true;
	w = waiter_new(t, session, c, n, op);
	if (!w)
		abort(); /* out of memory: neither running nor forgetting it would be right */
	DL_APPEND(t->waiters, w);
	count_waiter(t, w, true);
	recall_conflicts(t, w, now_ms);
	return false;
}

void token_cancel(struct tokens *t, void *op)
{
	struct waiter *w, *next;

	DL_FOREACH_SAFE(t->waiters, w, next) {
		if (w->op != op)
			continue;
		DL_DELETE(t->waiters, w);
		count_waiter(t, w, false);
		free(w);
	}
}

/* ---- granting ---- */

/* Contents are either shared, or with one who may store into them. */
static uint32_t not_excluded(const struct tokens *t, uint64_t session, uint64_t ino, uint32_t want)
{
	const struct resource *res = resource_find(t, ino);
	const struct grant *g;

	if (res)
		DL_FOREACH(res->grants, g)
			if (g->key.session != session && g->tokens & TOKEN_DATA)
				want &= ~(uint32_t)(g->tokens & TOKEN_STORE ? TOKEN_DATA | TOKEN_STORE : TOKEN_STORE);
	return want & TOKEN_DATA ? want : want & ~(uint32_t)TOKEN_STORE;
}

/* One out for each that would come in. True: there are too many. */
static bool make_place(struct tokens *t, uint64_t now_ms)
{
	struct grant *old = t->oldest;

	if (HASH_COUNT(t->grants) < t->conf.max_grants)
		return false;
	while (old && old->leaving)
		old = old->next_old;
	if (old)
		recall(t, old, old->tokens, now_ms);
	return true;
}

uint32_t token_grant(struct tokens *t, uint64_t session, uint64_t ino, uint32_t want, uint64_t now_ms,
		     struct token_stamp *ret_stamp)
{
	struct grant *g = grant_find(t, ino, session);

	want &= ~waited_for(t, session, ino, NULL) | due(t, session, ino);
	want = not_excluded(t, session, ino, want);
	if (g && (g->leaving || g->detached))
		want = 0;
	if (!want)
		return 0;
	if (!g && make_place(t, now_ms))
		return 0;
	if (!g)
		g = grant_new(t, ino, session);
	if (!g)
		return 0;
	set_tokens(t, g, g->tokens | want);
	*ret_stamp = (struct token_stamp){ ino, session, g->generation };
	return want;
}

void token_adopt(struct tokens *t, uint64_t session, uint64_t ino, uint32_t tokens, uint64_t now_ms)
{
	struct grant *g = grant_find(t, ino, session);

	tokens &= OF_ONE_INODE;
	if (!tokens)
		return;
	if (!g) {
		make_place(t, now_ms);
		g = grant_new(t, ino, session);
	}
	if (!g)
		abort(); /* out of memory: the mount would go on with what others change */
	set_tokens(t, g, g->tokens | tokens);
	t->stirred = true;
}

bool token_is_alone(const struct tokens *t, uint64_t session, uint64_t ino)
{
	return !conflict_stands(t, session, &(struct op_conflict){ ino, OF_ONE_INODE, 0 }) && !waited_for(t, session, ino, NULL);
}

static bool add_listed(struct tokens *t, struct grant *g, uint64_t ino)
{
	struct resource *res = resource_get(t, ino);
	struct listed *e;

	if (!res)
		return false;
	DL_SEARCH_SCALAR(res->listed, e, g, g);
	if (e)
		return true;
	e = malloc(sizeof(*e));
	if (!e) {
		resource_put(t, res);
		return false;
	}
	if (!g->listed)
		DL_APPEND2(t->listings, g, prev_listing, next_listing);
	*e = (struct listed){ .g = g, .res = res, .next_of_grant = g->listed };
	DL_APPEND(res->listed, e);
	g->listed = e;
	g->tokens |= TOKEN_LISTING;
	t->nr_listed++;
	return true;
}

/* Listings of N inodes are asked back, the oldest first. */
static void recall_listings(struct tokens *t, size_t n, uint64_t now_ms)
{
	for (struct grant *g = t->listings; g && n; g = g->next_listing) {
		if (g->leaving & TOKEN_LISTING)
			continue;
		for (const struct listed *e = g->listed; e && n; e = e->next_of_grant)
			n--;
		recall(t, g, TOKEN_LISTING, now_ms);
	}
}

uint32_t token_grant_listing(struct tokens *t, const struct token_stamp *stamp, struct wire_blob entries, uint64_t now_ms)
{
	struct grant *g = grant_find(t, stamp->ino, stamp->session);
	size_t before = t->nr_listed;
	struct wire_attr attr;
	const char *name;
	bool all = true;

	while (all && fileop_next_entry(&entries, &attr, &name) > 0)
		all = t->nr_listed < t->conf.max_grants && !(waited_for(t, stamp->session, attr.ino, NULL) & TOKEN_ATTR) &&
		      add_listed(t, g, attr.ino);
	/* Room is made ahead, so that the next listing finds some. */
	if (t->nr_listed > t->conf.max_grants / 2)
		recall_listings(t, t->nr_listed - before + 1, now_ms);
	return all ? g->tokens & TOKEN_LISTING : 0;
}

void token_each_listed(const struct tokens *t, uint64_t session, uint64_t dir, void (*fn)(void *ctx, uint64_t session, uint64_t ino))
{
	for (const struct listed *e = grant_find(t, dir, session)->listed; e; e = e->next_of_grant)
		fn(t->ctx, session, e->res->ino);
}

uint32_t token_still(const struct tokens *t, const struct token_stamp *stamp)
{
	const struct grant *g = grant_find(t, stamp->ino, stamp->session);

	return g && g->generation == stamp->generation && !g->detached ? g->tokens & ~g->leaving : 0;
}

/* ---- taking back ---- */

void token_revoked(struct tokens *t, uint64_t session, uint64_t ino, uint32_t tokens)
{
	struct grant *g = grant_find(t, ino, session);

	if (!g)
		return;
	set_tokens(t, g, g->tokens & ~(g->leaving & tokens));
	set_leaving(t, g, g->leaving & ~tokens);
	if (!g->tokens) {
		grant_free(t, g);
	} else {
		/* A reply on its way with the old stamp may carry what was just taken back. */
		g->generation = ++t->generation;
	}
	t->stirred = true;
}

void token_released(struct tokens *t, uint64_t session, uint64_t ino)
{
	struct grant *g = grant_find(t, ino, session);

	/* What is being taken back goes with the answer; for nothing else anybody waits. */
	if (g && !(g->leaving & TOKEN_STORE))
		set_tokens(t, g, g->tokens & ~(uint32_t)TOKEN_STORE);
}

/* ---- sessions that come and go ---- */

void token_attach_session(struct tokens *t, uint64_t session, const uint64_t *opens, size_t nr_opens)
{
	uint64_t before = t->generation;
	struct grant *g, *next;

	for (size_t i = 0; i < nr_opens; i++) {
		g = grant_find(t, opens[i], session);
		if (!g || !(g->tokens & TOKEN_STORE))
			continue;
		/* Revokes that were sent are lost: token_next_ready() asks again for what somebody waits for. */
		set_leaving(t, g, 0);
		set_tokens(t, g, TOKEN_DATA | TOKEN_STORE);
		g->detached = false;
		g->generation = ++t->generation;
	}
	HASH_ITER(hh, t->grants, g, next)
		if (g->key.session == session && g->generation <= before)
			grant_free(t, g);
	t->stirred = true;
}

void token_drop_session(struct tokens *t, uint64_t session)
{
	token_attach_session(t, session, NULL, 0);
}

static void detach(struct tokens *t, struct grant *g, uint64_t void_ms)
{
	g->detached = true;
	g->deadline_ms = void_ms;
	set_leaving(t, g, g->tokens);
}

int token_restore(struct tokens *t, uint64_t session, uint64_t ino, uint64_t now_ms)
{
	struct grant *g = grant_new(t, ino, session);

	if (!g)
		return -ENOMEM;
	g->tokens = TOKEN_DATA | TOKEN_STORE;
	detach(t, g, now_ms + t->conf.revoke_ms + t->conf.fresh_ms);
	return 0;
}

static void void_later(struct tokens *t, uint64_t session, uint64_t at_ms)
{
	struct grant *g, *next;

	HASH_ITER(hh, t->grants, g, next)
		if (g->key.session == session && !g->detached)
			detach(t, g, at_ms);
}

void token_detach_session(struct tokens *t, uint64_t session, uint64_t now_ms)
{
	void_later(t, session, now_ms + t->conf.fresh_ms);
}

static struct grant *overdue(const struct tokens *t, uint64_t now_ms)
{
	struct grant *g;

	DL_FOREACH2(t->leaving, g, next_leaving)
		if (now_ms >= g->deadline_ms)
			return g;
	return NULL;
}

void token_tick(struct tokens *t, uint64_t now_ms)
{
	struct grant *g;

	t->now_ms = now_ms;
	while ((g = overdue(t, now_ms))) {
		uint64_t session = g->key.session;

		if (g->detached) {
			if (g->tokens & TOKEN_STORE)
				t->events.voided(t->ctx, session, g->key.ino);
			grant_free(t, g);
			continue;
		}
		void_later(t, session, now_ms + t->conf.fresh_ms);
		t->events.fenced(t->ctx, session);
	}
	t->stirred = true;
}

size_t tokens_count(const struct tokens *t)
{
	return HASH_COUNT(t->grants);
}

void tokens_free(struct tokens *t)
{
	struct waiter *w, *wnext;
	struct grant *g, *gnext;

	if (!t)
		return;
	DL_FOREACH_SAFE(t->waiters, w, wnext) {
		DL_DELETE(t->waiters, w);
		count_waiter(t, w, false);
		free(w);
	}
	HASH_ITER(hh, t->grants, g, gnext) {
		g->tokens = 0; /* Without a word: the notes are for the next server. */
		grant_free(t, g);
	}
	free(t->turn);
	free(t);
}
