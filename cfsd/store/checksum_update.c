/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/checksum_update.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/cleanup.h"
#include "common/hash.h"

static const uint8_t zeros[BLOCK_SIZE];

struct changed_row {
	struct chunk_id id;
	struct checksum_row row;
	uint64_t changed; /* a bit for each block that the disk does not have yet */
	uint64_t owned; /* a bit for each of `bytes` that is to be freed */
	const uint8_t *bytes[CHUNK_BLOCKS]; /* of a changed block; NULL after a copy */
	UT_hash_handle hh;
};

static struct changed_row *find_row(const struct checksum_update *u, uint64_t ino, uint64_t chunk)
{
	struct changed_row *r;
	struct chunk_id id;

	memset(&id, 0, sizeof(id)); /* uthash reads it as bytes */
	id.ino = ino;
	id.chunk = chunk;
	HASH_FIND(hh, u->rows, &id, sizeof(id), r);
	return r;
}

/* NULL: there is no memory. An unreadable row is replaced, or it would end a last replica. */
static struct changed_row *get_row(struct checksum_update *u, uint64_t ino, uint64_t block)
{
	struct changed_row *r = find_row(u, ino, block / CHUNK_BLOCKS);

	if (r)
		return r;
	r = calloc(1, sizeof(*r));
	if (!r)
		return NULL;
	r->id = (struct chunk_id){ ino, block / CHUNK_BLOCKS };
	checksum_row_load(u->checksums, ino, r->id.chunk, &r->row);
	HASH_ADD(hh, u->rows, id, sizeof(r->id), r);
	return r;
}

static void set_block(struct changed_row *r, size_t index, const uint8_t *bytes, uint64_t sum)
{
	uint64_t bit = UINT64_C(1) << index;

	if (r->owned & bit)
		free((void *)r->bytes[index]);
	r->owned &= ~bit;
	r->changed |= bit;
	r->bytes[index] = bytes;
	checksum_row_set(&r->row, index, sum);
}

/* ---- bad sectors ---- */

/* 1: the block could not be read, and is a hole with CHECKSUM_BAD now. */
static int drop_if_unreadable(struct checksum_update *u, uint64_t ino, uint64_t block)
{
	const struct checksums *c = u->checksums;
	uint8_t bytes[BLOCK_SIZE];
	int r;

	/* A disk that fails as a whole may return with the block. */
	if (checksums_read_raw(c, ino, block, 1, bytes) != -EIO || c->data->ops->sync(c->data, ino))
		return 0;
	r = checksums_put(c, ino, block, 1, &(uint64_t){ CHECKSUM_BAD }) ?: meta_sync(c->meta);
	if (!r)
		r = c->data->ops->punch(c->data, ino, block * BLOCK_SIZE, BLOCK_SIZE);
	u->damage->has_spoiled = true;
	damage_note(u->damage, ino, block, BLOCK_BAD);
	return r < 0 ? r : 1;
}

bool checksum_update_drop_bad_sectors(struct checksum_update *u, const struct extent *e)
{
	const uint64_t end = e->off + e->len;
	bool has_dropped = false;

	if (e->off % BLOCK_SIZE)
		has_dropped = drop_if_unreadable(u, e->ino, e->off / BLOCK_SIZE) > 0;
	return (end % BLOCK_SIZE && drop_if_unreadable(u, e->ino, end / BLOCK_SIZE) > 0) ||
	       has_dropped;
}

/* An append is written before its checksums are, so they must know whether its block can stay. */
static int try_append(struct checksum_update *u, const struct extent *e)
{
	struct data *d = u->checksums->data;
	const uint64_t block = e->off / BLOCK_SIZE;
	struct changed_row *r;

	if (!d->unreadable || !(e->off % BLOCK_SIZE) ||
	    d->ops->write(d, e->ino, "", 1, e->off) != -EIO ||
	    drop_if_unreadable(u, e->ino, block) <= 0)
		return 0;
	r = get_row(u, e->ino, block);
	if (r)
		set_block(r, block % CHUNK_BLOCKS, zeros, CHECKSUM_BAD);
	return r ? 0 : -ENOMEM;
}

/* ---- a part of a block ---- */

/* New bytes for a part of a block. */
struct patch {
	uint64_t ino, off;
	size_t len;
	const uint8_t *bytes;
	enum block_state state; /* of the bytes; BLOCK_EMPTY: zeros that need no checksum */
};

static uint64_t sum_for(enum block_state state, const uint8_t *block)
{
	if (state == BLOCK_BAD)
		return CHECKSUM_BAD;
	return state == BLOCK_GOOD ? checksum_of(block) : CHECKSUM_NONE;
}

/* The state of a block that has parts in both states. */
static enum block_state combine(enum block_state a, enum block_state b)
{
	return MAX(a, b) == BLOCK_EMPTY ? MIN(a, b) : MAX(a, b);
}

/* The block as the record has left it so far. Returns how many bytes the file has of it, or < 0. */
static ssize_t load_block(const struct checksum_update *u, const struct changed_row *r,
			  uint64_t block, uint8_t ret_block[BLOCK_SIZE])
{
	size_t index = block % CHUNK_BLOCKS;

	if (!(r->changed >> index & 1))
		return checksums_read_raw(u->checksums, r->id.ino, block, 1, ret_block);
	if (!r->bytes[index])
		return -1;
	memcpy(ret_block, r->bytes[index], BLOCK_SIZE);
	return BLOCK_SIZE;
}

/* The state of what P leaves of a block, which has LEN bytes. */
static enum block_state check_rest(const struct checksum_update *u, const struct changed_row *r,
				   const struct patch *p, uint8_t *bytes, ssize_t len)
{
	const struct lengths *lengths = u->checksums->lengths;
	uint64_t start = p->off - p->off % BLOCK_SIZE;
	enum block_state state;

	/* A read error may pass, so it must not mark the block as bad for good. */
	if (len < 0)
		return r->row.sums[start / BLOCK_SIZE % CHUNK_BLOCKS] == CHECKSUM_BAD ?
			       BLOCK_BAD :
			       BLOCK_UNCHECKED;
	state = checksum_check_or_correct(u->checksums, &r->row, start, bytes).state;
	/* Lost bytes without a checksum read as zeros, which a new checksum must not confirm. */
	if (state == BLOCK_EMPTY &&
	    (lengths_lacks(lengths, p->ino, start, p->off) ||
	     lengths_lacks(lengths, p->ino, p->off + p->len, start + BLOCK_SIZE)))
		return BLOCK_CUT;
	/* Nothing remains of the last block of the file. */
	if (state > BLOCK_EMPTY && p->off == start && p->len >= (size_t)len &&
	    !lengths_lacks(lengths, p->ino, p->off + p->len, start + BLOCK_SIZE))
		return BLOCK_EMPTY;
	return state;
}

static int patch_block(struct checksum_update *u, const struct patch *p)
{
	uint64_t block = p->off / BLOCK_SIZE;
	struct changed_row *r = get_row(u, p->ino, block);
	size_t index = block % CHUNK_BLOCKS;
	uint8_t *bytes = r ? calloc(1, BLOCK_SIZE) : NULL;
	enum block_state rest, state;
	ssize_t len;

	if (!bytes)
		return -ENOMEM;
	len = load_block(u, r, block, bytes);
	rest = check_rest(u, r, p, bytes, len);
	state = combine(rest, p->state);
	u->has_met_damage |= rest == BLOCK_BAD && r->row.sums[index] != CHECKSUM_BAD;
	damage_note(u->damage, p->ino, block, state);
	memcpy(bytes + p->off % BLOCK_SIZE, p->bytes, p->len);
	/* Bytes that are lost or not at hand are zeros here, and must not make the block look
	 * empty. */
	set_block(r, index, len >= 0 && rest != BLOCK_CUT ? bytes : NULL, sum_for(state, bytes));
	if (r->bytes[index])
		r->owned |= UINT64_C(1) << index;
	else
		free(bytes);
	return 0;
}

/* ---- writes and copies ---- */

/* IS_BORROWED: the bytes last as long as the update. */
static int put_bytes(struct checksum_update *u, struct patch p, bool is_borrowed)
{
	for (size_t left = p.len; left; left -= p.len, p.off += p.len, p.bytes += p.len) {
		uint64_t block = p.off / BLOCK_SIZE;
		struct changed_row *r = get_row(u, p.ino, block);
		int status = r ? 0 : -ENOMEM;

		p.len = MIN(left, BLOCK_SIZE - p.off % BLOCK_SIZE);
		if (!status && p.len < BLOCK_SIZE) {
			status = patch_block(u, &p);
		} else if (!status) {
			set_block(r, block % CHUNK_BLOCKS, is_borrowed ? p.bytes : NULL,
				  sum_for(p.state, p.bytes));
			damage_note(u->damage, p.ino, block, p.state);
		}
		if (status < 0)
			return status;
	}
	return 0;
}

struct source {
	struct damage *damage;
	enum block_state worst;
};

static void source_found(void *ctx, uint64_t ino, uint64_t block, enum block_state state)
{
	struct source *s = ctx;

	s->worst = MAX(s->worst, state);
	damage_note(s->damage, ino, block, state);
}

/* Copies LEN bytes from DONE on, which lie in one chunk of the source, by reading them. */
static int copy_bytes(struct checksum_update *u, const struct extent *e, uint64_t done, size_t len)
{
	_cleanup_free_ uint8_t *bytes = calloc(1, len);
	uint64_t from = e->from_off + done;
	struct source s = { u->damage, BLOCK_GOOD };
	const struct changed_row *r = find_row(u, e->from, from / CHUNK_SIZE);

	if (!bytes)
		return -ENOMEM;
	if (checksums_read(u->checksums, e->from, bytes, len, from, source_found, &s) < 0)
		s.worst = MAX(s.worst, BLOCK_UNCHECKED);
	/* A block that the same copy has changed in part is still right on disk for its other part.
	 */
	if (r && r->changed && e->from != e->ino)
		s.worst = MAX(s.worst, BLOCK_UNCHECKED);
	return put_bytes(u, (struct patch){ e->ino, e->off + done, len, bytes, s.worst }, false);
}

/* The same for whole blocks, which keep their checksums and so need not be read. */
static int copy_sums(struct checksum_update *u, const struct extent *e, uint64_t done, size_t len)
{
	uint64_t from = (e->from_off + done) / BLOCK_SIZE, to = (e->off + done) / BLOCK_SIZE;
	const struct changed_row *changed = find_row(u, e->from, from / CHUNK_BLOCKS);
	struct checksum_row source;

	if (changed)
		source = changed->row;
	else
		checksum_row_load(u->checksums, e->from, from / CHUNK_BLOCKS, &source);
	for (size_t i = 0; i < len / BLOCK_SIZE; i++) {
		size_t from_index = (from + i) % CHUNK_BLOCKS, index = (to + i) % CHUNK_BLOCKS;
		struct changed_row *r = get_row(u, e->ino, to + i);

		if (!r)
			return -ENOMEM;
		set_block(r, index, NULL, source.sums[from_index]);
		r->row.unconfirmed |= (source.unconfirmed >> from_index & 1) << index;
		r->row.damaged |= (source.damaged >> from_index & 1) << index;
	}
	return 0;
}

static int note_copy(struct checksum_update *u, const struct extent *e)
{
	bool is_aligned = e->off % BLOCK_SIZE == e->from_off % BLOCK_SIZE;
	size_t len;
	int r = 0;

	for (uint64_t done = 0; !r && done < e->len; done += len) {
		uint64_t from = e->from_off + done;
		size_t skip = from % BLOCK_SIZE;

		len = (size_t)MIN(e->len - done, CHUNK_SIZE - from % CHUNK_SIZE);
		if (is_aligned && !skip && len >= BLOCK_SIZE) {
			len -= len % BLOCK_SIZE;
			r = copy_sums(u, e, done, len);
			continue;
		}
		if (is_aligned)
			len = MIN(len, BLOCK_SIZE - skip);
		r = copy_bytes(u, e, done, len);
	}
	return r;
}

/* ---- cuts ---- */

/* Loads the row that OFF divides. The rows wholly inside a cut go when its bytes are freed. */
static int get_divided_row(struct checksum_update *u, uint64_t ino, uint64_t off)
{
	if (off == UINT64_MAX || !(off % CHUNK_SIZE))
		return 0;
	return get_row(u, ino, off / BLOCK_SIZE) ? 0 : -ENOMEM;
}

static int cut_part(struct checksum_update *u, uint64_t ino, uint64_t off, uint64_t end)
{
	if (off >= end)
		return 0;
	return patch_block(u, &(struct patch){ ino, off, (size_t)(end - off), zeros, BLOCK_EMPTY });
}

static int note_cut(struct checksum_update *u, uint64_t ino, uint64_t off, uint64_t end)
{
	uint64_t first = blocks_of(off), last = end / BLOCK_SIZE;
	int status = cut_part(u, ino, off, MIN(first * BLOCK_SIZE, end));

	if (!status && end != UINT64_MAX && last >= first)
		status = cut_part(u, ino, last * BLOCK_SIZE, end);
	if (!status)
		status = get_divided_row(u, ino, off);
	if (!status)
		status = get_divided_row(u, ino, end);
	for (struct changed_row *r = u->rows; !status && r; r = r->hh.next) {
		uint64_t start = r->id.chunk * CHUNK_BLOCKS;
		uint64_t stop = r->id.ino == ino ? MIN(last, start + CHUNK_BLOCKS) : 0;

		for (uint64_t block = MAX(first, start); block < stop; block++)
			set_block(r, block - start, zeros, CHECKSUM_NONE);
	}
	return status;
}

/* A reserve frees the cuts in its range at once (trims_do_now()), so their rows must go now. */
static int note_reserve(struct checksum_update *u, const struct extent *e, struct batch *b)
{
	uint64_t stop = e->off + e->len, cut, end;
	int r = 0;

	for (uint64_t at = e->off;
	     !r && at < stop && trims_find(u->checksums->trims, e->ino, at, &cut, &end) &&
	     cut < stop;
	     at = end) {
		r = checksums_delete(u->checksums->meta, e->ino, MAX(cut, at), MIN(end, stop), b);
		if (!r)
			r = get_divided_row(u, e->ino, MAX(cut, at));
		if (!r)
			r = get_divided_row(u, e->ino, MIN(end, stop));
	}
	return r;
}

/* ---- the record ---- */

int checksum_update_extent(struct checksum_update *u, const struct extent *e)
{
	bool ends_file = e->kind == EXTENT_TRUNCATE || e->kind == EXTENT_REMOVE;
	uint64_t off = e->kind == EXTENT_REMOVE ? 0 : e->off;
	uint64_t end = ends_file ? UINT64_MAX : e->off + e->len;

	if (e->kind != EXTENT_RESERVE)
		damage_note_change(u->damage, e->ino, off, end);
	if (e->kind == EXTENT_APPEND && try_append(u, e) < 0)
		return -ENOMEM;
	switch (e->kind) {
	case EXTENT_WRITE:
	case EXTENT_APPEND:
		return put_bytes(u, (struct patch){ e->ino, off, e->len, e->bytes, BLOCK_GOOD },
				 true);
	case EXTENT_COPY:
		return note_copy(u, e);
	case EXTENT_TRUNCATE:
	case EXTENT_PUNCH:
		return note_cut(u, e->ino, off, end);
	case EXTENT_RESERVE: /* checksum_update_finish() */
	case EXTENT_REMOVE: /* the rows go with the backing file */
		break;
	}
	return 0;
}

int checksum_update_finish(struct checksum_update *u, const void *extents, size_t len,
			   struct batch *b)
{
	struct extent e;
	size_t pos = 0;
	int status = 0;

	while (!status && (status = extent_next(extents, len, &pos, &e)) > 0)
		status = e.kind == EXTENT_RESERVE ? note_reserve(u, &e, b) : 0;
	for (const struct changed_row *r = u->rows; !status && r; r = r->hh.next) {
		for (uint64_t left = r->changed; left; left &= left - 1)
			u->damage->has_spoiled |= r->row.sums[__builtin_ctzll(left)] ==
						  CHECKSUM_BAD;
		status = checksum_row_save(u->checksums, &r->row, b);
	}
	return status;
}

void checksum_update_release(struct checksum_update *u)
{
	for (struct changed_row *r = u->rows; r; r = r->hh.next)
		for (size_t i = 0; r->owned && i < CHUNK_BLOCKS; i++)
			set_block(r, i, NULL, CHECKSUM_NONE);
	HASH_FREE_ALL(u->rows);
}
