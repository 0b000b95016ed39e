/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "cfsd/disks/disk_choice.h"

#define GIB (UINT64_C(1) << 30)

Test(disk_choice, equal_disks_take_turns_and_a_small_one_waits)
{
	struct disk_space d[DISKS_MAX] = { { 20 * GIB, 15 * GIB, 0, true },
					   { 1000 * GIB, 1000 * GIB, 0, true },
					   { 1000 * GIB, 990 * GIB, 0, true } };

	for (int i = 0; i < 10; i++)
		d[disk_choose(d, 0)].nr_replicas++;
	cr_assert(d[0].nr_replicas == 0 && d[1].nr_replicas == 5 && d[2].nr_replicas == 5);
}

Test(disk_choice, a_replica_leaves_the_reserve_free)
{
	const struct disk_space d[DISKS_MAX] = { { 100 * GIB, 50 * GIB, 0, true },
						 { 100 * GIB, 100 * GIB, 0, false } };

	cr_assert_eq(disk_choose(d, 47 * GIB), 0);
	cr_assert_eq(disk_choose(d, 49 * GIB), DISK_NONE);
	cr_assert_eq(disk_choose(d, UINT64_MAX), DISK_NONE);
}

Test(disk_choice, a_replica_moves_only_where_it_can_grow_more)
{
	struct disk_space d[DISKS_MAX] = { { 1000 * GIB, 300 * GIB, 2, true },
					   { 100 * GIB, 100 * GIB, 0, true } };

	cr_assert_eq(disk_choose_emptier(d, 0, 20 * GIB), DISK_NONE);
	d[1].size = d[1].free = 1000 * GIB;
	cr_assert_eq(disk_choose_emptier(d, 0, 20 * GIB), 1);
	cr_assert_eq(disk_choose_emptier(d, 0, 700 * GIB), DISK_NONE);
}

static unsigned count_moves(unsigned seed)
{
	enum { DISKS = 4, REPLICAS = 12 };
	struct disk_space d[DISKS_MAX] = { 0 };
	uint64_t bytes[REPLICAS];
	uint32_t on[REPLICAS];
	unsigned nr = 0;

	for (int i = 0; i < DISKS; i++) {
		d[i].size = d[i].free = (10 + (uint64_t)rand_r(&seed) % 1000) * GIB;
		d[i].takes_replicas = true;
	}
	for (int i = 0; i < REPLICAS; i++) {
		on[i] = (uint32_t)rand_r(&seed) % 2;
		bytes[i] = d[on[i]].free / 100 * ((uint64_t)rand_r(&seed) % 60);
		d[on[i]].free -= bytes[i];
	}
	for (int turn = 0; turn < 100 * REPLICAS; turn++) {
		const int i = turn % REPLICAS;
		const uint32_t to = disk_choose_emptier(d, on[i], bytes[i]);

		if (to == DISK_NONE)
			continue;
		d[on[i]].free += bytes[i];
		d[to].free -= bytes[i];
		on[i] = to;
		cr_assert_leq(++nr, 2 * REPLICAS);
	}
	return nr;
}

Test(disk_choice, moves_come_to_an_end)
{
	unsigned nr = 0;

	for (unsigned seed = 1; seed <= 500; seed++)
		nr += count_moves(seed);
	cr_assert_gt(nr, 500);
}

Test(disk_choice, data_volumes_are_dealt_by_size_and_fill_a_new_disk)
{
	struct disk_space d[DISKS_MAX] = { { 100 * GIB, 100 * GIB, 0, true },
					   { 300 * GIB, 300 * GIB, 0, true } };

	for (int i = 0; i < 16; i++)
		d[disk_choose_for_volume(d, DISK_NONE, 0)].nr_volumes++;
	cr_assert(d[0].nr_volumes == 4 && d[1].nr_volumes == 12);
	d[0].free -= 80 * GIB;
	d[1].free -= 240 * GIB;
	d[2] = (struct disk_space){ 400 * GIB, 400 * GIB, 0, true };
	for (uint32_t turn = 0; turn < 100; turn++) {
		const uint32_t from = turn % 3;
		const uint32_t to = disk_choose_for_volume(d, from, 20 * GIB);

		if (to == DISK_NONE || !d[from].nr_volumes)
			continue;
		cr_assert_lt(turn, 50, "the moves end");
		d[from].nr_volumes--;
		d[from].free += 20 * GIB;
		d[to].nr_volumes++;
		d[to].free -= 20 * GIB;
	}
	cr_assert(d[0].nr_volumes == 2 && d[1].nr_volumes == 6 && d[2].nr_volumes == 8);
}
