/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/tree/announcer.h"

#include "cluster/config/times.h"

enum {
	/* Every change costs every node a pass over the configuration, so changes are combined. */
	GAP_MS = 250,
	FAILOVER_GAP_MS = 20,
	/* A node that was away knows other voters, and may need more than a bare majority. */
	WAIT_FOR_ALL_MS = 10,
	WAIT_FOR_MAJORITY_MS = 500,
};

void announcer_release(struct announcer *a)
{
	config_image_set(&a->image, NULL);
	wire_writer_release(&a->signatures);
	/* The serial goes on, so that a late signature never counts for another announcement. */
	*a = (struct announcer){ .announcement.serial = a->announcement.serial };
}

static bool have_epochs_changed(const struct config *old, const struct config *c)
{
	if (old->nr_fs != c->nr_fs)
		return true;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (old->fs[i].epoch != c->fs[i].epoch)
			return true;
	return false;
}

static bool has_majority(const struct announcer *a)
{
	return 2 * a->nr_signatures > a->nr_voters;
}

uint64_t announcer_due(const struct announcer *a, const struct config *c)
{
	if (!a->image || (a->is_collecting && a->nr_voters && a->nr_signatures == a->nr_voters))
		return a->begun_ms;
	if (a->is_collecting)
		return a->begun_ms + (has_majority(a) ? WAIT_FOR_ALL_MS : WAIT_FOR_MAJORITY_MS);
	if (a->image->config == c)
		return a->begun_ms + TIME_ANNOUNCE_MS;
	return a->begun_ms + (have_epochs_changed(a->image->config, c) ? FAILOVER_GAP_MS : GAP_MS);
}

enum announcer_action announcer_step(struct announcer *a, const struct config *c, uint32_t self,
				     uint64_t term, uint64_t now_ms)
{
	if (now_ms < announcer_due(a, c))
		return ANNOUNCER_WAIT;
	if (a->is_collecting && has_majority(a)) {
		a->is_collecting = false;
		return ANNOUNCER_PUBLISH;
	}
	a->begun_ms = now_ms;
	if ((!a->image || a->image->config != c) && config_image_encode(c, &a->image) < 0)
		return ANNOUNCER_WAIT;
	a->announcement = (struct wire_announcement){
		.cluster_id = c->cluster_id,
		.term = term,
		.serial = a->announcement.serial + 1,
		.leader = self,
		.version = c->version,
		.sha256 = { a->image->sha256, sizeof(a->image->sha256) },
	};
	wire_writer_release(&a->signatures);
	wire_writer_init(&a->signatures);
	a->nr_signatures = a->nr_voters = 0;
	for (size_t i = 0; i < c->nr_nodes; i++)
		a->nr_voters += c->nodes[i].voter;
	a->is_collecting = true;
	return ANNOUNCER_ASK;
}

void announcer_signed(struct announcer *a, uint64_t serial, const struct wire_voter_signature *s)
{
	if (a->is_collecting && serial == a->announcement.serial &&
	    !wire_put_voter_signature(&a->signatures, s))
		a->nr_signatures++;
}
