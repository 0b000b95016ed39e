/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/withdrawal.h"

static bool others_have_quorum(const struct config *c, uint32_t self)
{
	size_t nr_voters = 0, nr_up = 0;

	for (size_t i = 0; i < c->nr_nodes; i++) {
		const struct config_node *n = &c->nodes[i];

		nr_voters += n->voter;
		nr_up += n->voter && n->id != self && n->state == NODE_UP;
	}
	return 2 * nr_up > nr_voters;
}

/* Without a quorum nobody could take over, and the leases of all nodes would end. */
bool withdrawal_is_due(const struct config *c, uint32_t self, uint64_t hang_ms)
{
	return hang_ms >= WITHDRAWAL_AFTER_MS && others_have_quorum(c, self);
}
