/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/service/lane_table.h"

#include <errno.h>

#include "common/by_id.h"
#include "common/cleanup.h"

struct lane_entry {
	uint32_t fs;
	struct lane *lane;
};

void lane_table_release(struct lane_table *t)
{
	free(t->entries);
}

struct lane *lane_table_get(struct lane_table *t, uint32_t fs, struct lane *first)
{
	if (!t->is_used)
		return first;
	LOCK_SCOPE(&t->lock);
	const struct lane_entry *e = BY_ID_FIND(t->entries, t->nr_entries, fs);

	return e ? e->lane : first;
}

int lane_table_move(struct lane_table *t, uint32_t fs, const struct lane *from, struct lane *to)
{
	LOCK_SCOPE(&t->lock);
	struct lane_entry *e = BY_ID_FIND(t->entries, t->nr_entries, fs);

	if (e && e->lane != from)
		return -ESTALE;
	e = BY_ID_ADD(t->entries, t->nr_entries, fs);
	if (!e)
		return -ENOMEM;
	e->lane = to;
	t->is_used = true;
	return 0;
}
