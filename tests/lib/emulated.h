/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For unit tests that cannot run under qemu-user in a user namespace (tests/arm64/run). */
#ifndef CFS_TESTS_EMULATED_H
#define CFS_TESTS_EMULATED_H

#include <criterion/criterion.h>
#include <stdbool.h>
#include <stdlib.h>

static inline bool is_emulated(void)
{
	return getenv("CFS_EMULATED");
}

static inline void skip_if_emulated(const char *need)
{
	if (is_emulated())
		cr_skip_test("emulated, and needs %s", need);
}

#endif
