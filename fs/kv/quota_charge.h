/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The quota charges that a transaction collects. fs/quota/quota.h applies them to the rows. */
#ifndef CFS_FS_QUOTA_CHARGE_H
#define CFS_FS_QUOTA_CHARGE_H

#include <stddef.h>
#include <stdint.h>

#include "wire/fileop.h"

/* One of the two things that are counted. */
struct quota_amount {
	uint64_t used;
	uint64_t promised; /* sessions may use so much more without asking (promise.h): for
			      everybody else it is gone */
	uint64_t soft, hard; /* 0: as by default */
	uint64_t until_ms; /* the soft limit is exceeded, and acts as a hard one from then on; 0: it
			      is not exceeded */
};

/* In the row of the defaults until_ms is how long the grace is; 0: QUOTA_GRACE_MS. */
struct quota {
	struct quota_amount blocks, inodes;
	uint64_t dir; /* of a tree: the directory that it begins with */
};

/* Beside QUOTA_SET_* of wire/fileop.h. */
#define QUOTA_SET_DIR (QUOTA_SET_ALL + 1u)

struct quota_charge {
	enum quota_type type;
	uint32_t id;
	int64_t blocks, inodes;
	int64_t promised_blocks, promised_inodes;
	uint32_t set; /* and these fields become: */
	struct quota to;
};

/*
 * Part of struct txn. An operation has at most 12: four inodes that are counted for the first time.
 */
struct quota_charges {
	struct quota_charge *of;
	size_t nr;
	int err; /* sticky -ENOMEM */
	uint64_t session; /* who does it, and uses up first what it was promised; 0: nobody who was
			     promised anything */
};

/* Empty again, memory kept. */
void quota_charges_clear(struct quota_charges *c);
/* Differences add up. Tree 0 is no tree. */
void quota_charge(struct quota_charges *c, enum quota_type type, uint32_t id, int64_t blocks,
		  int64_t inodes);
/* The same for what sessions are promised, all together; their own rows are promise.h's. */
void quota_charge_promise(struct quota_charges *c, enum quota_type type, uint32_t id,
			  int64_t blocks, int64_t inodes);
/* Fields SET of TO become the row's; until_ms is for how long from now. */
void quota_set(struct quota_charges *c, enum quota_type type, uint32_t id, uint32_t set,
	       const struct quota *to);

#endif
