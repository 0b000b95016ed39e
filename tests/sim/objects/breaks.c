/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of objects (docs/design/spreading.md). */
#include "cfsd/disks/disk_choice.h"
#include "cfsd/disks/replica_copy.h"
#include "cfsd/objects/shard_fill.h"
#include "cluster/config/config_apply.h"
#include "fs/objects/stripe_call.h"
#include "fs/snapshot/capture.h"
#include "tests/sim/os/breaks.h"

#include "cfsd/objects/job.h"
#include "cfsd/objects/sweep.h"
#include "cfsd/objects/write_back.h"
#include "cfsd/replica/sync.h"
#include "cfsd/volume/reply.h"
#include "fs/ops/own.h"
#include "fuse/objects/upload.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/wraps.h"

/* The threads that are in those jobs with a broken rule. */
static const struct task *writing_back, *sweeping;

/* ---- syncs ---- */

WRAPS(sync_start);
void __wrap_sync_start(struct request *r)
{
	if (r->kind->type == MSG_object_put && breaks_on(OBJECT_UNSYNCED))
		reply_when_committed(r, 0);
	else
		__real_sync_start(r);
}

WRAPS(job_is_durable);
bool __wrap_job_is_durable(struct volume *v, uint64_t lsn)
{
	return breaks_on(DELETED_EARLY) || __real_job_is_durable(v, lsn);
}

WRAPS(write_back_step);
void __wrap_write_back_step(struct volume *v)
{
	writing_back = breaks_on(ROW_DROPPED_EARLY) ? os_task : NULL;
	__real_write_back_step(v);
	writing_back = NULL;
}

bool breaks_skip_write_back_sync(void)
{
	return writing_back == os_task;
}

WRAPS(map_set);
int __wrap_map_set(struct map_edit *e, uint64_t ino, struct map_row row, const void *bytes)
{
	if (row.kind == MAP_INLINE && breaks_on(WRITE_CUTS_ROW))
		return map_cut(e, ino, row.off, row.end);
	return __real_map_set(e, ino, row, bytes);
}

/* ---- writers ---- */

WRAPS(sweep_tick);
void __wrap_sweep_tick(struct volume *v)
{
	sweeping = breaks_on(WRITER_SWEPT) ? os_task : NULL;
	__real_sweep_tick(v);
	sweeping = NULL;
}

WRAPS(tenure_alive);
struct tenure *__wrap_tenure_alive(const struct tenures *ts, uint64_t id)
{
	return sweeping && sweeping == os_task ? NULL : __real_tenure_alive(ts, id);
}

/* A mount names all its objects after its first delegation, */
WRAPS(upload_begin);
struct upload *__wrap_upload_begin(struct fstree *t, struct msg_ship_req *msg,
				   void (*done)(void *ctx), void *ctx)
{
	static uint64_t first_tenures[WORLD_PROCS_MAX];
	uint64_t *first = &first_tenures[os_self->proc];
	const uint64_t tenure = msg->tenure;
	struct upload *u;

	*first = *first ?: tenure;
	if (breaks_on(ENDED_WRITER_NAMED))
		msg->tenure = *first;
	u = __real_upload_begin(t, msg, done, ctx);
	msg->tenure = tenure;
	return u;
}

/* and the primary takes them. */
WRAPS(own_ship);
int __wrap_own_ship(struct op_env *env, const struct msg_ship_req *req, struct txn *txn)
{
	struct msg_ship_req rest = *req;

	if (!req->parts.len || !breaks_on(ENDED_WRITER_NAMED))
		return __real_own_ship(env, req, txn);
	rest.parts.len = 0;
	return __real_own_ship(env, &rest, txn) ?:
		       wire_put_bytes(&txn->parts, req->parts.p, req->parts.len);
}

/* ---- moves ---- */

WRAPS(object_service_note_change);
void __wrap_object_service_note_change(struct object_service *s, const struct txn *txn,
				       uint64_t now_ms)
{
	__real_object_service_note_change(s, txn, now_ms);
	for (size_t i = 0; i < MOVER_JOBS && breaks_on(CHANGED_RANGE_MOVED); i++)
		s->mover.jobs[i].is_changed = false;
}

WRAPS(job_stamp);
int __wrap_job_stamp(struct volume *v, uint64_t ino)
{
	struct inode in;

	return breaks_on(MOVE_UNSTAMPED) ? inode_load_stored(store_view(v->store), ino, &in) :
					   __real_job_stamp(v, ino);
}

/* ---- packing ---- */

void breaks_before_packing(struct volume *v)
{
	struct pack_job *jobs = v->serving->objects.packer.jobs;
	struct inode in;

	for (struct pack_job *job = jobs; breaks_on(CHANGED_FILE_PACKED) && job < jobs + PACK_JOBS;
	     job++) {
		for (struct packed_file *f = job->files; f < job->files + job->nr_files; f++) {
			if (!f->is_read || inode_load_stored(store_view(v->store), f->ino, &in) < 0)
				continue;
			f->change = in.change;
			f->stamp = in.stamp;
		}
	}
}

WRAPS(capture_head);
int __wrap_capture_head(const struct snapshots *all, uint64_t ino, struct batch *versions)
{
	return breaks_on(HEAD_NOT_KEPT) ? 0 : __real_capture_head(all, ino, versions);
}

WRAPS(packing_leaves_nothing);
bool __wrap_packing_leaves_nothing(const struct fs_view *view, const struct inode *in)
{
	return breaks_on(BACKING_FILE_DROPPED) || __real_packing_leaves_nothing(view, in);
}

/* ---- coding ---- */

static struct stripe_client_ops real_ops;

static int call_slot(struct object_client *cl, const struct object_request *rq, object_done done,
		     void *ctx, struct object_call **handle)
{
	const struct config_fs *volume = config_fs_by_id(object_client_config(cl), rq->place);
	struct object_request sent = *rq;

	if (rq->verb == OBJECT_GET && volume &&
	    config_shard_is_former(object_client_config(cl), volume))
		objects_run()->sim.changes.objects[COUNT_TWIN_READS]++;
	if (rq->verb == OBJECT_PUT && volume && volume->slot == CODE_K(SIM_CODE) &&
	    breaks_on(PARITY_NOT_STORED))
		sent = (struct object_request){ .verb = OBJECT_DELETE, .place = rq->place };
	return real_ops.call(cl, &sent, done, ctx, handle);
}

WRAPS(stripe_call_start);
int __wrap_stripe_call_start(struct object_client *cl, const struct stripe_client_ops *ops,
			     const struct object_request *rq, transfer_done done, void *ctx,
			     struct stripe_call **handle)
{
	static struct stripe_client_ops broken;

	broken = real_ops = *ops;
	broken.call = call_slot;
	return __real_stripe_call_start(cl, &broken, rq, done, ctx, handle);
}

WRAPS(shard_fill_step);
void __wrap_shard_fill_step(struct volume *v)
{
	struct shard_fill *f = &v->serving->objects.fill;

	if (breaks_on(SLOT_WHOLE_UNFILLED) && f->is_listing && !f->list.call)
		f->list.result.len = 0;
	shards_watch(v);
	__real_shard_fill_step(v);
}

WRAPS(apply_shard_make);
int __wrap_apply_shard_make(struct config *c, const struct cmd_shard_make *cmd)
{
	const int r = __real_apply_shard_make(c, cmd);

	if (r > 0 && cmd->former && breaks_on(FORMER_DROPPED))
		apply_remove_fs(c, cmd->former);
	return r;
}

WRAPS(apply_doubt_shards);
void __wrap_apply_doubt_shards(struct config *c, uint32_t node)
{
	if (!breaks_on(OLD_SHARDS_TRUSTED))
		__real_apply_doubt_shards(c, node);
}

WRAPS(shard_fill_is_unchecked);
bool __wrap_shard_fill_is_unchecked(const struct volume *v)
{
	return !breaks_on(OLD_SHARDS_TRUSTED) && __real_shard_fill_is_unchecked(v);
}

/* ---- classes ---- */

WRAPS(disk_choice_narrow);
bool __wrap_disk_choice_narrow(struct disk_space space[DISKS_MAX], enum disk_class wanted,
			       uint64_t bytes)
{
	return __real_disk_choice_narrow(space, breaks_on(CLASS_IGNORED) ? CLASS_ANY : wanted,
					 bytes);
}

WRAPS(replica_copy_changes);
int __wrap_replica_copy_changes(struct replica_copy *c, bool is_closed)
{
	objects_run()->sim.changes.objects[COUNT_DISK_MOVES] += is_closed;
	return __real_replica_copy_changes(c, is_closed && !breaks_on(MOVED_WITHOUT_LOG));
}
