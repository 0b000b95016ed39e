/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/service/idle.h"

#include "cfsd/objects/spreading.h"
#include "cfsd/replica/scrub.h"
#include "cfsd/replica/undecided.h"
#include "cfsd/snapshot/upkeep.h"
#include "cfsd/store/damage.h"
#include "cfsd/store/store_length.h"
#include "cfsd/volume/handover.h"

static bool store_needs_tick(const struct volume *v)
{
	return v->nr_workers || v->resync || v->store_broken || v->sync_failed ||
	       store_is_unreadable(v->store) || store_has_removed(v->store) ||
	       store_lacks_lengths(v->store) || store_lengths(v->store)->missing ||
	       store_damage(v->store)->chunks || undecided_may_exist(v);
}

static bool server_needs_tick(const struct volume *v)
{
	const struct serving *s = v->serving;

	return !v->serves || repl_config(v->repl)->want || s->expect_ms || scrub_is_running(v) ||
	       sessions_need_tick(s->sessions) || tokens_need_tick(s->tokens) ||
	       orphans_need_tick(s->orphans) || locks_need_tick(s->locks, volume_patience_ms(v)) ||
	       tenures_count(&s->tenures) || s->peers || s->ask_at_ms || s->ledger.accounts ||
	       counting_is_active(&s->walker.counting) || snapshot_needs_tick(v) ||
	       spreading_is_busy(v);
}

bool idle_is_possible(const struct volume *v)
{
	return !v->nr_requests && !handover_is_under_way(v) && !repl_needs_tick(v->repl) &&
	       !store_needs_tick(v) && !(v->serving && server_needs_tick(v));
}
