/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/snapshot/creation.h"

#include <errno.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cfsd/clients/tenure_io.h"
#include "cfsd/replica/sync.h"
#include "cfsd/snapshot/table_io.h"
#include "common/log.h"
#include "common/nsec.h"
#include "fs/snapshot/schedule.h"

enum {
	RECALL_AGAIN_MS = 200,
	RECALL_MAX_MS = 10000,
	RECALL_SPREAD_MS =
		30000, /* A mount first stores its objects, and their links may be full. */
	SCHEDULE_AGAIN_MS = 60000,
};

const char *creation_failure_text(int status)
{
	switch (status) {
	case -ETIME:
		return "a mount does not send its changes; look for a stopped mount.fuse.cfs";
	case -EMLINK:
		return "the filesystem has 127 snapshots; remove some with cfs snapshot remove";
	case -EAGAIN:
		return "the files of an older version are still being counted; wait for that";
	case -ENOSPC:
		return "the disk is full; free some space";
	case -EIO:
		return "a replica cannot write to its disk; see cfs doctor";
	default:
		return strerror(-status);
	}
}

static void report_failure(struct volume *v, const struct snapshot *s, int status)
{
	struct snapshot_creation *c = &v->serving->snapshots.creation;
	const char *cause = creation_failure_text(status);

	if (status == -EREMCHG)
		return;
	if (s->flags & SNAPSHOT_SCHEDULED) {
		c->schedule_at_ms = volume_now_ms(v) + SCHEDULE_AGAIN_MS;
		c->schedule_status = status;
	}
	log_warn("snapshot", "%s: cannot take %s: %s", v->name, s->name, cause);
	table_io_event(v, EVENT_SNAPSHOT_FAILED, s->name, cause);
}

static void forget_schedule_failure(struct snapshot_creation *c)
{
	c->schedule_status = 0;
	c->due_since_ms = 0;
}

static void end(struct volume *v, int status)
{
	struct snapshot_creation *c = &v->serving->snapshots.creation;

	c->phase = CREATION_NONE;
	c->status = status;
	if (!status && c->wanted.flags & SNAPSHOT_SCHEDULED)
		forget_schedule_failure(c);
	if (status < 0) {
		report_failure(v, &c->wanted, status);
	} else if (!(c->wanted.flags & SNAPSHOT_TEMPORARY)) {
		log_info("snapshot", "%s: took %s", v->name, c->wanted.name);
		table_io_event(v, EVENT_SNAPSHOT_CREATED, c->wanted.name, NULL);
	}
	request_retry_all(v, WAIT_SNAPSHOT);
}

/* After a failure, the snapshot is removed as one that an earlier primary has left. */
static void synced(struct volume *v, int status)
{
	struct snapshot_table t;
	struct snapshot *s;

	table_io_copy(v, &t);
	s = snapshot_newest(&t);
	s->state = SNAPSHOT_READY;
	v->serving->snapshots.owners[s->slot] = v->serving->snapshots.creation.owner;
	if (s->flags & SNAPSHOT_SCHEDULED)
		t.scheduled_s = s->time_s;
	end(v, status < 0 ? status : table_io_commit(v, &t));
}

static int add_to_table(struct volume *v)
{
	struct snapshot s = v->serving->snapshots.creation.wanted;
	struct snapshot_table t;

	s.state = SNAPSHOT_SYNCING;
	s.next_ino = store_view(v->store)->counters.next_ino;
	table_io_copy(v, &t);
	snapshot_table_add(&t, s);
	return table_io_commit(v, &t);
}

bool creation_step(struct volume *v)
{
	struct snapshot_creation *c = &v->serving->snapshots.creation;
	int r;

	if (c->phase != CREATION_RECALLING || tenures_count(&v->serving->tenures))
		return false;
	c->phase = CREATION_SYNCING;
	r = add_to_table(v);
	if (!r)
		r = sync_start_own(v, 0, synced);
	if (r < 0)
		end(v, r);
	else
		request_retry_all(v, WAIT_SNAPSHOT);
	return true;
}

static void recall(struct volume *v)
{
	v->serving->snapshots.creation.recall_at_ms = volume_now_ms(v) + RECALL_AGAIN_MS;
	tenure_io_ask_all(v);
}

int creation_begin(struct volume *v, const struct snapshot *wanted, const struct rpc_conn *owner)
{
	struct snapshot_service *s = &v->serving->snapshots;
	const struct snapshot *same_name = snapshot_by_name(s->table, wanted->name);

	if (!snapshot_name_is_valid(wanted->name))
		return -EINVAL;
	if (s->creation.phase != CREATION_NONE || !s->is_recovered ||
	    (same_name && same_name->state == SNAPSHOT_SYNCING))
		return -EINPROGRESS;
	if (same_name)
		return -EEXIST;
	/* The count finds holes in old files, and a snapshot must agree with later ones on those.
	 */
	if (v->serving->walker.counting.inodes)
		return -EAGAIN;
	if (s->table && s->table->nr == SNAPSHOTS_MAX)
		return snapshot_first_removed(s->table) ? -EINPROGRESS : -EMLINK;
	s->creation.phase = CREATION_RECALLING;
	s->creation.wanted = *wanted;
	s->creation.owner = owner;
	s->creation.until_ms = volume_patience_ms(v) + (v->serving->objects.is_spreading ?
								RECALL_SPREAD_MS :
								RECALL_MAX_MS);
	recall(v);
	return 0;
}

static int free_slot(struct volume *v, uint64_t now_s)
{
	const struct snapshot *s = snapshot_schedule_replaced(v->serving->snapshots.table, now_s);

	return s ? table_io_remove(v, s, "the next scheduled one needs its place among the 127") :
		   -EMLINK;
}

static void follow_schedule(struct volume *v)
{
	struct snapshot_service *s = &v->serving->snapshots;
	const uint64_t now_ns = nsec_now(), now_s = now_ns / NSEC_PER_SEC;
	struct snapshot wanted;
	int r;

	if (!s->table || s->table->mode == SNAPSHOT_RESTORING ||
	    !snapshot_schedule_is_due(s->table, now_s)) {
		forget_schedule_failure(&s->creation);
		return;
	}
	if (!s->creation.due_since_ms)
		s->creation.due_since_ms = volume_now_ms(v);
	if (volume_now_ms(v) < s->creation.schedule_at_ms)
		return;
	wanted = snapshot_schedule_next(s->table, now_s);
	wanted.guid = XXH3_64bits_withSeed(v->name, strlen(v->name), now_ns);
	r = creation_begin(v, &wanted, NULL);
	if (r == -EMLINK)
		r = free_slot(v, now_s);
	if (r < 0 && r != -EINPROGRESS)
		report_failure(v, &wanted, r);
}

void creation_tick(struct volume *v)
{
	const struct snapshot_creation *c = &v->serving->snapshots.creation;

	if (c->phase == CREATION_NONE)
		follow_schedule(v);
	else if (c->phase == CREATION_RECALLING && volume_patience_ms(v) >= c->until_ms)
		end(v, -ETIME);
	else if (c->phase == CREATION_RECALLING && volume_now_ms(v) >= c->recall_at_ms)
		recall(v);
}
