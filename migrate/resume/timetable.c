/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/timetable.h"

#include <sys/param.h>

enum { FIRST_MS = 30000, LONGEST_MS = 1800000, RUN_PER_SAVE = 20 };
enum { MARGIN_MS = 10000, EXTRA_MARGIN_MAX_MS = 300000 };

uint64_t timetable_next_save(const struct timetable *t)
{
	const uint64_t grown_ms = MIN(MAX(t->saved_ms - t->began_ms, FIRST_MS), LONGEST_MS);

	return t->saved_ms + (t->every_ms ?: MAX(grown_ms, RUN_PER_SAVE * t->longest_ms));
}

/* The job may have grown since its last save. But it works for at least half of each run. */
uint64_t timetable_last_save(const struct timetable *t)
{
	const uint64_t run_ms = t->limit_ms - MIN(t->limit_ms, t->began_ms);
	const uint64_t margin_ms = MARGIN_MS + 3 * t->longest_ms +
				   MIN(run_ms / 100, EXTRA_MARGIN_MAX_MS);

	return t->limit_ms ? t->limit_ms - MIN(margin_ms, run_ms / 2) : UINT64_MAX;
}
