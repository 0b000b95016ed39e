/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Chooses a node's parent: the one that the configuration gives it, or a voter while that one
 * fails. Pure core; zeros and `self` are the initial state.
 */
#ifndef CFS_CLUSTER_TREE_UPLINK_H
#define CFS_CLUSTER_TREE_UPLINK_H

#include "cluster/config/config.h"

enum { UPLINK_VOTERS_MAX = 16 };

struct uplink {
	uint32_t self;

	const struct config *config;
	uint32_t voters[UPLINK_VOTERS_MAX];
	size_t nr_voters;
	bool is_voter;

	uint64_t shape_version;
	bool is_top;
	uint32_t regular; /* the parent by the configuration; 0: none */

	uint32_t parent; /* 0: none */
	uint64_t heard_ms, progress_ms; /* its last message, and its last new announcement */

	uint32_t avoided; /* a regular parent that has failed */
	uint32_t substitute; /* the voter in its place */
	uint64_t avoid_until_ms, pause_until_ms;
	unsigned turn; /* among the voters */
	unsigned nr_failures, nr_stalls; /* since the last new announcement */
};

void uplink_release(struct uplink *u);
/* The configuration that names the voters, and the one that gives this node its place. */
void uplink_set_config(struct uplink *u, const struct config *c);
void uplink_set_shape(struct uplink *u, const struct config *c);
/*
 * Updates `parent`. FORCED is 0, or the parent to take. LEADER is 0, or a voter that should be
 * spared. After a failure the parent is 0 for a moment.
 */
void uplink_choose(struct uplink *u, uint32_t forced, uint32_t leader, uint64_t now_ms);
/* When to choose again. */
uint64_t uplink_due(const struct uplink *u, uint64_t now_ms);
/* How long to wait for the parent's machine to accept the connection. */
uint32_t uplink_dial_ms(const struct uplink *u);
void uplink_failed(struct uplink *u, uint64_t now_ms);
/* The parent has delivered a new announcement. */
void uplink_progress(struct uplink *u, uint64_t now_ms);

#endif
