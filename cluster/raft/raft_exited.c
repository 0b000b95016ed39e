/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An early election, after the leader's process has exited.
 *
 * A voter refuses its vote for an election timeout after it has heard from its leader, which lets
 * that leader grant leases. A voter with proof that the leader's process is gone is free of this
 * promise, for that term only. Each voter needs its own proof: no message tells another to disrupt.
 * The election itself is the usual one, with a pre-vote.
 */
#include "cluster/raft/raft_internal.h"

/* The voters stand in turn, so that they do not split the vote. The others need a moment first. */
enum { FIRST_TURN_MS = 3, TURN_MS = 15 };

void raft_exited_note_leader(struct raft_core *rc)
{
	uint32_t id = raft_core_leader(rc);

	if (id && (id != rc->known.id || rc->r.current_term != rc->known.term))
		rc->known = (struct raft_known_leader){ id, rc->r.current_term, rc->now };
}

/* When this voter stands first; 0: it does not vote. */
static uint64_t first_turn_ms(const struct raft_core *rc)
{
	uint32_t ids[RAFT_CORE_SERVERS_MAX];
	size_t nr = raft_core_voters(rc, false, ids);
	uint64_t at = rc->now + FIRST_TURN_MS;
	bool votes = false;

	for (size_t i = 0; i < nr; i++) {
		votes |= ids[i] == rc->conf.id;
		if (ids[i] < rc->conf.id && ids[i] != rc->exited.id)
			at += TURN_MS;
	}
	return votes ? at : 0;
}

void raft_exited_take_proof(struct raft_core *rc, uint32_t node, uint64_t asked_ms)
{
	if (raft_is_leaderless(rc) || node == rc->conf.id || node != rc->known.id ||
	    rc->known.term != rc->r.current_term)
		return;
	/*
	 * The process that led must have run before the question, or the proof is about an earlier
	 * one. And its own predecessor must have stopped granting leases by then.
	 */
	if (asked_ms < rc->known.ms + rc->conf.election_ms)
		return;
	rc->exited = (struct raft_known_leader){ node, rc->known.term, rc->now };
	rc->stand_ms = first_turn_ms(rc);
}

void raft_exited_free_vote(const struct raft_core *rc, struct raft_message *m)
{
	if (m->type == RAFT_REQUEST_VOTE && raft_is_leaderless(rc))
		m->request_vote.disrupt_leader = true;
}

void raft_exited_note_sent(struct raft_core *rc, const struct raft_message *m)
{
	if (m->type == RAFT_REQUEST_VOTE_RESULT && m->request_vote_result.vote_granted)
		rc->stand_ms = 0;
}

int raft_exited_stand(struct raft_core *rc, struct raft_actions *out)
{
	struct raft_event ev = { .type = RAFT_TIMEOUT, .time = rc->now };
	unsigned *timeout_ms = rc->r.state == RAFT_FOLLOWER ?
				       &rc->r.follower_state.randomized_election_timeout :
				       &rc->r.candidate_state.randomized_election_timeout;
	uint32_t ids[RAFT_CORE_SERVERS_MAX];
	unsigned usual_ms = *timeout_ms, state = rc->r.state;
	int rv;

	rc->stand_ms = rc->now + (raft_core_voters(rc, false, ids) - 1) * TURN_MS;
	if (rc->stand_ms > rc->exited.ms + rc->conf.election_ms)
		rc->stand_ms = 0;
	*timeout_ms = 0;
	rv = raft_core_feed(rc, &ev, out);
	/* The library has declined to stand, and has not drawn a new timeout. */
	if (rc->r.state == state && !*timeout_ms)
		*timeout_ms = usual_ms;
	return rv;
}

uint32_t raft_core_exited_predecessor(const struct raft_core *rc, uint64_t *ret_ms)
{
	if (!rc->exited.id || rc->exited.term + 1 != rc->r.current_term)
		return 0;
	*ret_ms = rc->exited.ms;
	return rc->exited.id;
}
