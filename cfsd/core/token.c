/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Grants, entries of listings and what is waited for are in tables by inode; waiting operations are in a list, in the order they came.
 *
 * There may be millions of grants, and no call may look at all of them. So what happens to a session happens to its `holder`, and
 * likewise to a `listing` as a whole. What has ended in that way stays in the tables, where it counts for nothing, until sweep() gets to it.
 *
 * Thousands of sessions may have a grant of one inode. Those with TOKEN_STORE come first, so a read need not look at the others.
 */
#include "cfsd/core/token.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "cfsd/core/multimap.h"

enum { NR_BITS = 4, OF_ONE_INODE = (1 << NR_BITS) - 1, CONFLICTS_MAX = 4 };
enum { NR_KINDS = NR_BITS + 1 };
static_assert(TOKEN_LISTING == 1 << NR_BITS, "the last kind of token");
enum { OF_STORER = TOKEN_ATTR | TOKEN_DATA | TOKEN_STORE };
/* So much of what has ended is freed with each tick, and with each thing that is added. */
enum { SWEPT_BY_TICK = 8192, SWEPT_BY_ADDING = 2 };

/* The lists of a holder. Only the last one can be long: TOKEN_STORE needs an open file. */
enum shelf { LEAVING, STORING, RESTING, NR_SHELVES };

/* The grants that a session has got since it last attached or was detached. */
struct holder {
	struct table_link link; /* by session, until it has ended */
	struct holder *prev, *next;
	struct holder *timed_prev, *timed_next;
	struct grant *grants[NR_SHELVES]; /* the oldest first */
	size_t nr_grants, nr_leaving;
	bool detached; /* the client need not answer: all is void at void_ms */
	bool ended;    /* it is detached then, too */
	uint64_t void_ms;
};

struct grant {
	struct multimap_link link; /* by inode and session */
	struct holder *holder;
	struct grant *prev, *next;
	struct listing *listing; /* what its TOKEN_LISTING stands for */
	uint64_t deadline_ms, generation;
	uint8_t tokens;
	uint8_t leaving; /* those of them that were asked back, */
	uint8_t adopted; /* and of these the ones that were handed over since: the answer may be older than that */
	uint8_t batched; /* what was asked for in the batch of that number */
	uint32_t batch;
};

struct listing {
	struct grant *g; /* NULL: it has ended */
	struct listing *prev, *next;
	struct listed *entries;
	size_t nr;
};

/* An inode in a listing. Files do not know their directories, so this is how a change finds the grant. */
struct listed {
	struct multimap_link link; /* by inode and listing */
	struct listing *listing;
	struct listed *next;
};

struct waiter {
	void *op;
	uint64_t session, number;
	struct op_conflict c[CONFLICTS_MAX];
	struct wait {
		struct multimap_link link; /* by inode, and its own address */
		const struct waiter *w;	   /* NULL: this kind is not in the way */
	} waits[CONFLICTS_MAX][NR_KINDS];
	size_t n;
	struct waiter *prev, *next;
};

struct tokens {
	struct token_conf conf;
	struct token_events events;
	void *ctx;
	struct multimap grants, listed, waits[NR_KINDS];
	struct table by_session;
	struct holder *holders, *ended_holders;
	struct holder *timed; /* all holders that are detached or owe an answer, and until the next tick those that did */
	struct listing *listings, *ended_listings; /* the oldest first */
	size_t nr_grants, nr_leaving, nr_listed;   /* of those that have not ended */
	struct waiter *waiters;
	struct waiter *turn; /* whose operation runs now, after its wait */
	bool stirred;	     /* grants have gone since the waiters were looked through */
	bool must_recall;    /* a waiter may conflict with tokens that were not asked back yet */
	uint64_t generation, now_ms;
	uint32_t last_batch;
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

/* ---- holders and grants ---- */

static uint64_t session_of(const struct grant *g)
{
	return g->holder->link.key;
}

static uint64_t ino_of(const struct grant *g)
{
	return multimap_key(&g->link, session_of(g));
}

static void stop_timing(struct tokens *t, struct holder *h)
{
	if (h->timed_prev)
		DL_DELETE2(t->timed, h, timed_prev, timed_next);
	h->timed_prev = NULL;
}

static void start_timing(struct tokens *t, struct holder *h)
{
	stop_timing(t, h);
	DL_APPEND2(t->timed, h, timed_prev, timed_next);
}

/* G may be NULL. */
static bool is_of_another(const struct grant *g, uint64_t session)
{
	return g && !g->holder->ended && session_of(g) != session;
}

/* The tokens that were asked back, or are void at a deadline. */
static uint32_t going(const struct grant *g)
{
	return g->holder->detached ? g->tokens : g->leaving;
}

static struct grant *grant_find(const struct tokens *t, uint64_t ino, uint64_t session)
{
	MULTIMAP_CANDIDATES(&t->grants, ino, session, struct grant, g)
		if (!g->holder->ended && session_of(g) == session)
			return g;
	return NULL;
}

/* The one whose grants are void at VOID_MS; 0: the one that is attached. NULL: no memory. */
static struct holder *holder_find_or_add(struct tokens *t, uint64_t session, uint64_t void_ms)
{
	struct holder *added;

	TABLE_EACH(&t->by_session, session, struct holder, h)
		if (h->void_ms == void_ms)
			return h;
	added = malloc(sizeof(*added));
	if (!added)
		return NULL;
	*added = (struct holder){ .detached = void_ms, .void_ms = void_ms };
	table_add(&t->by_session, &added->link, session);
	DL_APPEND(t->holders, added);
	if (added->detached)
		start_timing(t, added);
	return added;
}

static struct grant **shelf_of(const struct grant *g)
{
	return &g->holder->grants[g->leaving ? LEAVING : g->tokens & TOKEN_STORE ? STORING : RESTING];
}

static void shelve(struct tokens *t, struct grant *g)
{
	struct grant **shelf = shelf_of(g);

	DL_APPEND(*shelf, g);
	g->holder->nr_grants++;
	g->holder->nr_leaving += !!g->leaving;
	t->nr_grants++;
	t->nr_leaving += !!g->leaving;
}

static void unshelve(struct tokens *t, struct grant *g)
{
	struct grant **shelf = shelf_of(g);

	DL_DELETE(*shelf, g);
	g->holder->nr_grants--;
	g->holder->nr_leaving -= !!g->leaving;
	t->nr_grants--;
	t->nr_leaving -= !!g->leaving;
}

static void end_listing(struct tokens *t, struct grant *g)
{
	struct listing *l = g->listing;

	if (!l)
		return;
	g->listing = NULL;
	l->g = NULL;
	t->nr_listed -= l->nr;
	DL_DELETE(t->listings, l);
	DL_APPEND(t->ended_listings, l);
}

static void keep_storers_first(struct tokens *t, struct grant *g)
{
	uint64_t ino = ino_of(g);

	if (g->tokens & TOKEN_STORE) {
		multimap_move_to_front(&t->grants, &g->link, session_of(g), session_of(multimap_first(&t->grants, ino)));
	} else if (g->link.next) {
		multimap_remove(&t->grants, &g->link, session_of(g));
		multimap_add(&t->grants, &g->link, ino, session_of(g));
	}
}

/* This also makes it the youngest of its holder. */
static void set_tokens(struct tokens *t, struct grant *g, uint32_t tokens, uint32_t leaving)
{
	bool stores_changed = (g->tokens ^ tokens) & TOKEN_STORE;

	if (!(tokens & TOKEN_LISTING))
		end_listing(t, g);
	unshelve(t, g);
	g->tokens = (uint8_t)tokens;
	g->leaving = (uint8_t)leaving;
	g->adopted &= g->leaving;
	g->batched &= g->leaving;
	shelve(t, g);
	if (!stores_changed)
		return;
	keep_storers_first(t, g);
	t->events.stores(t->ctx, ino_of(g), tokens & TOKEN_STORE ? session_of(g) : 0);
}

static void grant_free(struct tokens *t, struct grant *g)
{
	set_tokens(t, g, 0, 0);
	unshelve(t, g);
	multimap_remove(&t->grants, &g->link, session_of(g));
	free(g);
}

static void sweep_listing(struct tokens *t, struct listing *l)
{
	struct listed *e = l->entries;

	if (e) {
		l->entries = e->next;
		multimap_remove(&t->listed, &e->link, (uintptr_t)l);
		free(e);
	} else {
		DL_DELETE(t->ended_listings, l);
		free(l);
	}
}

static void sweep_holder(struct tokens *t, struct holder *h)
{
	struct grant *g = h->grants[RESTING];

	if (g) {
		end_listing(t, g);
		DL_DELETE(h->grants[RESTING], g);
		multimap_remove(&t->grants, &g->link, session_of(g));
		free(g);
	} else {
		DL_DELETE(t->ended_holders, h);
		free(h);
	}
}

static void sweep(struct tokens *t, size_t n)
{
	for (; n && (t->ended_listings || t->ended_holders); n--) {
		if (t->ended_listings)
			sweep_listing(t, t->ended_listings);
		if (t->ended_holders)
			sweep_holder(t, t->ended_holders);
	}
}

static struct grant *grant_new(struct tokens *t, uint64_t ino, uint64_t session, uint64_t void_ms)
{
	struct holder *h = holder_find_or_add(t, session, void_ms);
	struct grant *g;

	sweep(t, SWEPT_BY_ADDING);
	g = h ? malloc(sizeof(*g)) : NULL;
	if (!g)
		return NULL;
	*g = (struct grant){ .holder = h, .generation = ++t->generation };
	multimap_add(&t->grants, &g->link, ino, session);
	shelve(t, g);
	return g;
}

static void set_asked(struct tokens *t, struct grant *g, uint32_t ask, uint64_t now_ms)
{
	if (!g->leaving)
		g->deadline_ms = now_ms + t->conf.revoke_ms;
	set_tokens(t, g, g->tokens, g->leaving | ask);
	start_timing(t, g->holder);
}

/*
 * Asks the client for those of TOKENS that were not asked for yet. Pages that may be stored into go as a whole, so what was adopted in
 * the middle of a revoke is asked for when that is over.
 */
static void recall(struct tokens *t, struct grant *g, uint32_t tokens, uint64_t now_ms)
{
	uint32_t ask = g->tokens & tokens;

	if (ask & TOKEN_STORE)
		ask |= TOKEN_DATA;
	if (ask & TOKEN_DATA)
		ask |= g->tokens & TOKEN_STORE;
	ask &= ~going(g);
	if (!ask || g->holder->detached || g->adopted)
		return;
	set_asked(t, g, ask, now_ms);
	t->events.revoke(t->ctx, session_of(g), ino_of(g), ask);
}

/* ---- waiting ---- */

static void end_wait(struct tokens *t, struct waiter *w)
{
	DL_DELETE(t->waiters, w);
	for (size_t i = 0; i < w->n; i++)
		for (size_t k = 0; k < NR_KINDS; k++)
			if (w->waits[i][k].w)
				multimap_remove(&t->waits[k], &w->waits[i][k].link, (uintptr_t)&w->waits[i][k]);
}

/* Stores change a file's blocks and times, so no other session may cache those meanwhile. */
static uint32_t in_the_way(const struct op_conflict *c)
{
	return c->tokens | (c->wants & TOKEN_STORE ? TOKEN_ATTR : 0);
}

/* False: neither G nor a later grant of its inode has any of TOKENS. */
static bool may_have_from(const struct grant *g, uint32_t tokens)
{
	return tokens & ~(uint32_t)TOKEN_STORE || g->tokens & TOKEN_STORE;
}

static bool conflict_stands(const struct tokens *t, uint64_t session, const struct op_conflict *c)
{
	MULTIMAP_EACH(&t->grants, c->ino, const struct grant, g) {
		if (!may_have_from(g, in_the_way(c)))
			break;
		if (is_of_another(g, session) && g->tokens & in_the_way(c))
			return true;
	}
	if (!(in_the_way(c) & TOKEN_ATTR))
		return false;
	MULTIMAP_EACH(&t->listed, c->ino, const struct listed, e)
		if (is_of_another(e->listing->g, session))
			return true;
	return false;
}

/* What others wait for to go of INO, those only that came before UPTO (NULL: all). */
static uint32_t waited_for(const struct tokens *t, uint64_t session, uint64_t ino, const struct waiter *upto)
{
	uint32_t tokens = 0;

	for (size_t k = 0; t->waiters && k < NR_KINDS; k++) {
		const struct wait *wait = multimap_first(&t->waits[k], ino);

		while (wait && wait->w->session == session)
			wait = (const struct wait *)wait->link.next;
		if (wait && (!upto || wait->w->number < upto->number))
			tokens |= 1u << k;
	}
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

	return c->wants && g && going(g) & (uint32_t)(change ? TOKEN_STORE : TOKEN_DATA);
}

/* Nothing is granted during a revoke, and without TOKEN_STORE others would split the record. */
static bool record_must_wait(const struct tokens *t, uint64_t session, const struct op_conflict *c)
{
	bool record = c->wants && c->tokens & TOKEN_ATTR;
	const struct grant *g = record ? grant_find(t, c->ino, session) : NULL;

	return g && going(g);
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
		if (conflict_stands(t, session, &c[i]) || record_must_wait(t, session, &c[i]) ||
		    c[i].wants & waited_for(t, session, c[i].ino, w) & ~due(t, session, c[i].ino))
			return false;
	}
	return true;
}

static void recall_conflicts(struct tokens *t, const struct waiter *w, uint64_t now_ms)
{
	for (const struct op_conflict *c = w->c; c < w->c + w->n; c++) {
		MULTIMAP_EACH(&t->grants, c->ino, struct grant, g) {
			if (!may_have_from(g, in_the_way(c)))
				break;
			if (is_of_another(g, w->session))
				recall(t, g, in_the_way(c), now_ms);
		}
		if (!(in_the_way(c) & TOKEN_ATTR))
			continue;
		MULTIMAP_EACH(&t->listed, c->ino, struct listed, e)
			if (is_of_another(e->listing->g, w->session))
				recall(t, e->listing->g, TOKEN_LISTING, now_ms);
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
		end_wait(t, w);
		return w->op;
	}
	t->stirred = false;
	if (!t->must_recall)
		return NULL;
	t->must_recall = false;
	/* What a read was granted in its turn is in the way of those behind it. */
	DL_FOREACH(t->waiters, w)
		recall_conflicts(t, w, t->now_ms);
	return NULL;
}

/* The same inode may be there twice. */
static struct waiter *begin_wait(struct tokens *t, uint64_t session, const struct op_conflict *c, size_t n, void *op)
{
	struct waiter *w = malloc(sizeof(*w));

	assert(n <= CONFLICTS_MAX);
	if (!w)
		abort(); /* out of memory: neither running nor forgetting it would be right */
	*w = (struct waiter){ .op = op, .session = session, .number = ++t->generation, .n = n };
	for (size_t i = 0; i < n; i++) {
		w->c[i] = c[i];
		for (size_t k = 0; k < NR_KINDS; k++) {
			if (!(in_the_way(&c[i]) >> k & 1))
				continue;
			w->waits[i][k].w = w;
			multimap_add(&t->waits[k], &w->waits[i][k].link, c[i].ino, (uintptr_t)&w->waits[i][k]);
		}
	}
	DL_APPEND(t->waiters, w);
	return w;
}

/* Who writes because it was asked to drop pages, or has a record to finish first, has not gone silent. */
static void note_progress(struct tokens *t, uint64_t session, const struct op_conflict *c)
{
	struct grant *g = grant_find(t, c->ino, session);

	if (g && c->tokens & TOKEN_ATTR && g->leaving & TOKEN_STORE)
		g->deadline_ms = t->now_ms + t->conf.revoke_ms;
}

bool token_acquire(struct tokens *t, uint64_t session, const struct op_conflict *c, size_t n, void *op, uint64_t now_ms)
{
	t->now_ms = now_ms;
	for (size_t i = 0; i < n; i++)
		note_progress(t, session, &c[i]);
	if (may_run(t, session, c, n, NULL))
		return true;
	recall_conflicts(t, begin_wait(t, session, c, n, op), now_ms);
	return false;
}

void token_cancel(struct tokens *t, void *op)
{
	struct waiter *w, *next;

	DL_FOREACH_SAFE(t->waiters, w, next) {
		if (w->op != op)
			continue;
		end_wait(t, w);
		free(w);
	}
}

/* ---- granting ---- */

/* Contents and attributes are either shared, or with one session that may store. */
static uint32_t not_excluded(const struct tokens *t, uint64_t session, uint64_t ino, uint32_t want)
{
	MULTIMAP_EACH(&t->grants, ino, const struct grant, g) {
		if (!((g->tokens | want) & TOKEN_STORE))
			break;
		if (is_of_another(g, session) && g->tokens & TOKEN_DATA)
			want &= ~(uint32_t)(g->tokens & TOKEN_STORE ? OF_STORER : TOKEN_STORE);
	}
	return want & TOKEN_DATA ? want : want & ~(uint32_t)TOKEN_STORE;
}

static size_t batch_size(const struct tokens *t)
{
	return MIN(t->conf.max_grants / 16, TOKEN_BATCH_MAX);
}

/* TOKEN_STORE is never in a batch: to write its pages back can take longer than the others may be waited for. */
static void recall_oldest(struct tokens *t, struct holder *h, uint64_t now_ms)
{
	struct token_batch batch = { .session = h->link.key, .number = ++t->last_batch };
	size_t max = batch_size(t);
	struct grant *g = h->grants[h->grants[RESTING] ? RESTING : STORING];

	if (max < 2 || !h->grants[RESTING]) {
		recall(t, g, g->tokens, now_ms);
		return;
	}
	for (; batch.nr < max && (g = h->grants[RESTING]); batch.nr++) {
		batch.of[batch.nr] = (struct wire_handover){ .ino = ino_of(g), .tokens = g->tokens };
		set_asked(t, g, g->tokens, now_ms);
		g->batched = g->tokens;
		g->batch = batch.number;
	}
	t->events.revoke_batch(t->ctx, &batch);
}

/* The end of a tenure brings the grants of dozens of batches at once. Sent together, they would keep the mount from its programs. */
static bool may_wait_for_answer(const struct tokens *t, const struct holder *h)
{
	return batch_size(t) >= 2 && h->nr_leaving >= batch_size(t) && t->nr_grants < t->conf.max_grants;
}

/* Room is made ahead, at the cost of who has the most. True: there are too many all the same. */
static bool make_place(struct tokens *t, uint64_t now_ms)
{
	size_t usual = t->conf.max_grants - t->conf.max_grants / 4, staying = 0, most = 0;
	struct holder *richest = NULL;

	for (struct holder *h = t->nr_grants - t->nr_leaving < usual ? NULL : t->holders; h; h = h->next) {
		size_t nr = h->detached ? 0 : h->nr_grants - h->nr_leaving;

		staying += nr;
		if (nr > most) {
			most = nr;
			richest = h;
		}
	}
	if (richest && staying >= usual && !may_wait_for_answer(t, richest))
		recall_oldest(t, richest, now_ms);
	return t->nr_grants >= t->conf.max_grants;
}

uint32_t token_grant(struct tokens *t, uint64_t session, uint64_t ino, uint32_t want, uint64_t now_ms,
		     struct token_stamp *ret_stamp)
{
	struct grant *g = grant_find(t, ino, session);

	want &= ~waited_for(t, session, ino, NULL) | due(t, session, ino);
	want = not_excluded(t, session, ino, want);
	if (g && going(g))
		want = 0;
	if (!want)
		return 0;
	if (!g && make_place(t, now_ms))
		return 0;
	if (!g)
		g = grant_new(t, ino, session, 0);
	if (!g)
		return 0;
	set_tokens(t, g, g->tokens | want, 0);
	t->must_recall |= waited_for(t, session, ino, NULL) != 0;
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
		g = grant_new(t, ino, session, 0);
	}
	if (!g)
		abort(); /* out of memory: the mount would go on with what others change */
	g->adopted |= (uint8_t)tokens;
	set_tokens(t, g, g->tokens | tokens, g->leaving);
	t->stirred = t->must_recall = true;
}

bool token_is_alone(const struct tokens *t, uint64_t session, uint64_t ino)
{
	return !conflict_stands(t, session, &(struct op_conflict){ ino, OF_ONE_INODE, 0 }) && !waited_for(t, session, ino, NULL);
}

static bool begin_listing(struct tokens *t, struct grant *g)
{
	g->listing = calloc(1, sizeof(*g->listing));
	if (!g->listing)
		return false;
	g->listing->g = g;
	g->tokens |= TOKEN_LISTING;
	DL_APPEND(t->listings, g->listing);
	return true;
}

static bool add_listed(struct tokens *t, struct grant *g, uint64_t ino)
{
	struct listed *added;

	sweep(t, SWEPT_BY_ADDING);
	if (!g->listing && !begin_listing(t, g))
		return false;
	MULTIMAP_CANDIDATES(&t->listed, ino, (uintptr_t)g->listing, const struct listed, e)
		if (e->listing == g->listing)
			return true;
	added = malloc(sizeof(*added));
	if (!added)
		return false;
	multimap_add(&t->listed, &added->link, ino, (uintptr_t)g->listing);
	added->listing = g->listing;
	LL_PREPEND(g->listing->entries, added);
	g->listing->nr++;
	t->nr_listed++;
	return true;
}

/* Listings of N inodes are asked back, the oldest first. Those of a session that is gone go by themselves. */
static void recall_listings(struct tokens *t, size_t n, uint64_t now_ms)
{
	for (struct listing *l = t->listings; l && n; l = l->next) {
		if (l->g->leaving & TOKEN_LISTING)
			continue;
		n -= MIN(n, l->nr);
		recall(t, l->g, TOKEN_LISTING, now_ms);
	}
}

uint32_t token_grant_listing(struct tokens *t, const struct token_stamp *stamp, struct wire_blob entries, uint64_t now_ms)
{
	struct grant *g = grant_find(t, stamp->ino, stamp->session);
	size_t before = g->listing ? g->listing->nr : 0;
	struct wire_attr attr;
	const char *name;
	bool all = true;

	while (all && fileop_next_entry(&entries, &attr, &name) > 0)
		all = t->nr_listed < t->conf.max_grants && !(waited_for(t, stamp->session, attr.ino, NULL) & TOKEN_ATTR) &&
		      not_excluded(t, stamp->session, attr.ino, TOKEN_ATTR) && add_listed(t, g, attr.ino);
	/* Room is made ahead, so that the next listing finds some. */
	if (t->nr_listed > t->conf.max_grants / 2)
		recall_listings(t, (g->listing ? g->listing->nr : 0) - before + 1, now_ms);
	return all ? g->tokens & TOKEN_LISTING : 0;
}

bool token_each_listed(const struct tokens *t, uint64_t session, uint64_t dir, void (*fn)(void *ctx, uint64_t session, uint64_t ino))
{
	const struct listing *l = grant_find(t, dir, session)->listing;

	if (l->nr > TOKEN_EACH_MAX)
		return false;
	for (const struct listed *e = l->entries; e; e = e->next)
		fn(t->ctx, session, multimap_key(&e->link, (uintptr_t)l));
	return true;
}

void token_each_with_attr(const struct tokens *t, uint64_t ino, void (*fn)(void *ctx, uint64_t session), void *ctx)
{
	MULTIMAP_EACH(&t->grants, ino, const struct grant, g)
		if (is_of_another(g, 0) && g->tokens & TOKEN_ATTR)
			fn(ctx, session_of(g));
	MULTIMAP_EACH(&t->listed, ino, const struct listed, e)
		if (is_of_another(e->listing->g, 0))
			fn(ctx, session_of(e->listing->g));
}

uint32_t token_still(const struct tokens *t, const struct token_stamp *stamp)
{
	const struct grant *g = grant_find(t, stamp->ino, stamp->session);

	return g && g->generation == stamp->generation ? g->tokens & ~going(g) : 0;
}

/* ---- taking back ---- */

static void take_back(struct tokens *t, struct grant *g, uint32_t tokens)
{
	t->must_recall |= g->adopted != 0;
	set_tokens(t, g, g->tokens & ~(going(g) & tokens & ~(uint32_t)g->adopted), g->leaving & ~tokens);
	if (!g->tokens) {
		grant_free(t, g);
	} else {
		/* A reply on its way with the old stamp may carry what was just taken back. */
		g->generation = ++t->generation;
	}
	t->stirred = true;
}

void token_revoked(struct tokens *t, uint64_t session, uint64_t ino, uint32_t tokens)
{
	struct grant *g = grant_find(t, ino, session);

	if (g)
		take_back(t, g, tokens);
}

void token_batch_revoked(struct tokens *t, uint64_t session, uint32_t number)
{
	struct grant *g, *next;

	TABLE_EACH(&t->by_session, session, struct holder, h)
		DL_FOREACH_SAFE(h->grants[LEAVING], g, next)
			if (g->batched && g->batch == number)
				take_back(t, g, g->batched);
	make_place(t, t->now_ms);
}

void token_released(struct tokens *t, uint64_t session, uint64_t ino)
{
	struct grant *g = grant_find(t, ino, session);

	/* What is being taken back goes with the answer; for nothing else anybody waits. */
	if (!g || going(g) & TOKEN_STORE)
		return;
	set_tokens(t, g, g->tokens & ~(uint32_t)TOKEN_STORE, g->leaving);
	if (!g->tokens)
		grant_free(t, g);
}

/* ---- sessions that come and go ---- */

/* VOIDED: the session has not said that it has dropped them. */
static void end_holder(struct tokens *t, struct holder *h, bool voided)
{
	for (struct grant *g; (g = h->grants[LEAVING]) || (g = h->grants[STORING]); grant_free(t, g))
		if (voided && g->tokens & TOKEN_STORE)
			t->events.voided(t->ctx, h->link.key, ino_of(g));
	h->ended = h->detached = true;
	t->nr_grants -= h->nr_grants;
	table_remove(&t->by_session, &h->link);
	stop_timing(t, h);
	DL_DELETE(t->holders, h);
	DL_APPEND(t->ended_holders, h);
}

/* Revokes that were sent are lost: token_next_ready() asks again for what somebody waits for. */
static void keep_contents(struct tokens *t, struct grant *g)
{
	struct holder *h = holder_find_or_add(t, session_of(g), 0);

	if (!h)
		abort(); /* out of memory: others would not see what was stored */
	set_tokens(t, g, TOKEN_DATA | TOKEN_STORE, 0);
	unshelve(t, g);
	g->holder = h;
	t->must_recall = true;
	g->generation = ++t->generation;
	shelve(t, g);
}

void token_attach_session(struct tokens *t, uint64_t session, const uint64_t *opens, size_t nr_opens)
{
	token_detach_session(t, session, t->now_ms);
	for (size_t i = 0; i < nr_opens; i++) {
		struct grant *g = grant_find(t, opens[i], session);

		if (g && g->tokens & TOKEN_STORE)
			keep_contents(t, g);
	}
	/* The one that has just been made is the last. */
	for (struct holder *h; (h = table_find(&t->by_session, session)) && h->detached;)
		end_holder(t, h, false);
	t->stirred = true;
}

void token_drop_session(struct tokens *t, uint64_t session)
{
	token_attach_session(t, session, NULL, 0);
}

int token_restore(struct tokens *t, uint64_t session, uint64_t ino, uint64_t now_ms)
{
	struct grant *g = grant_new(t, ino, session, now_ms + t->conf.revoke_ms + t->conf.fresh_ms);

	if (!g)
		return -ENOMEM;
	unshelve(t, g);
	g->tokens = TOKEN_DATA | TOKEN_STORE;
	keep_storers_first(t, g);
	shelve(t, g);
	return 0;
}

void token_detach_session(struct tokens *t, uint64_t session, uint64_t now_ms)
{
	TABLE_EACH(&t->by_session, session, struct holder, h) {
		if (!h->detached)
			h->void_ms = now_ms + t->conf.fresh_ms;
		h->detached = true;
		start_timing(t, h);
	}
}

static bool is_overdue(const struct holder *h, uint64_t now_ms)
{
	if (h->detached)
		return now_ms >= h->void_ms;
	for (const struct grant *g = h->grants[LEAVING]; g; g = g->next)
		if (now_ms >= g->deadline_ms)
			return true;
	return false;
}

static struct holder *overdue(struct tokens *t, uint64_t now_ms)
{
	struct holder *h, *next;

	DL_FOREACH_SAFE2(t->timed, h, next, timed_next) {
		if (is_overdue(h, now_ms))
			return h;
		if (!h->detached && !h->nr_leaving)
			stop_timing(t, h);
	}
	return NULL;
}

void token_tick(struct tokens *t, uint64_t now_ms)
{
	t->now_ms = now_ms;
	for (struct holder *h; (h = overdue(t, now_ms));) {
		if (h->detached) {
			end_holder(t, h, true);
			continue;
		}
		token_detach_session(t, h->link.key, now_ms);
		t->events.fenced(t->ctx, h->link.key);
	}
	sweep(t, SWEPT_BY_TICK);
	t->stirred = true;
}

bool tokens_need_tick(const struct tokens *t)
{
	return t->timed || t->ended_holders || t->ended_listings;
}

size_t tokens_count(const struct tokens *t)
{
	return t->nr_grants;
}

size_t tokens_nr_records(const struct tokens *t)
{
	return multimap_count(&t->grants) + multimap_count(&t->listed);
}

/* Without a word: the notes are for the next server. */
void tokens_free(struct tokens *t)
{
	if (!t)
		return;
	DL_CONCAT(t->holders, t->ended_holders);
	DL_CONCAT(t->listings, t->ended_listings);
	for (struct holder *h; (h = t->holders); free(h))
		t->holders = h->next;
	for (struct listing *l; (l = t->listings); free(l))
		t->listings = l->next;
	for (struct waiter *w; (w = t->waiters); free(w))
		t->waiters = w->next;
	multimap_drain(&t->grants, free);
	multimap_drain(&t->listed, free);
	for (size_t k = 0; k < NR_KINDS; k++)
		multimap_release(&t->waits[k]);
	table_release(&t->by_session);
	free(t->turn);
	free(t);
}
