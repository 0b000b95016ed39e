/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/lock_table.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#define LOCKS_MAX 4096

static bool overlap(const struct file_lock *a, const struct file_lock *b)
{
	return a->is_flock == b->is_flock && a->start <= b->end && b->start <= a->end;
}

static bool is_same_owner(const struct file_lock *a, const struct file_lock *b)
{
	return a->owner == b->owner && a->is_guard == b->is_guard;
}

const struct file_lock *lock_table_conflict(const struct lock_table *t,
					    const struct file_lock *wanted)
{
	for (size_t i = 0; i < t->nr && wanted->type != F_UNLCK && !wanted->is_guard; i++) {
		const struct file_lock *l = &t->v[i];

		if (!l->is_guard && !is_same_owner(l, wanted) && overlap(l, wanted) &&
		    (l->type == F_WRLCK || wanted->type == F_WRLCK))
			return l;
	}
	return NULL;
}

int lock_table_set(struct lock_table *t, const struct file_lock *l)
{
	/* One lock can be split in two, and L is added. */
	struct file_lock *v = t->nr < LOCKS_MAX || l->type == F_UNLCK ?
				      calloc(t->nr + 2, sizeof(*v)) :
				      NULL;
	size_t nr = 0;

	if (!v)
		return -ENOLCK;
	for (size_t i = 0; i < t->nr; i++) {
		const struct file_lock *old = &t->v[i];

		if (!is_same_owner(old, l) || !overlap(old, l)) {
			v[nr++] = *old;
			continue;
		}
		if (old->start < l->start) {
			v[nr] = *old;
			v[nr++].end = l->start - 1;
		}
		if (old->end > l->end) {
			v[nr] = *old;
			v[nr++].start = l->end + 1;
		}
	}
	if (l->type != F_UNLCK)
		v[nr++] = *l;
	free(t->v);
	*t = (struct lock_table){ v, nr };
	return 0;
}

bool lock_table_gap(const struct lock_table *t, const struct file_lock *range,
		    struct file_lock *ret_gap)
{
	struct file_lock gap = *range;

	for (size_t i = 0; i < t->nr && gap.start <= range->end;) {
		const struct file_lock *l = &t->v[i++];

		if (!overlap(l, &gap))
			continue;
		if (l->start > gap.start) {
			gap.end = l->start - 1;
			continue;
		}
		gap.start = l->end + 1;
		gap.end = range->end;
		i = 0;
	}
	*ret_gap = gap;
	return gap.start <= range->end;
}

void lock_table_release(struct lock_table *t)
{
	free(t->v);
	*t = (struct lock_table){ 0 };
}
