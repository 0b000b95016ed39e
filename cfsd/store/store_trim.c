/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/store_trim.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/hash.h"

enum { RANGE_LEN = 16, MANY = 256 };

struct range {
	uint64_t off, end;
	uint64_t due, due_end; /* what of it is to be cut now; equal: nothing */
	bool gone;	       /* all of it is cut */
};

/* Sorted, apart from each other. */
struct trimmed {
	uint64_t ino;
	struct range *v;
	size_t n;
	UT_hash_handle hh;
};

static struct trimmed *find(const struct trims *t, uint64_t ino)
{
	return HASH_LOOKUP(t->files, ino, ino);
}

static void drop(struct trims *t, struct trimmed *f)
{
	if (t->unsaved == f)
		t->unsaved = NULL;
	HASH_DEL(t->files, f);
	free(f->v);
	free(f);
}

static void drop_all(struct trims *t)
{
	struct trimmed *f, *next;

	HASH_ITER(hh, t->files, f, next)
		drop(t, f);
	t->left = 0;
	t->ino = t->off = t->end = 0;
}

void trims_init(struct trims *t)
{
	*t = (struct trims){ 0 };
	pthread_mutex_init(&t->lock, NULL);
}

void trims_release(struct trims *t)
{
	drop_all(t);
	pthread_mutex_destroy(&t->lock);
}

/* ---- keys ---- */

static int forget(struct trims *t, struct trimmed *f, struct batch *b)
{
	batch_del_key(b, KEY_TRIMMED(f->ino));
	drop(t, f);
	return b->err;
}

static int put_key(const struct trimmed *f, struct batch *b)
{
	uint8_t *val = malloc(f->n * RANGE_LEN);
	int r;

	if (!val)
		return -ENOMEM;
	for (size_t i = 0; i < f->n; i++) {
		put_le64(val + i * RANGE_LEN, f->v[i].off);
		put_le64(val + i * RANGE_LEN + 8, f->v[i].end);
	}
	r = batch_put_key(b, KEY_TRIMMED(f->ino), val, f->n * RANGE_LEN);
	free(val);
	return r;
}

static int save(struct trims *t, struct trimmed *f, struct batch *b)
{
	const struct trimmed *other = t->unsaved == f ? NULL : t->unsaved;

	if (!f->n)
		return forget(t, f, b);
	t->many |= f->n >= MANY;
	if (!t->is_deferring)
		return put_key(f, b);
	t->unsaved = f;
	return other ? put_key(other, b) : 0;
}

void trims_defer_keys(struct trims *t)
{
	t->is_deferring = true;
}

int trims_add_keys(struct trims *t, struct batch *b)
{
	t->is_deferring = false;
	return t->unsaved ? put_key(TAKE_PTR(t->unsaved), b) : 0;
}

static int load(struct trims *t, uint64_t ino, const uint8_t *val, size_t vlen)
{
	struct trimmed *f = vlen % RANGE_LEN ? NULL : HASH_LOOKUP_OR_ADD(t->files, ino, ino);

	if (!f)
		return vlen % RANGE_LEN ? -EBADMSG : -ENOMEM;
	f->v = malloc(vlen / RANGE_LEN * sizeof(*f->v));
	if (!f->v)
		return -ENOMEM;
	f->n = vlen / RANGE_LEN;
	for (size_t i = 0; i < f->n; i++)
		f->v[i] = (struct range){ .off = get_le64(val + i * RANGE_LEN), .end = get_le64(val + i * RANGE_LEN + 8) };
	return 0;
}

int trims_load(struct trims *t, const struct fs_view *view)
{
	VIEW_SCAN(s, view, KEY_TRIMMED(0), VIEW_SAME_KIND);

	drop_all(t);
	while (view_next(&s) && s.number)
		s.err = load(t, s.number, s.at.val, s.at.vlen);
	return s.err;
}

/* ---- the list ---- */

/* X without what is not in off .. end. */
static struct range part(struct range x, uint64_t off, uint64_t end)
{
	x.off = MAX(x.off, off);
	x.end = MIN(x.end, end);
	x.due = MAX(x.due, off);
	x.due_end = MAX(x.due, MIN(x.due_end, end));
	return x;
}

/* X with Y, which touches it. Of what was due one part still is: the others have their time again. */
static struct range joined(struct range x, struct range y)
{
	bool more = y.due_end - y.due > x.due_end - x.due;

	return (struct range){ .off = MIN(x.off, y.off),
			       .end = MAX(x.end, y.end),
			       .due = more ? y.due : x.due,
			       .due_end = more ? y.due_end : x.due_end };
}

/* Takes off .. end out of the ranges, and adds it as one if CUT. */
static int change(struct trimmed *f, uint64_t off, uint64_t end, bool cut)
{
	struct range *v = malloc((f->n + 2) * sizeof(*v)), all = { .off = off, .end = end };
	size_t n = 0, at = 0;

	if (!v)
		return -ENOMEM;
	for (size_t i = 0; i < f->n; i++) {
		struct range x = f->v[i];

		/* Those that touch become one with a cut. */
		if (cut && x.off <= end && off <= x.end) {
			all = joined(all, x);
			continue;
		}
		if (x.off < off)
			v[n++] = part(x, 0, off);
		if (x.off < off)
			at = n;
		if (x.end > end)
			v[n++] = part(x, end, UINT64_MAX);
	}
	if (cut) {
		memmove(v + at + 1, v + at, (n - at) * sizeof(*v));
		v[at] = all;
		n++;
	}
	free(f->v);
	f->v = v;
	f->n = n;
	return 0;
}

int trims_cut(struct trims *t, uint64_t ino, uint64_t off, uint64_t end, struct batch *b)
{
	struct trimmed *f = HASH_LOOKUP_OR_ADD(t->files, ino, ino);
	int r = f ? change(f, off, end, true) : -ENOMEM;

	return r < 0 ? r : save(t, f, b);
}

/* A worker must not cut what is about to be written: from here on the piece is what follows that, or what is before it. */
static void spare(struct trims *t, uint64_t off, uint64_t end)
{
	LOCK_SCOPE(&t->lock);

	if (end <= t->off || t->end <= off)
		return;
	if (end < t->end)
		t->off = end;
	else
		t->end = MAX(t->off, off);
}

int trims_written(struct trims *t, uint64_t ino, uint64_t off, uint64_t end, struct batch *b)
{
	struct trimmed *f = find(t, ino);
	bool touched = false;
	int r;

	for (size_t i = 0; f && i < f->n; i++)
		touched |= f->v[i].off < end && off < f->v[i].end;
	if (!touched)
		return 0;
	if (t->ino == ino)
		spare(t, off, end);
	r = change(f, off, end, false);
	return r < 0 ? r : save(t, f, b);
}

int trims_forget(struct trims *t, uint64_t ino, struct batch *b)
{
	struct trimmed *f = find(t, ino);

	if (t->ino == ino)
		spare(t, 0, UINT64_MAX);
	return f ? forget(t, f, b) : 0;
}

void trims_mask(const struct trims *t, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	const struct trimmed *f = find(t, ino);

	for (size_t i = 0; f && i < f->n; i++) {
		uint64_t from = f->v[i].off > off ? f->v[i].off : off;
		uint64_t end = f->v[i].end < off + len ? f->v[i].end : off + len;

		if (from < end)
			memset((uint8_t *)buf + (from - off), 0, end - from);
	}
}

bool trims_find(const struct trims *t, uint64_t ino, uint64_t off, uint64_t *ret_off, uint64_t *ret_end)
{
	const struct trimmed *f = find(t, ino);

	for (size_t i = 0; f && i < f->n; i++) {
		if (f->v[i].end <= off)
			continue;
		*ret_off = f->v[i].off;
		*ret_end = f->v[i].end;
		return true;
	}
	return false;
}

/* As if they had been written: the room stays the file's. */
static int put_zeros(struct data *d, uint64_t ino, uint64_t off, uint64_t len)
{
	int r = len ? d->ops->punch(d, ino, off, len) : 0;

	return r < 0 || !len ? r : d->ops->reserve(d, ino, off, len);
}

int trims_copy(const struct trims *t, struct data *d, const struct extent *e)
{
	uint64_t n;

	for (uint64_t done = 0; done < e->len; done += n) {
		uint64_t at = e->from_off + done, cut = UINT64_MAX, end = UINT64_MAX;
		ssize_t copied = 0;
		int r;

		trims_find(t, e->from, at, &cut, &end);
		n = MIN(e->len - done, (cut > at ? cut : end) - at);
		if (cut > at)
			copied = data_copy(d, e->from, at, e->ino, e->off + done, (size_t)n);
		if (copied < 0)
			return (int)copied;
		r = put_zeros(d, e->ino, e->off + done + (uint64_t)copied, n - (uint64_t)copied);
		if (r < 0)
			return r;
	}
	return 0;
}

bool trims_has_end(const struct trims *t, uint64_t ino, uint64_t off)
{
	const struct trimmed *f = find(t, ino);

	return f && f->n && f->v[f->n - 1].end == UINT64_MAX && f->v[f->n - 1].off <= off;
}

bool trims_any(const struct trims *t)
{
	return t->files;
}

bool trims_are_many(const struct trims *t)
{
	return t->many;
}

/* ---- cutting ---- */

void trims_begin(struct trims *t)
{
	struct trimmed *f;

	for (f = t->files; f; f = f->hh.next) {
		for (size_t i = 0; i < f->n; i++) {
			f->v[i].due = f->v[i].off;
			f->v[i].due_end = f->v[i].end;
		}
	}
	t->left = HASH_COUNT(t->files);
	t->many = false;
	t->nr_cut = 0;
	t->has_removed = false;
	t->ino = 0;
}

/* The piece is cut; more may have been truncated around it meanwhile, which is not due yet. */
static void note_done(struct trims *t)
{
	struct trimmed *f = find(t, t->ino);

	t->ino = 0;
	for (size_t i = 0; f && i < f->n; i++) {
		struct range *x = &f->v[i];

		if (x->due != t->off || x->due_end != t->end)
			continue;
		x->gone = x->off == x->due && x->end == x->due_end;
		x->due = x->due_end;
	}
}

static bool pick(struct trims *t, const struct trimmed *f)
{
	for (size_t i = 0; i < f->n; i++) {
		if (f->v[i].due == f->v[i].due_end)
			continue;
		t->ino = f->ino;
		t->off = f->v[i].due;
		t->end = f->v[i].due_end;
		t->done = false;
		return true;
	}
	return false;
}

int trims_sync(const struct trims *t, struct data *d)
{
	int r = 0;

	if (t->nr_cut > TRIMS_SYNC_MAX || t->has_removed)
		return d->ops->sync(d, 0);
	for (size_t i = 0; !r && i < t->nr_cut; i++)
		r = d->ops->sync(d, t->cut[i]);
	return r;
}

int trims_end(struct trims *t, struct meta *m)
{
	struct trimmed *f, *next;
	BATCH_SCOPE(b);
	int r = 0;

	HASH_ITER(hh, t->files, f, next) {
		size_t n = 0, before = f->n;

		for (size_t i = 0; i < before; i++)
			if (!f->v[i].gone)
				f->v[n++] = f->v[i];
		f->n = n;
		if (!r && n < before)
			r = save(t, f, &b);
	}
	return r < 0 ? r : meta_commit(m, &b, false);
}

bool trims_next(struct trims *t)
{
	if (t->ino && t->done)
		note_done(t);
	for (; t->left && t->files; t->left--) {
		struct trimmed *f = t->files;

		if (pick(t, f))
			return true;
		t->cut[t->nr_cut++ % TRIMS_SYNC_MAX] = f->ino;
		HASH_DEL(t->files, f);
		HASH_ADD(hh, t->files, ino, sizeof(f->ino), f);
	}
	t->ino = 0; /* so that no write waits for the lock during the sync */
	return false;
}

int trims_do(struct trims *t, struct data *d, bool removes)
{
	int r = removes ? data_remove_some(d, t->ino) : t->off < t->end ? data_free_some(d, t->ino, t->off, t->end) : 1;

	t->has_removed |= removes;
	t->done = !r;
	return r < 0 ? r : 0;
}

int trims_do_now(struct trims *t, struct meta *m, struct data *d, uint64_t ino, uint64_t off, uint64_t end)
{
	const struct trimmed *f = find(t, ino);
	BATCH_SCOPE(b);
	int r = 0;

	if (t->ino == ino)
		spare(t, off, end);
	for (size_t i = 0; !r && f && i < f->n; i++) {
		uint64_t from = MAX(f->v[i].off, off), to = MIN(f->v[i].end, end);

		if (from < to)
			r = d->ops->punch(d, ino, from, to - from);
	}
	if (!r)
		r = trims_written(t, ino, off, end, &b);
	return r < 0 ? r : meta_commit(m, &b, false);
}
