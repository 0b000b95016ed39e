/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>

#include "cfsd/tier/compression.h"
#include "cfsd/tier/seal.h"
#include "common/cleanup.h"
#include "fs/objects/object.h"

/* The first NR_RANDOM bytes cannot be compressed. */
static struct wire_writer body_of(uint32_t size, uint32_t nr_random)
{
	struct wire_writer body = { 0 };
	uint8_t *bytes = wire_reserve(&body, size + SEAL_OVERHEAD);
	unsigned seed = size;

	for (uint32_t i = 0; i < size; i++)
		bytes[SEAL_HEAD + i] = i < nr_random ? (uint8_t)rand_r(&seed) : 'x';
	return body;
}

Test(compression, an_object_comes_back_and_its_listed_size_fits)
{
	for (uint32_t size = 1; size < 3000000; size = size * 3 + 1) {
		struct wire_writer body = body_of(size, size / 2), twin = body_of(size, size / 2);
		const bool is_compressed = tier_compress(&body);
		const size_t listed = body.len - SEAL_OVERHEAD;

		cr_assert(is_compressed || size < 4096);
		cr_assert(object_size_fits(listed, size));
		cr_assert_not(object_size_fits(listed - 1, size));
		cr_assert(!is_compressed || !tier_decompress(&body));
		cr_assert_eq(body.len, twin.len);
		cr_assert_arr_eq(body.buf + SEAL_HEAD, twin.buf + SEAL_HEAD, size);
		wire_writer_release(&body);
		wire_writer_release(&twin);
	}
}

Test(compression, a_small_gain_leaves_the_object_as_it_is)
{
	struct wire_writer body = body_of(100000, 90000);

	cr_assert_not(tier_compress(&body));
	cr_assert_eq(body.len, 100000 + SEAL_OVERHEAD);
	cr_assert_eq(tier_decompress(&body), -EIO);
	wire_writer_release(&body);
}
