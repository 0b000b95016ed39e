/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How long a node may be silent before it counts as dead, while heartbeats arrive late. A full link
 * first delays packets and then drops them, and TCP can need a second to recover. A dead node sends
 * nothing late, so it causes no such wait by itself. Leases stay as short as they are. Pure.
 */
#ifndef CFS_CLUSTER_LEASE_PATIENCE_H
#define CFS_CLUSTER_LEASE_PATIENCE_H

#include <stdint.h>
#include <sys/param.h>

#include "cluster/config/times.h"

enum { PATIENCE_PER_DELAY = 20, PATIENCE_FADE_MS = 60000 };

struct patience {
	uint32_t peak_ms;
	uint64_t peak_at_ms;
};

static inline uint32_t patience_ms(const struct patience *p, uint64_t now_ms)
{
	const uint64_t age_ms = MIN(now_ms - p->peak_at_ms, PATIENCE_FADE_MS);

	return (uint32_t)(p->peak_ms * (PATIENCE_FADE_MS - age_ms) / PATIENCE_FADE_MS);
}

/* A heartbeat has arrived DELAY_MS later than it was due. */
static inline void patience_note(struct patience *p, uint64_t delay_ms, uint64_t now_ms)
{
	const uint32_t ms = (uint32_t)MIN(delay_ms * PATIENCE_PER_DELAY, TIME_PATIENCE_MAX_MS);

	if (ms >= patience_ms(p, now_ms))
		*p = (struct patience){ ms, now_ms };
}

#endif
