/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/undecided.h"

#include <inttypes.h>
#include <string.h>

#include "cfsd/core/repair_choice.h"
#include "cfsd/replica/sources.h"
#include "cfsd/volume/data_loss.h"
#include "common/log.h"

bool undecided_may_exist(const struct volume *v)
{
	return v->serves && source_is_trusted(v) && store_damage(v->store)->doubt == DOUBT_OPEN;
}

static void note_seen(struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);

	for (size_t i = 0; i < fs->nr_members; i++)
		if (!v->repairing.seen_ms[i] || source_any_conn(v, fs->members[i]))
			v->repairing.seen_ms[i] = volume_now_ms(v);
}

void undecided_tick(struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);

	/* A complete resync has read every block, and so has decided them all. */
	if (v->serves && source_is_trusted(v) && !v->repairing.unsynced.ino &&
	    (fs->nr_in_sync > 1 || fs->nr_members == 1))
		damage_end_doubt(store_damage(v->store), store_meta(v->store));
	if (undecided_may_exist(v))
		note_seen(v);
	else
		memset(v->repairing.seen_ms, 0, sizeof(v->repairing.seen_ms));
}

static int mark_uncertain(struct store *s, const struct damaged_chunk *c, bool sync)
{
	struct checksum_row row;
	BATCH_SCOPE(b);
	int r = checksum_row_load(store_checksums(s), c->id.ino, c->id.chunk, &row);

	for (size_t i = 0; i < CHUNK_BLOCKS; i++)
		if (c->undecided >> i & 1)
			checksum_row_set(&row, i, CHECKSUM_UNCERTAIN);
	if (!r)
		r = checksum_row_save(store_checksums(s), &row, &b);
	return r < 0 ? r : meta_commit(store_meta(s), &b, sync);
}

void undecided_warn(struct volume *v, uint64_t ino, uint64_t off)
{
	log_warn("fs",
		 "%s: inode %" PRIu64 " differs from its checksum at byte %" PRIu64
		 " on every replica that answers, probably because of an unsynced write; using the "
		 "bytes on disk",
		 v->name, ino, off);
	data_loss_warn_uncertain(v);
}

int undecided_keep(struct volume *v, const struct damaged_chunk *c,
		   const struct source_round *round)
{
	const struct config_fs *fs = repl_config(v->repl);
	uint32_t all = (1U << fs->nr_members) - 1;
	uint32_t silent = all & ~round->answered & ~source_bit(v, v->svc->conf.self);
	int r;

	if (!c->undecided || !undecided_may_exist(v))
		return 0;
	note_seen(v);
	if (!repair_may_keep(silent, v->repairing.seen_ms, c->attempts.first_ms, volume_now_ms(v)))
		return 0;
	/* After another power loss, a replica that was silent must not reverse this. */
	r = mark_uncertain(v->store, c, silent != 0);
	if (r < 0)
		return r;
	undecided_warn(v, c->id.ino,
		       c->id.chunk * CHUNK_SIZE +
			       (uint64_t)__builtin_ctzll(c->undecided) * BLOCK_SIZE);
	return 1;
}
