/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The cluster decides which node of a process pair keeps the job (docs/design/pairs.md). */
#ifndef CFS_CLUSTER_CONFIG_CONFIG_PAIR_H
#define CFS_CLUSTER_CONFIG_CONFIG_PAIR_H

#include "cluster/config/config.h"

#define CONFIG_PAIR_LEVEL 8
#define CONFIG_PAIRS_MAX 4096

struct config_pair {
	uint64_t term; /* random; a job gets a new one with each standby */
	uint32_t primary, standby;
	uint32_t winner; /* 0: not decided. It never changes afterwards. */
};

/* For the other files of this folder. */
void config_pairs_put(struct wire_writer *w, const struct config *c);
int config_pairs_get(struct wire_reader *r, struct config *c);
/* Ends the terms that no member of the cluster would end. */
void config_pairs_prune(struct config *c);

#endif
