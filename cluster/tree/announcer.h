/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The leader's end of the tree: it decides when to announce the configuration, and collects the
 * voters' signatures. Pure core; zeros are the initial state.
 */
#ifndef CFS_CLUSTER_TREE_ANNOUNCER_H
#define CFS_CLUSTER_TREE_ANNOUNCER_H

#include "cluster/feed/config_image.h"

struct announcer {
	struct wire_announcement announcement; /* the latest */
	struct config_image *image;
	struct wire_writer signatures;
	size_t nr_signatures, nr_voters;
	uint64_t begun_ms;
	bool is_collecting;
};

enum announcer_action {
	ANNOUNCER_WAIT,
	ANNOUNCER_ASK, /* ask each voter of the image, the leader too, to sign */
	ANNOUNCER_PUBLISH,
};

void announcer_release(struct announcer *a);
/* When the next step is due, while C is the configuration. */
uint64_t announcer_due(const struct announcer *a, const struct config *c);
enum announcer_action announcer_step(struct announcer *a, const struct config *c, uint32_t self,
				     uint64_t term, uint64_t now_ms);
/* A voter has signed the announcement with this SERIAL. */
void announcer_signed(struct announcer *a, uint64_t serial, const struct wire_voter_signature *s);

#endif
