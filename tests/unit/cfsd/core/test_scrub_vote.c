/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "cfsd/core/scrub_vote.h"

enum { A = 100, B = 200, C = 300 };

#define CHECK(state_, sum_) { .state = BLOCK_##state_, .sum = (sum_) }
#define VOTE(is_complete, ...) \
	scrub_vote((struct block_check[]){ __VA_ARGS__ }, \
		   sizeof((struct block_check[]){ __VA_ARGS__ }) / sizeof(struct block_check), \
		   is_complete)

static void expect(struct scrub_decision d, enum scrub_verdict verdict, uint32_t assigned,
		   uint32_t damaged)
{
	cr_assert_eq(d.verdict, verdict);
	cr_assert_eq(d.assigned, assigned);
	cr_assert_eq(d.damaged, damaged);
	cr_assert(!assigned || d.sum == A);
}

Test(scrub_vote, equal_blocks_and_holes_need_nothing)
{
	expect(VOTE(true, CHECK(GOOD, A), CHECK(GOOD, A)), SCRUB_AGREED, 0, 0);
	expect(VOTE(true, CHECK(EMPTY, A), CHECK(GOOD, A)), SCRUB_AGREED, 0, 0);
}

Test(scrub_vote, one_checksum_beats_a_majority_without)
{
	expect(VOTE(false, CHECK(UNCHECKED, B), CHECK(GOOD, A), CHECK(UNCHECKED, B)),
	       SCRUB_REPAIRABLE, 5, 5);
}

Test(scrub_vote, old_data_gets_checksums_only_when_all_replicas_have_voted)
{
	expect(VOTE(false, CHECK(UNCHECKED, A), CHECK(UNCHECKED, A)), SCRUB_AGREED, 0, 0);
	expect(VOTE(true, CHECK(UNCHECKED, A), CHECK(UNCERTAIN, A)), SCRUB_AGREED, 3, 0);
	cr_assert(VOTE(true, CHECK(UNCHECKED, A)).adds_checksum);
}

Test(scrub_vote, a_majority_decides_among_equals)
{
	expect(VOTE(true, CHECK(UNCHECKED, B), CHECK(UNCHECKED, A), CHECK(UNCHECKED, A)),
	       SCRUB_REPAIRABLE, 7, 1);
	expect(VOTE(true, CHECK(GOOD, A), CHECK(GOOD, B), CHECK(GOOD, A)), SCRUB_REPAIRABLE, 2, 2);
}

Test(scrub_vote, nothing_is_changed_without_a_majority)
{
	expect(VOTE(true, CHECK(UNCHECKED, A), CHECK(UNCHECKED, B)), SCRUB_CONFLICT, 0, 0);
	expect(VOTE(true, CHECK(GOOD, A), CHECK(GOOD, B), CHECK(GOOD, C)), SCRUB_CONFLICT, 0, 0);
	expect(VOTE(false, CHECK(UNCHECKED, A), CHECK(UNCHECKED, A), CHECK(UNCHECKED, B)),
	       SCRUB_CONFLICT, 0, 0);
}

Test(scrub_vote, damaged_replicas_have_no_vote)
{
	expect(VOTE(true, CHECK(BAD, B), CHECK(BAD, B), CHECK(GOOD, A)), SCRUB_REPAIRABLE, 3, 3);
	expect(VOTE(true, CHECK(CUT, B), CHECK(GOOD, A)), SCRUB_REPAIRABLE, 0, 1);
	expect(VOTE(true, CHECK(BAD, B), CHECK(CUT, B)), SCRUB_LOST, 0, 0);
}

Test(scrub_vote, a_matching_checksum_is_confirmed)
{
	expect(VOTE(false, { BLOCK_GOOD, true, A }, CHECK(GOOD, A)), SCRUB_AGREED, 1, 0);
}
