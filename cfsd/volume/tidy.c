/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/tidy.h"

#include <sys/param.h>

#include "cfsd/volume/budget.h"
#include "cfsd/volume/errand.h"
#include "cfsd/volume/free.h"
#include "cfsd/volume/room_io.h"
#include "common/process/heap.h"

enum {
	/* A backup that has not acknowledged a record is out of sync well before this. */
	RECORD_MS = 10000,
	/* The log always keeps so much, because it also proves what a replica has had. */
	KEPT_BYTES = 256 << 10,
	IDLE_MS = 30000,
	SPARE_BYTES = 64 << 20,
	PAUSE_MS = 10000,
	PAUSE_FACTOR = 5, /* times as long as the last compaction */
};

/*
 * Records stay for one or two periods. A member that is away needs all of them. Those of a data
 * volume go once they are committed, so that the next objects reuse their memory.
 */
static void expire_records(struct volume *v, uint64_t now)
{
	const struct config_fs *fs = repl_config(v->repl);
	const bool are_all_in_sync = fs && fs->nr_in_sync == fs->nr_members;
	const uint64_t lsn = repl_log_last(v->log).lsn;
	struct volume_tidying *t = &v->tidying;

	if (are_all_in_sync && fs->is_data)
		repl_log_expire(v->log, repl_committed(v->repl), KEPT_BYTES);
	if (now < t->marked_ms + RECORD_MS)
		return;
	if (are_all_in_sync && repl_log_expire(v->log, t->marked_lsn, KEPT_BYTES)) {
		heap_trim_own();
		heap_note_freed();
	}
	t->marked_ms = now;
	t->marked_lsn = lsn;
}

/* A record that is not committed may still have to be sent again. */
static void keep_log_in_budget(struct volume *v, struct budget_part *part)
{
	const size_t kept = budget_note(part, &v->tidying.log_bytes, repl_log_bytes(v->log));

	if (!repl_log_expire(v->log, repl_committed(v->repl), kept))
		return;
	budget_note(part, &v->tidying.log_bytes, repl_log_bytes(v->log));
	heap_note_freed();
}

static bool is_buffer_over_budget(struct volume *v, struct budget_part *part)
{
	struct meta *m = store_meta(v->store);
	const size_t bytes = m->ops->buffered ? m->ops->buffered(m) : 0;

	return budget_note(part, &v->tidying.buffer_bytes, bytes) < bytes;
}

static int compact(struct store *s, void *ctx)
{
	struct meta *m = store_meta(s);

	(void)ctx;
	return m->ops->tidy(m);
}

static void compacted(void *ctx, int status)
{
	struct volume *v = ctx;
	const uint64_t now = volume_now_ms(v);

	(void)status;
	heap_note_freed();
	v->tidying.is_compacting = false;
	v->tidying.flush_ms = now + (now - v->tidying.compact_ms);
	v->tidying.compact_ms = now + MAX(PAUSE_MS, PAUSE_FACTOR * (now - v->tidying.compact_ms));
}

void tidy_tick(struct volume *v)
{
	struct volume_tidying *t = &v->tidying;
	const uint64_t now = volume_now_ms(v);
	struct budget *budget = v->svc->conf.budget;
	const bool is_over = budget && is_buffer_over_budget(v, &budget->buffers);
	struct meta *m;

	expire_records(v, now);
	if (budget)
		keep_log_in_budget(v, &budget->logs);
	if (!t->changed_ms || repl_log_last(v->log).lsn != t->changed_lsn) {
		t->changed_ms = now;
		t->changed_lsn = repl_log_last(v->log).lsn;
	}
	if (t->is_compacting || now < (is_over ? t->flush_ms : t->compact_ms) || !free_may_work(v))
		return;
	m = store_meta(v->store);
	if (!m->ops->needs_tidying ||
	    !m->ops->needs_tidying(m, is_over || now >= t->changed_ms + IDLE_MS))
		return;
	/* A compaction that fails breaks the replica. On full disks, free.c decides. */
	t->compact_ms = t->flush_ms = now + PAUSE_MS;
	if (room_io_free_here(v) < m->ops->reserve(m) + SPARE_BYTES)
		return;
	t->compact_ms = now;
	t->is_compacting = !errand_work(v, compact, compacted, v);
}
