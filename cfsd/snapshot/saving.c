/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/snapshot/saving.h"

#include <errno.h>

#include "cfsd/replica/heal.h"
#include "cfsd/replica/sync.h"
#include "cfsd/replica/undecided.h"
#include "cfsd/snapshot/table_io.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/handover.h"
#include "cfsd/volume/loss.h"
#include "cfsd/volume/room_io.h"
#include "common/log.h"

enum { UNREADABLE_MS = 5000 };

static int save(struct volume *v, const struct unsaved *u, bool gives_up)
{
	const struct snapshots all = table_io_snapshots(v);
	struct block_saver saver = v->serving->snapshots.saver;
	int r = overwrite_save(&all, &saver, u, gives_up, commit_env(v).pos, &v->txn);

	/* Another replica may have better bytes, which the copy would never get. */
	if (!r && !gives_up && undecided_may_exist(v) && store_damage(v->store)->undecided.ino)
		r = -EIO;
	r = commit_txn(v, r);
	if (!r)
		v->serving->snapshots.saver = saver;
	return r;
}

/* A read error may pass, or make another node the primary. */
static bool waits_for_disk(struct request *r)
{
	const uint64_t now = volume_now_ms(r->v);

	if (!store_is_unreadable(r->v->store))
		return false;
	if (!r->missing_ms)
		r->missing_ms = now;
	return now < r->missing_ms + UNREADABLE_MS || handover_is_under_way(r->v);
}

/* Overwriting is the way to mend a block that no replica has, so a snapshot must not prevent it. */
static int save_for(struct request *r, const struct unsaved *u)
{
	struct volume *v = r->v;
	int s;

	heal_begin_request(r);
	s = save(v, u, false);
	if (s == -EBUSY || (s == -EIO && (heal_is_coming(r) || waits_for_disk(r))))
		return 0;
	if (s == -EIO) {
		log_error("snapshot",
			  "%s: damaged blocks are overwritten; snapshots give EIO there", v->name);
		s = save(v, u, true);
	}
	if (!s) {
		r->saved = u->progress;
		r->saved.awaited = v->serving->snapshots.saver.end;
	}
	return s;
}

int saving_prepare(struct request *r, struct wire_blob extents, uint64_t *ret_bytes)
{
	struct volume *v = r->v;
	struct snapshot_service *state = &v->serving->snapshots;
	const struct snapshots all = table_io_snapshots(v);
	__attribute__((cleanup(unsaved_release))) struct unsaved u = { 0 };
	struct room room = { room_io_space, v, 0 };
	int s;

	if (extents.len && (state->unsynced_removal_lsn || state->repair_until_ms)) {
		txn_clear(&v->txn);
		return -EINPROGRESS;
	}
	if (!extents.len || !snapshot_newest(state->table))
		return 0;
	if (!state->is_recovered)
		return -EIO;
	/* A rollback or a receive has checked the space only for its own blocks. */
	s = overwrite_find(&all, &state->saver, !state->restorer, extents, &r->saved, &u);
	if (s < 0 || (!u.nr_rows && !u.has_pending))
		return s;
	txn_clear(&v->txn);
	if (!u.nr_rows)
		return -EINPROGRESS;
	*ret_bytes = room.taken = u.nr_blocks * BLOCK_SIZE + ROOM_META;
	s = r->needs.extents ? 0 : room_settle(&room, all.live, r->needs.root);
	if (!s)
		s = save_for(r, &u);
	return s < 0 ? s : -EINPROGRESS;
}

static void synced(struct volume *v, int status)
{
	struct snapshot_service *s = &v->serving->snapshots;
	const struct shadow_place end = s->syncing_to;

	s->syncing_to.shadow = 0;
	if (!status)
		status = commit_txn(v, overwrite_confirm(store_view(v->store), s->saver.durable,
							 end, &v->txn));
	/* Otherwise the blocks keep their keys `p`, and the next primary checks them. */
	if (status < 0 && !loss_is_accepted(v)) {
		s->retry_at_ms = volume_now_ms(v) + SNAPSHOT_RETRY_MS;
		return;
	}
	s->has_failed_sync |= status < 0;
	s->saver.durable = end;
	request_retry_all(v, WAIT_SNAPSHOT);
}

bool saving_step(struct volume *v)
{
	struct snapshot_service *s = &v->serving->snapshots;
	int r;

	if (!saver_has_pending(&s->saver) || s->syncing_to.shadow ||
	    volume_now_ms(v) < s->retry_at_ms)
		return false;
	s->syncing_to = s->saver.end;
	r = sync_start_own(v, s->saver.end.shadow, synced);
	if (r < 0)
		synced(v, r);
	return true;
}
