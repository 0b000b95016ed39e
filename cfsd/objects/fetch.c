/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/fetch.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/objects/job.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/data_loss.h"
#include "common/array.h"
#include "common/log.h"
#include "fs/objects/cache.h"
#include "fs/objects/catalog.h"
#include "fs/objects/missing.h"

enum {
	REQUEST_WAIT_MS = 1000,
	USED_MAX = 4096,
	LOSS_MS = 10000,
	AHEAD_ROWS = 4,
	AHEAD_FROM_BYTES = 64 << 10, /* smaller reads are taken for random ones */
};

static const struct config *config_of(void *svc)
{
	return ((struct file_service *)svc)->config;
}

static void arrived(void *svc)
{
	for (struct volume *v = ((struct file_service *)svc)->volumes; v; v = v->next) {
		if (!v->serves || !v->serving->objects.has_maps || v->is_idle)
			continue;
		request_retry_all(v, WAIT_OBJECTS);
		job_wake(v);
	}
}

int fetch_start(struct file_service *svc)
{
	const struct object_client_conf conf = {
		svc->conf.rpc,	 svc->conf.self, svc->conf.port_offset,
		svc->conf.tiers, config_of,	 svc
	};
	int r = object_client_new(&conf, &svc->objects);

	return r < 0 ? r :
		       object_cache_new(svc->conf.loop, svc->objects, arrived, svc,
					&svc->object_cache);
}

void fetch_stop(struct file_service *svc)
{
	object_cache_free(svc->object_cache);
	object_client_free(svc->objects);
}

/* ---- use and loss ---- */

static void note_used(struct volume *v, const struct wire_object *o)
{
	struct relocation *s = &v->serving->objects.relocation;
	const struct config_fs *fs = job_settings(v);

	if (fs && fs->tier && s->nr_used < USED_MAX &&
	    (!s->nr_used || !object_is_same(&s->used[s->nr_used - 1], o)))
		(void)ARRAY_ADD(s->used, s->nr_used, *o);
}

void fetch_note_told(struct volume *v, struct wire_blob parts)
{
	struct wire_object_part part;

	while (object_parts_next(&parts, &part) > 0)
		note_used(v, &part.object);
}

/* A read cannot make a record, so the next tick does. A destroyed place is counted as a whole. */
static void note_missing(struct volume *v, const struct wire_object *o)
{
	struct object_service *s = &v->serving->objects;

	if (data_place_is_destroyed(v->svc->config, o->place))
		return;
	s->newly_missing = s->newly_missing ?: calloc(1, sizeof(*s->newly_missing));
	if (s->newly_missing)
		missing_add(s->newly_missing, o);
}

void fetch_store_missing(struct volume *v)
{
	_cleanup_free_ struct missing_objects *found = TAKE_PTR(v->serving->objects.newly_missing);
	struct missing_objects all;
	size_t nr_known;

	if (!found || missing_load(store_view(v->store), &all) < 0)
		return;
	nr_known = all.nr;
	/* Unlisted bytes may include these objects already. */
	for (size_t i = 0; i < found->nr && all.nr < MISSING_LISTED_MAX; i++)
		missing_add(&all, &found->listed[i]);
	if (all.nr == nr_known)
		return;
	commit_txn(v, missing_put(&all, &v->txn.meta));
	repacker_note_missing(&v->serving->objects.repack, &all);
}

/* An acknowledged loss must not come back with each read. */
static bool was_reported(const struct volume *v, const struct wire_object *o)
{
	struct missing_objects known;

	return data_place_is_destroyed(v->svc->config, o->place) ||
	       (!missing_load(store_view(v->store), &known) &&
		(known.unlisted_bytes || missing_has(&known, o)));
}

/* A background job may ask for a copy that was deleted after the job had begun. */
static bool is_still_needed(const struct volume *v, const struct wire_object *o)
{
	struct catalog_entry entry;
	const int r = catalog_load(store_view(v->store), o, &entry);

	return r ? r != -ENOENT : entry.object.copy == o->copy;
}

/* A data volume reports its own damage, and may yet repair it. A newer primary may have deleted O.
 */
bool fetch_check_loss(struct volume *v, const struct wire_object *o, int status)
{
	struct object_service *s = &v->serving->objects;

	if (status != -ENOENT && status != -ENXIO &&
	    (status != -EIO || !data_place_damage_is_final(o->place)))
		return false;
	if (!volume_may_answer(v) || !is_still_needed(v, o))
		return true;
	note_missing(v, o);
	if (s->lost_ms && volume_now_ms(v) < s->lost_ms + LOSS_MS)
		return true;
	s->lost_ms = volume_now_ms(v);
	log_error("fs",
		  "%s: object %s is %s in %s %u, so a file gives EIO. Restore the files that "
		  "'cfs fs lost-files' names",
		  v->name, object_name(v->fs, o).text, status == -EIO ? "damaged" : "missing",
		  data_place_noun(o->place), data_place_number(o->place));
	if (!data_loss_is_open(v) && !was_reported(v, o))
		data_loss_note(v, LOSS_BLOCKS);
	return true;
}

/* ---- parts ---- */

/* f->parts has each part's struct, and then its bytes. */
static bool find_part(const struct fetched_parts *f, const struct wire_object_part *part, void *buf)
{
	struct wire_object_part had;

	for (size_t at = 0; !f->parts.err && at < f->parts.len; at += sizeof(had) + had.len) {
		memcpy(&had, f->parts.buf + at, sizeof(had));
		if (object_is_same(&had.object, &part->object) &&
		    had.object_off == part->object_off && had.len == part->len) {
			memcpy(buf, f->parts.buf + at + sizeof(had), had.len);
			return true;
		}
	}
	return false;
}

/* A tier answers slowly. */
static void read_ahead(struct volume *v, const struct wire_object_part *after)
{
	const struct fs_view *view = store_view(v->store);
	struct wire_object_part part;
	MAP_ROWS(rows);

	map_list(view, after->ino, after->off + after->len, UINT64_MAX, AHEAD_ROWS, &rows);
	for (size_t i = 0; i < rows.nr; i++)
		if (rows.v[i].kind == MAP_OBJECT &&
		    !map_locate(view, after->ino, &rows.v[i], &part) &&
		    part.object.place & PLACE_TIER)
			object_cache_read_ahead(v->svc->object_cache, v->fs, &part);
}

static int fetch_part(void *fetcher, const struct wire_object_part *part, void *buf)
{
	/* Replicas with different damage repair each other in this time. */
	enum { REPAIR_MS = 500 };
	struct fetched_parts *f = fetcher;
	struct volume *v = f->v;
	int r;

	if (find_part(f, part, buf))
		return 0;
	r = object_cache_read(v->svc->object_cache, v->fs, part, buf);
	if (fetch_check_loss(v, &part->object, r) || (r == -EIO && !fetch_is_within(f, REPAIR_MS)))
		return -EIO;
	if (r < 0)
		return -EREMOTE;
	if (f->is_for_user)
		note_used(v, &part->object);
	if (f->is_for_user && part->object.place & PLACE_TIER && part->len >= AHEAD_FROM_BYTES)
		read_ahead(v, part);
	wire_put_bytes(&f->parts, part, sizeof(*part));
	wire_put_bytes(&f->parts, buf, part->len);
	return 0;
}

void fetch_attach(struct volume *v, struct fetched_parts *f, struct fs_view *view)
{
	f->v = v;
	view->fetch = fetch_part;
	view->fetcher = f;
}

void fetch_release(struct fetched_parts *f)
{
	wire_writer_release(&f->parts);
	*f = (struct fetched_parts){ 0 };
}

bool fetch_is_within(struct fetched_parts *f, uint64_t ms)
{
	if (!f->since_ms)
		f->since_ms = volume_now_ms(f->v);
	return volume_now_ms(f->v) < f->since_ms + ms;
}

bool fetch_may_wait(struct request *r)
{
	return rpc_req_conn(r->rq) &&
	       (!r->session || fetch_is_within(&r->fetched, REQUEST_WAIT_MS));
}
