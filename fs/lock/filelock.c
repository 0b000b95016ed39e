/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files by number, each with its locks, one tree for each mount; who waits is in one list, in the order they came. */
#include "fs/lock/filelock.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/hash.h"
#include "fs/lock/filelock_tree.h"
#include "common/share.h"

enum { SPARE = 2 }; /* a change needs at most two more entries: the new lock, the second half of one it cuts in two */

/* More than any who wait for each other in earnest need: to look for a circle shall not keep everybody waiting. */
#define CIRCLE_STEPS ((uint64_t)1 << 17)

struct waiter {
	struct wire_filelock l;
	void *op;
	uint64_t search;      /* the last one that found it */
	struct waiter *found; /* the one found before it */
	struct waiter *prev, *next;
};

/* What one mount holds of a file. */
struct part {
	uint64_t session;
	struct lock *locks;
	struct part *next;
};

struct file {
	uint64_t ino;
	struct part *parts; /* with locks, all of them */
	size_t nr_waiters;
	UT_hash_handle hh;
};

struct filelocks {
	struct file *files;
	struct waiter *waiters;
	struct lock *spare; /* by child[0] */
	size_t nr_spare;
	uint64_t search, steps;
	struct shares shares;
	struct filelock_memory mem; /* size 0: the heap */
};

int filelocks_new(struct filelocks **ret_t)
{
	struct filelocks *t = calloc(1, sizeof(*t));

	if (!t)
		return -ENOMEM;
	*ret_t = t;
	return 0;
}

void filelocks_set_max(struct filelocks *t, uint32_t max)
{
	t->shares.max = max;
}

bool filelock_is_valid(const struct wire_filelock *l)
{
	return l->kind <= FILELOCK_WHOLE && l->type <= FILELOCK_EXCLUSIVE && l->start <= l->end &&
	       l->end <= FILELOCK_MAX_END && (l->kind != FILELOCK_WHOLE || (!l->start && l->end == FILELOCK_MAX_END));
}

/* ---- files ---- */

static struct file *file_find(const struct filelocks *t, uint64_t ino)
{
	return HASH_LOOKUP(t->files, ino, ino);
}

static void file_put(struct filelocks *t, struct file *f)
{
	if (f->parts || f->nr_waiters)
		return;
	HASH_DEL(t->files, f);
	free(f);
}

static struct part *part_find(const struct file *f, uint64_t session)
{
	struct part *p;

	LL_SEARCH_SCALAR(f->parts, p, session, session);
	return p;
}

static struct part *part_get(struct file *f, uint64_t session)
{
	struct part *p = part_find(f, session);

	if (p)
		return p;
	p = calloc(1, sizeof(*p));
	if (!p)
		return NULL;
	p->session = session;
	LL_APPEND(f->parts, p);
	return p;
}

static void part_put(struct file *f, struct part *p)
{
	if (p->locks)
		return;
	LL_DELETE(f->parts, p);
	free(p);
}

/* ---- entries ---- */

static void add_spare(struct filelocks *t, struct lock *e)
{
	e->child[0] = t->spare;
	t->spare = e;
	t->nr_spare++;
}

static struct lock *take_spare(struct filelocks *t)
{
	struct lock *e = t->spare;

	t->spare = e->child[0];
	t->nr_spare--;
	return e;
}

static int reserve(struct filelocks *t)
{
	while (t->nr_spare < SPARE) {
		struct lock *e = t->mem.size ? t->mem.add(t->mem.ctx) : malloc(sizeof(*e));

		if (!e)
			return -ENOLCK;
		add_spare(t, e);
	}
	return 0;
}

static struct lock *add(struct filelocks *t, struct part *p, const struct wire_filelock *l, uint32_t uid)
{
	struct lock *e = take_spare(t);

	e->uid = uid;
	e->l = *l;
	share_take(&t->shares, uid, 1);
	lock_tree_add(&p->locks, e);
	return e;
}

static void give_memory(struct filelocks *t, struct lock *e)
{
	if (t->mem.size)
		t->mem.drop(t->mem.ctx, e);
	else
		free(e);
}

static void del(struct filelocks *t, struct part *p, struct lock *e)
{
	lock_tree_del(&p->locks, e);
	share_give_back(&t->shares, e->uid, 1);
	give_memory(t, e);
}

static void resize(struct part *p, struct lock *e, uint64_t start, uint64_t end)
{
	lock_tree_del(&p->locks, e);
	e->l.start = start;
	e->l.end = end;
	lock_tree_add(&p->locks, e);
}

/* Spares of the dead are zero: no lock. */
int filelocks_keep(struct filelocks *t, const struct filelock_memory *mem)
{
	struct lock *e = NULL;
	struct file *f;
	struct part *p;

	assert(!t->files && !t->spare && mem->size >= sizeof(*e));
	t->mem = *mem;
	t->shares.whole = mem->shares;
	while ((e = mem->next(mem->ctx, e))) {
		if (e->l.type == FILELOCK_NONE) {
			add_spare(t, e);
			continue;
		}
		f = HASH_LOOKUP_OR_ADD(t->files, ino, e->l.ino);
		p = f ? part_get(f, e->l.session) : NULL;
		if (!p) {
			if (f)
				file_put(t, f);
			return -ENOMEM;
		}
		lock_tree_add(&p->locks, e);
		share_take(&t->shares, e->uid, 1);
	}
	return 0;
}

/* ---- rules ---- */

static bool same_owner(const struct wire_filelock *a, const struct wire_filelock *b)
{
	return a->owner == b->owner && a->session == b->session && a->kind == b->kind;
}

static bool overlap(const struct wire_filelock *a, const struct wire_filelock *b)
{
	return a->start <= b->end && b->start <= a->end;
}

static bool stands_against(const struct wire_filelock *held, const struct wire_filelock *l)
{
	return (held->kind == FILELOCK_WHOLE) == (l->kind == FILELOCK_WHOLE) && overlap(held, l) && !same_owner(held, l) &&
	       (held->type == FILELOCK_EXCLUSIVE || l->type == FILELOCK_EXCLUSIVE) &&
	       !(held->move && held->move == l->move);
}

/* The next after AFTER that has bytes of L. Those of flock(2) have all: the first will do, and leaves out most others. */
static struct lock *next_overlap(struct filelocks *t, const struct part *p, const struct lock *after,
				 const struct wire_filelock *l)
{
	return lock_tree_next(p->locks, after, l->start, l->kind == FILELOCK_WHOLE ? l->start : l->end, &t->steps);
}

static const struct lock *next_conflict(struct filelocks *t, const struct part *p, const struct lock *after,
					const struct wire_filelock *l)
{
	while ((after = next_overlap(t, p, after, l)) && !stands_against(&after->l, l))
		;
	return after;
}

static const struct lock *first_conflict(struct filelocks *t, const struct file *f, const struct wire_filelock *l)
{
	const struct lock *e = NULL;
	const struct part *p;

	if (l->type != FILELOCK_NONE)
		for (p = f->parts; p && !e; p = p->next)
			e = next_conflict(t, p, NULL, l);
	return e;
}

/* The next one of the owner of L that has bytes of it. */
static struct lock *next_own(struct filelocks *t, const struct part *p, struct lock *after, const struct wire_filelock *l)
{
	while ((after = next_overlap(t, p, after, l)) && !same_owner(&after->l, l))
		;
	return after;
}

const struct wire_filelock *filelocks_conflict(struct filelocks *t, const struct wire_filelock *l)
{
	const struct file *f = file_find(t, l->ino);
	const struct lock *e = f ? first_conflict(t, f, l) : NULL;

	return e ? &e->l : NULL;
}

/* Takes the bytes of L away from the owner's locks. */
static void cut(struct filelocks *t, struct part *p, const struct wire_filelock *l)
{
	struct lock *e, *next;

	for (e = next_own(t, p, NULL, l); e; e = next) {
		uint64_t start = e->l.start, end = e->l.end;

		next = next_own(t, p, e, l);
		if (start < l->start && end > l->end)
			resize(p, add(t, p, &e->l, e->uid), l->end + 1, end);
		if (start < l->start)
			resize(p, e, start, l->start - 1);
		else if (end > l->end)
			resize(p, e, l->end + 1, end);
		else
			del(t, p, e);
	}
}

/* Neighbours of one type become one lock, or a file locked byte by byte would cost an entry each. */
static void join(struct filelocks *t, struct part *p, struct lock *n)
{
	struct wire_filelock near = n->l;
	struct lock *e, *next;

	near.start -= near.start > 0;
	near.end += near.end < FILELOCK_MAX_END;
	for (e = next_own(t, p, NULL, &near); e; e = next) {
		next = next_own(t, p, e, &near);
		if (e == n || e->l.type != n->l.type || e->l.move != n->l.move)
			continue;
		resize(p, n, e->l.start < n->l.start ? e->l.start : n->l.start, e->l.end > n->l.end ? e->l.end : n->l.end);
		del(t, p, e);
	}
}

/* The entries it needs are reserved. */
static void set(struct filelocks *t, struct file *f, struct part *p, const struct wire_filelock *l, uint32_t uid)
{
	cut(t, p, l);
	if (l->type != FILELOCK_NONE)
		join(t, p, add(t, p, l, uid));
	part_put(f, p);
}

static int set_if(struct filelocks *t, const struct wire_filelock *l, uint32_t uid, bool ask)
{
	struct file *f = reserve(t) ? NULL : HASH_LOOKUP_OR_ADD(t->files, ino, l->ino);
	struct part *p = NULL;
	int r = -ENOLCK;

	if (f && ask && first_conflict(t, f, l))
		r = -EAGAIN;
	else if (f)
		p = part_get(f, l->session);
	if (p) {
		set(t, f, p, l, uid);
		r = 0;
	}
	if (f)
		file_put(t, f);
	return r;
}

int filelocks_put(struct filelocks *t, const struct wire_filelock *l, uint32_t uid)
{
	return set_if(t, l, uid, false);
}

bool filelocks_give_up(struct filelocks *t, const struct wire_filelock *l)
{
	struct file *f = l->kind == FILELOCK_WHOLE ? file_find(t, l->ino) : NULL;
	struct part *p = f ? part_find(f, l->session) : NULL;
	struct lock *e = p ? next_own(t, p, NULL, l) : NULL;

	if (!e || e->l.type == l->type)
		return false;
	del(t, p, e);
	part_put(f, p);
	file_put(t, f);
	return true;
}

int filelocks_set(struct filelocks *t, const struct wire_filelock *l, uint32_t uid)
{
	filelocks_give_up(t, l);
	return set_if(t, l, uid, true);
}

bool filelocks_may_set(struct filelocks *t, const struct wire_filelock *l, uint32_t uid)
{
	const struct file *f = file_find(t, l->ino);
	const struct part *p = f ? part_find(f, l->session) : NULL;
	struct lock *e = NULL;

	if (share_may_take(&t->shares, uid, 1))
		return true;
	while (p && (e = next_own(t, p, e, l))) {
		if (e->l.start >= l->start && e->l.end <= l->end)
			return true; /* L takes its place */
		if (e->l.start < l->start && e->l.end > l->end)
			return false;
	}
	return l->type == FILELOCK_NONE;
}

/* ---- waiting ---- */

/* Puts those who wait on behalf of OWNER, and were not found before, in front of FOUND. */
static struct waiter *find_waiters(struct filelocks *t, const struct wire_filelock *owner, struct waiter *found)
{
	struct waiter *w;

	DL_FOREACH(t->waiters, w) {
		t->steps++;
		if (w->search == t->search || !same_owner(&w->l, owner))
			continue;
		w->search = t->search;
		w->found = found;
		found = w;
	}
	return found;
}

/* Adds those who wait for ones that W waits for. -EDEADLK: W waits for the owner of L; -ENOLCK: it took too long. */
static int look_behind(struct filelocks *t, const struct waiter *w, const struct wire_filelock *l, uint64_t until,
		       struct waiter **found)
{
	const struct lock *e, *last = NULL;
	const struct part *p;

	for (p = file_find(t, w->l.ino)->parts; p; p = p->next)
		for (e = next_conflict(t, p, NULL, &w->l); e; e = next_conflict(t, p, e, &w->l)) {
			if (same_owner(&e->l, l))
				return -EDEADLK;
			if (t->steps > until)
				return -ENOLCK;
			if (!last || !same_owner(&e->l, &last->l))
				*found = find_waiters(t, &e->l, *found);
			last = e;
		}
	return 0;
}

/* Does one that L would wait for wait, over however many others, for L's owner? */
static int find_circle(struct filelocks *t, const struct wire_filelock *l)
{
	struct waiter first = { .l = *l }, *found = &first;
	uint64_t until = t->steps + CIRCLE_STEPS;
	int r = 0;

	t->search++;
	while (!r && found) {
		const struct waiter *w = found;

		found = w->found;
		r = look_behind(t, w, l, until, &found);
	}
	return r;
}

int filelocks_wait(struct filelocks *t, const struct wire_filelock *l, void *op)
{
	struct file *f = file_find(t, l->ino);
	struct waiter *w;
	/* An open file may be several processes'. The kernel does not look there either. */
	int r = l->kind == FILELOCK_PROCESS ? find_circle(t, l) : 0;

	if (r < 0)
		return r;
	w = calloc(1, sizeof(*w));
	if (!w)
		return -ENOLCK;
	w->l = *l;
	w->op = op;
	f->nr_waiters++;
	DL_APPEND(t->waiters, w);
	return 0;
}

static void *waiter_end(struct filelocks *t, struct waiter *w)
{
	struct file *f = file_find(t, w->l.ino);
	void *op = w->op;

	DL_DELETE(t->waiters, w);
	free(w);
	f->nr_waiters--;
	file_put(t, f);
	return op;
}

bool filelocks_cancel(struct filelocks *t, void *op)
{
	struct waiter *w;

	DL_FOREACH(t->waiters, w)
		if (w->op == op)
			return waiter_end(t, w);
	return false;
}

void *filelocks_next_ready(struct filelocks *t, uint64_t ino)
{
	struct file *f = file_find(t, ino);
	struct waiter *w;

	if (!f || !f->nr_waiters)
		return NULL;
	DL_FOREACH(t->waiters, w)
		if (w->l.ino == ino && !set_if(t, &w->l, 0, true))
			return waiter_end(t, w);
	return NULL;
}

void *filelocks_stop_waiting(struct filelocks *t, uint64_t ino, uint64_t session)
{
	struct waiter *w;

	DL_FOREACH(t->waiters, w)
		if ((!ino || w->l.ino == ino) && (!session || w->l.session == session))
			return waiter_end(t, w);
	return NULL;
}

/* ---- all of one ---- */

void filelocks_drop(struct filelocks *t, uint64_t ino, uint64_t session)
{
	struct file *f = file_find(t, ino);
	struct part *p = f ? part_find(f, session) : NULL;

	if (!p)
		return;
	while (p->locks)
		del(t, p, p->locks);
	part_put(f, p);
	file_put(t, f);
}

void filelocks_drop_moved(struct filelocks *t, uint64_t ino, uint64_t move,
			  bool (*is_target)(void *ctx, uint64_t session), void *ctx)
{
	struct file *f = file_find(t, ino);
	struct part *p, *pnext;

	if (!f)
		return;
	LL_FOREACH_SAFE(f->parts, p, pnext) {
		struct lock *e, *next;

		if (is_target(ctx, p->session))
			continue;
		for (e = lock_tree_next(p->locks, NULL, 0, FILELOCK_MAX_END, &t->steps); e; e = next) {
			next = lock_tree_next(p->locks, e, 0, FILELOCK_MAX_END, &t->steps);
			if (e->l.move == move)
				del(t, p, e);
		}
		part_put(f, p);
	}
	file_put(t, f);
}

static void each_of(const struct file *f, void (*fn)(void *ctx, const struct wire_filelock *l), void *ctx)
{
	for (const struct part *p = f->parts; p; p = p->next)
		lock_tree_each(p->locks, fn, ctx);
}

void filelocks_each(const struct filelocks *t, uint64_t ino, void (*fn)(void *ctx, const struct wire_filelock *l), void *ctx)
{
	const struct file *f = ino ? file_find(t, ino) : t->files;

	if (ino && f)
		each_of(f, fn, ctx);
	for (; !ino && f; f = f->hh.next)
		each_of(f, fn, ctx);
}

bool filelocks_has(const struct filelocks *t, uint64_t ino, uint64_t session)
{
	const struct file *f = file_find(t, ino);
	const struct waiter *w;

	if (f && part_find(f, session))
		return true;
	if (f && f->nr_waiters)
		DL_FOREACH(t->waiters, w)
			if (w->l.ino == ino && w->l.session == session)
				return true;
	return false;
}

uint64_t filelocks_steps(const struct filelocks *t)
{
	return t->steps;
}

bool filelocks_is_waited_for(const struct filelocks *t, uint64_t ino)
{
	const struct file *f = file_find(t, ino);

	return ino ? f && f->nr_waiters : t->waiters != NULL;
}

void filelocks_free(struct filelocks *t)
{
	if (!t)
		return;
	while (filelocks_stop_waiting(t, 0, 0))
		;
	while (t->files)
		filelocks_drop(t, t->files->ino, t->files->parts->session);
	while (t->spare)
		give_memory(t, take_spare(t));
	shares_release(&t->shares);
	free(t);
}

/* ---- lists in messages ---- */

int filelock_decode(const struct wire_blob *b, struct wire_filelock **ret_locks, size_t *ret_n)
{
	struct wire_reader r = { b->p, (const uint8_t *)b->p + b->len };
	_cleanup_free_ struct wire_filelock *locks = NULL;
	size_t n = 0;

	for (; r.p < r.end; n++) {
		if (ARRAY_RESERVE(locks, n + 1))
			return -ENOMEM;
		if (wire_get_filelock(&r, &locks[n]) < 0 || !filelock_is_valid(&locks[n]))
			return -EBADMSG;
	}
	*ret_locks = TAKE_PTR(locks);
	*ret_n = n;
	return 0;
}
