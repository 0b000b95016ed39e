/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/kernel/devnum.h"

#include <criterion/criterion.h>
#include <sys/sysmacros.h>

static const struct devnum_key usual = { .cluster_id = 0x0123456789abcdef, .dir = "/cluster" };

/* Nodes of other releases and architectures compute these too. */
Test(devnum, the_numbers_never_change)
{
	struct devnum n = devnum_of(&usual);

	cr_assert_eq(n.loop, makedev(7, 431424));
	cr_assert_eq(n.anonymous, makedev(0, 1621));
	cr_assert_eq(n.proc, makedev(0, 597));
}

Test(devnum, each_part_of_the_key_counts)
{
	struct devnum_key keys[] = { usual, usual, usual, usual };

	keys[0].cluster_id++;
	keys[1].fs = 2;
	keys[2].inode32 = true;
	keys[3].dir = "/mnt";
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		cr_assert_neq(devnum_of(&keys[i]).loop, devnum_of(&usual).loop);
		cr_assert_neq(devnum_of(&keys[i]).anonymous, devnum_of(&usual).anonymous);
	}
}

Test(devnum, the_numbers_stay_in_their_ranges)
{
	for (struct devnum_key key = usual; key.fs < 20000; key.fs++) {
		struct devnum n = devnum_of(&key);

		if (!devnum_is_loop(n.loop) || n.loop > INT32_MAX || n.proc >= n.anonymous ||
		    minor(n.anonymous) > 4000)
			cr_assert_fail("filesystem %u", key.fs);
	}
}

Test(devnum, other_programs_devices_are_not_taken_for_ours)
{
	cr_assert_not(devnum_is_loop(makedev(7, 0)));
	cr_assert_not(devnum_is_loop(makedev(7, 64)));
	cr_assert_not(devnum_is_loop(makedev(7, 100000)));
	cr_assert_not(devnum_is_loop(makedev(7, 1 << 19)));
	cr_assert_not(devnum_is_loop(makedev(8, 1 << 16)));
}
