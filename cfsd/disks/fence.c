/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disks/fence.h"

#include <errno.h>

#include "cfsd/disks/disks_internal.h"
#include "common/array.h"
#include "common/cleanup.h"

struct disk_fence *disks_own_fence(struct disks *ds, uint32_t fs)
{
	for (size_t i = 0; i < ds->nr_fences; i++)
		if (ds->fences[i].fs == fs && pthread_equal(ds->fences[i].thread, pthread_self()))
			return &ds->fences[i];
	return NULL;
}

bool disks_has_fence(const struct disks *ds, uint32_t fs, uint32_t disk)
{
	for (size_t i = 0; i < ds->nr_fences; i++)
		if (ds->fences[i].fs == fs && ds->fences[i].disk == disk)
			return true;
	return false;
}

bool disks_fence(struct disks *ds, uint32_t fs, uint32_t disk, pthread_t thread)
{
	LOCK_SCOPE(&ds->lock);

	if (disk_table_disk_of(&ds->table, fs) != disk || ds->health[disk].error != -ETIMEDOUT ||
	    disks_has_fence(ds, fs, disk))
		return false;
	ds->has_cut_off = true;
	return !ARRAY_ADD(ds->fences, ds->nr_fences, (struct disk_fence){ fs, disk, thread });
}

bool disks_is_fenced(struct disks *ds, uint32_t fs)
{
	if (!ds || !ds->has_cut_off)
		return false;
	LOCK_SCOPE(&ds->lock);

	return disks_own_fence(ds, fs);
}

uint32_t disks_next_fenced(struct disks *ds, uint32_t after)
{
	LOCK_SCOPE(&ds->lock);
	uint32_t next = 0;

	for (size_t i = 0; i < ds->nr_fences; i++) {
		const struct disk_fence *f = &ds->fences[i];

		if (f->fs > after && (!next || f->fs < next) &&
		    pthread_equal(f->thread, pthread_self()))
			next = f->fs;
	}
	return next;
}

void disks_unfence(struct disks *ds, uint32_t fs)
{
	LOCK_SCOPE(&ds->lock);
	struct disk_fence *f = disks_own_fence(ds, fs);

	if (f)
		*f = ds->fences[--ds->nr_fences];
}
