/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/schedule.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "common/text_file.h"

#define ZONES "/usr/share/zoneinfo"

enum { SET_BACK_MAX_S = 3 * 3600, CACHED_ZONES = 16, VARIABLES_MAX = 256, SKEW_S = 60 };

/* ---- clocks ---- */

static long offset_at(uint64_t utc_s)
{
	struct tm tm = { 0 };

	localtime_r(&(time_t){ (time_t)utc_s }, &tm);
	return tm.tm_gmtoff;
}

static struct wall_clock local_clock(uint64_t utc_s)
{
	long offset;

	tzset(); /* The administrator may have chosen another zone. */
	offset = offset_at(utc_s);
	return (struct wall_clock){ utc_s, (uint64_t)((long)utc_s + offset),
				    (uint64_t)MAX(offset_at(utc_s - SET_BACK_MAX_S) - offset, 0) };
}

struct wall_clock wall_clock_now(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return local_clock((uint64_t)now.tv_sec);
}

bool wall_clock_knows(const char *name)
{
	char magic[5] = "";

	text_file_read(PATH_JOIN(ZONES, name), magic, sizeof(magic));
	return !strcmp(magic, "TZif");
}

/* The C library takes a zone only from TZ. setenv() could free what another thread is reading. */
static struct wall_clock clock_in(const char *zone, uint64_t utc_s)
{
	static char setting[CALENDAR_ZONE_MAX + 8], *variables[VARIABLES_MAX + 2] = { setting };
	char **const own = environ;
	struct wall_clock clock;
	size_t nr = 0;

	snprintf(setting, sizeof(setting), "TZ=:%s", zone);
	for (; own[nr] && nr < VARIABLES_MAX; nr++)
		variables[nr + 1] = own[nr];
	variables[nr + 1] = NULL;
	environ = variables;
	clock = local_clock(utc_s);
	environ = own;
	tzset();
	return clock;
}

static struct wall_clock cached_clock_in(const char *zone, uint64_t utc_s)
{
	static struct {
		char zone[CALENDAR_ZONE_MAX];
		struct wall_clock clock;
	} cache[CACHED_ZONES];
	size_t i = 0;

	while (i < CACHED_ZONES - 1 && *cache[i].zone && strcmp(cache[i].zone, zone) != 0)
		i++;
	if (cache[i].clock.utc_s != utc_s || strcmp(cache[i].zone, zone) != 0) {
		snprintf(cache[i].zone, sizeof(cache[i].zone), "%s", zone);
		cache[i].clock = wall_clock_knows(zone) ? clock_in(zone, utc_s) :
							  (struct wall_clock){ utc_s };
	}
	return cache[i].clock;
}

static struct wall_clock clock_of(const struct calendar_info *info, struct wall_clock now)
{
	if (!strcmp(info->zone, "UTC"))
		return (struct wall_clock){ now.utc_s, now.utc_s };
	return *info->zone ? cached_clock_in(info->zone, now.utc_s) : now;
}

/* ---- schedules ---- */

uint64_t schedule_now(const struct wire_job_definition *def, struct wall_clock now)
{
	const struct calendar_info info = calendar_describe(def->calendar);

	return def->every_s ? now.utc_s : clock_of(&info, now).local_s;
}

/* The copy's `occurrence` as the present clock would have shown it. */
static uint64_t last_reading(const struct config_copy *copy, struct wall_clock clock)
{
	const uint64_t ended_s = copy->since + clock.local_s - clock.utc_s;
	const uint64_t in_summer_s = copy->occurrence - MIN(copy->occurrence, clock.set_back_s);
	/* Otherwise it tells when the schedule was set or started. */
	const bool is_of_run = copy->since && ended_s + SKEW_S >= in_summer_s;

	if (is_of_run)
		return MAX(in_summer_s, MIN(copy->occurrence, ended_s));
	return copy->occurrence > clock.local_s + SKEW_S ? in_summer_s : copy->occurrence;
}

uint64_t schedule_next(const struct config_job *job, const struct config_copy *copy,
		       struct wall_clock now)
{
	const uint64_t gap_s = job->owner ? SCHEDULE_USER_GAP_S : 1;
	struct calendar_info info;
	uint64_t last_s = copy->occurrence;

	if (last_s > INT64_MAX)
		return SCHEDULE_NEVER;
	if (job->def->every_s)
		return last_s + MAX(job->def->every_s, gap_s);
	info = calendar_describe(job->def->calendar);
	if (info.has_all_hours)
		last_s = last_reading(copy, clock_of(&info, now));
	return calendar_next(job->def->calendar, last_s + (copy->run ? gap_s - 1 : 0));
}

uint64_t schedule_occurrence(const struct config_job *job, const struct config_copy *copy,
			     uint64_t now_s)
{
	/* A late start does not shift the later ones. */
	return job->def->every_s ? now_s - (now_s - copy->occurrence) % job->def->every_s : now_s;
}
