/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/kernel/blkdev.h"

#include <criterion/criterion.h>

Test(blkdev, the_source_is_the_name_of_a_link)
{
	cr_assert(blkdev_can_show("cfs") && blkdev_can_show("my cluster"));
	cr_assert_not(blkdev_can_show("") || blkdev_can_show("..") || blkdev_can_show("node1:/"));
}
