/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/job.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/core/pace.h"
#include "cfsd/replica/repair.h"
#include "cfsd/replica/sync.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/errand.h"
#include "cluster/config/config_spread.h"
#include "common/log.h"
#include "fs/inode/inode.h"
#include "fs/objects/catalog.h"
#include "fs/objects/client.h"

enum { STUCK_MS = 10000, LOG_MS = 60000 };

const struct config_fs *job_settings(const struct volume *v)
{
	return config_fs_by_id(v->svc->config, v->fs);
}

void job_wake(struct volume *v)
{
	v->serving->objects.is_due = true;
	volume_wake(v);
}

static void ignore_result(void *ctx, int status)
{
	(void)ctx, (void)status;
}

void job_order(struct volume *v, enum config_cmd type, const void *cmd)
{
	struct wire_writer w = { 0 };

	if (!config_cmd_encode(&w, type, cmd)) {
		const struct wire_blob command = wire_blob_of(&w);

		v->svc->host.order(v->svc->host.ctx, &command, ignore_result, NULL);
	}
	wire_writer_release(&w);
}

/* ---- calls ---- */

static void call_done(void *ctx, int status, struct wire_blob result)
{
	struct job_call *c = ctx;

	c->status = result.len ? wire_put_bytes(&c->result, result.p, result.len) : status;
	if (c->puts_on_node && status < 0 && status != -ENOSPC)
		sweep_expect_late_put(&c->v->serving->objects.sweep, volume_now_ms(c->v));
	job_wake(c->v);
}

void job_call_start(struct volume *v, struct job_call *c, const struct object_request *rq)
{
	job_call_release(c);
	c->v = v;
	c->puts_on_node = rq->verb == OBJECT_PUT && !(rq->place & PLACE_TIER);
	c->status = object_call(v->svc->objects, rq, call_done, c, &c->call);
}

void job_put(struct volume *v, struct job_call *c, const struct wire_object *o, const void *bytes)
{
	const struct object_request rq = { .verb = OBJECT_PUT,
					   .place = o->place,
					   .name = object_name(v->fs, o),
					   .data = { bytes, o->size } };

	job_call_start(v, c, &rq);
}

void job_call_release(struct job_call *c)
{
	object_call_cancel(&c->call);
	wire_writer_release(&c->result);
	*c = (struct job_call){ 0 };
}

/* ---- warming ---- */

/* The serving may end while the worker reads. */
struct warming {
	struct volume *v;
	uint64_t generation;
	bool *is_running;
	size_t nr_parts;
	struct wire_object_part parts[];
};

static int warm(struct store *store, void *ctx)
{
	const struct warming *w = ctx;
	struct data *d = store_data(store);

	for (const struct wire_object_part *p = w->parts; p < w->parts + w->nr_parts; p++) {
		_cleanup_free_ void *buf = malloc(p->len);

		if (buf)
			d->ops->read(d, p->ino, buf, p->len, p->off);
	}
	return 0;
}

static void warmed(void *ctx, int status)
{
	struct warming *w = ctx;

	(void)status;
	if (w->generation == w->v->generation) {
		*w->is_running = false;
		job_wake(w->v);
	}
	free(w);
}

void job_warm(struct volume *v, const struct packing *p, bool *is_running)
{
	struct warming *w = malloc(sizeof(*w) + p->nr_parts * sizeof(*p->parts));

	if (!w)
		return;
	*w = (struct warming){ v, v->generation, is_running, p->nr_parts };
	memcpy(w->parts, p->parts, p->nr_parts * sizeof(*p->parts));
	*is_running = !errand_work(v, warm, warmed, w);
	if (!*is_running)
		free(w);
}

/* ---- the rate, and errors ---- */

uint64_t job_quiet_ms(uint64_t seconds)
{
	return seconds * 1000;
}

bool job_is_allowed(const struct volume *v)
{
	return v->serving->objects.due_us / 1000 <= volume_now_ms(v);
}

void job_count(struct volume *v, uint64_t bytes)
{
	struct object_service *s = &v->serving->objects;

	s->due_us = pace_next_us(s->due_us, volume_now_ms(v), bytes,
				 config_fs_rate(v->svc->config, job_settings(v)) ?:
										   PACE_DEFAULT_RATE);
}

int job_no_volume_error(const struct volume *v)
{
	return object_client_is_full(v->svc->objects, job_settings(v)) ? -ENOSPC : -EHOSTUNREACH;
}

bool job_is_stuck(const struct object_service *s)
{
	return s->error && s->last_failed_ms >= s->first_failed_ms + STUCK_MS;
}

bool job_may_log(const struct volume *v, uint64_t *logged_ms)
{
	if (*logged_ms && volume_now_ms(v) < *logged_ms + LOG_MS)
		return false;
	*logged_ms = volume_now_ms(v);
	return true;
}

void job_report(struct volume *v, const char *what, int status)
{
	struct object_service *s = &v->serving->objects;

	if (status == -EREMCHG)
		return;
	s->failed_job = what;
	s->last_failed_ms = volume_now_ms(v);
	if (!s->error)
		s->first_failed_ms = s->last_failed_ms;
	s->error = -status;
	if (!job_is_stuck(s) || !job_may_log(v, &s->logged_ms))
		return;
	log_warn("fs", "%s: cannot %s: %s. The data stays where it is; see 'cfs status'", v->name,
		 what, strerror(-status));
}

/* ---- records ---- */

static void synced(struct volume *v, int status)
{
	struct object_service *s = &v->serving->objects;

	if (status < 0)
		s->sync_at_ms = volume_now_ms(v) + JOB_RETRY_MS;
	else
		s->durable_lsn = s->syncing_lsn;
	s->syncing_lsn = 0;
	s->is_due = true;
}

bool job_is_durable(struct volume *v, uint64_t lsn)
{
	struct object_service *s = &v->serving->objects;

	if (lsn > s->durable_lsn && !s->syncing_lsn && volume_now_ms(v) >= s->sync_at_ms &&
	    !sync_start_own(v, INODE_ROOT, synced))
		s->syncing_lsn = store_position(v->store).lsn;
	return lsn <= s->durable_lsn;
}

bool job_may_replace_blocks(const struct volume *v)
{
	const struct snapshot_service *snapshots = &v->serving->snapshots;

	return snapshots->is_recovered && !saver_has_pending(&snapshots->saver) &&
	       !snapshots->has_failed_sync;
}

int job_stamp(struct volume *v, uint64_t ino)
{
	struct inode in;
	int r = inode_load_stored(store_view(v->store), ino, &in);

	if (r < 0)
		return r;
	in.stamp = commit_env(v).pos;
	inode_save(&v->txn, &in);
	return 0;
}

int job_commit_txn(struct volume *v, int built)
{
	return commit_unchanged(v, built >= 0 && repair_holds_back_job(v) ? -EIO : built);
}

int job_commit(struct volume *v, struct map_edit *e, int built)
{
	return job_commit_txn(v, built < 0 ? built : map_edit_finish(e, &v->txn.meta));
}

void job_discard(struct volume *v, const struct wire_object *o)
{
	MAP_EDIT(e, store_view(v->store));

	job_commit(v, &e, catalog_add_garbage(&e.keys, o));
}

/* ---- passes ---- */

bool key_pass_begin(struct volume *v, struct key_pass *pass, uint8_t kind, uint64_t pause_ms)
{
	if (!pass->next.len && (!pass->ended_ms || volume_now_ms(v) >= pass->ended_ms + pause_ms))
		pass->next = *KEY_KIND(kind);
	return pass->next.len;
}

void key_pass_end(struct volume *v, struct key_pass *pass)
{
	pass->next.len = 0;
	pass->ended_ms = volume_now_ms(v);
}

bool key_pass_next(struct volume *v, struct key_pass *pass, struct view_scan *s)
{
	if (!view_next(s)) {
		key_pass_end(v, pass);
		return false;
	}
	pass->next = meta_key_copy(s->at.key, s->at.klen);
	meta_key_behind(&pass->next);
	return true;
}
