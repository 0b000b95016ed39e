/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of snapshots (docs/design/snapshots.md). */
#include "cfsd/clients/tenure_io.h"
#include "cfsd/objects/job.h"
#include "cfsd/replica/sync.h"
#include "cfsd/snapshot/creation.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

/* ---- syncs ---- */

/* The root directory has no backing file, so its sync covers only the metadata. */
WRAPS(sync_start_own);
int __wrap_sync_start_own(struct volume *v, uint64_t ino,
			  void (*finish)(struct volume *v, int status))
{
	if (ino == INODE_ROOT && breaks_on(REMOVAL_UNSYNCED)) {
		finish(v, 0);
		return 0;
	}
	if (breaks_on(ino ? SHADOW_UNSYNCED : SNAPSHOT_UNSYNCED) || breaks_skip_write_back_sync())
		ino = INODE_ROOT;
	return __real_sync_start_own(v, ino, finish);
}

static int forget_pending(const struct fs_view *live, struct txn *txn)
{
	VIEW_SCAN(s, live, KEY_KIND(META_PENDING), VIEW_SAME_KIND);

	while (view_next(&s))
		batch_del(&txn->meta, s.at.key, s.at.klen);
	return s.err;
}

WRAPS(overwrite_recover);
int __wrap_overwrite_recover(const struct snapshots *all, bool gives_up, struct wire_logpos pos,
			     struct txn *txn)
{
	if (!breaks_on(PENDING_TRUSTED))
		return __real_overwrite_recover(all, gives_up, pos, txn);
	return forget_pending(all->live, txn);
}

static bool has_pending_key(const struct fs_view *live)
{
	VIEW_SCAN(s, live, KEY_KIND(META_PENDING), VIEW_SAME_KIND);

	return view_next(&s);
}

/* The next primary would find the saved blocks neither in the file nor in the shadow. */
WRAPS(job_may_replace_blocks);
bool __wrap_job_may_replace_blocks(const struct volume *v)
{
	const bool may = __real_job_may_replace_blocks(v);

	os_self->is_watched = true;
	if (may && has_pending_key(store_view(v->store)))
		sim_fail(&((struct node *)os_self)->run->sim,
			 "data moves into an object while saved blocks are pending");
	os_self->is_watched = false;
	return may;
}

/* ---- delegations ---- */

static bool overlooks_tenures;

WRAPS(tenures_count);
unsigned __wrap_tenures_count(const struct tenures *ts)
{
	const bool overlooks = overlooks_tenures;

	overlooks_tenures = false;
	return overlooks ? 0 : __real_tenures_count(ts);
}

WRAPS(creation_step);
bool __wrap_creation_step(struct volume *v)
{
	overlooks_tenures = breaks_on(SNAPSHOT_UNRECALLED) &&
			    v->serving->snapshots.creation.phase == CREATION_RECALLING;
	return __real_creation_step(v);
}
