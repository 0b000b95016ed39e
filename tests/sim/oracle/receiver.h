/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A store in memory that takes streams of snapshots, and is compared with the model by names. */
#ifndef CFS_TESTS_SIM_ORACLE_RECEIVER_H
#define CFS_TESTS_SIM_ORACLE_RECEIVER_H

#include "cfsd/store/store.h"
#include "fs/snapshot/versions.h"
#include "tests/sim/oracle/model.h"

/* Its memory goes with the seed's process. */
struct receiver {
	struct snapshots sender;
	struct store *store;
	uint32_t base; /* the sender's snapshot that it has got last */
};

void receiver_init(struct receiver *rc, struct snapshots sender);
/* Applies the stream from the base to TARGET, whose model is M. Returns what is wrong, or NULL. */
const char *receiver_follow(struct receiver *rc, uint32_t target, const struct model *m);

#endif
