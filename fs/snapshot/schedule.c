/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/schedule.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

enum { MINUTE = 60, HOUR = 60 * MINUTE, DAY = 24 * HOUR, WEEK = 7 * DAY };

static struct tm date_of(uint64_t time_s)
{
	struct tm tm = { 0 };

	gmtime_r(&(time_t){ (time_t)time_s }, &tm);
	return tm;
}

static uint64_t period_of(enum snapshot_period kind, uint64_t time_s)
{
	struct tm tm;

	switch (kind) {
	case SNAPSHOT_MINUTELY:
		return time_s / MINUTE;
	case SNAPSHOT_HOURLY:
		return time_s / HOUR;
	case SNAPSHOT_DAILY:
		return time_s / DAY;
	case SNAPSHOT_WEEKLY:
		return (time_s + (uint64_t)3 * DAY) / WEEK; /* 1970 began on a Thursday */
	default:
		tm = date_of(time_s);
		return (uint64_t)tm.tm_year * 12 + (uint64_t)tm.tm_mon;
	}
}

bool snapshot_schedule_is_due(const struct snapshot_table *t, uint64_t now_s)
{
	for (enum snapshot_period kind = 0; kind < SNAPSHOT_PERIODS; kind++)
		if (t->keep[kind] && period_of(kind, now_s) != period_of(kind, t->scheduled_s))
			return true;
	return false;
}

struct snapshot snapshot_schedule_next(const struct snapshot_table *t, uint64_t now_s)
{
	struct snapshot s = { .flags = SNAPSHOT_SCHEDULED, .time_s = now_s };
	struct tm tm = date_of(now_s);
	const size_t len = strftime(s.name, sizeof(s.name), "auto-%Y-%m-%d-%H%M", &tm);

	for (unsigned n = 2; snapshot_by_name(t, s.name); n++)
		snprintf(s.name + len, sizeof(s.name) - len, ".%u", n);
	return s;
}

static bool is_scheduled(const struct snapshot *s)
{
	return s->state == SNAPSHOT_READY && s->flags & SNAPSHOT_SCHEDULED;
}

static bool may_go(const struct snapshot_table *t, const struct snapshot *s)
{
	return is_scheduled(s) && !(s->flags & SNAPSHOT_HELD) && s->id != t->base;
}

static size_t sum_of(const uint32_t keep[SNAPSHOT_PERIODS])
{
	size_t sum = 0;

	for (enum snapshot_period kind = 0; kind < SNAPSHOT_PERIODS; kind++)
		sum += keep[kind];
	return sum;
}

/* Takes the first snapshot of each of the latest COUNT periods out of EXPIRED. */
static void spare_kept(const struct snapshot_table *t, enum snapshot_period kind, uint32_t count,
		       uint64_t next_s, struct snapshot_set *expired)
{
	uint64_t period = next_s ? period_of(kind, next_s) : UINT64_MAX;
	uint32_t nr_periods = next_s ? 1 : 0;
	bool *first = NULL; /* the earliest snapshot of that period so far */

	for (size_t i = t->nr; nr_periods <= count && i-- > 0;) {
		if (!is_scheduled(&t->all[i]))
			continue;
		if (period_of(kind, t->all[i].time_s) != period) {
			if (first)
				*first = false;
			period = period_of(kind, t->all[i].time_s);
			nr_periods++;
		}
		first = &expired->has[i];
	}
	if (first && nr_periods <= count)
		*first = false;
}

static struct snapshot_set not_kept_by(const struct snapshot_table *t,
				       const uint32_t keep[SNAPSHOT_PERIODS], uint64_t next_s)
{
	struct snapshot_set expired = { 0 };

	for (size_t i = 0; i < t->nr; i++)
		expired.has[i] = may_go(t, &t->all[i]);
	for (enum snapshot_period kind = 0; kind < SNAPSHOT_PERIODS; kind++)
		spare_kept(t, kind, keep[kind], next_s, &expired);
	return expired;
}

static struct snapshot *oldest_of(const struct snapshot_table *t, struct snapshot_set set)
{
	for (size_t i = 0; i < t->nr; i++)
		if (set.has[i])
			return (struct snapshot *)&t->all[i];
	return NULL;
}

struct snapshot *snapshot_schedule_expired(const struct snapshot_table *t)
{
	return sum_of(t->keep) ? oldest_of(t, not_kept_by(t, t->keep, 0)) : NULL;
}

struct snapshot_set snapshot_schedule_expiring(const struct snapshot_table *t, uint64_t now_s)
{
	if (!sum_of(t->keep))
		return (struct snapshot_set){ 0 };
	return not_kept_by(t, t->keep, snapshot_schedule_is_due(t, now_s) ? now_s : 0);
}

static bool has_transient(const struct snapshot_table *t)
{
	for (size_t i = 0; i < t->nr; i++)
		if (!snapshot_is_listed(&t->all[i]))
			return true;
	return false;
}

struct snapshot *snapshot_schedule_replaced(const struct snapshot_table *t, uint64_t now_s)
{
	struct snapshot *s = oldest_of(t, not_kept_by(t, t->keep, now_s));
	uint32_t keep[SNAPSHOT_PERIODS];

	if (has_transient(t))
		return s;
	memcpy(keep, t->keep, sizeof(keep));
	for (enum snapshot_period kind = 0; kind < SNAPSHOT_PERIODS; kind++) {
		while (!s && keep[kind]) {
			keep[kind]--;
			s = oldest_of(t, not_kept_by(t, keep, now_s));
		}
	}
	return s;
}

size_t snapshot_schedule_shortfall(const struct snapshot_table *t, size_t nr_more)
{
	size_t nr = sum_of(t->keep) + nr_more;

	for (const struct snapshot *s = t->all; s < t->all + t->nr; s++)
		nr += snapshot_is_listed(s) && !may_go(t, s);
	return sum_of(t->keep) && nr > SNAPSHOTS_MAX ? nr - SNAPSHOTS_MAX : 0;
}

struct snapshot *snapshot_schedule_oldest(const struct snapshot_table *t)
{
	for (size_t i = 0; t && i < t->nr; i++)
		if (may_go(t, &t->all[i]))
			return (struct snapshot *)&t->all[i];
	return NULL;
}
