/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Loans are in a hash by inode and name, and in a list for each inode. There are no more of them than the kernel can ask for
 * within a short timeout, and LOANS_LONG_MAX, so a turn may look at all.
 */
#include "fuse/coherence/loans.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/table.h"
#include "fuse/kernel/walk.h"
#include "wire/codec.h"
#include "wire/fileop.h"

/* L6: waiting for recalls takes at most a twentieth of the time. */
enum { BAR_FACTOR = 20, BAR_MIN_MS = 10, BAR_SHUT_MS = 200, BAR_PEACE_MS = 50, BAR_MAX_MS = 2000, BAR_PLACES = 1021 };
/* The kernel's ticks can come late, so a loan is remembered a little longer than it should last. */
enum { SLACK_MS = 20 };
/* While nothing is recalled, loans that have run out are looked for only so often. */
enum { SWEEP_MS = 40 };
/* A reply lends a name and attributes; renames can add other names. A listing lends more. */
enum { TAKEN_FEW = 4 };
/* The host's `went_on` allows for a reply with so many loans. */
enum { TAKEN_AT_ONCE = 32 };

/* The loans of one inode. */
struct account {
	struct table_link link; /* by the inode */
	struct loan *loans;
	size_t nr_recalled, nr_changing; /* names */
	uint64_t shut_ms;		 /* from when on the recalled ones shut it */
};

struct loan {
	struct table_link link;	  /* by walk_hash() */
	struct loan *prev, *next; /* in its account */
	struct loan *older, *newer; /* of all */
	struct account *account;
	struct taker *changer;
	uint64_t number; /* 0: the kernel cannot be told, the loan has to run out */
	uint64_t other_number; /* of its directory, under which it was changed. That one is told next. */
	uint64_t change, listing;
	uint64_t until_ms; /* by the replies that were taken */
	size_t nr_takers;  /* threads that may not have taken theirs */
	bool recalled, contended, is_long;
	bool makes_inode; /* one of its replies was the first about the inode */
	uint64_t lent_ms, recalled_ms;
	uint64_t ticket; /* of the notification that was sent; 0: none */
	uint64_t ino;
	char name[];
};

/* A thread, and what depends on when it takes its reply. */
struct taker {
	struct table_link link; /* by the thread */
	struct taker *prev, *next;
	uint32_t thread, ms;
	bool answered, first;
	uint64_t answered_ms, looked_ms, mark;
	struct loan *changed[2];
	struct taken {
		struct loan *loan;
		uint32_t ms; /* The taker's `ms` is the longest. */
	} *lent, few[TAKEN_FEW];
	size_t nr_lent, max_lent;
	size_t nr_taken; /* as far as the host has vouched for it */
};

struct loans {
	struct loans_host host;
	void *ctx;
	struct table by_id, accounts, by_thread;
	struct loan *loans;
	struct taker *takers;
	struct loans_waiter *waiters;
	size_t nr_loans, nr_recalled_attrs, nr_recalled_names;
	size_t nr_recallers; /* waiters without a directory: nothing is lent until they have dropped their tokens */
	uint64_t all_shut_ms, inherited_until_ms, sweep_ms, last_ticket;
	uint64_t barred_until_ms[BAR_PLACES]; /* inodes share places */
	uint64_t busy_until_ms[BAR_PLACES];
};

static uint64_t now_ms(const struct loans *l)
{
	return l->host.now_ms(l->ctx);
}

static void raise_to(uint64_t *value, uint64_t least)
{
	if (*value < least)
		*value = least;
}

static void bar(struct loans *l, uint64_t ino, uint64_t ms)
{
	raise_to(&l->barred_until_ms[ino % BAR_PLACES], now_ms(l) + (ms < BAR_MAX_MS ? ms : BAR_MAX_MS));
}

static void note_busy(struct loans *l, uint64_t ino)
{
	l->busy_until_ms[ino % BAR_PLACES] = now_ms(l) + LOANS_QUIET_MS;
}

bool loans_is_quiet(struct loans *l, uint64_t ino)
{
	return l->nr_loans < LOANS_LONG_MAX && now_ms(l) >= l->busy_until_ms[ino % BAR_PLACES];
}

void loans_inherit(struct loans *l, uint32_t ms)
{
	l->inherited_until_ms = now_ms(l) + ms;
}

bool loans_has_inherited(const struct loans *l)
{
	return now_ms(l) < l->inherited_until_ms;
}

/* ---- the tables ---- */

static struct account *account_find(const struct loans *l, uint64_t ino)
{
	return table_find(&l->accounts, ino);
}

static struct account *account_find_or_add(struct loans *l, uint64_t ino)
{
	struct account *a = account_find(l, ino);

	if (a || !(a = calloc(1, sizeof(*a))))
		return a;
	table_add(&l->accounts, &a->link, ino);
	return a;
}

static struct loan *loan_find(const struct loans *l, uint64_t ino, const char *name)
{
	TABLE_EACH(&l->by_id, walk_hash(ino, name), struct loan, n)
		if (n->ino == ino && !strcmp(n->name, name))
			return n;
	return NULL;
}

static struct loan *loan_find_or_add(struct loans *l, const struct loan_id *id)
{
	struct loan *n = loan_find(l, id->ino, id->name);
	size_t len = strlen(id->name);

	if (n || !(n = calloc(1, sizeof(*n) + len + 1)))
		return n;
	n->account = account_find_or_add(l, id->ino);
	if (!n->account) {
		free(n);
		return NULL;
	}
	n->ino = id->ino;
	n->number = id->number;
	memcpy(n->name, id->name, len);
	table_add(&l->by_id, &n->link, walk_hash(id->ino, id->name));
	DL_APPEND2(l->loans, n, older, newer);
	l->nr_loans++;
	DL_APPEND(n->account->loans, n);
	return n;
}

static void drop_changer(struct loan *n)
{
	if (!n || !n->changer)
		return;
	n->changer->changed[n->changer->changed[1] == n] = NULL;
	n->changer = NULL;
	n->account->nr_changing--;
}

static void loan_free(struct loans *l, struct loan *n)
{
	struct account *a = n->account;

	drop_changer(n);
	if (n->contended)
		bar(l, n->ino, BAR_MIN_MS + BAR_FACTOR * (now_ms(l) - n->recalled_ms));
	if (n->recalled && *n->name) {
		a->nr_recalled--;
		l->nr_recalled_names--;
	} else if (n->recalled) {
		l->nr_recalled_attrs--;
	}
	table_remove(&l->by_id, &n->link);
	DL_DELETE2(l->loans, n, older, newer);
	l->nr_loans--;
	DL_DELETE(a->loans, n);
	free(n);
	if (a->loans)
		return;
	table_remove(&l->accounts, &a->link);
	free(a);
}

static struct taker *taker_find(const struct loans *l, uint32_t thread)
{
	return table_find(&l->by_thread, thread);
}

static struct taker *taker_find_or_add(struct loans *l, uint32_t thread)
{
	struct taker *t = taker_find(l, thread);

	if (t || !thread || !(t = calloc(1, sizeof(*t))))
		return t;
	t->thread = thread;
	t->lent = t->few;
	t->max_lent = TAKEN_FEW;
	table_add(&l->by_thread, &t->link, thread);
	DL_APPEND(l->takers, t);
	return t;
}

/* ---- lending, and who takes it (L1) ---- */

static void taker_answered(struct loans *l, struct taker *t)
{
	t->answered = true;
	t->answered_ms = t->looked_ms = now_ms(l);
	t->mark = t->nr_taken = 0;
}

static bool taker_went_on(struct loans *l, struct taker *t)
{
	while (l->host.went_on(l->ctx, t->thread, t->first, &t->mark)) {
		if (t->nr_taken + TAKEN_AT_ONCE >= t->nr_lent)
			return true;
		t->nr_taken += TAKEN_AT_ONCE;
		t->mark = 0;
	}
	return false;
}

static bool taker_has(const struct taker *t, const struct loan *n)
{
	for (size_t i = 0; i < t->nr_lent; i++)
		if (t->lent[i].loan == n)
			return true;
	return false;
}

static bool taker_grows(struct taker *t)
{
	struct taken *more = calloc(4 * t->max_lent, sizeof(*more));

	if (!more)
		return false;
	memcpy(more, t->lent, t->nr_lent * sizeof(*more));
	if (t->lent != t->few)
		free(t->lent);
	t->lent = more;
	t->max_lent *= 4;
	return true;
}

static bool taker_gets(struct taker *t, struct loan *n, uint32_t ms)
{
	if (t->nr_lent == t->max_lent && !taker_grows(t))
		return false;
	t->lent[t->nr_lent++] = (struct taken){ n, ms };
	n->nr_takers++;
	return true;
}

/* It has its reply by now, so the timeouts have begun, and the kernel knows of its change. */
static void taker_free(struct loans *l, struct taker *t)
{
	uint64_t now = now_ms(l);

	for (size_t i = 0; i < t->nr_lent; i++) {
		raise_to(&t->lent[i].loan->until_ms, now + t->lent[i].ms);
		t->lent[i].loan->nr_takers--;
	}
	if (t->lent != t->few)
		free(t->lent);
	drop_changer(t->changed[0]);
	drop_changer(t->changed[1]);
	table_remove(&l->by_thread, &t->link);
	DL_DELETE(l->takers, t);
	free(t);
}

void loans_heard(struct loans *l, uint32_t thread)
{
	struct taker *t = taker_find(l, thread);

	if (t)
		taker_free(l, t);
}

bool loans_lend(struct loans *l, const struct loan_id *id, const struct loan_terms *terms)
{
	const struct account *a = account_find(l, id->ino);
	struct taker *t;
	struct loan *n;

	if (l->nr_recallers || loans_has_inherited(l) || now_ms(l) < l->barred_until_ms[id->ino % BAR_PLACES])
		return false;
	if (a && (a->nr_recalled || (a->nr_changing && !*id->name)))
		return false;
	t = taker_find_or_add(l, terms->thread);
	if (!t)
		return false;
	taker_answered(l, t);
	n = loan_find_or_add(l, id);
	if (!n || n->recalled || n->number != id->number || !taker_gets(t, n, terms->ms))
		return false;
	n->is_long |= terms->is_long;
	n->makes_inode |= terms->first;
	n->lent_ms = t->answered_ms;
	n->change = terms->change;
	n->listing = terms->listing;
	t->first |= terms->first;
	if (t->ms < terms->ms)
		t->ms = terms->ms;
	return true;
}

/* ---- ending ---- */

/* A name shuts its directory from SHUT_MS on. CONTENDED: somebody else wants it. */
static void recall(struct loans *l, struct loan *n, uint64_t shut_ms, bool contended)
{
	struct account *a = n->account;

	n->contended |= contended;
	if (*n->name && (!a->nr_recalled || shut_ms < a->shut_ms)) {
		a->shut_ms = shut_ms;
		raise_to(&l->all_shut_ms, shut_ms);
	}
	if (n->recalled)
		return;
	n->recalled = true;
	n->recalled_ms = now_ms(l);
	if (!*n->name) {
		l->nr_recalled_attrs++;
		return;
	}
	a->nr_recalled++;
	l->nr_recalled_names++;
	n = loan_find(l, n->ino, "");
	if (n)
		recall(l, n, 0, false); /* L4 */
}

/* False: the kernel has to be told again (L2). */
static bool tell_kernel(struct loans *l, struct loan *n)
{
	const struct loan_id id = { n->ino, n->number, n->name };

	n->ticket = ++l->last_ticket;
	if (!*n->name)
		return l->host.end_attr(l->ctx, &id) || !n->makes_inode;
	l->host.end_name(l->ctx, &id, n->ticket);
	return true;
}

static const struct loan *recalled_loan(const struct taker *t)
{
	for (size_t i = 0; i < t->nr_lent; i++)
		if (t->lent[i].loan->recalled)
			return t->lent[i].loan;
	return NULL;
}

static bool is_awaited(const struct loans *l, const struct taker *t)
{
	if (recalled_loan(t))
		return true;
	return l->waiters && (t->changed[0] || t->changed[1]);
}

static void look_at(struct loans *l, struct taker *t, uint64_t now)
{
	if (!t->answered || (now < t->looked_ms + LOANS_LOOK_MS / 2 && !is_awaited(l, t)))
		return;
	t->looked_ms = now;
	if (!taker_went_on(l, t)) {
		if (now < t->answered_ms + LOANS_LIMIT_MS)
			return;
		if (recalled_loan(t))
			l->host.gave_up(l->ctx, recalled_loan(t)->ino);
	}
	taker_free(l, t);
}

static void advance(struct loans *l, struct loan *n, uint64_t now)
{
	if (n->nr_takers)
		return;
	if (n->recalled && !*n->name) {
		if (!tell_kernel(l, n)) {
			if (now < n->lent_ms + LOANS_LIMIT_MS)
				return;
			l->host.gave_up(l->ctx, n->ino);
		}
		loan_free(l, n);
	} else if (now > n->until_ms + (n->recalled ? 0 : SLACK_MS)) {
		loan_free(l, n);
	} else if (n->recalled && n->number && !n->ticket) {
		tell_kernel(l, n);
	}
}

void loans_turn(struct loans *l)
{
	uint64_t now = now_ms(l);
	struct taker *t, *next_taker;
	struct loan *n, *next;

	DL_FOREACH_SAFE(l->takers, t, next_taker)
		look_at(l, t, now);
	if (!l->nr_recalled_attrs && !l->nr_recalled_names && now < l->sweep_ms)
		return;
	l->sweep_ms = now + SWEEP_MS;
	DL_FOREACH_SAFE2(l->loans, n, next, newer)
		advance(l, n, now);
}

static bool recalled_is_usable(const struct loans *l)
{
	return l->nr_recalled_attrs || (l->nr_recalled_names && now_ms(l) < l->all_shut_ms);
}

bool loans_recall(struct loans *l, uint64_t ino, uint32_t tokens)
{
	const struct account *a = account_find(l, ino);
	uint64_t shut_ms = now_ms(l) + LOANS_GRACE_MS;
	bool any = false;
	struct loan *n;

	note_busy(l, ino);
	/* L6: to lend again in the middle of the same fight would cost the same again. */
	if (l->barred_until_ms[ino % BAR_PLACES] > now_ms(l) + BAR_SHUT_MS)
		bar(l, ino, BAR_SHUT_MS + BAR_PEACE_MS);
	for (n = a ? a->loans : NULL; n; n = n->next) {
		if (!(tokens & (*n->name ? TOKEN_NAMES : TOKEN_ATTR)))
			continue;
		recall(l, n, shut_ms, true);
		any = true;
	}
	for (n = tokens & TOKEN_LISTING ? l->loans : NULL; n; n = n->newer) {
		if (n->listing != ino)
			continue;
		recall(l, n, 0, false);
		any = true;
	}
	if (any)
		loans_turn(l);
	return any && recalled_is_usable(l);
}

bool loans_recall_all(struct loans *l, uint64_t after_ms)
{
	for (struct loan *n = l->loans; n; n = n->newer)
		if ((n->nr_takers || n->until_ms > after_ms) && !(after_ms && n->is_long))
			recall(l, n, 0, false);
	loans_turn(l);
	return recalled_is_usable(l);
}

bool loans_recall_long(struct loans *l, uint64_t ino)
{
	struct loan *n = loan_find(l, ino, "");

	if (!n || !n->is_long)
		return false;
	recall(l, n, 0, false);
	if (n->nr_takers)
		loans_turn(l);
	else
		advance(l, n, now_ms(l));
	return loan_find(l, ino, "") != NULL;
}

void loans_name_ended(struct loans *l, const struct loan_id *id, uint64_t ticket)
{
	struct loan *n = loan_find(l, id->ino, id->name);

	if (!n || n->ticket != ticket)
		return;
	if (!n->other_number) {
		loan_free(l, n);
		return;
	}
	n->number = n->other_number;
	n->other_number = n->ticket = 0;
}

/* ---- this mount's own changes ---- */

/*
 * The kernel ignores a late reply only while it has the inode. If it has dropped the inode, as it does after the unlink of another
 * name, an older kernel makes a new one from the late reply. So the next path walk to that inode has to wait in its directory (L4).
 */
static void shut_names_of_late_taker(struct loans *l, struct taker *t)
{
	bool is_late = false;

	for (size_t i = 0; i < t->nr_lent; i++) {
		struct loan *n = t->lent[i].loan;

		if (!*n->name)
			continue;
		if (!is_late && taker_went_on(l, t))
			return;
		is_late = true;
		recall(l, n, 0, false);
		loans_attr_changed(l, n->ino, UINT64_MAX);
	}
}

/* This cannot wait for takers, and need not: the kernel has checked the change by attributes that it has taken. */
void loans_attr_changed(struct loans *l, uint64_t ino, uint64_t change)
{
	struct loan *n = loan_find(l, ino, "");

	if (!n || n->change >= change || n->ticket)
		return;
	if (tell_kernel(l, n) && !n->nr_takers) {
		loan_free(l, n);
		return;
	}
	recall(l, n, 0, false);
	for (struct taker *t = l->takers; t; t = t->next)
		if (taker_has(t, n))
			shut_names_of_late_taker(l, t);
}

/* The kernel moves a name together with its timeout, so what holds for FROM may hold for TO afterwards. */
static void pass_on(struct loans *l, const struct loan *from, struct loan *to)
{
	raise_to(&to->until_ms, from->until_ms);
	if (from->recalled)
		recall(l, to, 0, false);
	for (struct taker *t = l->takers; t && from->nr_takers; t = t->next) {
		if (!taker_has(t, from) || taker_has(t, to) || taker_gets(t, to, t->ms))
			continue;
		to->number = 0;
		raise_to(&to->until_ms, t->answered_ms + LOANS_LIMIT_MS + t->ms);
	}
}

/* Without a thread to look at, the notification tells when the change is over: it waits for the directory's lock. */
static void shut_for_change(struct loans *l, struct loan *n, uint64_t number, struct taker *t)
{
	loans_attr_changed(l, n->ino, UINT64_MAX);
	drop_changer(n);
	n->ticket = 0; /* a notification that was sent earlier says nothing about what the change leaves there */
	if (n->number != number && !n->other_number)
		n->other_number = number;
	else if (n->number != number && n->other_number != number)
		n->number = 0;
	if (!t || !n->number || n->other_number) {
		recall(l, n, 0, false);
		return;
	}
	t->changed[!!t->changed[0]] = n;
	n->changer = t;
	n->account->nr_changing++;
}

int loans_change_begins(struct loans *l, uint32_t thread, const struct loan_id *names, size_t n)
{
	struct loan *first, *last;
	struct taker *t;

	loans_heard(l, thread);
	note_busy(l, names[0].ino);
	note_busy(l, names[n - 1].ino);
	if (!loan_find(l, names[0].ino, names[0].name) && !loan_find(l, names[n - 1].ino, names[n - 1].name))
		return 0;
	first = loan_find_or_add(l, &names[0]);
	last = loan_find_or_add(l, &names[n - 1]);
	if (!first || !last)
		return -ENOMEM;
	t = taker_find_or_add(l, thread);
	shut_for_change(l, first, names[0].number, t);
	if (n == 1)
		return 0;
	shut_for_change(l, last, names[1].number, t);
	pass_on(l, first, last);
	pass_on(l, last, first);
	return 0;
}

void loans_change_ends(struct loans *l, uint32_t thread, bool granted)
{
	struct taker *t = taker_find(l, thread);

	if (!t)
		return;
	taker_answered(l, t);
	/* After a recall the kernel may have moved another inode than the server did. */
	for (size_t i = 0; i < 2; i++)
		granted &= !t->changed[i] || !t->changed[i]->recalled;
	for (size_t i = 0; i < 2 && !granted; i++)
		if (t->changed[i])
			recall(l, t->changed[i], 0, true);
}

/* ---- waiting ---- */

uint64_t loans_name_until(struct loans *l, uint64_t dir, const char *name)
{
	const struct loan *n = loan_find(l, dir, name);

	return n && n->until_ms >= now_ms(l) ? n->until_ms : 0;
}

bool loans_is_shut(struct loans *l, uint64_t dir)
{
	const struct account *a = account_find(l, dir);

	return a && (a->nr_changing || (a->nr_recalled && now_ms(l) >= a->shut_ms));
}

void loans_wait(struct loans *l, struct loans_waiter *w)
{
	DL_APPEND(l->waiters, w);
	if (w->dir)
		bar(l, w->dir, BAR_SHUT_MS);
	else
		l->nr_recallers++;
}

static struct loans_waiter *first_ready(struct loans *l)
{
	bool usable = recalled_is_usable(l);
	struct loans_waiter *w;

	DL_FOREACH(l->waiters, w)
		if (w->until_ms ? now_ms(l) > w->until_ms :
				  !(w->for_inherited && loans_has_inherited(l)) && (w->dir ? !loans_is_shut(l, w->dir) : !usable))
			break;
	return w;
}

struct loans_waiter *loans_ready(struct loans *l)
{
	struct loans_waiter *w = first_ready(l);

	if (!w)
		return NULL;
	DL_DELETE(l->waiters, w);
	l->nr_recallers -= !w->dir;
	return w;
}

uint64_t loans_next_turn(struct loans *l)
{
	if (l->waiters || l->nr_recalled_attrs || l->nr_recalled_names)
		return first_ready(l) ? 0 : 1;
	return l->loans || l->takers ? LOANS_LOOK_MS : UINT64_MAX;
}

/* ---- life ---- */

int loans_new(const struct loans_host *host, void *ctx, struct loans **ret_l)
{
	struct loans *l = calloc(1, sizeof(*l));

	if (!l)
		return -ENOMEM;
	l->host = *host;
	l->ctx = ctx;
	*ret_l = l;
	return 0;
}

struct loans_waiter *loans_free(struct loans *l)
{
	struct loans_waiter *waiters = l->waiters;

	while (l->takers)
		taker_free(l, l->takers);
	while (l->loans)
		loan_free(l, l->loans);
	table_release(&l->by_id);
	table_release(&l->accounts);
	table_release(&l->by_thread);
	free(l);
	return waiters;
}
