/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disks/disk_choice.h"

#include <sys/param.h>

#include "common/disk/reserve.h"

/*
 * A replica leaves a disk that is CROWDED, if it takes at least WORTH of that disk, and if the
 * target is then emptier by GAIN than the source was. So no move is ever worth undoing.
 */
enum { CROWDED_PERCENT = 60, WORTH_PERCENT = 1, GAIN_PERCENT = 15 };

static bool fits(const struct disk_space *d, uint64_t bytes)
{
	return d->takes_replicas && d->free > bytes && d->free - bytes > disk_move_margin(d->size);
}

bool disk_choice_narrow(struct disk_space disks[DISKS_MAX], enum disk_class disk_class,
			uint64_t bytes)
{
	bool has_space = false;

	for (uint32_t i = 0; disk_class && i < DISKS_MAX; i++)
		has_space |= disks[i].disk_class == disk_class && fits(&disks[i], bytes);
	for (uint32_t i = 0; has_space && i < DISKS_MAX; i++)
		disks[i].takes_replicas &= disks[i].disk_class == disk_class;
	return has_space;
}

uint32_t disk_choose(const struct disk_space disks[DISKS_MAX], uint64_t bytes)
{
	uint32_t best = DISK_NONE;
	uint64_t enough;

	for (uint32_t i = 0; i < DISKS_MAX; i++)
		if (fits(&disks[i], bytes) &&
		    (best == DISK_NONE || disks[i].free > disks[best].free))
			best = i;
	if (best == DISK_NONE)
		return best;
	enough = disks[best].free / 4 * 3;
	for (uint32_t i = 0; i < DISKS_MAX; i++)
		if (fits(&disks[i], bytes) && disks[i].free >= enough &&
		    disks[i].nr_replicas < disks[best].nr_replicas)
			best = i;
	return best;
}

static double percent_with(const struct disk_space *d, uint64_t bytes)
{
	return d->size ? 100 * (double)(d->size - d->free + bytes) / (double)d->size : 0;
}

uint32_t disk_choose_emptier(const struct disk_space disks[DISKS_MAX], uint32_t from,
			     uint64_t bytes)
{
	double limit = percent_with(&disks[from], 0);
	uint32_t best = DISK_NONE;

	if (limit < CROWDED_PERCENT || bytes < disks[from].size / 100 * WORTH_PERCENT)
		return DISK_NONE;
	limit -= GAIN_PERCENT;
	/* A small empty disk would leave the replica less space to grow than it has. */
	for (uint32_t i = 0; i < DISKS_MAX; i++) {
		if (!fits(&disks[i], bytes) || percent_with(&disks[i], bytes) > limit ||
		    disks[i].free - bytes <= disks[from].free)
			continue;
		limit = percent_with(&disks[i], bytes);
		best = i;
	}
	return best;
}

uint32_t disk_choose_for_volume(const struct disk_space disks[DISKS_MAX], uint32_t from,
				uint64_t bytes)
{
	const bool is_new = from == DISK_NONE;
	/* The half keeps two disks that differ by one volume from passing it back and forth. */
	const double weight = is_new ? 1 : 1.5;
	double most = is_new ? 0 : (double)disks[from].free / MAX(1, disks[from].nr_volumes);
	uint32_t best = DISK_NONE;

	for (uint32_t i = 0; i < DISKS_MAX; i++) {
		const double room = (double)(disks[i].free - bytes) /
				    (disks[i].nr_volumes + weight);

		if (i != from && fits(&disks[i], bytes) && room > most) {
			most = room;
			best = i;
		}
	}
	return best;
}
