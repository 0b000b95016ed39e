/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * See store_length.h. The keys begin with V, the letter of store_rewrite.c, because of older
 * versions: they never send such keys to another copy, and delete them when they open the store.
 * So no length outlives a version that does not keep it right.
 */
#include "cfsd/store/store_length.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "cfsd/store/dirty.h"
#include "common/bytes.h"
#include "common/hash.h"
#include "common/log.h"
#include "common/nsec.h"
#include "fs/inode/blocks.h"
#include "fs/inode/inode.h"
#include "fs/ops/content.h"

enum kind { KIND_ADOPTED = 'A', KIND_LENGTH = 'L', KIND_MISSING = 'M', KIND_SYNCED = 'S' };
enum { KIND_AT = 9, KEY_LEN = 18, NUMBERS_MAX = 3, ADOPT_INODES = 256, ADOPT_US = 2000 };

struct length {
	uint64_t ino;
	uint64_t bytes;
	uint64_t lsn; /* the record that made it so long; 0: that is durable */
	uint64_t before; /* the bytes before that record */
	bool changed;
	UT_hash_handle hh;
};

/* ---- keys: each value is some le64 numbers ---- */

static int put_numbers(struct batch *b, const struct meta_key *k, const uint64_t *v, size_t n)
{
	uint8_t val[NUMBERS_MAX * sizeof(*v)];

	for (size_t i = 0; i < n; i++)
		put_le64(val + i * sizeof(*v), v[i]);
	return batch_put_key(b, k, val, n * sizeof(*v));
}

/* RET_V stays as it is if the value is torn, as a repair may leave it. */
static void decode_numbers(const void *val, size_t vlen, uint64_t *ret_v, size_t n)
{
	for (size_t i = 0; vlen == n * sizeof(*ret_v) && i < n; i++)
		ret_v[i] = get_le64((const uint8_t *)val + i * sizeof(*ret_v));
}

/* RET_V stays as it is if there is no such key. */
static int get_numbers(struct meta *m, const struct meta_key *k, uint64_t *ret_v, size_t n)
{
	VIEW_VALUE(val);
	int r = m->ops->get(m, k->b, k->len, &val.p, &val.len);

	if (!r)
		decode_numbers(val.p, val.len, ret_v, n);
	return r == -ENOENT ? 0 : r;
}

static int commit_number(struct meta *m, enum kind kind, uint64_t number)
{
	BATCH_SCOPE(b);

	put_numbers(&b, KEY_LOCAL(kind, 0), &number, 1);
	return meta_commit(m, &b, false);
}

/* The inode of the key that S is at; 0 if that is not of KIND. */
static uint64_t inode_at(const struct view_scan *s, enum kind kind)
{
	const uint8_t *key = s->at.key;

	return s->at.klen == KEY_LEN && key[KIND_AT] == kind ? get_be64(key + KIND_AT + 1) : 0;
}

/* *ret_n says 0 bytes after an error, too. */
static int load_length(const struct lengths *l, uint64_t ino, struct length *ret_n)
{
	uint64_t v[3] = { 0 };
	int r = get_numbers(l->meta, KEY_LOCAL(KIND_LENGTH, ino), v, 3);

	*ret_n = (struct length){ .ino = ino, .bytes = v[0], .lsn = v[1], .before = v[2] };
	return r;
}

static int save_length(const struct length *n, struct batch *b)
{
	const uint64_t v[] = { n->bytes, n->lsn, n->before };
	const struct meta_key *k = KEY_LOCAL(KIND_LENGTH, n->ino);

	return n->bytes ? put_numbers(b, k, v, 3) : batch_del_key(b, k);
}

static void lower(struct length *n, uint64_t bytes)
{
	n->changed |= bytes < n->bytes;
	n->bytes = MIN(n->bytes, bytes);
	n->before = MIN(n->before, bytes);
}

/* Where a cut that is still to be done will end the file, or UINT64_MAX. Punches can join it. */
static uint64_t pending_end(const struct lengths *l, uint64_t ino)
{
	uint64_t cut, end;

	return trims_find(l->trims, ino, UINT64_MAX - 1, &cut, &end) ? cut : UINT64_MAX;
}

/* ---- missing bytes: one range for a file ---- */

struct missing *lengths_find_missing(const struct lengths *l, uint64_t ino)
{
	return HASH_LOOKUP(l->missing, ino, ino);
}

bool lengths_has_missing(const struct lengths *l, uint64_t ino)
{
	return lengths_find_missing(l, ino);
}

static bool is_missing(const struct lengths *l, uint64_t ino, uint64_t off, uint64_t end)
{
	const struct missing *m = lengths_find_missing(l, ino);

	return m && m->off < end && off < m->end;
}

/* No write would ever bring back a byte in the place of the inline part. */
static uint64_t behind_head(const struct lengths *l, uint64_t ino, uint64_t off, uint64_t end)
{
	const struct fs_view view = meta_view(l->meta);
	struct inode in;

	if (off >= BLOCK_SIZE || end <= BLOCK_SIZE || inode_load_stored(&view, ino, &in) < 0)
		return off;
	return in.layout == INODE_HEAD ? BLOCK_SIZE : off;
}

/* NULL: no memory. */
static struct missing *add_missing(struct lengths *l, uint64_t ino, uint64_t off, uint64_t end)
{
	struct missing *m = lengths_find_missing(l, ino);

	off = behind_head(l, ino, off, end);
	if (!m) {
		m = malloc(sizeof(*m));
		if (!m)
			return NULL;
		*m = (struct missing){ .ino = ino, .off = off, .end = end };
		HASH_ADD(hh, l->missing, ino, sizeof(m->ino), m);
	}
	m->off = MIN(m->off, off);
	m->end = MAX(m->end, end);
	l->watch.is_outdated |= l->watch.ino == ino;
	return m;
}

struct missing *lengths_next_missing(struct lengths *l)
{
	struct missing *m = l->missing;

	if (m && m->hh.next) {
		HASH_DEL(l->missing, m);
		HASH_ADD(hh, l->missing, ino, sizeof(m->ino), m);
	}
	return m;
}

int lengths_put_missing(uint64_t ino, uint64_t off, uint64_t end, struct batch *b)
{
	return put_numbers(b, KEY_LOCAL(KIND_MISSING, ino), (uint64_t[]){ off, end }, 2);
}

static int save_missing(const struct missing *m, struct batch *b)
{
	return lengths_put_missing(m->ino, m->off, m->end, b);
}

/* OFF..END is written or cut away. In the middle of the range that changes nothing. */
static int shrink_missing(struct lengths *l, uint64_t ino, uint64_t off, uint64_t end,
			  struct batch *b)
{
	struct missing *m = lengths_find_missing(l, ino);

	if (!m)
		return 0;
	l->watch.is_outdated |= l->watch.ino == ino && off < l->watch.end && l->watch.off < end;
	if (off <= m->off)
		m->off = MAX(m->off, end);
	else if (end >= m->end)
		m->end = MIN(m->end, off);
	if (m->off < m->end)
		return save_missing(m, b);
	HASH_DEL(l->missing, m);
	free(m);
	return batch_del_key(b, KEY_LOCAL(KIND_MISSING, ino));
}

static void report(const struct lengths *l, uint64_t ino, uint64_t off, uint64_t end)
{
	if (!lengths_find_missing(l, ino))
		log_error("data",
			  "the backing file of inode %" PRIu64 " is gone or too short: "
			  "bytes %" PRIu64 " to %" PRIu64 " are missing",
			  ino, off, end);
}

/* ---- loading ---- */

void lengths_release(struct lengths *l)
{
	HASH_FREE_ALL(l->missing);
}

static int load_missing(struct lengths *l)
{
	const struct fs_view view = meta_view(l->meta);
	VIEW_SCAN(s, &view, KEY_LOCAL(KIND_MISSING, 0), VIEW_SAME_NUMBER);

	lengths_release(l);
	while (view_next(&s) && inode_at(&s, KIND_MISSING)) {
		uint64_t v[2] = { 0 };
		struct missing *m;

		decode_numbers(s.at.val, s.at.vlen, v, 2);
		m = add_missing(l, inode_at(&s, KIND_MISSING), v[0], v[1]);
		if (!m)
			return -ENOMEM;
		m->is_saved = true;
	}
	return s.err;
}

int lengths_load(struct lengths *l, uint64_t lsn)
{
	uint64_t synced = 0, next = INODE_ROOT;
	int r = get_numbers(l->meta, KEY_LOCAL(KIND_SYNCED, 0), &synced, 1);

	if (!r)
		r = get_numbers(l->meta, KEY_LOCAL(KIND_ADOPTED, 0), &next, 1);
	/* A resync has taken the position back: the same numbers will be other records. */
	if (!r && synced > lsn) {
		synced = 0;
		r = commit_number(l->meta, KIND_SYNCED, synced);
	}
	l->synced = synced;
	l->next_adopted = next;
	return r < 0 ? r : load_missing(l);
}

int lengths_note_synced(struct lengths *l, uint64_t lsn)
{
	if (lsn <= l->synced)
		return 0;
	l->synced = lsn;
	return commit_number(l->meta, KIND_SYNCED, lsn);
}

/* ---- checking ---- */

/* *ret_end: where the backing file ends if it has less than NEEDED bytes, else UINT64_MAX. */
static int find_early_end(const struct lengths *l, uint64_t ino, uint64_t needed, uint64_t *ret_end)
{
	uint64_t length = 0;
	int r = needed ? data_length(l->data, ino, &length) : 0;

	*ret_end = !r && length < needed ? length : UINT64_MAX;
	return r;
}

int lengths_check(struct lengths *l, uint64_t ino, uint64_t off, uint64_t end)
{
	uint64_t ends = UINT64_MAX;
	struct length n;
	BATCH_SCOPE(b);
	int r;

	if (is_missing(l, ino, off, end)) {
		l->refused = ino;
		return -EIO;
	}
	r = load_length(l, ino, &n);
	if (!r && off < n.bytes)
		r = find_early_end(l, ino, MIN(end, n.bytes), &ends);
	if (ends == UINT64_MAX)
		return r;
	report(l, ino, ends, n.bytes);
	if (!add_missing(l, ino, ends, n.bytes))
		return -ENOMEM;
	l->refused = ino;
	/* No later recovery shall take this for a lost write. The read fails either way. */
	if (n.lsn) {
		n.lsn = 0;
		save_length(&n, &b);
		meta_commit(l->meta, &b, false);
	}
	return -EIO;
}

bool lengths_lacks(const struct lengths *l, uint64_t ino, uint64_t off, uint64_t end)
{
	uint64_t ends = UINT64_MAX;
	struct length n;

	if (!load_length(l, ino, &n) && off < MIN(end, n.bytes))
		find_early_end(l, ino, MIN(end, n.bytes), &ends);
	return ends != UINT64_MAX || (off < end && is_missing(l, ino, off, end));
}

int lengths_verify(const struct lengths *l, uint64_t ino)
{
	uint64_t ends = UINT64_MAX;
	struct length n;
	int r = load_length(l, ino, &n);

	if (!r)
		r = find_early_end(l, ino, n.bytes, &ends);
	return ends == UINT64_MAX ? r : -ENODATA;
}

/* ---- records ---- */

/* Durable at once: appends reach the file before their record's batch is applied. */
static int note_missing(struct lengths *l, const struct length *n, uint64_t off, uint64_t end)
{
	struct missing *m = add_missing(l, n->ino, off, end);
	BATCH_SCOPE(b);
	int r;

	if (!m)
		return -ENOMEM;
	save_missing(m, &b);
	save_length(n, &b);
	r = meta_commit(l->meta, &b, true);
	m->is_saved |= !r;
	return r;
}

/* What the file has for sure before record LSN is applied, which a kill may have interrupted. */
static uint64_t bytes_before(const struct length *n, uint64_t lsn)
{
	return n->lsn == lsn ? n->before : n->bytes;
}

/*
 * Loads the length of a file that record LSN is about to change, and notes what the file lacks.
 * An unreadable length is replaced: to fail the record would end a last copy for it.
 */
static int begin_change(struct lengths *l, uint64_t ino, uint64_t lsn, struct length *ret_n)
{
	bool is_unknown = load_length(l, ino, ret_n) < 0;
	uint64_t ends, end = ret_n->bytes;
	int r = find_early_end(l, ino, bytes_before(ret_n, lsn), &ends);

	ret_n->changed = is_unknown;
	if (ends == UINT64_MAX)
		return r;
	report(l, ino, ends, end);
	lower(ret_n, ends);
	return note_missing(l, ret_n, ends, end);
}

/* 1: the source of the copy lacks bytes, so the target does, too. */
static int check_source(struct lengths *l, const struct extent *e, uint64_t lsn,
			const struct length *target)
{
	uint64_t end = e->from_off + e->len, ends = UINT64_MAX;
	struct length n;
	int r = 0;

	load_length(l, e->from, &n);
	if (e->from_off < bytes_before(&n, lsn))
		r = find_early_end(l, e->from, MIN(end, bytes_before(&n, lsn)), &ends);
	if (r < 0 || (ends == UINT64_MAX && !is_missing(l, e->from, e->from_off, end)))
		return r;
	report(l, e->from, e->from_off, end);
	if (ends != UINT64_MAX && !add_missing(l, e->from, ends, n.bytes))
		return -ENOMEM;
	r = note_missing(l, target, e->off, e->off + e->len);
	return r < 0 ? r : 1;
}

static void raise_to(struct length *n, uint64_t bytes, uint64_t lsn)
{
	if (bytes <= n->bytes)
		return;
	n->before = bytes_before(n, lsn);
	n->bytes = bytes;
	n->lsn = lsn;
	n->changed = true;
}

static int note_extent(struct lengths *l, struct length *n, const struct extent *e, uint64_t lsn,
		       struct batch *b)
{
	uint64_t off = e->kind == EXTENT_REMOVE ? 0 : e->off, end = e->off + e->len;
	int r = e->kind == EXTENT_COPY ? check_source(l, e, lsn, n) : 0;

	if (e->kind == EXTENT_TRUNCATE || e->kind == EXTENT_REMOVE) {
		lower(n, off);
		end = UINT64_MAX;
	} else if (e->kind != EXTENT_PUNCH && e->len) {
		if (r >= 0 && end > n->bytes &&
		    dirty_note_growth(l->dirty, n->ino, n->bytes, b) < 0)
			return -ENOMEM;
		raise_to(n, end, lsn);
	}
	if (r || e->kind == EXTENT_RESERVE)
		return MIN(r, 0);
	return shrink_missing(l, e->ino, off, end, b);
}

/* The entry of E's file in FILES, which are those that the record has changed so far. */
static int get_changed(struct lengths *l, struct length **files, const struct extent *e,
		       uint64_t lsn, struct length **ret_n)
{
	struct length *n;
	int r = 0;

	HASH_FIND(hh, *files, &e->ino, sizeof(e->ino), n);
	if (!n) {
		n = malloc(sizeof(*n));
		if (!n)
			return -ENOMEM;
		if (e->kind == EXTENT_REMOVE)
			*n = (struct length){ .ino = e->ino, .changed = true };
		else
			r = begin_change(l, e->ino, lsn, n);
		HASH_ADD(hh, *files, ino, sizeof(n->ino), n);
	}
	*ret_n = n;
	return r;
}

int lengths_note(struct lengths *l, const void *extents, size_t len, uint64_t lsn, struct batch *b)
{
	struct length *files = NULL, *n, *next;
	struct extent e;
	size_t pos = 0;
	int r = 0;

	while (!r && (r = extent_next(extents, len, &pos, &e)) > 0) {
		r = get_changed(l, &files, &e, lsn, &n);
		if (!r)
			r = note_extent(l, n, &e, lsn, b);
	}
	HASH_ITER(hh, files, n, next) {
		lower(n, pending_end(l, n->ino));
		if (!r && n->changed)
			r = save_length(n, b);
		HASH_DEL(files, n);
		free(n);
	}
	return r;
}

int lengths_note_redo(struct lengths *l, const void *extents, size_t len, uint64_t lsn)
{
	struct length n;
	struct extent e;
	size_t pos = 0;
	int r = 0;

	while (r >= 0 && (r = extent_next(extents, len, &pos, &e)) > 0) {
		if (e.kind != EXTENT_WRITE && e.kind != EXTENT_COPY && e.kind != EXTENT_RESERVE)
			continue;
		r = begin_change(l, e.ino, lsn, &n);
		if (!r && e.kind == EXTENT_COPY)
			r = check_source(l, &e, lsn, &n);
	}
	return r;
}

/* ---- after lost writes ---- */

int lengths_note_replay(struct lengths *l, const void *extents, size_t len)
{
	struct extent e;
	size_t pos = 0;
	int r = 0;

	while (r >= 0 && (r = extent_next(extents, len, &pos, &e)) > 0) {
		uint64_t durable, ends;
		struct length n;

		if (load_length(l, e.ino, &n) < 0)
			continue;
		durable = MIN(n.bytes, dirty_durable_length(l->dirty, e.ino));
		r = find_early_end(l, e.ino, durable, &ends);
		if (ends == UINT64_MAX || is_missing(l, e.ino, ends, durable))
			continue;
		report(l, e.ino, ends, durable);
		r = note_missing(l, &n, ends, durable);
	}
	return r;
}

static bool may_use_backing_file(const struct inode *in)
{
	return in->layout == INODE_FILE || (in->layout == INODE_HEAD && in->size > CONTENT_HEAD);
}

static int recover_length(struct lengths *l, const struct fs_view *view, bool has_marks,
			  struct length *n)
{
	uint64_t ends = UINT64_MAX;
	struct inode in;
	int r = inode_load_stored(view, n->ino, &in);

	/* A repair may have left a length of another time than the inode's. */
	if (r < 0 && r != -ESTALE && r != -EBADMSG)
		return r;
	lower(n, r < 0 || !may_use_backing_file(&in) ? 0 : in.size);
	r = n->lsn > l->synced ? find_early_end(l, n->ino, n->bytes, &ends) : 0;
	lower(n, MAX(ends, has_marks ? dirty_durable_length(l->dirty, n->ino) : 0));
	return r;
}

int lengths_recover(struct lengths *l, bool has_marks)
{
	const struct fs_view view = meta_view(l->meta);
	VIEW_SCAN(s, &view, KEY_LOCAL(KIND_LENGTH, 0), VIEW_SAME_NUMBER);
	BATCH_SCOPE(b);

	while (view_next(&s) && inode_at(&s, KIND_LENGTH)) {
		struct length n;

		s.err = load_length(l, inode_at(&s, KIND_LENGTH), &n);
		if (!s.err)
			s.err = recover_length(l, &view, has_marks, &n);
		if (!s.err && n.changed)
			s.err = save_length(&n, &b);
	}
	return s.err < 0 ? s.err : meta_commit(l->meta, &b, false);
}

/* ---- files of an older version ---- */

static int adopt(struct lengths *l, const struct inode *in, uint64_t lsn, struct batch *b)
{
	uint64_t bytes = 0;
	struct length n;
	int r = load_length(l, in->ino, &n);

	if (!r && n.bytes < in->size)
		r = data_length(l->data, in->ino, &bytes);
	bytes = MIN(MIN(bytes, in->size), pending_end(l, in->ino));
	if (r < 0 || bytes <= n.bytes)
		return r;
	n = (struct length){ .ino = in->ino, .bytes = bytes, .lsn = lsn, .before = bytes };
	return save_length(&n, b);
}

int lengths_adopt(struct lengths *l, uint64_t lsn)
{
	const struct fs_view view = meta_view(l->meta);
	VIEW_SCAN(s, &view, KEY_INODE(l->next_adopted), VIEW_SAME_KIND);
	uint64_t until = clock_ns(CLOCK_MONOTONIC) + ADOPT_US * 1000;
	uint64_t next = l->next_adopted;
	struct inode in;
	BATCH_SCOPE(b);

	for (unsigned int i = 0;
	     next && i < ADOPT_INODES && (!i || clock_ns(CLOCK_MONOTONIC) < until); i++) {
		next = view_next(&s) && s.number ? s.number + 1 : 0;
		if (next && !inode_decode(s.number, s.at.val, s.at.vlen, &in) && S_ISREG(in.mode) &&
		    in.layout != INODE_INLINE)
			s.err = adopt(l, &in, lsn, &b);
	}
	put_numbers(&b, KEY_LOCAL(KIND_ADOPTED, 0), &next, 1);
	if (!s.err)
		s.err = meta_commit(l->meta, &b, false);
	/* After an error it goes on when the store is opened again. */
	l->next_adopted = s.err ? 0 : next;
	return s.err;
}

/* ---- for healing ---- */

int lengths_save_missing(struct lengths *l, uint64_t ino)
{
	const struct missing *m;
	struct length n;
	int r = begin_change(l, ino, UINT64_MAX, &n);

	m = lengths_find_missing(l, ino);
	return r < 0 || !m || m->is_saved ? r : note_missing(l, &n, m->off, m->end);
}

int lengths_note_healed(struct lengths *l, uint64_t ino, uint64_t end, uint64_t written)
{
	const struct missing *m = lengths_find_missing(l, ino);
	struct length n;
	BATCH_SCOPE(b);
	int r = m ? load_length(l, ino, &n) : 0;

	if (r < 0 || !m)
		return r;
	/* The file may have been truncated since the write. */
	written = MIN(MIN(written, m->end), pending_end(l, ino));
	if (written > n.bytes)
		save_length(&(struct length){ .ino = ino, .bytes = written }, &b);
	shrink_missing(l, ino, 0, end, &b);
	return meta_commit(l->meta, &b, false);
}

/* ---- for a resync ---- */

int lengths_replace(const struct lengths *l, uint64_t ino, uint64_t length, struct batch *b)
{
	if (lengths_find_missing(l, ino))
		batch_del_key(b, KEY_LOCAL(KIND_MISSING, ino));
	return save_length(&(struct length){ .ino = ino, .bytes = length }, b);
}

int lengths_iter_next(struct meta *m, struct meta_iter **it, struct batch_item *ret_item)
{
	static const uint8_t behind[] = { META_REWRITTEN + 1 };
	struct batch_item *at = ret_item;
	struct meta_iter *further;
	uint64_t number;
	int r = m->ops->iter_next(*it, &at->key, &at->klen, &at->val, &at->vlen);

	if (r <= 0 || !meta_key_number(at->key, at->klen, META_REWRITTEN, &number) ||
	    number != LENGTHS_NUMBER)
		return r;
	r = m->ops->iter_new(m, behind, sizeof(behind), &further);
	if (r < 0)
		return r;
	m->ops->iter_free(*it);
	*it = further;
	return m->ops->iter_next(*it, &at->key, &at->klen, &at->val, &at->vlen);
}
