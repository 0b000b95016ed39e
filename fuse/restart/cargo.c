/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/restart/cargo.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"

static size_t keys_len(const struct cargo *c)
{
	return c ? (uint32_t)c->lengths : 0;
}

static size_t extents_len(const struct cargo *c)
{
	return c ? c->lengths >> 32 : 0;
}

/* Those of a large cargo go on beyond the array. */
static uint8_t *extents_of(const struct cargo *c)
{
	return (uint8_t *)((uintptr_t)c + offsetof(struct cargo, extents));
}

static bool is_journal(const struct batch_item *it)
{
	return *(const char *)it->key == META_JOURNAL;
}

static bool continues(const struct extent *last, const struct extent *e)
{
	return e->bytes && e->kind == last->kind && e->ino == last->ino && e->off == last->off + last->len;
}

/* ---- loading ---- */

/* Returns their length. TO may be NULL. The cargo's extents end at EXTENTS_END with those of TXN. */
static size_t copy_keys(const struct txn *txn, uint8_t *to, uint32_t extents_end)
{
	struct batch_item it;
	size_t len = 0;

	for (size_t at = 0, from = 0; batch_next(txn->meta.buf, txn->meta.len, &at, &it) > 0; from = at) {
		if (!meta_key_inode(it.key, it.klen) && !is_journal(&it))
			continue;
		if (to)
			memcpy(to + len, txn->meta.buf + from, at - from);
		len += at - from;
		if (to && is_journal(&it))
			put_le32(to + len - sizeof(extents_end), extents_end);
	}
	return len;
}

/* Is the only extent of TXN a write that becomes a part of the cargo's last one? */
static bool joins(const struct cargo *c, const struct txn *txn)
{
	struct extent last, e;
	size_t end = 0;

	return c && c->is_large && extent_next(extents_of(c), extents_len(c), &(size_t){ c->last_at }, &last) > 0 &&
	       extent_next(txn->extents.buf, txn->extents.len, &end, &e) > 0 && end == txn->extents.len && continues(&last, &e);
}

uint64_t cargo_with(const struct cargo *c, const struct txn *txn)
{
	const uint64_t keys = keys_len(c) + copy_keys(txn, NULL, 0);
	const uint64_t extents = extents_len(c) + txn->extents.len - (joins(c, txn) ? EXTENT_HEADER : 0);
	const uint64_t extents_max = c && c->is_large ? (uint64_t)LARGE_CARGO_EXTENTS_MAX : CARGO_EXTENTS_MAX;

	return keys <= CARGO_KEYS_MAX && extents <= extents_max ? extents << 32 | keys : 0;
}

/* These two return the number of bytes that they have added. */
static size_t join_extent(struct cargo *c, const struct txn *txn)
{
	const size_t len = txn->extents.len - EXTENT_HEADER;

	memcpy(extents_of(c) + extents_len(c), txn->extents.buf + EXTENT_HEADER, len);
	extent_set_end(extents_of(c), c->last_at, extents_len(c) + len);
	c->weight += (uint32_t)len;
	return len;
}

static size_t add_extents(struct cargo *c, const struct txn *txn)
{
	struct extent e;

	if (!txn->extents.len)
		return 0;
	memcpy(extents_of(c) + extents_len(c), txn->extents.buf, txn->extents.len);
	for (size_t at = 0, from = 0; c->is_large && extent_next(txn->extents.buf, txn->extents.len, &at, &e) > 0; from = at)
		c->last_at = (extents_len(c) + from) & INT32_MAX;
	/* One byte can take a block. */
	c->weight += (uint32_t)(MAX(txn->extents.len, QUOTA_BLOCK) + own_cut_bytes(txn));
	return txn->extents.len;
}

void cargo_add(struct cargo *c, const struct txn *txn)
{
	const uint64_t extents = joins(c, txn) ? join_extent(c, txn) : add_extents(c, txn);
	const size_t keys = copy_keys(txn, c->keys + keys_len(c), (uint32_t)(extents_len(c) + extents));

	c->weight += (uint32_t)keys;
	__atomic_store_n(&c->lengths, c->lengths + (extents << 32 | keys), __ATOMIC_RELEASE);
}

/* The last extent may have grown by bytes that `lengths` does not count yet. */
void cargo_recover(struct cargo *c)
{
	struct extent last;

	if (c->is_large && c->last_at < extents_len(c) &&
	    extent_next(extents_of(c), extents_len(c), &(size_t){ c->last_at }, &last) < 0)
		extent_set_end(extents_of(c), c->last_at, extents_len(c));
}

struct wire_blob cargo_keys(const struct cargo *c)
{
	return (struct wire_blob){ c->keys, (uint32_t)keys_len(c) };
}

const uint8_t *cargo_extents(const struct cargo *c)
{
	return extents_of(c);
}

/* ---- packing ---- */

/* Sorted by key, with the last of each only. */
struct records {
	const struct cargo *c;
	struct batch_item *v;
	size_t n;
};

static int by_key(const void *a_, const void *b_)
{
	const struct batch_item *a = a_, *b = b_;

	return meta_key_compare(a->key, a->klen, b->key, b->klen);
}

static int by_key_and_age(const void *a_, const void *b_)
{
	const struct batch_item *a = a_, *b = b_;
	int r = by_key(a, b);

	return r ? r : a->key < b->key ? -1 : 1;
}

static int sort_records(struct records *rs)
{
	const struct cargo *c = rs->c;
	struct batch_item it;
	size_t n = 0;

	for (size_t at = 0; batch_next(c->keys, keys_len(c), &at, &it) > 0;)
		n += !is_journal(&it);
	rs->v = calloc(n + 1, sizeof(*rs->v));
	if (!rs->v)
		return -ENOMEM;
	for (size_t i = 0, at = 0; i < n; i += !is_journal(&rs->v[i]))
		batch_next(c->keys, keys_len(c), &at, &rs->v[i]);
	qsort(rs->v, n, sizeof(*rs->v), by_key_and_age);
	for (size_t i = 0; i < n; i++)
		if (i + 1 == n || by_key(&rs->v[i], &rs->v[i + 1]))
			rs->v[rs->n++] = rs->v[i];
	return 0;
}

static bool died_young(const struct records *rs, uint64_t ino)
{
	const struct meta_key *k = KEY_INODE(ino);
	const struct batch_item *last;

	if (ino < rs->c->first_ino || ino >= rs->c->end_ino)
		return false;
	last = bsearch(&(struct batch_item){ .key = k->b, .klen = k->len }, rs->v, rs->n, sizeof(*rs->v), by_key);
	return last && !last->val;
}

static bool is_cut(const struct wire_writer *cut, uint64_t ino)
{
	for (size_t at = 0; at < cut->len; at += sizeof(ino))
		if (get_le64(cut->buf + at) == ino)
			return true;
	return false;
}

/*
 * A store applies appends before the keys, and writes after them (cfsd/store/store.h). What is appended behind a cut of the same record could
 * be seen too early, so it becomes a write. Writes that follow each other become one.
 */
static int pack_extents(const struct records *rs, struct txn *to)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer cut = { 0 };
	struct extent e, last = { 0 };
	size_t last_at = 0;

	/* A buffer that grew step by step would be copied at each step. */
	if (wire_reserve(&to->extents, extents_len(rs->c)))
		to->extents.len = 0;
	for (size_t at = 0; extent_next(extents_of(rs->c), extents_len(rs->c), &at, &e) > 0;) {
		if (died_young(rs, e.ino))
			continue;
		if (e.kind == EXTENT_TRUNCATE && !is_cut(&cut, e.ino))
			wire_put_u64(&cut, &e.ino);
		if (e.kind == EXTENT_APPEND && is_cut(&cut, e.ino))
			e.kind = EXTENT_WRITE;
		if (continues(&last, &e)) {
			last.len += e.len;
			txn_extend(to, last_at, e.bytes, e.len);
		} else {
			last = e;
			last_at = to->extents.len;
			txn_add_extent(to, &e);
		}
	}
	return cut.err;
}

/* Would pack_extents() leave them as they are? The file of a write has not gone, for that would be another kind of extent. */
static bool has_only_separate_writes(const struct cargo *c)
{
	struct extent e, last = { 0 };

	for (size_t at = 0; extent_next(extents_of(c), extents_len(c), &at, &e) > 0; last = e)
		if (!e.bytes || continues(&last, &e))
			return false;
	return true;
}

int cargo_pack(const struct cargo *c, struct cargo_packed *ret_p)
{
	struct records rs = { .c = c };
	struct txn *own = &ret_p->own;
	int r = sort_records(&rs);

	txn_init(own);
	for (const struct batch_item *it = rs.v; !r && it < rs.v + rs.n; it++)
		if (!died_young(&rs, meta_key_inode(it->key, it->klen)))
			r = it->val ? batch_put(&own->meta, it->key, it->klen, it->val, it->vlen) : batch_del(&own->meta, it->key, it->klen);
	/* Bulk data is not copied once more. */
	if (has_only_separate_writes(c)) {
		ret_p->extents = (struct wire_blob){ extents_of(c), (uint32_t)extents_len(c) };
	} else if (!r) {
		r = pack_extents(&rs, own);
		ret_p->extents = (struct wire_blob){ own->extents.buf, (uint32_t)own->extents.len };
	}
	ret_p->keys = (struct wire_blob){ own->meta.buf, (uint32_t)own->meta.len };
	free(rs.v);
	return r < 0 ? r : txn_error(own);
}
