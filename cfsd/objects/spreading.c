/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/spreading.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/random.h>

#include "cfsd/objects/fetch.h"
#include "cfsd/objects/garbage.h"
#include "cfsd/objects/job.h"
#include "cfsd/objects/mover.h"
#include "cfsd/objects/packer.h"
#include "cfsd/objects/relocation.h"
#include "cfsd/objects/repack.h"
#include "cfsd/objects/reservations.h"
#include "cfsd/objects/shard_fill.h"
#include "cfsd/objects/sweep.h"
#include "cfsd/objects/write_back.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/reply.h"
#include "cfsd/volume/room_io.h"
#include "common/log.h"
#include "fs/objects/catalog.h"
#include "fs/objects/client.h"
#include "fs/objects/missing.h"

enum {
	USAGE_MS = 200,
	ACTIVE_MS =
		5000, /* So long after a record, the space of the data volumes may still change. */
	ACTIVE_SPACE_MS = 1000,
	IDLE_SPACE_MS = 10000,
};

int spreading_start(struct volume *v)
{
	struct object_service *s = &v->serving->objects;
	uint64_t serial = 0;

	reservations_start(v);
	/* In doubt, each change looks for a map. */
	s->has_maps = map_last_serial(store_view(v->store), &serial) < 0 || serial;
	if (getrandom(&s->writer, sizeof(s->writer), 0) < 0)
		return -errno;
	/* The numbers of delegations are odd. */
	s->writer &= ~(uint64_t)1;
	return 0;
}

void spreading_forget(struct volume *v)
{
	struct object_service *s = &v->serving->objects;

	mover_release(s);
	packer_release(s);
	write_back_release(s);
	garbage_release(s);
	relocation_release(s);
	repack_release(s);
	sweep_release(s);
	shard_fill_release(s);
	free(s->newly_missing);
	data_account_release(&s->usage.account);
}

/* A key keeps the next primary from reporting an acknowledged loss again. */
static void report_destroyed_place(struct volume *v, const struct data_place *p)
{
	char name[32];
	VIEW_VALUE(val);

	snprintf(name, sizeof(name), "lost_volume_%" PRIu32, p->id);
	if (view_get(store_view(v->store), KEY_SYSTEM(name), &val) != -ENOENT)
		return;
	log_error("fs", "%s: %" PRIu64 " bytes of its files were %s that is destroyed", v->name,
		  p->sum.bytes, p->id & PLACE_TIER ? "in a tier" : "on a data volume");
	data_loss_note(v, LOSS_BLOCKS);
	data_loss_tick(v);
	if (!v->data_loss.unsaved)
		commit_txn(v, batch_put_key(&v->txn.meta, KEY_SYSTEM(name), "", 0));
}

static int list_usages(const struct fs_view *view, struct wire_writer *to)
{
	VIEW_SCAN(scan, view, KEY_KIND(META_PLACE), VIEW_SAME_KIND);
	struct missing_objects missing;
	struct wire_place_usage u;
	int r;

	while (view_next(&scan))
		if (!catalog_usage_decode(&scan, &u))
			scan.err = wire_put_place_usage(to, &u);
	if (scan.err)
		return scan.err;
	r = missing_load(view, &missing);
	u = (struct wire_place_usage){ PLACE_MISSING, missing_bytes(&missing) };
	return r < 0 || !u.bytes ? r : wire_put_place_usage(to, &u);
}

/* The space that objects will take when they get their new form, in bytes of new objects. */
static uint64_t expected_growth(const struct config *c, const struct config_fs *fs,
				const struct data_account *a)
{
	const double cost = space_cost(c, fs);
	const bool code_takes_more = cost > space_cost_of_replicas(c, fs);
	double growth = 0;

	for (const struct data_place *p = a->places; p < a->places + a->nr_places; p++) {
		const uint64_t moving = code_takes_more && p->kind == DATA_ON_VOLUME ?
						p->sum.bytes :
						p->sum.leaving;

		if (moving && !(p->kind == DATA_IN_TIER && fs->tier))
			growth += (double)moving * MAX(0, 1 - space_cost_at(c, p->id) / cost);
	}
	return (uint64_t)growth;
}

/* Brings the account up to date. USAGES is empty, and gets the list that it was made from. */
static int read_usage(struct volume *v, struct wire_writer *usages)
{
	struct object_service *s = &v->serving->objects;
	struct data_account *a = &s->usage.account;
	const uint64_t now = volume_now_ms(v), lsn = store_position(v->store).lsn;
	const int listed = list_usages(store_view(v->store), usages);
	int r;

	if (lsn != s->usage.lsn)
		s->usage.changed_ms = now;
	if (a->volumes.garbage)
		s->usage.garbage_ms = now;
	s->usage.ms = now;
	s->usage.lsn = lsn;
	s->usage.version = v->svc->config->version;
	r = data_account_fill(a, v->svc->config, job_settings(v), wire_blob_of(usages));
	s->usage.growth = expected_growth(v->svc->config, job_settings(v), a);
	for (size_t i = 0; i < a->nr_places; i++)
		if (a->places[i].kind == DATA_DESTROYED && a->places[i].sum.bytes)
			report_destroyed_place(v, &a->places[i]);
	return listed ?: r;
}

/* A handover waits until no record is made any more. */
static bool may_work(const struct volume *v)
{
	const struct config_fs *fs = v->serves ? job_settings(v) : NULL;

	return fs && (!fs->is_data || fs->stripe) && v->svc->config->level >= CONFIG_SPREAD_LEVEL &&
	       !v->store_broken && move_state(v->move.core) == MOVE_NONE;
}

void spreading_tick(struct volume *v)
{
	const uint64_t now = volume_now_ms(v);
	struct object_service *s;

	request_retry_all(v, WAIT_OBJECTS);
	if (!v->serves)
		shard_fill_replace_if_gone(v);
	if (!may_work(v))
		return;
	s = &v->serving->objects;
	s->is_due = true;
	if (job_settings(v)->stripe)
		return;
	fetch_store_missing(v);
	if (now >= s->usage.ms + USAGE_MS && (s->usage.lsn != store_position(v->store).lsn ||
					      s->usage.version != v->svc->config->version)) {
		struct wire_writer usages = { 0 };

		read_usage(v, &usages);
		wire_writer_release(&usages);
	}
	mover_tick(v);
	reservations_tick(v);
	if (s->is_spreading)
		object_client_refresh(v->svc->objects, job_settings(v),
				      v->is_idle && now >= s->usage.changed_ms + ACTIVE_MS ?
					      IDLE_SPACE_MS :
					      ACTIVE_SPACE_MS);
	if (s->has_maps)
		garbage_tick(v);
	repack_tick(v);
	sweep_tick(v);
}

bool spreading_step(struct volume *v)
{
	if (!v->serves || !v->serving->objects.is_due || !may_work(v))
		return false;
	v->serving->objects.is_due = false;
	if (job_settings(v)->stripe) {
		shard_fill_step(v);
		return true;
	}
	mover_step(v);
	packer_step(v);
	garbage_step(v);
	if (v->serving->objects.has_maps) {
		write_back_step(v);
		relocation_step(v);
		repack_step(v);
	}
	return true;
}

bool spreading_is_busy(const struct volume *v)
{
	const struct object_service *s = &v->serving->objects;
	const struct queued_chunk *next = s->mover.queue.first;

	return mover_is_busy(s) || (next && !next->written_ms) || garbage_is_busy(v) ||
	       relocation_is_busy(s) || repacker_is_busy(&s->repack) || s->write_back.ino ||
	       s->write_back.pass.next.len || data_account_leaving(&s->usage.account) ||
	       s->sweep.place || packer_is_busy(v) || shard_fill_is_busy(v);
}

static void add_space(struct volume *v, bool tells_space, struct op_env *env)
{
	const struct config_fs *fs = v->serving->objects.is_spreading ? job_settings(v) : NULL;

	if (!fs)
		return;
	/* Other filesystems may fill the disks while this one is idle. */
	if (tells_space)
		object_client_refresh(v->svc->objects, fs, ACTIVE_SPACE_MS);
	object_client_coded_capacity(v->svc->objects, fs, &env->spread.total, &env->spread.free);
	env->spread.free -= MIN(env->spread.free, v->serving->objects.usage.growth);
	/* Some of its data may lie on disks that do not answer, or have fewer replicas so far. */
	if (env->spread.total)
		env->spread.total =
			MAX(env->spread.total,
			    env->spread.free + v->serving->objects.usage.account.volumes.bytes);
}

void spreading_prepare(struct request *r, struct op_env *env)
{
	struct volume *v = r->v;

	v->serving->view.has_maps = v->serving->objects.has_maps;
	r->fetched.is_for_user = true;
	fetch_attach(v, &r->fetched, &v->serving->view);
	add_space(v, r->needs.tells_space, env);
}

json_t *spreading_space_json(struct volume *v)
{
	struct op_env env = commit_env(v);
	struct msg_statfs_rep st = { 0 };

	add_space(v, true, &env);
	if (repl_config(v->repl)->is_data ||
	    op_execute(&env, MSG_statfs, &(struct msg_statfs_req){ .ino = 0 }, &st, NULL) < 0)
		return NULL;
	return json_pack("{sI sI}", "used", (json_int_t)(st.blocks - st.bfree) * st.bsize,
			 "available", (json_int_t)st.bavail * st.bsize);
}

void spreading_stat(struct request *r)
{
	const struct msg_spread_stat_req *req = r->msg;
	struct msg_spread_stat_rep *rep = r->rep;
	struct volume *v = r->v;
	const struct config_fs *fs = job_settings(v);
	struct object_service *s = &v->serving->objects;
	int status = fs ? read_usage(v, &r->scratch) : -EREMCHG;

	if (req->sweep) {
		s->sweep.due_ms = volume_now_ms(v);
		s->repack.catalog.ended_ms = 0;
	}
	*rep = (struct msg_spread_stat_rep){
		.version = v->svc->config->version,
		.places = wire_blob_of(&r->scratch),
		.waiting = s->mover.queue.by_chunk.nr * object_sizes()->chunk,
		.is_busy = req->sweep || spreading_is_busy(v) ||
			   (fs && s->is_spreading != (fs->spread == SPREAD_ON)),
	};
	/* An error is over when nothing is left to do. */
	if (rep->is_busy || rep->waiting || volume_now_ms(v) < s->last_failed_ms + ACTIVE_MS)
		rep->error = (uint32_t)s->error;
	rep->stuck = rep->error && job_is_stuck(s) ? s->failed_job : "";
	reply_when_committed(r, status);
}

void spreading_serve_space(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq,
			   const void *msg)
{
	struct msg_object_space_rep rep = { .disk = room_io_disk_of(v, v->svc->conf.self) };

	(void)conn, (void)msg;
	rpc_reply(rq, store_space(v->store, &rep.total, &rep.free), &rep);
}
