/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules of snapshots (docs/design/snapshots.md). */
#include "cfsd/clients/tenure_io.h"
#include "cfsd/replica/sync.h"
#include "cfsd/snapshot/creation.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/breaks.h"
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
