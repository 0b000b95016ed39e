/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a job with a schedule is due. A time here is a reading of a wall clock, in seconds since
 * 1970: of a calendar's zone, or else of UTC. Each run records its reading, and the next one needs
 * a later time of the schedule. So nodes whose clocks or zones differ never cause two runs for one
 * time. As with cron, only a calendar for all hours runs again in the hour that winter time
 * repeats. Pure, but for wall_clock_now() and for reading a named zone. Only one thread may do
 * either.
 */
#ifndef CFS_MIGRATE_DECLARED_SCHEDULE_H
#define CFS_MIGRATE_DECLARED_SCHEDULE_H

#include "cluster/config/config_job.h"
#include "migrate/declared/calendar.h"

/* Each run changes the configuration on all nodes. */
enum { SCHEDULE_USER_GAP_S = 10 };
#define SCHEDULE_NEVER CALENDAR_NEVER

struct wall_clock {
	uint64_t utc_s, local_s;
	uint64_t set_back_s; /* by how much the zone has set its clocks back in the last hours */
};

struct wall_clock wall_clock_now(void);
/* Does this machine have the time zone NAME? */
bool wall_clock_knows(const char *name);

/* The clock that the schedule of DEF goes by. 0 if this machine lacks its zone. */
uint64_t schedule_now(const struct wire_job_definition *def, struct wall_clock now);
/* When the copy is due next, or SCHEDULE_NEVER. */
uint64_t schedule_next(const struct config_job *job, const struct config_copy *copy,
		       struct wall_clock now);
/* The `occurrence` of a run that begins at NOW_S, when the copy is due. */
uint64_t schedule_occurrence(const struct config_job *job, const struct config_copy *copy,
			     uint64_t now_s);

#endif
