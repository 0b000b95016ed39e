/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sees what mounts and primaries do with objects. It counts that, and tells the oracle. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/objects/packer.h"
#include "cfsd/objects/repack.h"
#include "cfsd/objects/spreading.h"
#include "common/bytes.h"
#include "fs/objects/catalog.h"
#include "fs/objects/client.h"
#include "fs/objects/map_edit.h"
#include "tests/sim/crossed/crossed.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/wraps.h"

/* A survey after every record would take most of a seed's time. */
enum { SURVEY_RECORDS = 4 };

/* By node: the epoch in which it last began to serve the root filesystem. */
static uint64_t served_epoch[SIM_NODES + 1];

/* The threads that are in those jobs. */
static const struct task *repacking, *packing;

static void count(enum object_count what)
{
	objects_run()->sim.changes.objects[what]++;
}

static bool is_mount(void)
{
	return os_self->proc > SIM_NODES;
}

/* ---- calls ---- */

struct watched_call {
	struct object_request rq;
	object_done done;
	void *ctx;
};

static void note_stored(struct known_object *o)
{
	o->is_acknowledged = true;
	if (o->place & PLACE_TIER)
		count(COUNT_TIER_PUTS);
	else if (o->code)
		count(COUNT_CODED);
	else
		count(is_mount() ? COUNT_UPLOADS : COUNT_MOVES);
	if (objects_run()->scenario.is_crossed)
		crossed_note_object(o);
}

static void call_done(void *ctx, int status, struct wire_blob result)
{
	static const char *const verbs[] = { "put", "get", "delete",
					     "list", [OBJECT_REBUILD] = "rebuild" };
	struct watched_call *c = ctx;

	world_log(os_self->w, os_self->proc, "object: %s %s at %#x: %d", verbs[c->rq.verb],
		  c->rq.name.text, c->rq.place, status);
	if (!status && c->rq.verb == OBJECT_PUT)
		note_stored(objects_find(c->rq.name.text));
	else if (!status && c->rq.verb == OBJECT_GET && c->rq.place & PLACE_TIER)
		count(COUNT_TIER_GETS);
	else if (!status && c->rq.verb == OBJECT_REBUILD)
		count(COUNT_REBUILT);
	else if (!status && c->rq.verb == OBJECT_GET)
		count(is_mount() ? COUNT_DIRECT_READS : COUNT_FETCHES);
	c->done(c->ctx, status, result);
	free(c);
}

static void note_deletion(struct run *r, struct wire_blob names)
{
	for (const char *name; (name = object_names_next(&names));) {
		struct known_object *o = objects_find(name);

		world_log(os_self->w, os_self->proc, "object: %s is to be deleted", name);
		if (!o || o->deleted_epoch)
			continue;
		o->deleted_epoch = served_epoch[os_self->node_id];
		count(COUNT_DELETIONS);
	}
	ambush_consider(r, STEP_DELETE);
}

/* The memory of a call that is cancelled goes with the run. */
WRAPS(object_call);
int __wrap_object_call(struct object_client *cl, const struct object_request *rq, object_done done,
		       void *ctx, struct object_call **handle)
{
	const struct config_fs *volume = config_fs_by_id(object_client_config(cl), rq->place);
	struct run *r = objects_run();
	struct watched_call *c;

	/* A shard that is rebuilt keeps its object's name. */
	if (volume && volume->stripe)
		return __real_object_call(cl, rq, done, ctx, handle);
	c = malloc(sizeof(*c));
	assert(c && r);
	*c = (struct watched_call){ *rq, done, ctx };
	if (rq->verb == OBJECT_PUT) {
		objects_add(&r->sim, object_client_config(cl), rq);
		ambush_consider(r, is_mount() ? STEP_UPLOAD : STEP_PUT);
	} else if (rq->verb == OBJECT_DELETE) {
		note_deletion(r, rq->data);
	}
	return __real_object_call(cl, rq, call_done, c, handle);
}

/* ---- stores ---- */

/* A look at a damaged replica would tell the product of the damage. */
static void survey_maps(const struct store *s, uint64_t epoch)
{
	if (objects_run()->scenario.is_crossed)
		return;
	os_self->is_watched = true;
	maps_survey(&objects_run()->sim, os_self->node_id, s, epoch);
	os_self->is_watched = false;
}

WRAPS(spreading_start);
int __wrap_spreading_start(struct volume *v)
{
	const struct world before = *os_self->w;
	int r;

	if (objects_run() && v->fs == SIM_FS) {
		served_epoch[os_self->node_id] = repl_epoch(v->repl);
		survey_maps(v->store, repl_epoch(v->repl));
	}
	r = __real_spreading_start(v);
	/* Seeds without objects draw no name for a writer, so they stay the regression tests that
	 * they are. */
	if (!objects_run() && os_self->w->now == before.now)
		memcpy(os_self->w->rng, before.rng, sizeof(before.rng));
	return r;
}

void watch_recovered(struct store *s)
{
	struct node *n = (struct node *)os_self;

	if (!objects_run() || n->run->scenario.is_crossed || rot_strikes(n))
		return;
	os_self->is_watched = true;
	for (uint32_t i = 1; i < REPLICAS_MAX; i++) {
		const struct config_fs *volume = config_fs_by_id(n->run->config,
								 CONFIG_VOLUME_BASE + i);

		if (n->replicas[i].store == s && volume && shards_must_be_there(volume))
			objects_survey_volume(&n->run->sim, n->p.node_id, volume, s);
	}
	os_self->is_watched = false;
}

static void note_row(struct run *r, const struct batch_item *it)
{
	const uint64_t ino = get_be64((const uint8_t *)it->key + 1);
	struct map_row row;

	if (!it->val || map_row_decode(it, &row) < 0)
		return;
	world_log(os_self->w, os_self->proc,
		  "inode %" PRIu64 " has a row at %" PRIu64 "-%" PRIu64 " of %" PRIx64 "-%" PRIx64,
		  ino, row.off, row.end, row.id.writer, row.id.number);
	if (row.kind == MAP_INLINE)
		count(COUNT_INLINE_ROWS);
	if (r->scenario.is_crossed)
		crossed_note_move(ino, row.off, row.end);
}

/* The sweep does not know an object's size, and records one byte. */
static bool is_swept(const struct batch_item *it)
{
	struct catalog_entry entry;

	return !catalog_decode(it->val, it->vlen, &entry) && entry.object.size == 1;
}

void watch_applied(struct store *s, const struct record *rec)
{
	struct node *n = (struct node *)os_self;
	bool has_rows = false, has_objects = false;
	struct batch_item it;

	if (!objects_run() || !n || s != n->store || n != node_server(n->run))
		return;
	for (size_t at = 0; batch_next(rec->batch, rec->batch_len, &at, &it) > 0;) {
		const char kind = *(const char *)it.key;

		has_rows |= kind == META_MAP_ROW;
		has_objects |= kind == META_PLACE;
		if (kind == META_MAP_ROW)
			note_row(n->run, &it);
		else if (kind == META_CONTENT && packing == os_task)
			count(COUNT_PACKED_HEADS);
		else if (kind == META_MAP_CUT && !it.val)
			count(COUNT_CUTS);
		else if (kind == META_GARBAGE && it.val && is_swept(&it))
			count(COUNT_SWEPT);
	}
	if ((has_rows || has_objects) &&
	    (n->run->scenario.object_ambush || !(rec->pos.lsn % SURVEY_RECORDS)))
		survey_maps(s, rec->pos.epoch);
	if (has_rows && repacking == os_task)
		count(COUNT_REPACKS);
	if (has_rows && packing == os_task)
		count(COUNT_PACKS);
	if (has_rows)
		ambush_consider(n->run, STEP_ROW);
}

WRAPS(packer_step);
void __wrap_packer_step(struct volume *v)
{
	packing = os_task;
	breaks_before_packing(v);
	__real_packer_step(v);
	packing = NULL;
}

WRAPS(erasure_compute);
int __wrap_erasure_compute(uint32_t code, const uint8_t *const known[CODE_WIDTH_MAX],
			   uint8_t *const wanted[CODE_WIDTH_MAX], uint32_t len)
{
	count(COUNT_DECODES);
	return __real_erasure_compute(code, known, wanted, len);
}

WRAPS(repack_step);
void __wrap_repack_step(struct volume *v)
{
	repacking = os_task;
	__real_repack_step(v);
	repacking = NULL;
}

/* Of the primary's jobs, only the write-back calls it. */
WRAPS(map_drop_row);
int __wrap_map_drop_row(struct map_edit *e, uint64_t ino, const struct map_row *row)
{
	world_log(os_self->w, os_self->proc,
		  "inode %" PRIu64 " drops its row at %" PRIu64 "-%" PRIu64, ino, row->off,
		  row->end);
	count(COUNT_WRITE_BACKS);
	if (objects_run()->scenario.is_crossed)
		crossed_note_move(ino, row->off, row->end);
	ambush_consider(objects_run(), STEP_WRITE_BACK);
	return __real_map_drop_row(e, ino, row);
}
