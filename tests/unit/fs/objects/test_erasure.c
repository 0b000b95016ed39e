/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "common/cleanup.h"
#include "fs/objects/erasure.h"

/* Computes all shards from those in the bits of KEPT. */
static int restore(uint32_t code, const uint8_t *shards, size_t len, unsigned kept, uint8_t *to)
{
	const uint8_t *known[CODE_WIDTH_MAX] = { 0 };
	uint8_t *wanted[CODE_WIDTH_MAX] = { 0 };

	for (size_t i = 0; i < CODE_WIDTH(code); i++) {
		known[i] = kept >> i & 1 ? shards + i * len : NULL;
		wanted[i] = to + i * len;
	}
	return erasure_compute(code, known, wanted, (uint32_t)len);
}

static void check_all_losses(uint32_t code, uint32_t size)
{
	const size_t len = erasure_shard_len(code, size), all = CODE_WIDTH(code) * len;
	_cleanup_free_ uint8_t *bytes = malloc(size), *again = malloc(all), *shards = NULL;

	for (uint32_t i = 0; i < size; i++)
		bytes[i] = (uint8_t)(i * i / 7 + 1);
	shards = erasure_encode(code, bytes, size);
	cr_assert_arr_eq(shards, bytes, size);
	for (unsigned kept = 0; kept < 1U << CODE_WIDTH(code); kept++) {
		const unsigned nr = (unsigned)__builtin_popcount(kept);

		if (nr + 1 == CODE_K(code))
			cr_assert_eq(restore(code, shards, len, kept, again), -EINVAL);
		if (nr != CODE_K(code))
			continue;
		memset(again, 0, all);
		cr_assert_eq(restore(code, shards, len, kept, again), 0);
		cr_assert(!memcmp(again, shards, all), "%u bytes from the slots %#x", size, kept);
	}
}

Test(erasure, any_k_shards_give_all)
{
	static const uint32_t codes[] = { CODE_OF(2, 1), CODE_OF(2, 4), CODE_OF(4, 2),
					  CODE_OF(8, 3), CODE_OF(CODE_K_MAX, CODE_M_MAX) };

	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
		check_all_losses(codes[i], 1);
		check_all_losses(codes[i], 1999);
	}
}

/* The bytes come from the definition: row i of the matrix has 1 / (i ^ j) in GF(2^8) mod 0x11d. */
Test(erasure, the_parity_is_disk_format)
{
	_cleanup_free_ uint8_t *shards = erasure_encode(CODE_OF(4, 2), "format!", 7);

	cr_assert_arr_eq(shards, "format!\0\x83\x7f\xc8\x76", 12);
}
