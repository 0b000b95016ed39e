/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An array keeps its elements when it grows, and when it cannot. */
#include "common/array.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>

struct point {
	int x, y;
};

Test(array, grows_rarely_and_keeps_its_elements)
{
	struct point *v = NULL;
	unsigned moves = 0;
	int nr = 0;

	for (int i = 0; i < 10000; i++) {
		uintptr_t before = (uintptr_t)v;

		cr_assert_eq(ARRAY_ADD(v, nr, (struct point){ i, -i }), 0);
		moves += (uintptr_t)v != before;
	}
	cr_assert_eq(nr, 10000);
	cr_assert_leq(moves, 16);
	for (int i = 0; i < nr; i++)
		cr_assert(v[i].x == i && v[i].y == -i);
	free(v);
}

Test(array, continues_an_array_of_exact_size)
{
	size_t nr = 3;
	uint64_t *v = calloc(nr, sizeof(*v));

	cr_assert_eq(ARRAY_ADD(v, nr, 7), 0);
	cr_assert(nr == 4 && v[2] == 0 && v[3] == 7);
	free(v);
}

Test(array, refuses_a_size_that_overflows)
{
	uint64_t *v = NULL;
	size_t nr = 0;

	cr_assert_eq(ARRAY_ADD(v, nr, 7), 0);
	cr_assert_eq(ARRAY_RESERVE(v, SIZE_MAX / sizeof(*v) + 2), -ENOMEM);
	cr_assert_eq(v[0], 7);
	free(v);
}
