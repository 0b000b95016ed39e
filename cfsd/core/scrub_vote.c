/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Bytes that match a checksum beat bytes without one, and among equals the most frequent win. Bytes
 * without a checksum get one only if every replica has voted: the one that is away may be the only
 * one that would contradict them.
 */
#include "cfsd/core/scrub_vote.h"

struct tally {
	uint64_t sum;
	size_t votes, voters;
	bool is_tied;
};

static struct tally count_votes(const struct block_check *checks, size_t nr, enum block_state worst)
{
	struct tally t = { 0 };

	for (size_t i = 0; i < nr; i++) {
		size_t votes = 0;

		if (checks[i].state > worst)
			continue;
		t.voters++;
		for (size_t k = 0; k < nr; k++)
			votes += checks[k].state <= worst && checks[k].sum == checks[i].sum;
		if (votes > t.votes)
			t = (struct tally){ checks[i].sum, votes, t.voters, false };
		else if (votes == t.votes && checks[i].sum != t.sum)
			t.is_tied = true;
	}
	return t;
}

static bool is_uncertain(const struct block_check *c)
{
	return c->state == BLOCK_UNCERTAIN || (c->state == BLOCK_UNCHECKED && c->is_unconfirmed);
}

struct scrub_decision scrub_vote(const struct block_check *checks, size_t nr, bool is_complete)
{
	struct tally t = count_votes(checks, nr, BLOCK_GOOD);
	bool has_good = t.voters, may_assign = has_good || is_complete;
	struct scrub_decision d = { 0 };

	if (!has_good)
		t = count_votes(checks, nr, BLOCK_UNCERTAIN);
	if (!t.voters)
		return (struct scrub_decision){ .verdict = SCRUB_LOST };
	if (t.is_tied || (!may_assign && t.votes < t.voters))
		return (struct scrub_decision){ .verdict = SCRUB_CONFLICT };
	d.sum = t.sum;
	for (size_t i = 0; i < nr; i++) {
		const struct block_check *c = &checks[i];
		bool is_right = c->sum == t.sum && c->state < BLOCK_CUT;

		d.is_uncertain |= is_right && is_uncertain(c) && !has_good;
		if (!is_right)
			d.damaged |= 1U << i;
		/* A backing file that is cut short gets its bytes back by itself (heal.h). */
		if (!may_assign || c->state == BLOCK_CUT ||
		    (is_right && c->state <= BLOCK_EMPTY && !c->is_unconfirmed))
			continue;
		d.assigned |= 1U << i;
		d.adds_checksum |= is_right;
	}
	d.verdict = d.damaged ? SCRUB_REPAIRABLE : SCRUB_AGREED;
	return d;
}
