/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A large cargo joins writes in place, and stays whole if its daemon dies meanwhile. */
#include "fuse/restart/cargo.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "fs/objects/object.h"

enum { INO = 7, OTHER_INO = 8, PIECE = 128 << 10 };

static struct cargo *cargo;
static uint8_t contents[OBJECT_SIZE_MAX + PIECE];

static void set_up(void)
{
	cargo = calloc(1, LARGE_CARGO_SIZE);
	cargo->is_large = true;
	for (size_t i = 0; i < sizeof(contents); i++)
		contents[i] = (uint8_t)(i * 31 + i / 4099);
}

static void tear_down(void)
{
	free(cargo);
}

TestSuite(cargo, .init = set_up, .fini = tear_down);

/* False: it does not fit. */
static bool append(uint64_t ino, uint64_t off, uint64_t len)
{
	const struct extent e = {
		.kind = EXTENT_APPEND, .ino = ino, .off = off, .len = len, .bytes = contents + off
	};
	struct txn txn;
	uint64_t lengths;

	txn_init(&txn);
	cr_assert_eq(txn_add_extent(&txn, &e), 0);
	lengths = cargo_with(cargo, &txn);
	if (lengths) {
		cargo_add(cargo, &txn);
		cr_assert_eq(cargo->lengths, lengths);
	}
	txn_release(&txn);
	return lengths;
}

static void expect_extents(size_t nr, uint64_t bytes)
{
	struct cargo_packed packed;
	struct extent e;
	size_t at = 0;
	int r;

	cr_assert_eq(cargo_pack(cargo, &packed), 0);
	cr_expect_eq(packed.own.extents.len, 0u, "packing has copied the data");
	while ((r = extent_next(packed.extents.p, packed.extents.len, &at, &e)) > 0) {
		cr_expect(!memcmp(e.bytes, contents + e.off, e.len));
		bytes -= e.len;
		nr--;
	}
	cr_expect_eq(r, 0);
	cr_expect_eq(nr, 0u);
	cr_expect_eq(bytes, 0u);
	txn_release(&packed.own);
}

Test(cargo, sequential_writes_fill_exactly_one_object)
{
	for (uint64_t off = 0; off < OBJECT_SIZE_MAX; off += PIECE) {
		cr_assert_not(cargo_is_full(cargo));
		cr_assert(append(INO, off, PIECE));
	}
	cr_expect(cargo_is_full(cargo));
	cr_expect_not(append(INO, OBJECT_SIZE_MAX, 1));
	expect_extents(1, OBJECT_SIZE_MAX);
}

Test(cargo, only_a_write_behind_the_last_one_joins_it)
{
	append(INO, 0, 100);
	append(OTHER_INO, 100, 100);
	append(OTHER_INO, 200, 100);
	append(OTHER_INO, 301, 100);
	append(INO, 100, 100);
	expect_extents(4, 500);
}

/* The store into `lengths` is the last step of cargo_add(). */
Test(cargo, a_write_that_was_cut_off_does_not_count)
{
	for (uint64_t next_ino = INO; next_ino <= OTHER_INO; next_ino++) {
		uint64_t lengths;

		cargo->lengths = 0;
		append(OTHER_INO, 0, 50);
		append(INO, 0, 100);
		lengths = cargo->lengths;
		append(next_ino, 100, PIECE);
		cargo->lengths = lengths;
		cargo_recover(cargo);
		expect_extents(2, 150);
	}
}
