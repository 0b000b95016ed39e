/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/journal_trim.h"

#include <sys/param.h>

#include "cfsd/volume/errand.h"
#include "cfsd/volume/free.h"
#include "cfsd/volume/room_io.h"

enum {
	/* A power loss takes a replica back as far as Linux leaves pages unwritten, about 35 s. */
	PERIOD_MS = 60000,
	LOOK_MS = 500,
	/* So a filesystem with few changes does not write only to delete entries. */
	KEPT_BYTES = 256 << 10,
	FREE_PART = 16, /* The journal takes at most this part of the free space. */
	STEPS = 16,
};

/* Not by meta_commit(), which would cost the next fsync a checkpoint. */
static int trim(struct store *s, void *ctx)
{
	struct volume *v = ctx;
	struct meta *m = store_meta(s);
	const struct fs_view view = meta_view(m);
	int more = 1, r = 0;

	for (unsigned i = 0; !r && more && i < STEPS; i++) {
		BATCH_SCOPE(b);

		more = key_journal_trim(&view, &v->journal.trim, &b);
		r = more < 0	    ? more :
		    b.err || !b.len ? b.err :
				      m->ops->apply(m, b.buf, b.len, false);
	}
	return r;
}

static void trimmed(void *ctx, int status)
{
	struct volume *v = ctx;

	v->journal.is_trimming = false;
	if (status < 0)
		v->journal.look_ms = volume_now_ms(v) + PERIOD_MS;
	else
		store_journal(v->store)->start = v->journal.trim.start;
}

/* Entries expire after one or two periods. A member that is away needs all of them. */
static void note_time(struct volume *v, uint64_t now)
{
	const struct config_fs *fs = repl_config(v->repl);

	if (fs->nr_in_sync < fs->nr_members) {
		v->journal.marked_lsn = v->journal.expired_lsn = 0;
	} else if (now >= v->journal.marked_ms + PERIOD_MS) {
		v->journal.expired_lsn = v->journal.marked_lsn;
		v->journal.marked_lsn = store_position(v->store).lsn;
		v->journal.marked_ms = now;
	}
}

void journal_trim_tick(struct volume *v)
{
	const uint64_t now = volume_now_ms(v), limit = v->svc->conf.journal_bytes,
		       kept = MIN(KEPT_BYTES, limit / 4);
	const struct key_journal *j = store_journal(v->store);
	const uint64_t bytes = j->end - j->start.offset;
	uint64_t max;

	volume_update_journal(v);
	note_time(v, now);
	if (bytes <= 2 * kept || v->journal.is_trimming || now < v->journal.look_ms ||
	    !free_may_work(v))
		return;
	v->journal.look_ms = now + LOOK_MS;
	max = MAX(2 * kept, MIN(limit, room_io_free_here(v) / FREE_PART));
	if (bytes <= max && (!v->journal.expired_lsn || j->start.lsn > v->journal.expired_lsn))
		return;
	v->journal.look_ms = now;
	v->journal.trim = (struct journal_trim){ j->start, j->end, max - max / 8, kept,
						 v->journal.expired_lsn };
	v->journal.is_trimming = !errand_work(v, trim, trimmed, v);
}
