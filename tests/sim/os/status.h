/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What `cfs status` learns of the health of the root filesystem and the data volumes together. */
#ifndef CFS_TESTS_SIM_OS_STATUS_H
#define CFS_TESTS_SIM_OS_STATUS_H

#include "tests/sim/os/run.h"

struct status {
	bool has_loss; /* one is reported, and not acknowledged */
	unsigned loss_causes;
	bool has_unexplained_restore; /* LOSS_RESTORED, of a filesystem without a hidden restore */
	uint64_t loss_number; /* of the last filesystem */
	bool is_unreadable; /* a part of the primary's replica */
	uint64_t nr_repaired, nr_damaged; /* blocks, of all replicas together */
	bool is_scrubbing;
	/* Of the last scrub. */
	bool is_scrub_complete;
	const char *scrub_damage; /* the name of a counter of remaining damage; NULL: all are 0 */
};

/* 0, or the error of the primary or of a replica. */
int status_ask(struct run *r, struct status *ret_status);
int status_start_scrub(struct run *r);
/* Of the root filesystem. */
int status_acknowledge_loss(struct run *r);
bool status_is_healthy(const struct status *st);

#endif
