/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a job with a schedule is due. A time here is a reading of a wall clock, in seconds since
 * 1970: of the node's local clock for a calendar without "UTC", and else of UTC. Each run records
 * its reading, and the next one needs a later time of the schedule. So nodes whose clocks or zones
 * differ, and a change to winter time, never cause two runs for one time. Pure, but for
 * wall_clock_now().
 */
#ifndef CFS_MIGRATE_DECLARED_SCHEDULE_H
#define CFS_MIGRATE_DECLARED_SCHEDULE_H

#include "cluster/config/config_job.h"

/* Each run changes the configuration on all nodes. */
enum { SCHEDULE_USER_GAP_S = 10 };
#define SCHEDULE_NEVER UINT64_MAX

struct wall_clock {
	uint64_t utc_s, local_s;
};

struct wall_clock wall_clock_now(void);

/* TEXT is as in systemd.time(7), without "~" and without a zone other than UTC. */
bool calendar_is_good(const char *text);
/* The first time of the calendar after AFTER_S, or SCHEDULE_NEVER. */
uint64_t calendar_next(const char *text, uint64_t after_s);

/* The clock that the schedule of DEF goes by. */
uint64_t schedule_now(const struct wire_job_definition *def, struct wall_clock now);
/* When the copy is due next, or SCHEDULE_NEVER. */
uint64_t schedule_next(const struct config_job *job, const struct config_copy *copy);
/* The `occurrence` of a run that begins at NOW_S, when the copy is due. */
uint64_t schedule_occurrence(const struct config_job *job, const struct config_copy *copy,
			     uint64_t now_s);

#endif
