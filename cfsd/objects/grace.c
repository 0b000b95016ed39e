/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/grace.h"

#include <sys/param.h>

#include "cfsd/volume/commit.h"
#include "common/nsec.h"

/* Marks seconds of service. The other stamps are seconds since 1970. */
#define SERVED (UINT64_C(1) << 63)

/* A failover lengthens a grace time by up to this much. */
enum { NOTE_MS = 60000 };

uint64_t grace_stamp(const struct volume *v)
{
	if (v->svc->config->level < GRACE_SERVED_LEVEL)
		return nsec_now() / NSEC_PER_SEC;
	return SERVED | volume_clock_ms(v) / 1000;
}

bool grace_has_begun(const struct volume *v, uint64_t stamp)
{
	return stamp & SERVED || (stamp && v->svc->config->level < GRACE_SERVED_LEVEL);
}

uint64_t grace_elapsed_s(const struct volume *v, uint64_t stamp)
{
	const uint64_t now = stamp & SERVED ? SERVED | volume_clock_ms(v) / 1000 :
					      nsec_now() / NSEC_PER_SEC;

	return now - MIN(now, stamp);
}

void grace_keep_clock(struct volume *v)
{
	uint64_t *noted_ms = &v->serving->objects.clock_noted_ms;
	const uint64_t now = volume_clock_ms(v);

	if (v->svc->config->level < GRACE_SERVED_LEVEL || (*noted_ms && now < *noted_ms + NOTE_MS))
		return;
	*noted_ms = now;
	commit_txn(v, quota_note_graces(store_view(v->store), now, 0, &v->txn));
}
