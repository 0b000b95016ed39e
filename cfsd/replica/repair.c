/* SPDX-License-Identifier: GPL-2.0-or-later */
/* See repair.h. One chunk is repaired at a time, and each of its blocks may come from another
 * replica. */
#include "cfsd/replica/repair.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/core/repair_choice.h"
#include "cfsd/replica/sources.h"
#include "cfsd/replica/undecided.h"
#include "cfsd/repair/block_transfer.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/handover.h"
#include "cfsd/volume/loss.h"
#include "common/log.h"
#include "fs/inode/inode.h"
#include "fs/snapshot/snapshot_view.h"

enum {
	DECIDE_RETRY_MS = 50,
	DECIDE_MAX_MS = 6 * REPAIR_ABSENT_MS, /* only an error of this disk makes it take so long */
};

/* NULL also while the replica cannot be repaired. */
static struct damaged_chunk *damage_of(struct volume *v, struct chunk_id id)
{
	return source_is_trusted(v) ? damage_find(store_damage(v->store), id) : NULL;
}

static uint64_t first_offset(struct chunk_id id, uint64_t blocks)
{
	return id.chunk * CHUNK_SIZE + (uint64_t)__builtin_ctzll(blocks) * BLOCK_SIZE;
}

/* The source_bit() of each node whose version may replace a block that has CHECKSUM_BAD here. */
static uint32_t donors_of_unsynced(struct volume *v)
{
	uint32_t bits = 0;

	if (!v->repairing.has_recovered || store_damage(v->store)->has_spoiled)
		return 0;
	for (size_t i = 0; i < v->repairing.nr_peers; i++)
		bits |= source_bit(v, v->repairing.peers[i]);
	return bits;
}

/* ---- requests ---- */

/* A power loss could still bring its damage back. */
static bool is_unsynced(const struct volume *v, struct chunk_id id)
{
	return id.ino && id.ino == v->repairing.unsynced.ino &&
	       id.chunk == v->repairing.unsynced.chunk;
}

static void check_block_at(struct volume *v, uint64_t ino, uint64_t off)
{
	const struct chunk_id id = { ino, off / CHUNK_SIZE };
	uint8_t bytes[BLOCK_SIZE];
	struct block_check check;

	if (off % BLOCK_SIZE && is_unsynced(v, id))
		store_damage(v->store)->refused = id;
	else if (off % BLOCK_SIZE)
		store_read_blocks(v->store, ino, off / BLOCK_SIZE, 1, bytes, &check);
}

/*
 * A donor may lack a truncation, and take_block() cuts its version at the present size.
 * So a file must not grow before its last block is repaired, or the bytes behind its end come back.
 */
static void check_old_ends(struct volume *v)
{
	const struct batch *meta = &v->txn.meta;
	struct batch_item it;

	for (size_t at = 0; batch_next(meta->buf, meta->len, &at, &it) > 0;) {
		const uint64_t ino = meta_key_inode(it.key, it.klen);
		struct inode old, now;

		if (*(const char *)it.key == META_INODE && it.val &&
		    !inode_decode(ino, it.val, it.vlen, &now) && snapshot_has_blocks(&now) &&
		    !inode_load_stored(store_view(v->store), ino, &old) &&
		    snapshot_has_blocks(&old) && old.size < now.size)
			check_block_at(v, ino, old.size);
	}
}

/* Checks the blocks of which the transaction changes only a part. */
static void check_edges(struct volume *v)
{
	const struct txn *txn = &v->txn;
	struct extent e;

	if (donors_of_unsynced(v))
		check_old_ends(v);
	for (size_t pos = 0; extent_next(txn->extents.buf, txn->extents.len, &pos, &e) > 0;) {
		if (e.kind == EXTENT_REMOVE || e.kind == EXTENT_RESERVE)
			continue;
		check_block_at(v, e.ino, e.off);
		if (e.kind != EXTENT_TRUNCATE && e.kind != EXTENT_APPEND &&
		    blocks_of(e.off) != blocks_of(e.off + e.len))
			check_block_at(v, e.ino, e.off + e.len);
	}
}

/* Has a read met a damaged block that another replica may still have? */
static bool may_repair_refused(struct volume *v)
{
	const struct damaged_chunk *c = damage_of(v, store_damage(v->store)->refused);

	return (c && !c->attempts.is_lost) || is_unsynced(v, store_damage(v->store)->refused);
}

bool repair_awaits_absent(struct volume *v)
{
	struct damaged_chunk *c = damage_of(v, store_damage(v->store)->refused);

	if (!c || c->attempts.are_all_asked || repl_config(v->repl)->nr_members == 1)
		return false;
	if (c->attempts.failed_ms && !c->is_wait_logged)
		log_warn("fs",
			 "%s: a mount's write-back to inode %" PRIu64
			 " waits for a damaged block that only an absent replica may have: "
			 "bring that replica back, or remove it",
			 v->name, c->id.ino);
	c->is_wait_logged |= c->attempts.failed_ms != 0;
	return true;
}

bool repair_holds_back(struct request *r)
{
	struct volume *v = r->v;
	const struct config_fs *fs = repl_config(v->repl);

	check_edges(v);
	if (fs->nr_in_sync == fs->nr_members)
		return repair_is_coming(r);
	return (undecided_may_exist(v) && store_damage(v->store)->undecided.ino) ||
	       repair_is_coming(r) || may_repair_refused(v);
}

bool repair_holds_back_job(struct volume *v)
{
	store_damage(v->store)->refused.ino = 0;
	check_edges(v);
	return may_repair_refused(v);
}

static bool is_worth_deciding(struct request *r, const struct damaged_chunk *c, bool *ret_is_urgent)
{
	uint64_t now = volume_now_ms(r->v);

	if (!r->missing_ms)
		r->missing_ms = now;
	*ret_is_urgent = now >= c->attempts.failed_ms + DECIDE_RETRY_MS;
	return now < r->missing_ms + DECIDE_MAX_MS;
}

bool repair_is_coming(struct request *r)
{
	struct volume *v = r->v;
	const struct damage *d = store_damage(v->store);
	struct damaged_chunk *c = damage_of(v, d->undecided.ino ? d->undecided : d->refused);
	bool is_urgent;

	if (is_unsynced(v, d->refused))
		return true;
	if (!c)
		return false;
	/* That node knows its own blocks only from now on, and the answer to R overwrites that. */
	if (r->kind->type == MSG_copy_blocks && !r->missing_ms && donors_of_unsynced(v)) {
		v->repairing.round.asked &= ~donors_of_unsynced(v);
		c->attempts.failed_ms = 0;
	}
	if (d->undecided.ino ? !is_worth_deciding(r, c, &is_urgent) :
			       !source_is_worth_waiting(r, &c->attempts, &is_urgent))
		return false;
	if (is_urgent) {
		v->repairing.wanted = c->id;
		v->repairing.is_due = true;
	}
	return true;
}

/* ---- the end of an attempt ---- */

/* The blocks are good, or gone. May free C. */
static void clear_blocks(struct volume *v, struct damaged_chunk *c, uint64_t blocks)
{
	damage_clear(store_damage(v->store), c, blocks);
	if (v->serves)
		request_retry_all(v, WAIT_ROOM);
}

static void fail_attempt(struct volume *v, struct damaged_chunk *c)
{
	if (source_fail(v, &v->repairing.round, &c->attempts) && v->serves &&
	    !repl_config(v->repl)->stripe)
		log_error("fs",
			  "%s: no replica has byte %" PRIu64 " of inode %" PRIu64
			  " undamaged: restore that file from a backup, or remove it",
			  v->name, first_offset(c->id, c->blocks), c->id.ino);
	v->repairing.chunk.ino = 0;
}

static void fail_here(struct volume *v, struct damaged_chunk *c, int err)
{
	log_warn("fs", "%s: inode %" PRIu64 " cannot be repaired: %s", v->name, c->id.ino,
		 strerror(-err));
	fail_attempt(v, c);
}

static void synced(void *ctx, int status)
{
	struct volume *v = ctx;

	v->repairing.is_busy = false;
	v->repairing.unsynced.ino = 0;
	loss_check(v, status);
	if (v->serves)
		request_retry_all(v, WAIT_ROOM);
}

/* After a power loss these blocks would otherwise pass for unsynced writes, and be served. */
static int remember_damage(struct volume *v, struct damaged_chunk *c)
{
	int r = checksums_mark_damaged(store_checksums(v->store), c->id.ino, c->id.chunk,
				       c->blocks & ~c->undecided);
	int saved = damage_save(store_damage(v->store), c);

	if (r > 0 || saved > 0)
		v->repairing.is_busy = errand_work(v, errand_sync_meta, synced, v) == 0;
	return MIN(MIN(r, saved), 0);
}

/* Every replica that can be asked has been. May free C. */
static void end_round(struct volume *v, struct damaged_chunk *c)
{
	int r = remember_damage(v, c);

	if (!r)
		r = undecided_keep(v, c, &v->repairing.round);
	if (r < 0)
		fail_here(v, c, r);
	else if (r)
		clear_blocks(v, c, c->undecided);
	else
		fail_attempt(v, c);
}

/* ---- blocks have come ---- */

/* The metadata has the new checksum of a block that was changed while it was damaged. */
static int sync_file(struct store *s, void *ctx)
{
	const struct volume *v = ctx;

	return store_data(s)->ops->sync(store_data(s), v->repairing.chunk.ino) ?:
		       meta_sync(store_meta(s));
}

/* As repair_splice(), with the first LEN bytes that this replica has of that block. */
static bool splice_with_own(struct store *s, uint64_t ino, uint64_t block, size_t len,
			    uint64_t stored, uint8_t theirs[BLOCK_SIZE])
{
	uint8_t ours[BLOCK_SIZE];

	if (!checksum_is_real(stored) ||
	    checksums_read_raw(store_checksums(s), ino, block, 1, ours) < 0)
		return false;
	memset(ours + len, 0, BLOCK_SIZE - len);
	return repair_splice(stored, ours, theirs);
}

/* 1: the block is replaced; 0: the other replica's is no better. */
static int take_block(struct volume *v, const struct damaged_chunk *c, uint64_t block,
		      const uint8_t *bytes, struct repair_offer offer)
{
	const uint64_t ino = c->id.ino;
	struct store *s = v->store;
	uint64_t ours = CHECKSUM_NONE, off = block * BLOCK_SIZE, sum;
	uint8_t visible[BLOCK_SIZE] = { 0 };
	struct inode in;
	size_t len;
	int r = inode_load_stored(store_view(s), ino, &in);

	if (!r)
		r = checksums_get_stored(store_checksums(s), ino, block, 1, &ours);
	if (r < 0)
		return r;
	/* The other file may be longer. */
	len = (size_t)MIN(BLOCK_SIZE, in.size - MIN(off, in.size));
	memcpy(visible, bytes, len);
	offer.actual = checksum_of(visible);
	if (offer.may_replace_unsynced && checksum_is_real(offer.claimed))
		offer.claimed = offer.actual;
	if (repair_accepts(ours, offer, &sum)) {
		if (sum == CHECKSUM_UNCERTAIN && v->serves)
			undecided_warn(v, ino, off);
		return transfer_replace_block(s, ino, block, visible, len, sum) ?: 1;
	}
	if (splice_with_own(s, ino, block, len, ours, visible))
		return transfer_replace_block(s, ino, block, visible, len, ours) ?: 1;
	/* The donor had a write that this replica lacks, or the other way round. */
	if (offer.may_replace_unsynced && offer.claimed > CHECKSUM_BAD && len &&
	    !(c->undecided >> block % CHUNK_BLOCKS & 1) && undecided_may_exist(v) &&
	    in.stamp.epoch < v->repairing.takeover_epoch)
		return transfer_doubt_block(s, ino, block, visible, len);
	return 0;
}

/* Adds to *TAKEN a bit for each block of C that is replaced. */
static int take_blocks(struct volume *v, const struct damaged_chunk *c, const struct transfer *t,
		       struct repair_offer offer, uint64_t *taken)
{
	static const uint8_t zeros[BLOCK_SIZE];
	const struct block_watch *w = &store_damage(v->store)->watches[WATCH_REPAIR];
	const uint8_t *kinds = t->kinds.p, *data = t->data.p;
	int r = 0;

	for (size_t i = 0; r >= 0 && i < t->kinds.len; i++) {
		uint64_t bit = UINT64_C(1) << (t->first + i) % CHUNK_BLOCKS;
		const uint8_t *bytes = kinds[i] == TRANSFER_DATA ? data : zeros;

		if (kinds[i] == TRANSFER_DATA)
			data += BLOCK_SIZE;
		if (!(c->blocks & bit) || w->is_changed[i] || kinds[i] == TRANSFER_DAMAGED ||
		    kinds[i] == TRANSFER_SAME)
			continue;
		offer.claimed = transfer_sum(t, i);
		r = take_block(v, c, t->first + i, bytes, offer);
		if (r > 0)
			*taken |= bit;
	}
	return r < 0 ? r : 0;
}

/* Has a record changed one of the damaged blocks since the question? */
static bool is_outdated(const struct block_watch *w, const struct damaged_chunk *c)
{
	for (size_t i = w->first % CHUNK_BLOCKS; i < CHUNK_BLOCKS; i++)
		if (c->blocks >> i & 1 && w->is_changed[i - w->first % CHUNK_BLOCKS])
			return true;
	return false;
}

static void note_repaired(struct volume *v, struct damaged_chunk *c, uint64_t blocks, uint32_t node)
{
	uint64_t damaged = blocks & ~c->undecided;
	int nr = __builtin_popcountll(damaged);

	if (damaged)
		log_warn("fs",
			 "%s: repaired %d damaged block%s of inode %" PRIu64 " at byte %" PRIu64
			 " from %s",
			 v->name, nr, nr == 1 ? "" : "s", c->id.ino, first_offset(c->id, damaged),
			 file_service_node(v->svc, node));
	if (blocks & c->undecided)
		log_info("fs",
			 "%s: took unsynced blocks of inode %" PRIu64 " at byte %" PRIu64
			 " from %s",
			 v->name, c->id.ino, first_offset(c->id, blocks & c->undecided),
			 file_service_node(v->svc, node));
	damage_count_replaced(store_damage(v->store), c, blocks);
	v->repairing.is_busy = errand_work(v, sync_file, synced, v) == 0;
	if (v->repairing.is_busy)
		v->repairing.unsynced = c->id;
	clear_blocks(v, c, blocks);
}

static void take_answer(struct volume *v, struct damaged_chunk *c, const struct errand *e,
			const struct msg_replica_blocks_rep *rep)
{
	const struct block_watch *w = &store_damage(v->store)->watches[WATCH_REPAIR];
	struct transfer t = { w->ino, w->first, rep->kinds, rep->sums, rep->data };
	const struct repair_offer offer = {
		.is_current = source_is_current(v, e, rep->pos),
		.may_replace_unsynced = donors_of_unsynced(v) & source_bit(v, e->node),
	};
	uint64_t taken = 0;
	int r;

	if (!transfer_is_valid(&t, CHUNK_BLOCKS - w->first % CHUNK_BLOCKS))
		return;
	r = take_blocks(v, c, &t, offer, &taken);
	if (r < 0) {
		fail_here(v, c, r);
		return;
	}
	v->repairing.round.answered |= source_bit(v, e->node);
	if (is_outdated(w, c))
		v->repairing.round = (struct source_round){ 0 };
	else if (taken != c->blocks && offer.is_current)
		v->repairing.round.nr_lacking++;
	if (taken)
		note_repaired(v, c, taken, e->node);
}

static void answered(struct volume *v, const struct errand *e, int status, const void *rep)
{
	struct damaged_chunk *c;

	v->repairing.is_busy = false;
	if (v->store)
		volume_catch_up(v);
	c = damage_of(v, v->repairing.chunk);
	if (status == -ENOSYS)
		v->repairing.round.answered |= source_bit(v, e->node);
	if (c && !status)
		take_answer(v, c, e, rep);
	/* A member of an older version gives its bytes only as the server. */
	else if (c && status == -ENOSYS && v->serves && v->queues[WAIT_ROOM] && !c->undecided &&
		 source_conn(v, e->node))
		handover_begin(v, e->node, true);
}

/* ---- asking ---- */

/* Which of the chunk's blocks fail their checksums now? Records may have replaced some. */
static int find_bad_blocks(struct store *s, struct chunk_id id, uint64_t *ret_blocks)
{
	_cleanup_free_ void *buf = malloc(CHUNK_SIZE);
	bool is_open = store_damage(s)->doubt == DOUBT_OPEN;
	struct block_check checks[CHUNK_BLOCKS];
	struct inode in;
	int r = buf ? inode_load_stored(store_view(s), id.ino, &in) : -ENOMEM;

	*ret_blocks = 0;
	if (r == -ESTALE)
		return 0;
	if (!r)
		r = store_read_blocks(s, id.ino, id.chunk * CHUNK_BLOCKS, CHUNK_BLOCKS, buf,
				      checks);
	for (size_t i = 0; !r && i < CHUNK_BLOCKS; i++)
		*ret_blocks |= (uint64_t)(checks[i].state == BLOCK_BAD ||
					  (checks[i].state == BLOCK_UNCERTAIN && is_open))
			       << i;
	return r;
}

static bool ask_next(struct volume *v, const struct damaged_chunk *c)
{
	int low = __builtin_ctzll(c->blocks);
	struct msg_replica_blocks_req req = {
		.fs = v->fs,
		.epoch = repl_epoch(v->repl),
		.ino = c->id.ino,
		.first = c->id.chunk * CHUNK_BLOCKS + (uint64_t)low,
		.nr = (uint32_t)(CHUNK_BLOCKS - __builtin_clzll(c->blocks) - low),
	};

	/* The replicas that have answered were not asked for a block that was found since. */
	if (c->blocks & ~v->repairing.blocks)
		v->repairing.round = (struct source_round){ 0 };
	v->repairing.blocks = c->blocks;
	store_damage(v->store)->watches[WATCH_REPAIR] = (struct block_watch){ .ino = req.ino,
									      .first = req.first };
	v->repairing.is_busy = source_ask_next(v, &v->repairing.round, MSG_replica_blocks, &req,
					       (struct errand){ .done = answered });
	return v->repairing.is_busy;
}

static void *next_chunk(struct store *s, const struct heal_attempts **ret_attempts)
{
	struct damaged_chunk *c = damage_next(store_damage(s));

	if (c)
		*ret_attempts = &c->attempts;
	return c;
}

void repair_retry_all(struct volume *v)
{
	if (v->store)
		damage_retry_all(store_damage(v->store));
	v->repairing.is_due = true;
}

void repair_note_config(struct volume *v, const struct config_fs *fs)
{
	const struct config_fs *old = repl_config(v->repl);
	const uint32_t self = v->svc->conf.self;

	if (fs->server == old->server && fs->epoch <= old->epoch + 1)
		return;
	v->repairing.takeover_epoch = fs->epoch;
	v->repairing.has_recovered = false;
	v->repairing.nr_peers = 0;
	if (fs->server != self || fs->epoch != old->epoch + 1 || !config_fs_in_sync(old, self))
		return;
	for (size_t i = 0; i < old->nr_in_sync; i++)
		if (old->in_sync[i] != self)
			v->repairing.peers[v->repairing.nr_peers++] = old->in_sync[i];
}

/* The former peers lack what was synced after the takeover. */
void repair_note_recovery(struct volume *v, uint64_t epoch)
{
	v->repairing.has_recovered = epoch == v->repairing.takeover_epoch &&
				     store_position(v->store).epoch < epoch;
	store_damage(v->store)->has_spoiled = false;
}

void repair_tick(struct volume *v)
{
	undecided_tick(v);
	v->repairing.is_due = true;
}

bool repair_step(struct volume *v)
{
	struct repairing *rp = &v->repairing;
	struct damaged_chunk *c;
	uint64_t bad;
	int r;

	if (rp->is_busy || !source_is_trusted(v) ||
	    !(rp->is_due || store_damage(v->store)->has_new_chunk))
		return false;
	store_damage(v->store)->has_new_chunk = false;
	rp->is_due = store_damage(v->store)->chunks != NULL;
	if (!rp->is_due || volume_catch_up(v) < 0)
		return false;
	c = damage_of(v, rp->chunk);
	if (!c) {
		c = damage_of(v, rp->wanted);
		if (!c)
			c = source_next_due(v, next_chunk);
		rp->wanted.ino = 0;
		rp->round = (struct source_round){ 0 };
	}
	rp->is_due = c != NULL;
	if (!c)
		return false;
	rp->chunk = c->id;
	if (!c->attempts.first_ms)
		c->attempts.first_ms = volume_now_ms(v);
	r = find_bad_blocks(v->store, c->id, &bad);
	if (r < 0)
		fail_here(v, c, r);
	else if (c->blocks & ~bad)
		clear_blocks(v, c, ~bad);
	else if (!ask_next(v, c))
		end_round(v, c);
	return true;
}

/* ---- answering ---- */

/* Of a replica that is not whole: do its checksums tell damage from lost writes? */
static bool has_own_sums(struct volume *v)
{
	return v->resync && !v->distrust && !v->has_only_some_inodes && !repl_is_restored(v->repl);
}

void repair_serve_blocks(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			 const void *msg)
{
	const struct msg_replica_blocks_req *m = msg;
	struct transfer t = { .ino = m->ino,
			      .first = m->first,
			      .has_bad_bytes = v->svc->config->level >= TRANSFER_BAD_BYTES_LEVEL };
	bool is_whole = source_may_answer(v, conn);
	struct wire_logpos pos = is_whole ? store_position(v->store) : (struct wire_logpos){ 0 };
	struct wire_writer out = { 0 };
	int r;

	if (!is_whole && (conn != v->following.conn || v->recovering))
		r = -EREMCHG;
	else if (!m->ino || !m->nr || m->nr > CHUNK_BLOCKS || m->first > blocks_of(INODE_SIZE_MAX))
		r = -EINVAL;
	else if (!is_whole)
		r = transfer_build_unchecked(v->store, m->nr, has_own_sums(v), &out, &t);
	else
		r = transfer_build(v->store, m->nr, (struct wire_blob){ 0 }, &out, &t);
	rpc_reply(rq, r,
		  &(struct msg_replica_blocks_rep){
			  .pos = pos, .kinds = t.kinds, .sums = t.sums, .data = t.data });
	wire_writer_release(&out);
}

void repair_serve_stat(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct damage *d = store_damage(v->store);

	(void)conn, (void)msg;
	if (v->recovering)
		rpc_reply(rq, -EAGAIN, NULL);
	else
		rpc_reply(rq, 0,
			  &(struct msg_damage_stat_rep){ d->nr_repaired, damage_nr_known(v->store),
							 d->nr_unsynced });
}
