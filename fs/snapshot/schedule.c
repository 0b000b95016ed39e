/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/schedule.h"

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

struct snapshot snapshot_schedule_next(uint64_t now_s)
{
	struct snapshot s = { .flags = SNAPSHOT_SCHEDULED, .time_s = now_s };
	struct tm tm = date_of(now_s);

	strftime(s.name, sizeof(s.name), "auto-%Y-%m-%d-%H%M", &tm);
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

static void mark_kept(const struct snapshot_table *t, enum snapshot_period kind,
		      bool is_kept[SNAPSHOTS_MAX])
{
	uint32_t nr_periods = 0;
	size_t later = 0;

	for (size_t i = t->nr; i-- > 0;) {
		if (!is_scheduled(&t->all[i]))
			continue;
		if (!nr_periods ||
		    period_of(kind, t->all[i].time_s) != period_of(kind, t->all[later].time_s)) {
			if (nr_periods)
				is_kept[later] = true;
			if (nr_periods++ == t->keep[kind])
				return;
		}
		later = i;
	}
	is_kept[later] |= nr_periods > 0;
}

struct snapshot *snapshot_schedule_expired(const struct snapshot_table *t)
{
	bool is_kept[SNAPSHOTS_MAX] = { 0 }, has_schedule = false;

	for (enum snapshot_period kind = 0; kind < SNAPSHOT_PERIODS; kind++) {
		has_schedule |= t->keep[kind] > 0;
		mark_kept(t, kind, is_kept);
	}
	for (size_t i = 0; has_schedule && i < t->nr; i++)
		if (may_go(t, &t->all[i]) && !is_kept[i])
			return (struct snapshot *)&t->all[i];
	return NULL;
}

struct snapshot *snapshot_schedule_oldest(const struct snapshot_table *t)
{
	for (size_t i = 0; t && i < t->nr; i++)
		if (may_go(t, &t->all[i]))
			return (struct snapshot *)&t->all[i];
	return NULL;
}
