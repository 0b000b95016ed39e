/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/snapshot/upkeep.h"

#include <errno.h>
#include <string.h>

#include "cfsd/replica/sync.h"
#include "cfsd/snapshot/creation.h"
#include "cfsd/snapshot/saving.h"
#include "cfsd/snapshot/table_io.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/loss.h"
#include "cfsd/volume/request.h"
#include "common/log.h"
#include "common/nsec.h"
#include "fs/snapshot/schedule.h"

enum {
	REMOVAL_ROWS = 512, /* in one tick, which takes a few milliseconds */
	UNCLAIMED_MS = 30000,
	REPAIR_MS = 10000, /* for other replicas to return with a pending block */
	REPAIR_LOOK_MS = 20,
	OVERDUE_MS = 600000,
};

static void fail(struct volume *v, const char *what, int err)
{
	v->serving->snapshots.retry_at_ms = volume_now_ms(v) + SNAPSHOT_RETRY_MS;
	if (err != -EREMCHG)
		log_error("snapshot", "%s: cannot %s: %s", v->name, what, strerror(-err));
}

/* The reads have queued what is damaged or undecided, and another replica may have it. */
static bool awaits_repair(struct volume *v)
{
	struct snapshot_service *s = &v->serving->snapshots;
	const uint64_t now = volume_now_ms(v);

	if (!s->repair_until_ms)
		s->repair_until_ms = now + REPAIR_MS;
	if (now >= s->repair_until_ms ||
	    (!store_damage(v->store)->chunks && !damage_is_known(v->store)))
		return false;
	s->retry_at_ms = now + REPAIR_LOOK_MS;
	return true;
}

bool snapshot_recover_step(struct volume *v)
{
	struct snapshot_service *s = v->serves ? &v->serving->snapshots : NULL;
	struct snapshots all;
	int found, r;

	if (!s || s->is_recovered || volume_now_ms(v) < s->retry_at_ms)
		return false;
	s->unclaimed_until_ms = volume_now_ms(v) + UNCLAIMED_MS;
	all = table_io_snapshots(v);
	found = overwrite_recover(&all, false, commit_env(v).pos, &v->txn);
	if (found == -EAGAIN) {
		txn_clear(&v->txn);
		if (awaits_repair(v))
			return true;
		found = overwrite_recover(&all, true, commit_env(v).pos, &v->txn);
	}
	r = commit_txn(v, found);
	if (r < 0)
		fail(v, "check the blocks that were saved last", r);
	s->is_recovered = !r && !found;
	if (r < 0 || !found)
		s->repair_until_ms = 0;
	return true;
}

static void removal_synced(struct volume *v, int status)
{
	struct snapshot_service *s = &v->serving->snapshots;

	if (status < 0 && !loss_is_accepted(v))
		s->retry_at_ms = volume_now_ms(v) + SNAPSHOT_RETRY_MS;
	else if (s->unsynced_removal_lsn == s->syncing_removal_lsn)
		s->unsynced_removal_lsn = 0;
	s->syncing_removal_lsn = 0;
	if (!s->unsynced_removal_lsn)
		request_retry_all(v, WAIT_SNAPSHOT);
}

static bool sync_removal(struct volume *v)
{
	struct snapshot_service *s = &v->serving->snapshots;
	int r;

	if (!s->unsynced_removal_lsn || s->syncing_removal_lsn || volume_now_ms(v) < s->retry_at_ms)
		return false;
	s->syncing_removal_lsn = s->unsynced_removal_lsn;
	r = sync_start_own(v, INODE_ROOT, removal_synced);
	if (r < 0)
		removal_synced(v, r);
	return true;
}

/* The restoring command has gone before it changed a file. */
static bool cancel_restore(struct volume *v)
{
	struct snapshot_service *s = &v->serving->snapshots;
	struct snapshot_table t;
	int r;

	if (s->restorer || !s->before_restore.is_valid || volume_now_ms(v) < s->retry_at_ms ||
	    move_state(v->move.core) != MOVE_NONE)
		return false;
	table_io_copy(v, &t);
	t.mode = s->before_restore.mode;
	t.base = s->before_restore.base;
	r = table_io_commit(v, &t);
	if (r < 0)
		fail(v, "cancel an interrupted rollback or receive", r);
	else
		s->before_restore = (struct mode_before){ 0 };
	return true;
}

bool snapshot_step(struct volume *v)
{
	return v->serves &&
	       (cancel_restore(v) || creation_step(v) || saving_step(v) || sync_removal(v));
}

/* One whose creation has failed, or a temporary one whose command has ended. */
static const struct snapshot *find_abandoned(const struct snapshot_service *s, uint64_t now_ms)
{
	for (const struct snapshot *at = s->table->all; at < s->table->all + s->table->nr; at++)
		if (at->state == SNAPSHOT_SYNCING ?
			    s->creation.phase != CREATION_SYNCING || at->id != s->table->last_id :
			    at->state == SNAPSHOT_READY && at->flags & SNAPSHOT_TEMPORARY &&
				    !s->owners[at->slot] && now_ms >= s->unclaimed_until_ms)
			return at;
	return NULL;
}

static int remove_unwanted(struct volume *v)
{
	const struct snapshot_service *s = &v->serving->snapshots;
	const struct snapshot *unwanted = find_abandoned(s, volume_now_ms(v));

	if (unwanted)
		return table_io_remove(v, unwanted, NULL);
	unwanted = snapshot_schedule_expired(s->table);
	return unwanted ? table_io_remove(v, unwanted, "the schedule no longer keeps it") : 0;
}

static int end_removal(struct volume *v, uint32_t id)
{
	struct snapshot_table t;

	table_io_copy(v, &t);
	snapshot_table_delete(&t, id);
	v->serving->snapshots.removed_ms = volume_now_ms(v);
	if (v->serving->snapshots.creation.schedule_status == -EMLINK)
		v->serving->snapshots.creation.schedule_at_ms = 0;
	return table_io_commit(v, &t);
}

static int free_some(struct volume *v)
{
	struct snapshot_service *s = &v->serving->snapshots;
	const struct snapshots all = table_io_snapshots(v);
	struct removal rm = { snapshot_first_removed(s->table), .nr_rows = REMOVAL_ROWS };
	int more, r;

	/* The table must show a removal until it is durable, so that the next primary syncs it. */
	if (!rm.snapshot || s->unsynced_removal_lsn || v->serving->committed < s->removal_lsn ||
	    store_has_many_cuts(v->store) || s->has_failed_sync)
		return 0;
	if (s->removal_id == rm.snapshot->id)
		rm.after = s->removal_after;
	s->removal_id = rm.snapshot->id;
	more = removal_step(&all, &rm, commit_env(v).pos, &v->txn);
	r = more ? commit_txn(v, more) : end_removal(v, rm.snapshot->id);
	s->removal_after = r < 0 ? (struct meta_key){ 0 } : rm.after;
	s->removal_lsn = store_position(v->store).lsn;
	return r;
}

void snapshot_tick(struct volume *v)
{
	struct snapshot_service *s = v->serves ? &v->serving->snapshots : NULL;
	int r;

	if (!s)
		return;
	request_retry_all(v, WAIT_SNAPSHOT);
	if (move_state(v->move.core) != MOVE_NONE && s->creation.phase == CREATION_NONE)
		return;
	creation_tick(v);
	if (!s->table || !s->is_recovered || volume_now_ms(v) < s->retry_at_ms)
		return;
	r = remove_unwanted(v);
	if (!r)
		r = free_some(v);
	if (r < 0)
		fail(v, "free a removed snapshot", r);
}

bool snapshot_needs_tick(const struct volume *v)
{
	const struct snapshot_service *s = &v->serving->snapshots;

	return s->creation.phase != CREATION_NONE || !s->is_recovered ||
	       saver_has_pending(&s->saver) || snapshot_first_removed(s->table);
}

static bool has_temporary(const struct snapshot_table *t, size_t slot)
{
	for (const struct snapshot *s = t->all; s < t->all + t->nr; s++)
		if (s->slot == slot)
			return s->state == SNAPSHOT_READY && s->flags & SNAPSHOT_TEMPORARY;
	return false;
}

void snapshot_conn_down(struct volume *v, const struct rpc_conn *conn)
{
	struct snapshot_service *s = v->serving ? &v->serving->snapshots : NULL;

	if (!s)
		return;
	if (s->restorer == conn) {
		s->restorer = NULL;
		volume_wake(v);
	}
	if (s->creation.owner == conn)
		s->creation.owner = NULL;
	for (size_t i = 0; s->table && i <= SNAPSHOTS_MAX; i++)
		if (s->owners[i] == conn) {
			s->owners[i] = NULL;
			if (has_temporary(s->table, i))
				s->unclaimed_until_ms = volume_now_ms(v) + UNCLAIMED_MS;
		}
}

const char *snapshot_schedule_problem(const struct volume *v)
{
	const struct snapshot_service *s = v->serves ? &v->serving->snapshots : NULL;

	if (!s || !s->table || !snapshot_schedule_is_due(s->table, nsec_now() / NSEC_PER_SEC))
		return NULL;
	if (s->table->mode == SNAPSHOT_RESTORING && !s->restorer)
		return "a rollback or a receive was interrupted; repeat it";
	if (s->creation.schedule_status < 0)
		return creation_failure_text(s->creation.schedule_status);
	if (s->creation.due_since_ms && volume_now_ms(v) > s->creation.due_since_ms + OVERDUE_MS)
		return "a snapshot has waited for the disks for 10 minutes; see the primary's log";
	return NULL;
}
