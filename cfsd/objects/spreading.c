/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/spreading.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/random.h>

#include "cfsd/objects/fetch.h"
#include "cfsd/objects/garbage.h"
#include "cfsd/objects/job.h"
#include "cfsd/objects/mover.h"
#include "cfsd/objects/relocation.h"
#include "cfsd/objects/sweep.h"
#include "cfsd/objects/write_back.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/reply.h"
#include "cfsd/volume/room_io.h"
#include "common/log.h"
#include "fs/objects/catalog.h"
#include "fs/objects/client.h"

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
	write_back_release(s);
	garbage_release(s);
	relocation_release(s);
	sweep_release(s);
}

/* A key keeps the next primary from reporting an acknowledged loss again. */
static void report_destroyed_volume(struct volume *v, const struct wire_place_usage *u)
{
	char name[32];
	VIEW_VALUE(val);

	snprintf(name, sizeof(name), "lost_volume_%" PRIu32, u->place);
	if (view_get(store_view(v->store), KEY_SYSTEM(name), &val) != -ENOENT)
		return;
	log_error("fs",
		  "%s: %" PRIu64 " bytes of its files were on a data volume that is destroyed",
		  v->name, u->bytes);
	data_loss_note(v, LOSS_BLOCKS);
	data_loss_tick(v);
	if (!v->data_loss.unsaved)
		commit_txn(v, batch_put_key(&v->txn.meta, KEY_SYSTEM(name), "", 0));
}

/* Also lists the places in TO, unless that is NULL. */
static int read_usage(struct volume *v, struct wire_writer *to)
{
	struct object_service *s = &v->serving->objects;
	VIEW_SCAN(scan, store_view(v->store), KEY_KIND(META_PLACE), VIEW_SAME_KIND);
	const uint64_t now = volume_now_ms(v), lsn = store_position(v->store).lsn;
	struct wire_place_usage u;

	s->usage = (typeof(s->usage)){ .ms = now,
				       .lsn = lsn,
				       .version = v->svc->config->version,
				       .changed_ms = lsn == s->usage.lsn ? s->usage.changed_ms :
									   now };
	while (view_next(&scan)) {
		if (catalog_usage_decode(&scan, &u) < 0)
			continue;
		if (u.bytes && !(u.place & PLACE_TIER) &&
		    config_fs_was_destroyed(v->svc->config, u.place))
			report_destroyed_volume(v, &u);
		s->usage.has_objects |= u.bytes > 0;
		s->usage.has_misplaced |= u.bytes && relocation_is_misplaced(v, u.place);
		s->usage.has_garbage[!!(u.place & PLACE_TIER)] |= u.garbage > 0;
		scan.err = to ? wire_put_place_usage(to, &u) : 0;
	}
	return scan.err;
}

/* A handover waits until no record is made any more. */
static bool may_work(const struct volume *v)
{
	const struct config_fs *fs = v->serves ? job_settings(v) : NULL;

	return fs && !fs->is_data && v->svc->config->level >= CONFIG_SPREAD_LEVEL &&
	       !v->store_broken && move_state(v->move.core) == MOVE_NONE;
}

void spreading_tick(struct volume *v)
{
	const uint64_t now = volume_now_ms(v);
	struct object_service *s;

	request_retry_all(v, WAIT_OBJECTS);
	if (!may_work(v))
		return;
	s = &v->serving->objects;
	if (now >= s->usage.ms + USAGE_MS && (s->usage.lsn != store_position(v->store).lsn ||
					      s->usage.version != v->svc->config->version))
		read_usage(v, NULL);
	mover_tick(v);
	if (s->is_spreading)
		object_client_refresh(v->svc->objects, job_settings(v),
				      v->is_idle && now >= s->usage.changed_ms + ACTIVE_MS ?
					      IDLE_SPACE_MS :
					      ACTIVE_SPACE_MS);
	if (s->has_maps)
		garbage_tick(v);
	sweep_tick(v);
	s->is_due = true;
}

bool spreading_step(struct volume *v)
{
	if (!v->serves || !v->serving->objects.is_due || !may_work(v))
		return false;
	v->serving->objects.is_due = false;
	mover_step(v);
	garbage_step(v);
	if (v->serving->objects.has_maps) {
		write_back_step(v);
		relocation_step(v);
	}
	return true;
}

bool spreading_is_busy(const struct volume *v)
{
	const struct object_service *s = &v->serving->objects;
	const struct queued_chunk *next = s->mover.queue.first;

	return mover_is_busy(s) || (next && !next->written_ms) || garbage_is_busy(s) ||
	       relocation_is_busy(s) || s->write_back.ino || s->write_back.pass.next.len ||
	       (s->usage.has_objects && !s->is_spreading) || s->sweep.place;
}

void spreading_prepare(struct request *r, struct op_env *env)
{
	struct volume *v = r->v;
	const struct config_fs *fs = v->serving->objects.is_spreading ? job_settings(v) : NULL;

	v->serving->view.has_maps = v->serving->objects.has_maps;
	r->fetched.is_for_user = true;
	fetch_attach(v, &r->fetched, &v->serving->view);
	if (fs)
		object_client_capacity(v->svc->objects, fs, &env->spread.total, &env->spread.free);
}

void spreading_warn_unreserved(struct request *r)
{
	const struct msg_fallocate_req *req = r->msg;

	if (job_may_log(r->v, &r->v->serving->objects.unreserved_ms))
		log_warn("fs",
			 "%s: fallocate of %" PRIu64 " bytes for inode %" PRIu64
			 " reserves no disk space, because the file will spread. "
			 "Keep that much free, or use a filesystem with spread=off",
			 r->v->name, req->len, req->ino);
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
		s->mover.wasteful.ended_ms = 0;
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
