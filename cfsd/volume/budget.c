/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/budget.h"

#include <stdint.h>
#include <sys/param.h>

size_t budget_note(struct budget_part *part, size_t *noted, size_t bytes)
{
	/* The differences wrap around. */
	const size_t more = bytes - *noted, more_users = (size_t)!!bytes - (size_t)!!*noted;
	const size_t used = atomic_fetch_add(&part->used, more) + more,
		     nr_users = atomic_fetch_add(&part->nr_users, more_users) + more_users;
	size_t excess;

	*noted = bytes;
	if (used <= part->limit || !bytes)
		return SIZE_MAX;
	excess = MIN(used - part->limit, bytes);
	return MAX(part->limit / nr_users, bytes - excess);
}
