/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When pre-copy stops, and which areas it takes. */
#include <criterion/criterion.h>
#include <sys/mman.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/memory/areas.h"
#include "migrate/memory/precopy.h"

#define MIB (UINT64_C(1) << 20)

/* Each round sends PERCENT of the one before. */
static unsigned rounds_of(uint64_t bytes, unsigned percent)
{
	uint64_t before = 0;
	unsigned round = 1;

	for (; precopy_goes_on(round, bytes, before); round++) {
		before = bytes;
		bytes = bytes * percent / 100;
	}
	return round;
}

Test(precopy, rounds_end_when_little_is_left)
{
	cr_assert_eq(rounds_of(0, 0), 1);
	cr_assert_eq(rounds_of(MIB, 100), 1);
	cr_assert_eq(rounds_of(1024 * MIB, 1), 3);
}

Test(precopy, rounds_end_when_they_gain_little)
{
	cr_assert_eq(rounds_of(1024 * MIB, 80), 2);
	cr_assert_eq(rounds_of(1024 * MIB, 100), 2);
	cr_assert_eq(rounds_of(1024 * MIB, 300), 2);
}

Test(precopy, rounds_are_bounded)
{
	cr_assert_eq(rounds_of(1024 * MIB, 70), PRECOPY_ROUNDS_MAX);
}

#define AREA(head, rss, shared, flags) \
	head "\nRss: " #rss " kB\nPss: 1 kB\nShared_Clean: 0 kB\nShared_Dirty: " #shared \
	     " kB\nSwap: 0 kB\nSwapPss: 0 kB\nVmFlags: rd wr " flags " \n"

/* clang-format off */
static const char smaps[] =
	AREA("1000-2000 rw-p 00000000 08:01 42     /bin/a [heap]", 4, 0, "ac")
	AREA("3000-4000 rw-p 00000000 00:00 0      [heap]", 4, 0, "ac")
	AREA("5000-6000 ---p 00000000 00:00 0 ", 0, 0, "nr")
	AREA("7000-8000 rw-s 00000000 00:01 7      /dev/zero (deleted)", 16, 0, "sh")
	AREA("9000-a000 rw-p 00000000 00:00 0 ", 32, 0, "lo")
	AREA("a000-b000 rw-p 00000000 00:00 0 ", 4096, 1024, "ac")
	AREA("b000-c000 rw-p 00000000 00:00 0 ", 4, 0, "wf")
	AREA("c000-d000 rw-p 00000000 00:00 0 ", 4, 0, "wf dp")
	AREA("e000-f000 ---p 00000000 00:00 0      [anon:x]", 8192, 512, "ac")
	AREA("10000-11000 rw-p 00000000 00:00 0    [stack]", 4, 0, "gd");
/* clang-format on */

Test(precopy, it_takes_private_anonymous_areas_that_have_pages)
{
	const struct range movable[] = { { 0x3000, 0x4000 }, { 0xe000, 0xf000 } };
	const struct range around[] = { { 0x2000, 0x7000 }, { 0xd000, 0x10000 } };
	_cleanup_close_ int fd = memfd_create("smaps", MFD_CLOEXEC);
	struct areas a = { 0 };

	cr_assert_eq(text_file_write(FD_PATH(fd), smaps), 0);
	cr_assert_eq(areas_read(FD_PATH(fd), &a), 0);
	cr_assert(a.movable.nr == 2 && a.around.nr == 2);
	cr_assert_arr_eq(a.movable.v, movable, sizeof(movable));
	cr_assert_arr_eq(a.around.v, around, sizeof(around));
	cr_assert_eq(a.movable_bytes >> 10, 4 + 8192);
	cr_assert_eq(a.locked_bytes >> 10, 32);
	cr_assert_eq(a.shared_bytes >> 10, 16 + 4096);
	cr_assert(!a.has_aio);
	areas_release(&a);
}
