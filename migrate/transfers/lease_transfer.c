/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A supervised job needs a lease on every node that it moves to. */
#include <errno.h>

#include "migrate/guest/guest_lease.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"

static void check(struct source *s)
{
	if (s->whole && s->p.guest && guest_is_supervised(s->p.guest) &&
	    !transfer_is_at_target(s, TRANSFER_lease))
		source_fail(s, -EOPNOTSUPP,
			    "the target's CFS is too old for a job of cfs run --restart: upgrade "
			    "it, or choose another node");
}

/* Before the vote, so that a copy whose source dies cannot resume after the job's restart. */
static void restored(struct target *t)
{
	if (t->guest)
		guest_lease_begin(t->guest);
}

const struct transfer lease_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_EPOCHS,
	.handlers = guest_lease_handlers,
	.source_stage[SOURCE_STAGE_CHECK] = check,
	.target_stage[TARGET_STAGE_RESTORED] = restored,
};
