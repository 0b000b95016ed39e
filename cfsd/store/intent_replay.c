/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/intent_replay.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "fs/inode/inode.h"

/* The part of a logged write that lies in one block. */
struct piece {
	uint64_t ino, off;
	size_t len;
	const uint8_t *bytes;
};

struct piece_iter {
	const struct record *rec;
	size_t pos;
	struct extent e;
	uint64_t done; /* of e */
};

static bool next_piece(struct piece_iter *it, struct piece *ret_p)
{
	struct extent *e = &it->e;
	uint64_t off;

	while (it->done >= e->len || (e->kind != EXTENT_WRITE && e->kind != EXTENT_APPEND)) {
		if (extent_next(it->rec->extents, it->rec->extents_len, &it->pos, e) <= 0)
			return false;
		it->done = 0;
	}
	off = e->off + it->done;
	*ret_p = (struct piece){ e->ino, off,
				 (size_t)MIN(e->len - it->done, BLOCK_SIZE - off % BLOCK_SIZE),
				 (const uint8_t *)e->bytes + it->done };
	it->done += ret_p->len;
	return true;
}

enum verdict { UNKNOWN, MATCHES, DIFFERS };

/* Reads P's block into BYTES, without what a lost append has left behind the file's end. */
static enum verdict check_block(const struct checksums *c, const struct piece *p,
				uint8_t bytes[BLOCK_SIZE])
{
	const struct fs_view view = meta_view(c->meta);
	uint64_t block = p->off / BLOCK_SIZE, start = block * BLOCK_SIZE;
	size_t index = block % CHUNK_BLOCKS, visible;
	struct checksum_row row;
	struct inode in;

	if (inode_load_stored(&view, p->ino, &in) < 0 || in.size <= start ||
	    checksum_row_load(c, p->ino, block / CHUNK_BLOCKS, &row) < 0 ||
	    !checksum_is_real(row.sums[index]) ||
	    checksums_read_raw(c, p->ino, block, 1, bytes) < 0)
		return UNKNOWN;
	visible = (size_t)MIN(BLOCK_SIZE, in.size - start);
	memset(bytes + visible, 0, BLOCK_SIZE - visible);
	if (checksum_of(bytes) == row.sums[index])
		return MATCHES;
	return row.damaged >> index & 1 ? UNKNOWN : DIFFERS;
}

/* ---- were writes lost? ---- */

static bool touches_block(struct wire_blob extents, const struct piece *p)
{
	uint64_t block = p->off / BLOCK_SIZE;
	struct extent e;

	for (size_t pos = 0; extent_next(extents.p, extents.len, &pos, &e) > 0;)
		if (e.ino == p->ino && e.off / BLOCK_SIZE <= block &&
		    block < blocks_of(e.off + e.len))
			return true;
	return false;
}

/* A resync has begun, and has reset the position. The entries belong to what it replaces. */
static bool is_obsolete(uint64_t lsn)
{
	return !lsn;
}

int intent_shows_loss(const struct intent_contents *log, const struct checksums *c, uint64_t lsn,
		      struct wire_blob unfinished)
{
	uint8_t bytes[BLOCK_SIZE];
	struct piece p;

	for (size_t i = 0; !is_obsolete(lsn) && i < log->nr_records; i++) {
		const struct record *rec = &log->records[i].rec;

		if (rec->pos.lsn > lsn)
			return 1;
		for (struct piece_iter it = { .rec = rec }; next_piece(&it, &p);)
			if (check_block(c, &p, bytes) == DIFFERS &&
			    (log->last_lsn == lsn || !touches_block(unfinished, &p)))
				return 1;
	}
	return !is_obsolete(lsn) && log->last_lsn != UINT64_MAX && log->last_lsn > lsn;
}

/* ---- the replay ---- */

struct intent_replay intent_replay_plan(const struct intent_contents *log, uint64_t lsn)
{
	struct intent_replay rp = { .log = log, .from_lsn = lsn };

	if (is_obsolete(lsn))
		return rp;
	for (size_t i = 0; i < log->nr_records; i++) {
		const struct intent_record *r = &log->records[i];

		if (r->has_batch && r->rec.pos.lsn > lsn) {
			rp.has_gap |= r->rec.prev.lsn > lsn;
			lsn = r->rec.pos.lsn;
		}
	}
	rp.lacks_records = rp.has_gap || log->last_lsn > lsn;
	return rp;
}

static size_t nr_to_replay(const struct intent_replay *rp)
{
	return is_obsolete(rp->from_lsn) ? 0 : rp->log->nr_records;
}

int intent_replay_batches(const struct intent_replay *rp, struct meta *m)
{
	int r = 0;

	for (size_t i = 0; !r && i < nr_to_replay(rp); i++) {
		const struct intent_record *at = &rp->log->records[i];

		if (at->has_batch && at->rec.pos.lsn > rp->from_lsn)
			r = m->ops->apply(m, at->rec.batch, at->rec.batch_len, false);
	}
	return r;
}

/*
 * The kernel cannot change a part of a block that it cannot read. That block is damaged then, and
 * must not keep the replica from being opened.
 */
static int write_piece(const struct checksums *c, const struct piece *p)
{
	uint64_t block = p->off / BLOCK_SIZE;
	uint8_t bytes[BLOCK_SIZE];
	int r = c->data->ops->write(c->data, p->ino, p->bytes, p->len, p->off);

	if (r != -EIO || p->len == BLOCK_SIZE ||
	    checksums_read_raw(c, p->ino, block, 1, bytes) != -EIO)
		return r;
	r = checksums_mark_damaged(c, p->ino, block / CHUNK_BLOCKS,
				   UINT64_C(1) << block % CHUNK_BLOCKS);
	return MIN(r, 0);
}

/*
 * A matching block is written too, because after a failed sync it may be only in the page cache.
 * The blocks of a record whose batch is lost match their old checksums, and must not stay so.
 */
static int replay_writes(const struct record *rec, bool is_lost, const struct checksums *c)
{
	uint8_t bytes[BLOCK_SIZE];
	struct piece p;
	int r = 0;

	for (struct piece_iter it = { .rec = rec }; !r && next_piece(&it, &p);) {
		if (!is_lost && check_block(c, &p, bytes) == MATCHES)
			p.bytes = bytes + p.off % BLOCK_SIZE;
		r = write_piece(c, &p);
	}
	return r;
}

int intent_replay_writes(const struct intent_replay *rp, const struct checksums *c)
{
	int r = 0;

	for (size_t i = 0; !r && i < nr_to_replay(rp); i++) {
		const struct intent_record *at = &rp->log->records[i];

		r = replay_writes(&at->rec, !at->has_batch && at->rec.pos.lsn > rp->from_lsn, c);
	}
	return r < 0 ? r : c->data->ops->sync(c->data, 0);
}
