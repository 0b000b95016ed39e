/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/damage.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/hash.h"
#include "common/log.h"

enum {
	KIND_BAD = 'B',
	KIND_DOUBT = 'D',
	KIND_REPAIRED = 'R',
	KIND_UNSYNCED = 'T',
	CHUNKS_MAX = 16384
};
enum { BAD_KIND_AT = 9, BAD_INO_AT = 10, BAD_CHUNK_AT = 18, BAD_KEY_LEN = 26 };

#define KEY_BAD(id) meta_key_add(KEY_LOCAL(KIND_BAD, (id).ino), (id).chunk, 8)

static struct damaged_chunk *add_chunk(struct damage *d, struct chunk_id id);

static int load_doubt(struct damage *d, const struct fs_view *view)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_LOCAL(KIND_DOUBT, 0), &val);

	if (r < 0)
		d->doubt = DOUBT_NONE;
	else if (val.len == 1 && *(const uint8_t *)val.p == DOUBT_OPEN)
		d->doubt = DOUBT_OPEN;
	else
		d->doubt = DOUBT_OLD_SUMS;
	return r == -ENOENT ? 0 : r;
}

int damage_begin_doubt(struct damage *d, struct meta *m, bool has_old_sums)
{
	uint8_t val = has_old_sums || d->doubt == DOUBT_OLD_SUMS ? DOUBT_OLD_SUMS : DOUBT_OPEN;
	BATCH_SCOPE(b);

	d->is_doubt_new = d->doubt == DOUBT_NONE;
	d->doubt = val;
	batch_put_key(&b, KEY_LOCAL(KIND_DOUBT, 0), &val, sizeof(val));
	return meta_commit(m, &b, false);
}

int damage_end_doubt(struct damage *d, struct meta *m)
{
	BATCH_SCOPE(b);

	if (d->doubt == DOUBT_NONE)
		return 0;
	d->doubt = DOUBT_NONE;
	batch_del_key(&b, KEY_LOCAL(KIND_DOUBT, 0));
	/* Until this is durable, another power loss costs a comparison of all files. */
	return meta_commit(m, &b, true);
}

/* An older version leaves these keys behind, but a repair first checks that a block is bad. */
static int load_chunks(struct damage *d, const struct fs_view *view)
{
	VIEW_SCAN(s, view, KEY_LOCAL(KIND_BAD, 0), VIEW_SAME_NUMBER);

	while (view_next(&s) && s.at.klen == BAD_KEY_LEN &&
	       ((const uint8_t *)s.at.key)[BAD_KIND_AT] == KIND_BAD) {
		const uint8_t *key = s.at.key;
		struct chunk_id id = { get_be64(key + BAD_INO_AT), get_be64(key + BAD_CHUNK_AT) };
		struct damaged_chunk *chunk;

		if (s.at.vlen != sizeof(uint64_t) || !get_le64(s.at.val) || damage_find(d, id))
			continue;
		chunk = add_chunk(d, id);
		if (!chunk)
			return -ENOMEM;
		chunk->blocks = chunk->saved = get_le64(s.at.val);
	}
	return s.err;
}

int damage_save(struct damage *d, struct damaged_chunk *chunk)
{
	uint64_t bad = chunk->blocks & ~chunk->undecided;
	uint8_t val[sizeof(bad)];
	BATCH_SCOPE(b);
	int r;

	if (bad == chunk->saved)
		return 0;
	put_le64(val, bad);
	if (bad)
		batch_put_key(&b, KEY_BAD(chunk->id), val, sizeof(val));
	else
		batch_del_key(&b, KEY_BAD(chunk->id));
	r = meta_commit(d->meta, &b, false);
	if (r < 0)
		return r;
	chunk->saved = bad;
	return 1;
}

static int load_count(const struct fs_view *view, uint8_t kind, uint64_t *ret_nr)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_LOCAL(kind, 0), &val);

	*ret_nr = !r && val.len == sizeof(uint64_t) ? get_le64(val.p) : 0;
	return r == -ENOENT ? 0 : r;
}

int damage_load(struct damage *d, struct meta *m)
{
	const struct fs_view view = meta_view(m);
	int r = load_count(&view, KIND_REPAIRED, &d->nr_repaired);

	d->meta = m;
	if (!r)
		r = load_count(&view, KIND_UNSYNCED, &d->nr_unsynced);
	if (!r)
		r = load_chunks(d, &view);
	return r < 0 ? r : load_doubt(d, &view);
}

void damage_release(struct damage *d)
{
	HASH_FREE_ALL(d->chunks);
}

static int add_to_count(struct damage *d, uint8_t kind, uint64_t *count, uint64_t nr_blocks)
{
	uint8_t val[sizeof(uint64_t)];
	BATCH_SCOPE(b);

	*count += nr_blocks;
	put_le64(val, *count);
	if (nr_blocks)
		batch_put_key(&b, KEY_LOCAL(kind, 0), val, sizeof(val));
	return meta_commit(d->meta, &b, false);
}

int damage_count_repaired(struct damage *d, uint64_t nr_blocks)
{
	return add_to_count(d, KIND_REPAIRED, &d->nr_repaired, nr_blocks);
}

int damage_count_replaced(struct damage *d, const struct damaged_chunk *chunk, uint64_t blocks)
{
	uint64_t nr_unsynced = (uint64_t)__builtin_popcountll(blocks & chunk->undecided);
	int r = damage_count_repaired(d, (uint64_t)__builtin_popcountll(blocks) - nr_unsynced);

	return r < 0 ? r : add_to_count(d, KIND_UNSYNCED, &d->nr_unsynced, nr_unsynced);
}

struct damaged_chunk *damage_find(const struct damage *d, struct chunk_id id)
{
	return HASH_LOOKUP(d->chunks, id, id);
}

struct damaged_chunk *damage_next(struct damage *d)
{
	struct damaged_chunk *chunk = d->chunks;

	if (chunk && chunk->hh.next) {
		HASH_DEL(d->chunks, chunk);
		HASH_ADD(hh, d->chunks, id, sizeof(chunk->id), chunk);
	}
	return chunk;
}

void damage_clear(struct damage *d, struct damaged_chunk *chunk, uint64_t blocks)
{
	chunk->blocks &= ~blocks;
	chunk->undecided &= ~blocks;
	if (chunk->saved)
		damage_save(d, chunk);
	if (chunk->blocks)
		return;
	HASH_DEL(d->chunks, chunk);
	free(chunk);
}

uint64_t damage_nr_blocks(const struct damage *d)
{
	uint64_t nr = 0;

	for (const struct damaged_chunk *chunk = d->chunks; chunk; chunk = chunk->hh.next)
		nr += (uint64_t)__builtin_popcountll(chunk->blocks & ~chunk->undecided);
	return nr;
}

/* NULL: there is no memory. */
static struct damaged_chunk *add_chunk(struct damage *d, struct chunk_id id)
{
	struct damaged_chunk *chunk = calloc(1, sizeof(*chunk));

	if (!chunk)
		return NULL;
	chunk->id = id;
	d->has_new_chunk = true;
	HASH_ADD(hh, d->chunks, id, sizeof(chunk->id), chunk);
	if (HASH_COUNT(d->chunks) > CHUNKS_MAX)
		damage_clear(d, d->chunks, UINT64_MAX);
	return chunk;
}

static void note_uncertain(struct damage *d, struct chunk_id id, uint64_t off)
{
	if (d->uncertain.ino == id.ino && d->uncertain.chunk == id.chunk)
		return;
	d->uncertain = id;
	log_warn("data",
		 "inode %" PRIu64 " differs from its checksum at byte %" PRIu64
		 ", probably because an unsynced write was lost; using the bytes on disk",
		 id.ino, off);
}

void damage_note(struct damage *d, uint64_t ino, uint64_t block, enum block_state state)
{
	struct chunk_id id = { ino, block / CHUNK_BLOCKS };
	bool is_undecided = state == BLOCK_UNCERTAIN && d->doubt == DOUBT_OPEN;
	uint64_t bit = UINT64_C(1) << block % CHUNK_BLOCKS;
	struct damaged_chunk *chunk;

	d->has_met_unchecked |= state > BLOCK_EMPTY;
	if (is_undecided)
		d->undecided = id;
	else if (state == BLOCK_UNCERTAIN)
		note_uncertain(d, id, block * BLOCK_SIZE);
	if (state != BLOCK_BAD && !is_undecided)
		return;
	chunk = damage_find(d, id);
	if (!chunk && !is_undecided)
		log_error("data",
			  "inode %" PRIu64 " is damaged at byte %" PRIu64
			  ": the checksum does not match. Check this node's disk",
			  ino, block * BLOCK_SIZE);
	if (!chunk)
		chunk = add_chunk(d, id);
	if (!chunk)
		return;
	chunk->blocks |= bit;
	chunk->undecided = is_undecided ? chunk->undecided | bit : chunk->undecided & ~bit;
}

void damage_retry(struct damage *d, uint64_t ino, uint64_t off, uint64_t end)
{
	struct chunk_id id = { ino, off / CHUNK_SIZE };
	struct damaged_chunk *c;

	/* Walk the list or the range, whichever is shorter. */
	if ((end - off) / CHUNK_SIZE >= HASH_COUNT(d->chunks)) {
		for (c = d->chunks; c; c = c->hh.next)
			if (c->id.ino == ino && c->id.chunk >= id.chunk &&
			    c->id.chunk * CHUNK_SIZE < end)
				c->attempts.next_ms = 0;
		return;
	}
	for (; id.chunk * CHUNK_SIZE < end; id.chunk++) {
		c = damage_find(d, id);
		if (c)
			c->attempts.next_ms = 0;
	}
}

void damage_retry_all(struct damage *d)
{
	for (struct damaged_chunk *c = d->chunks; c; c = c->hh.next)
		c->attempts.next_ms = 0;
}

void damage_note_change(struct damage *d, uint64_t ino, uint64_t off, uint64_t end)
{
	damage_retry(d, ino, off, end);
	for (struct block_watch *w = d->watches; w < d->watches + NR_WATCHES; w++) {
		uint64_t stop = w->ino == ino ? MIN(blocks_of(end), w->first + WATCH_BLOCKS) : 0;

		for (uint64_t block = MAX(off / BLOCK_SIZE, w->first); block < stop; block++)
			w->is_changed[block - w->first] = true;
	}
}
