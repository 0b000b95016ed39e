/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The state of all process pairs on this node, and what primaries and standbys share. */
#ifndef CFS_MIGRATE_PAIR_PAIRS_H
#define CFS_MIGRATE_PAIR_PAIRS_H

#include "migrate/events/job_events.h"

/* Images that only pairs have. */
#define PAIR_IMAGE \
	"cfs-pair.img" /* le32 length of an epoch in ms, le32 the primary; 0 in a move \
			*/
#define PAIR_OUTPUT_IMAGE "cfs-pair-output.img" /* of JOB_PAIR_SAVE */

struct pairs {
	struct pair *list; /* the paired jobs that run here */
	struct term *terms; /* in which this node is the primary */
	struct pair_standby *standbys;
	struct pair_notice *notices;
	size_t nr_unanswered; /* questions of pairs_adopt() */
	bool is_sweeping;
};

static inline bool pairs_are_known(const struct service *svc)
{
	return !svc->adopting && !svc->pairs->nr_unanswered;
}

/* Logs and records an event of a pair, and runs its hooks. REASON may be NULL. */
void pairs_report(struct service *svc, const struct job_event *e, const char *reason);
/* Writes PAIR_IMAGE. 0 or -errno. */
int pairs_write_image(const char *images, uint32_t epoch_ms, uint32_t primary);

#endif
