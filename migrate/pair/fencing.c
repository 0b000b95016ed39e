/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/fencing.h"

#include <errno.h>

void fence_arm(struct fence *f)
{
	if (f->state == FENCE_COPYING)
		f->state = FENCE_ARMED;
}

bool fence_is_open(const struct fence *f)
{
	return f->state == FENCE_COPYING || f->state == FENCE_ARMED;
}

void fence_decided(struct fence *f, int status)
{
	if (f->state == FENCE_DECIDING && (!status || status == -ESRCH))
		f->state = status ? FENCE_LOST : FENCE_WON;
}

void fence_primary_answered(struct fence *f, uint64_t sent_at)
{
	if (sent_at > f->contact_at)
		f->contact_at = sent_at;
}

bool fence_primary_is_overdue(const struct fence *f, uint64_t now)
{
	return now >= f->contact_at + PAIR_GIVE_UP_MS;
}

void fence_primary_leave(struct fence *f)
{
	if (fence_is_open(f))
		f->state = f->state == FENCE_ARMED ? FENCE_DECIDING : FENCE_WON;
}

uint64_t fence_primary_lease(const struct fence *f)
{
	if (f->state == FENCE_COPYING || f->state == FENCE_WON)
		return UINT64_MAX;
	return f->state == FENCE_LOST ? 0 : f->contact_at + PAIR_LEASE_MS;
}

bool fence_standby_heard(struct fence *f, uint64_t now)
{
	f->contact_at = now;
	return fence_is_open(f);
}

void fence_standby_tick(struct fence *f, uint64_t now)
{
	if (fence_is_open(f) && now >= f->contact_at + PAIR_TAKEOVER_MS)
		f->state = f->state == FENCE_ARMED ? FENCE_DECIDING : FENCE_LOST;
}
