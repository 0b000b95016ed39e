/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/object_service.h"

#include <errno.h>
#include <sys/param.h>

#include "cfsd/disk/witness.h"
#include "cfsd/volume/volume.h"
#include "cluster/config/config_stripe.h"
#include "common/array.h"
#include "fs/objects/catalog.h"
#include "fs/objects/missing.h"

enum { NEW_GARBAGE_MAX = 65536 };

static void spoil_moves(struct object_service *s, uint64_t ino, uint64_t off, uint64_t end)
{
	const uint64_t chunk = object_sizes()->chunk;

	for (struct mover_job *job = s->mover.jobs; job < s->mover.jobs + MOVER_JOBS; job++)
		job->is_changed |= job->ino == ino && off < (job->index + 1) * chunk &&
				   job->index * chunk < end;
}

/* A cut can leave a small rest of an object only at its ends. */
static void queue_chunks(struct object_service *s, const struct extent *e, uint64_t now_ms)
{
	const struct object_sizes *sizes = object_sizes();
	const uint64_t first = e->off / sizes->chunk,
		       last = (e->off + MAX(e->len, 1) - 1) / sizes->chunk;

	if (e->off + e->len <= sizes->kept || e->kind == EXTENT_RESERVE)
		return;
	for (uint64_t i = first; i < last && (i == first || e->kind != EXTENT_PUNCH); i++)
		chunk_queue_add(&s->mover.queue, e->ino, i, now_ms);
	chunk_queue_add(&s->mover.queue, e->ino, last, now_ms);
}

void object_service_note_change(struct object_service *s, const struct txn *txn, uint64_t now_ms)
{
	struct extent e;

	for (size_t at = 0; extent_next(txn->extents.buf, txn->extents.len, &at, &e) > 0;) {
		const bool cuts = e.kind == EXTENT_TRUNCATE || e.kind == EXTENT_REMOVE;

		/* A move ends at the old size, so appends and their parts leave it right. */
		if (e.kind != EXTENT_APPEND)
			spoil_moves(s, e.ino, e.off, cuts ? UINT64_MAX : e.off + e.len);
		if (s->is_spreading)
			queue_chunks(s, &e, now_ms);
	}
}

void repacker_note_missing(struct repacker *p, const struct missing_objects *m)
{
	for (size_t i = 0; i < m->nr; i++)
		p->must_salvage |= place_is_stripe(m->listed[i].place);
}

bool repacker_is_busy(const struct repacker *p)
{
	for (size_t i = 0; i < REPACK_JOBS; i++)
		if (p->jobs[i].state != JOB_FREE)
			return true;
	return p->catalog.next.len || p->rows.next.len || p->next < p->nr;
}

bool repacker_note(struct repacker *p, const struct catalog_entry *entry)
{
	const enum repack_need need = packing_repack_need(entry);

	if (need == REPACK_NEVER)
		return false;
	if (!p->least_need || need < p->least_need)
		p->least_need = need;
	p->nr_sparse++;
	return true;
}

void object_service_note_garbage(struct object_service *s, const struct batch *meta)
{
	struct new_garbage *g = &s->new_garbage;
	struct catalog_entry entry;
	struct batch_item it;

	g->is_complete &= s->usage.account.tiers.garbage > 0;
	for (size_t at = 0;
	     (s->has_maps || g->is_complete) && batch_next(meta->buf, meta->len, &at, &it) > 0;) {
		const char kind = *(const char *)it.key;

		if ((kind != META_OBJECT && kind != META_GARBAGE) || !it.val ||
		    catalog_decode(it.val, it.vlen, &entry) < 0)
			continue;
		if (kind == META_OBJECT)
			s->repack.is_thinned |= repacker_note(&s->repack, &entry);
		else if (g->is_complete && !(entry.object.place & PLACE_TIER))
			g->is_complete = g->nr < NEW_GARBAGE_MAX &&
					 !ARRAY_ADD(g->objects, g->nr, entry.object);
	}
}

int shard_fill_await(struct shard_fill *f, uint64_t *ticket, uint64_t now_ms)
{
	*ticket = *ticket ?: f->nr_passes + 1;
	if (f->nr_passes < *ticket)
		f->due_ms = now_ms;
	if (f->nr_passes < *ticket || f->is_running || f->is_filled)
		return 0;
	return f->error ? -EAGAIN : 1;
}

bool shard_fill_is_unchecked(const struct volume *v)
{
	return repl_config(v->repl)->stripe && v->svc->config->level >= CONFIG_TWINS_LEVEL &&
	       !v->serving->objects.fill.is_checked &&
	       !witness_is_continuous(store_witness(v->store));
}

void sweep_expect_late_put(struct sweep *s, uint64_t now_ms)
{
	enum { LATE_PUT_MS = 180000 };

	s->late_ms = now_ms + LATE_PUT_MS;
	s->due_ms = MIN(s->due_ms ?: UINT64_MAX, s->late_ms);
}
