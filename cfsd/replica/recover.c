/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Serving from what is left: this node's copy lost writes and is the only one there is. A worker makes it fit
 * (store_recover()), at a position that no other copy has: all that follow compare everything.
 */
#include "cfsd/replica/recover.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cfsd/replica/donors.h"
#include "cfsd/replica/meta_check.h"
#include "cfsd/store/checksum.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/repair/interrupted.h"
#include "cfsd/repair/map_repair.h"
#include "cfsd/repair/remains.h"
#include "cfsd/store/store_repair.h"
#include "cfsd/volume/data_loss.h"
#include "cfsd/volume/errand.h"
#include "common/log.h"
#include "fs/snapshot/table.h"

enum { SALVAGE_RETRY_MS = 5000 };

struct recovery {
	struct volume *v; /* the worker holds a reference */
	uint64_t epoch;
	bool is_repaired, is_copied;
	unsigned loss_causes;
	bool spreads, has_shards;
};

/* After the other replicas have given what they have. 1: synced changes may be missing. */
static int finish_repair(struct store *s, const struct recovery *rec)
{
	/* First, because the repair of the maps asks what the snapshots read. */
	int r = store_mend(store_meta(s), snapshot_table_doubt);

	if (!r)
		r = map_repair(s, rec->v->name, rec->spreads);
	if (!r)
		r = remains_make_usable(s, rec->v->name);
	if (!r)
		r = store_repair_keys(store_meta(s));
	if (!r)
		r = store_reload(s);
	return r < 0 ? r : !store_repair_is_exact(store_view(s)) || snapshot_table_has_any(store_view(s));
}

static int run(struct store *s, void *ctx)
{
	const struct recovery *rec = ctx;
	int is_mixed = rec->is_repaired ? finish_repair(s, rec) : 0;
	int r = is_mixed < 0 ? is_mixed : damage_begin_doubt(store_damage(s), store_meta(s), is_mixed || rec->is_copied);

	if (!r && rec->is_copied)
		r = map_repair_copied(s, rec->v->name, rec->spreads);
	if (r >= 0)
		r = data_loss_store(s, rec->loss_causes | (is_mixed ? LOSS_METADATA : 0) | (r ? LOSS_RESTORED : 0));
	/* A wrong shard would spoil all that is decoded from it, and the other slots can replace it. */
	if (!r && rec->has_shards)
		r = checksums_forbid_doubt(store_meta(s));
	if (!r)
		r = store_recover(s, rec->epoch);
	/* The last step: until then another start does all of it again. */
	return r < 0 ? r : copy_state_note_opened(s);
}

static void done(struct volume *v, uint64_t epoch, int status)
{
	struct repl_event ev = { .type = REPL_EV_RECOVERED, .epoch = epoch, .status = status };

	v->recovering = false;
	if (v->closed || !v->store)
		return;
	if (status < 0 && status != -EBUSY && status != -EHOSTDOWN && status != -ECANCELED) {
		log_error("fs", "%s: cannot recover this node's replica, so it cannot be served: %s", v->name, strerror(-status));
		v->store_broken = true;
	} else if (!status) {
		log_warn("fs", "%s: recovered this node's replica: serving all synced changes, "
			 "and the unsynced changes that survived", v->name);
		v->distrust = false;
		repl_log_reset(v->log, store_position(v->store));
	}
	ev.pos = store_position(v->store);
	volume_post(v, ev);
}

static void ended(void *ctx, int status)
{
	struct recovery *rec = ctx;

	done(rec->v, rec->epoch, status);
	free(rec);
}

static void begin(void *ctx, int status)
{
	struct recovery *rec = ctx;
	struct volume *v = rec->v;
	int r = status < 0 ? status : errand_work(v, run, ended, rec);

	if (r < 0) {
		ended(rec, r);
		return;
	}
	log_warn("fs", "%s: every in-sync replica %s; recovering from this node's replica, "
		 "which is the longest (position %" PRIu64 ")", v->name,
		 repl_is_restored(v->repl) ? "may lack changes, as after a restore" : "may have lost unsynced changes",
		 store_position(v->store).lsn);
}

/* Why this replica may lack synced changes too, apart from damage. */
static unsigned loss_causes(struct volume *v)
{
	const struct config_fs *fs = repl_config(v->repl);
	unsigned causes = repl_is_restored(v->repl) ? LOSS_RESTORED : 0;

	if (store_position(v->store).epoch < fs->stale_epoch && !fs->stale_has_synced)
		causes |= LOSS_STALE;
	return causes;
}

/* -EBUSY: not yet. */
static int make_readable(struct volume *v)
{
	int r = v->nr_workers ? -EBUSY : 0;

	/* It broke while it was served from, or an earlier attempt failed. */
	if (!r && atomic_load(&store_meta(v->store)->unreadable))
		r = volume_reopen(v, STORE_REPAIRED, STORE_REPAIRED);
	else if (!r && (v->store_broken || store_is_unreadable(v->store)))
		r = volume_reopen(v, STORE_AS_IS, STORE_REPAIRED);
	return r < 0 || copy_state_is_repaired(v->store) || !meta_check(v) ? r : -EBUSY;
}

void recover_start(struct volume *v, uint64_t epoch)
{
	const struct config_fs *fs = config_fs_by_id(v->svc->config, v->fs);
	struct recovery *rec = malloc(sizeof(*rec));
	int r = rec ? make_readable(v) : -ENOMEM;

	if (r < 0) {
		free(rec);
		done(v, epoch, r);
		return;
	}
	*rec = (struct recovery){ v, epoch, copy_state_is_repaired(v->store), v->rollback.is_copied, loss_causes(v),
				  fs && fs->spread == SPREAD_ON, fs && fs->stripe };
	v->recovering = true;
	if (rec->is_repaired)
		donors_ask(v, begin, rec);
	else
		begin(rec, 0);
}

struct wire_logpos recover_former_position(struct volume *v)
{
	if (!v->store || repl_copy(v->repl) != LEASE_COPY_NONE)
		return (struct wire_logpos){ 0 };
	/* The resync may have ended before it changed anything. */
	return copy_state_is_copying(v->store) ? copy_state_former_position(v->store) : store_position(v->store);
}

void recover_tick(struct volume *v)
{
	struct wire_logpos pos;
	int r;

	if (!volume_is_ours(v) || repl_config(v->repl)->nr_in_sync > 1 || v->resync || v->nr_workers ||
	    volume_now_ms(v) < v->salvage_due_ms)
		return;
	pos = recover_former_position(v);
	if (!pos.lsn)
		return;
	log_warn("fs", "%s: no complete replica has as much as this one, whose resync was interrupted: repairing it", v->name);
	v->salvage_due_ms = volume_now_ms(v) + SALVAGE_RETRY_MS;
	r = v->store_broken ? volume_reopen(v, STORE_AS_IS, STORE_REPAIRED) : 0;
	if (!r)
		r = interrupted_make_repaired(v->store, pos, v->name);
	v->distrust = true;
	v->store_broken = r < 0;
	if (r < 0)
		log_error("fs", "%s: cannot repair this node's replica, so it cannot be served: %s", v->name, strerror(-r));
	else
		volume_post(v, (struct repl_event){ .type = REPL_EV_SALVAGED, .pos = pos });
}
