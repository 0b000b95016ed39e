/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each action returns 0, an error, or -EINPROGRESS if its request waits and is run again. */
#include "cfsd/snapshot/control.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cfsd/clients/tenure_io.h"
#include "cfsd/replica/sync.h"
#include "cfsd/snapshot/creation.h"
#include "cfsd/snapshot/full_disk.h"
#include "cfsd/snapshot/table_io.h"
#include "cfsd/volume/reply.h"
#include "common/nsec.h"
#include "fs/snapshot/schedule.h"
#include "wire/snapshot.h"

struct action {
	struct request *r;
	struct volume *v;
	const struct msg_snapshot_control_req *m;
	struct snapshot_service *state;
	struct snapshot_table table; /* a copy */
	struct snapshot *named; /* in that copy, if it is ready */
};

static int wait_in(struct action *a, enum request_wait queue)
{
	request_wait(a->r, queue);
	return -EINPROGRESS;
}

static bool is_restorer(const struct action *a)
{
	return a->state->restorer && a->state->restorer == rpc_req_conn(a->r->rq);
}

static int list(struct action *a)
{
	struct msg_snapshot_control_rep *rep = a->r->rep;

	rep->flags = snapshot_is_freeing(a->v) ? SNAPSHOT_IS_FREEING : 0;
	if (a->m->keep.n == 2 && !snapshot_may_free_disk(a->v, a->m->keep.v[0], a->m->keep.v[1]))
		rep->flags |= SNAPSHOT_IS_ELSEWHERE;
	return 0;
}

static bool is_for_checkpoint(const struct msg_snapshot_control_req *m)
{
	return m->action == SNAPSHOT_CREATE && m->flags & SNAPSHOT_TEMPORARY &&
	       m->flags & SNAPSHOT_FOR_CHECKPOINT;
}

static bool has_room_for_checkpoint(const struct snapshot_table *t)
{
	enum { TEMPORARY_MAX = 32, SPARE_SLOTS = 3 };
	size_t nr_temporary = 0;

	for (size_t i = 0; i < t->nr; i++)
		nr_temporary += !!(t->all[i].flags & SNAPSHOT_TEMPORARY);
	return nr_temporary < TEMPORARY_MAX && t->nr + SPARE_SLOTS < SNAPSHOTS_MAX;
}

static int create(struct action *a)
{
	struct snapshot_creation *c = &a->state->creation;
	struct snapshot wanted = { .flags = a->m->flags & (SNAPSHOT_HELD | SNAPSHOT_TEMPORARY),
				   .guid = a->m->guid,
				   .time_s = a->m->time_s ?: nsec_now() / NSEC_PER_SEC };
	int r;

	if (a->named && a->named->guid == wanted.guid)
		return 0;
	if (is_for_checkpoint(a->m) && c->phase == CREATION_SYNCING &&
	    c->wanted.guid == wanted.guid)
		return 0;
	if (is_for_checkpoint(a->m) && c->phase == CREATION_NONE &&
	    !has_room_for_checkpoint(&a->table))
		return -EMLINK;
	if (!snapshot_name_is_valid(a->m->name))
		return -EINVAL;
	if (a->table.mode == SNAPSHOT_RESTORING && !(wanted.flags & SNAPSHOT_TEMPORARY) &&
	    !is_restorer(a))
		return -EBUSY;
	if (c->phase == CREATION_NONE && c->status < 0 && c->wanted.guid == wanted.guid) {
		r = c->status;
		c->status = 0;
		return r;
	}
	snprintf(wanted.name, sizeof(wanted.name), "%s", a->m->name);
	r = creation_begin(a->v, &wanted, rpc_req_conn(a->r->rq));
	return r < 0 && r != -EINPROGRESS ? r : wait_in(a, WAIT_SNAPSHOT);
}

static int claim(struct action *a)
{
	const struct snapshot_creation *c = &a->state->creation;

	if (c->phase == CREATION_SYNCING && !strcmp(c->wanted.name, a->m->name))
		return wait_in(a, WAIT_SNAPSHOT);
	if (!a->named || !(a->named->flags & SNAPSHOT_TEMPORARY))
		return -ENOENT;
	a->state->owners[a->named->slot] = rpc_req_conn(a->r->rq);
	return 0;
}

static int remove_named(struct action *a)
{
	if (!a->named)
		return -ENOENT;
	if (a->named->flags & SNAPSHOT_HELD)
		return -EPERM;
	if (a->named->id == a->table.base || a->named->id == a->state->before_restore.base)
		return -EBUSY;
	return table_io_remove(a->v, a->named,
			       a->named->flags & SNAPSHOT_TEMPORARY ? NULL : "on request");
}

static int remove_oldest(struct action *a)
{
	return snapshot_remove_oldest(a->v);
}

static int hold_or_release(struct action *a)
{
	if (!a->named)
		return -ENOENT;
	if (a->m->action == SNAPSHOT_HOLD)
		a->named->flags |= SNAPSHOT_HELD;
	else
		a->named->flags &= (uint8_t)~SNAPSHOT_HELD;
	return table_io_commit(a->v, &a->table);
}

static int set_schedule(struct action *a)
{
	uint64_t sum = 0;

	if (a->m->keep.n != SNAPSHOT_PERIODS)
		return -EINVAL;
	for (size_t i = 0; i < SNAPSHOT_PERIODS; i++)
		sum += a->table.keep[i] = a->m->keep.v[i];
	a->state->creation.schedule_at_ms = 0;
	return sum > SNAPSHOT_KEEP_MAX ? -ERANGE : table_io_commit(a->v, &a->table);
}

static int commit_mode(struct action *a, enum snapshot_mode mode, const struct snapshot *base,
		       struct mode_before before)
{
	const struct mode_before old = a->state->before_restore;
	int r;

	a->table.mode = (uint8_t)mode;
	a->table.base = base ? base->id : 0;
	a->state->before_restore = before;
	r = table_io_commit(a->v, &a->table);
	if (r < 0)
		a->state->before_restore = old;
	return r;
}

static int set_mode(struct action *a, enum snapshot_mode mode, const struct snapshot *base)
{
	return commit_mode(a, mode, base, (struct mode_before){ 0 });
}

static int begin_restore(struct action *a)
{
	struct msg_snapshot_control_rep *rep = a->r->rep;
	struct mode_before before = a->state->before_restore;
	int r;

	if (*a->m->name && !a->named)
		return -ENOENT;
	if (a->state->restorer && !is_restorer(a))
		return -EBUSY;
	if (!rpc_req_conn(a->r->rq))
		return -ECONNRESET;
	if (a->state->creation.phase != CREATION_NONE)
		return wait_in(a, WAIT_SNAPSHOT);
	if (tenure_io_recall_all(a->r, false))
		return wait_in(a, WAIT_OWNERS);
	if (!before.is_valid)
		before = (struct mode_before){ .is_valid = true,
					       .mode = a->table.mode,
					       .base = a->table.base };
	before.is_stored = a->m->flags & SNAPSHOT_WILL_CONFIRM;
	if (before.mode == SNAPSHOT_WRITABLE)
		rep->flags = SNAPSHOT_WAS_WRITABLE;
	else if (before.mode == SNAPSHOT_RECEIVED && a->named && a->named->id == before.base)
		rep->flags = SNAPSHOT_WAS_AT_BASE;
	r = commit_mode(a, SNAPSHOT_RESTORING, a->named, before);
	if (!r)
		a->state->restorer = rpc_req_conn(a->r->rq);
	return r;
}

static int confirm_restore(struct action *a)
{
	struct mode_before before = a->state->before_restore;

	if (!is_restorer(a))
		return -ESTALE;
	before.is_stored = false;
	return commit_mode(a, SNAPSHOT_RESTORING, snapshot_by_id(&a->table, a->table.base), before);
}

/* A restore can move directories between quota trees. The limits are exact once those are counted.
 */
static bool awaits_count(const struct action *a)
{
	struct walk_progress progress;

	return !a->state->before_restore.is_valid && !a->v->serving->walker.error &&
	       !walk_progress(store_view(a->v->store), &progress) && progress.trees;
}

/* The files are durable first, or a power loss could leave the mode without them. */
static int end_restore(struct action *a)
{
	int r;

	if (!is_restorer(a))
		return -ESTALE;
	if (*a->m->name && !a->named)
		return -ENOENT;
	if (awaits_count(a))
		return wait_in(a, WAIT_USAGE);
	if (!a->r->has_synced) {
		sync_start_and_retry(a->r);
		return -EINPROGRESS;
	}
	r = set_mode(a, a->named ? SNAPSHOT_RECEIVED : SNAPSHOT_WRITABLE, a->named);
	if (!r)
		a->state->restorer = NULL;
	return r;
}

static int make_writable(struct action *a)
{
	if (a->state->restorer)
		return -EBUSY;
	return a->table.mode == SNAPSHOT_WRITABLE ? 0 : set_mode(a, SNAPSHOT_WRITABLE, NULL);
}

static int run(struct action *a)
{
	static int (*const actions[])(struct action *a) = {
		[SNAPSHOT_LIST] = list,
		[SNAPSHOT_CREATE] = create,
		[SNAPSHOT_REMOVE] = remove_named,
		[SNAPSHOT_HOLD] = hold_or_release,
		[SNAPSHOT_RELEASE] = hold_or_release,
		[SNAPSHOT_SCHEDULE] = set_schedule,
		[SNAPSHOT_RESTORE_BEGIN] = begin_restore,
		[SNAPSHOT_RESTORE_END] = end_restore,
		[SNAPSHOT_MAKE_WRITABLE] = make_writable,
		[SNAPSHOT_CLAIM] = claim,
		[SNAPSHOT_REMOVE_OLDEST] = remove_oldest,
		[SNAPSHOT_RESTORE_CONFIRM] = confirm_restore,
	};

	if (a->v->svc->config->level < SNAPSHOT_LEVEL)
		return -EPROTONOSUPPORT;
	if (a->m->action >= sizeof(actions) / sizeof(actions[0]))
		return -EINVAL;
	table_io_copy(a->v, &a->table);
	a->named = snapshot_by_name(&a->table, a->m->name);
	if (a->named && a->named->state != SNAPSHOT_READY)
		a->named = NULL;
	return actions[a->m->action](a);
}

void snapshot_control(struct request *r)
{
	struct action a = { .r = r, .v = r->v, .m = r->msg, .state = &r->v->serving->snapshots };
	struct msg_snapshot_control_rep *rep = r->rep;
	int s = run(&a);

	if (s == -EINPROGRESS)
		return;
	if (!s) {
		table_io_copy(r->v, &a.table);
		s = snapshot_table_encode(&a.table, &r->scratch);
		rep->table = wire_blob_of(&r->scratch);
	}
	if (s < 0 || a.m->action == SNAPSHOT_LIST || a.m->action == SNAPSHOT_CLAIM ||
	    is_for_checkpoint(a.m)) {
		reply_when_committed(r, s);
		return;
	}
	r->needs.syncs = INODE_ROOT;
	sync_start(r);
}
