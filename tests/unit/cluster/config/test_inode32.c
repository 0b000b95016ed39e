/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "cluster/config/inode32.h"

Test(inode32, every_number_leads_back_to_its_inode)
{
	for (uint32_t fs = 1; fs <= JUNCTION_TAGS; fs++) {
		for (unsigned bits = 1; bits <= JUNCTION_INO_BITS; bits++) {
			uint64_t ends[] = { UINT64_C(1) << (bits - 1), (UINT64_C(1) << bits) - 1 };

			for (size_t i = 0; i < 2; i++) {
				uint64_t narrow = inode32_narrow(fs, ends[i]);

				if (inode32_widen(narrow) != junction_st_ino(fs, ends[i]) ||
				    narrow == INODE32_PROC)
					cr_assert_fail("filesystem %u, inode %lu", fs, ends[i]);
			}
		}
	}
}

Test(inode32, fits_as_many_inodes_as_the_manual_says)
{
	static const struct {
		uint32_t fs, bits;
	} rows[] = { { 1, 31 },	  { 2, 27 },   { 8, 27 },   { 9, 22 },
		     { 128, 22 }, { 129, 17 }, { 4096, 17 } };

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		uint64_t end = UINT64_C(1) << rows[i].bits;

		cr_assert_leq(inode32_narrow(rows[i].fs, end - 1), UINT32_MAX);
		cr_assert_gt(inode32_narrow(rows[i].fs, end), UINT32_MAX);
	}
}
