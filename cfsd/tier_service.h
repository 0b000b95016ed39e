/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Answers cfs tier, and watches whether this node can use the tiers. Any failed call begins a
 * problem, and only a complete test ends it, so each outage is logged once. On the main loop.
 */
#ifndef CFS_CFSD_TIER_SERVICE_H
#define CFS_CFSD_TIER_SERVICE_H

#include "cfsd/cfsd.h"
#include "cfsd/tier/s3_client.h"
#include "cfsd/tier/tiers.h"

struct tier_watch {
	struct tier_service *service;
	uint32_t tier; /* if the configuration lacks it, the entry is free */
	bool is_testing;
	uint64_t due_ms;
	uint64_t labelled; /* the generation that this node last put into the label */
	uint64_t advance_ms; /* when it may raise the generation; 0: it does not keep the label */
	char problem[S3_PROBLEM_MAX], logged[S3_PROBLEM_MAX];
	uint64_t logged_ms;
	bool is_end_awaited; /* by the log's reader */
};

struct tier_service {
	struct cfsd *cfsd;
	struct tiers tiers;
	struct s3_client *client; /* NULL: not started, or released */
	uv_timer_t timer;
	uint32_t nr_tasks;
	struct tier_watch watches[CONFIG_TIERS_MAX];
};

/* Before cfsd_start(): it sets cfsd->tiers. S must live as long as CFSD. */
void tier_service_init(struct tier_service *s, struct cfsd *cfsd);
/* After cfsd_start(). 0 or -errno. */
int tier_service_start(struct tier_service *s);
void tier_service_configured(struct tier_service *s);
void tier_service_release(struct tier_service *s);

#endif
