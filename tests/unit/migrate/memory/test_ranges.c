/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sets of addresses, against bit masks. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "migrate/memory/ranges.h"

#define BITS 8u

/* In descending order, which is the slow path. */
static struct ranges set_of(unsigned mask)
{
	struct ranges r = { 0 };

	for (unsigned i = BITS; i-- > 0;)
		if (mask >> i & 1)
			ranges_add(&r, i, i + 1);
	return r;
}

static void must_equal(struct ranges *r, unsigned mask)
{
	unsigned got = 0;

	for (unsigned i = 0; i <= BITS; i++)
		got |= (unsigned)ranges_contain(r, i) << i;
	/* Each run of bits is one range. */
	if (got != mask || r->nr != (size_t)__builtin_popcount(mask & ~(mask << 1)) ||
	    ranges_bytes(r) != (uint64_t)__builtin_popcount(mask))
		cr_assert_fail("%x in %zu ranges, expected %x", got, r->nr, mask);
	ranges_release(r);
}

Test(ranges, every_pair_of_small_sets)
{
	for (unsigned a = 0; a < 1u << BITS; a++) {
		for (unsigned b = 0; b < 1u << BITS; b++) {
			struct ranges other = set_of(b), x = set_of(a), y = set_of(a),
				      z = set_of(a);

			ranges_unite(&x, &other);
			ranges_intersect(&y, &other);
			ranges_subtract(&z, &other);
			must_equal(&x, a | b);
			must_equal(&y, a & b);
			must_equal(&z, a & ~b);
			ranges_release(&other);
		}
	}
}

Test(ranges, an_error_passes_on)
{
	struct ranges r = set_of(3), failed = { .err = -ENOMEM };

	ranges_subtract(&r, &failed);
	cr_assert_eq(r.err, -ENOMEM);
	ranges_release(&r);
}

Test(ranges, a_table_is_read_back_and_a_torn_one_is_refused)
{
	struct range_table out = { 0 }, in = { 0 };
	struct ranges a = set_of(0x35), b = set_of(0x80), got = { 0 };
	char dir[] = "/tmp/cfs-ranges.XXXXXX", path[64];

	cr_assert(mkdtemp(dir));
	cr_assert(!range_table_add(&out, 7, &a) && !range_table_add(&out, 9, &b));
	cr_assert_eq(range_table_write(&out, dir, "t"), 0);
	cr_assert_eq(range_table_read(&in, dir, "t"), 0);
	ranges_unite(&got, range_table_get(&in, 7));
	must_equal(&got, 0x35);
	cr_assert_eq(range_table_get(&in, 9)->v[0].start, 7);
	cr_assert_eq(range_table_get(&in, 8)->nr, 0);

	snprintf(path, sizeof(path), "%s/t", dir);
	cr_assert_eq(truncate(path, 30), 0);
	cr_assert_eq(range_table_read(&in, dir, "t"), -EBADMSG);
	cr_assert(!unlink(path) && !rmdir(dir));
	range_table_release(&in);
	range_table_release(&out);
	ranges_release(&a);
	ranges_release(&b);
}
