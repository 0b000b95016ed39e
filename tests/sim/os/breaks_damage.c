/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Broken rules that only two faults at once reveal (tests/sim/crossed). */
#include "cfsd/replica/meta_check.h"
#include "cfsd/replica/recover.h"
#include "cfsd/store/damage.h"
#include "cfsd/disk/disk_probe.h"
#include "cfsd/store/intent_replay.h"
#include "cfsd/repair/refill.h"
#include "cfsd/disk/witness.h"
#include "cfsd/volume/data_loss.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

WRAPS(disk_probe);
int __wrap_disk_probe(const char *dir)
{
	return breaks_on(OUTAGE_REPAIRED) ? 0 : __real_disk_probe(dir);
}

WRAPS(damage_is_known);
bool __wrap_damage_is_known(struct store *s)
{
	return !breaks_on(GOOD_REPLICA_DROPPED) && __real_damage_is_known(s);
}

WRAPS(recover_former_position);
struct wire_logpos __wrap_recover_former_position(struct volume *v)
{
	return breaks_on(INTERRUPTED_UNUSED) ? (struct wire_logpos){ 0 } :
					       __real_recover_former_position(v);
}

WRAPS(data_loss_store);
int __wrap_data_loss_store(struct store *s, unsigned causes)
{
	if (breaks_on(LOSS_IMAGINED))
		causes |= LOSS_STALE;
	return __real_data_loss_store(s, breaks_on(LOSS_UNREPORTED) ? 0 : causes);
}

/* ---- a new mount, and the intent log ---- */

WRAPS(witness_saw_loss);
bool __wrap_witness_saw_loss(const struct witness *w, uint64_t lsn)
{
	return !breaks_on(NEW_MOUNT_UNNOTICED) && __real_witness_saw_loss(w, lsn);
}

WRAPS(intent_shows_loss);
int __wrap_intent_shows_loss(const struct intent_contents *log, const struct checksums *c,
			     uint64_t lsn, struct wire_blob unfinished)
{
	return breaks_on(NEW_MOUNT_UNNOTICED) ? 0 :
						__real_intent_shows_loss(log, c, lsn, unfinished);
}

WRAPS(intent_replay_plan);
struct intent_replay __wrap_intent_replay_plan(const struct intent_contents *log, uint64_t lsn)
{
	struct intent_replay rp = __real_intent_replay_plan(log, lsn);

	((struct node *)os_self)->has_replayed = true;
	rp.lacks_records &= rp.has_gap || !breaks_on(LAST_ENTRY_TORN);
	return rp;
}

/* ---- damaged metadata ---- */

WRAPS(meta_check);
int __wrap_meta_check(struct volume *v)
{
	return breaks_on(METADATA_UNCHECKED) ? 0 : __real_meta_check(v);
}

WRAPS(meta_check_is_awaited);
bool __wrap_meta_check_is_awaited(const struct volume *v)
{
	return !breaks_on(METADATA_UNCHECKED) && __real_meta_check_is_awaited(v);
}

WRAPS(meta_check_tick);
void __wrap_meta_check_tick(struct volume *v)
{
	if (!breaks_on(METADATA_UNCHECKED))
		__real_meta_check_tick(v);
}

WRAPS(refill_from);
int __wrap_refill_from(struct meta *m, const struct refill_source *source)
{
	return breaks_on(KEYS_NOT_REFILLED) ? 0 : __real_refill_from(m, source);
}
