/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <string.h>

#include "cfsd/core/repair_choice.h"

enum { A = 100, B = 200, REFUSED = 999 };

static uint64_t choose(uint64_t stored, uint64_t actual, uint64_t claimed, bool is_current)
{
	uint64_t sum = 0;

	return repair_accepts(stored, (struct repair_offer){ actual, claimed, is_current }, &sum) ?
		       sum :
		       REFUSED;
}

Test(repair_choice, a_replica_out_of_sync_gives_only_bytes_that_match)
{
	cr_assert_eq(choose(A, A, CHECKSUM_NONE, false), A);
	cr_assert_eq(choose(A, B, B, false), REFUSED);
	cr_assert_eq(choose(CHECKSUM_BAD, B, B, false), REFUSED);
}

static uint64_t choose_unsynced(uint64_t stored, uint64_t claimed)
{
	const struct repair_offer offer = { B, claimed, .may_replace_unsynced = true };
	uint64_t sum = 0;

	return repair_accepts(stored, offer, &sum) ? sum : REFUSED;
}

Test(repair_choice, after_lost_writes_a_changed_damaged_block_takes_another_version)
{
	cr_assert_eq(choose_unsynced(CHECKSUM_BAD, B), B);
	cr_assert_eq(choose_unsynced(CHECKSUM_BAD, CHECKSUM_UNCERTAIN), CHECKSUM_UNCERTAIN);
	cr_assert_eq(choose_unsynced(CHECKSUM_BAD, CHECKSUM_NONE), REFUSED);
	cr_assert_eq(choose_unsynced(CHECKSUM_BAD, CHECKSUM_BAD), REFUSED);
	cr_assert_eq(choose_unsynced(A, B), REFUSED, "another replica may have the bytes of A");
}

Test(repair_choice, unchecked_bytes_get_no_checksum)
{
	cr_assert_eq(choose(A, B, B, true), B);
	cr_assert_eq(choose(A, B, CHECKSUM_NONE, true), REFUSED);
	cr_assert_eq(choose(A, B, CHECKSUM_UNCERTAIN, true), REFUSED);
	cr_assert_eq(choose(CHECKSUM_BAD, B, CHECKSUM_UNCERTAIN, true), CHECKSUM_UNCERTAIN);
}

Test(repair_choice, bad_bytes_count_only_if_they_match_our_checksum)
{
	cr_assert_eq(choose(A, A, CHECKSUM_BAD, true), A);
	cr_assert_eq(choose(A, B, CHECKSUM_BAD, true), REFUSED);
	cr_assert_eq(choose(CHECKSUM_BAD, B, CHECKSUM_BAD, true), REFUSED);
}

Test(repair_choice, each_silent_replica_is_waited_for_once)
{
	const uint64_t now = 60000, long_ago = now - REPAIR_ABSENT_MS;
	const uint64_t seen[] = { now, long_ago, long_ago + 1 };

	cr_assert(repair_may_keep(0, seen, now, now));
	cr_assert(repair_may_keep(2, seen, now, now));
	cr_assert_not(repair_may_keep(2 | 4, seen, now, now));
	cr_assert_not(repair_may_keep(1, seen, long_ago + 1, now));
	cr_assert(repair_may_keep(1, seen, long_ago, now), "it is connected, and cannot answer");
}

Test(repair_choice, a_rotten_block_and_an_older_one_give_the_right_one)
{
	uint8_t right[BLOCK_SIZE], ours[BLOCK_SIZE], theirs[BLOCK_SIZE];

	for (size_t rot = 0; rot < BLOCK_SIZE; rot += 300) {
		const bool is_in_write = rot >= 2000 && rot < 2500;

		memset(theirs, 'a', BLOCK_SIZE);
		memcpy(right, theirs, BLOCK_SIZE);
		memset(right + 2000, 'b', 500);
		memcpy(ours, right, BLOCK_SIZE);
		ours[rot] = 'x';
		cr_assert_eq(repair_splice(checksum_of(right), ours, theirs), !is_in_write);
		cr_assert_eq(!memcmp(theirs, right, BLOCK_SIZE), !is_in_write);
	}
}
