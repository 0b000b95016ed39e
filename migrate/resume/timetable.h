/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a job that resumes is saved. Times are monotonic. Pure. */
#ifndef CFS_MIGRATE_RESUME_TIMETABLE_H
#define CFS_MIGRATE_RESUME_TIMETABLE_H

#include <stdint.h>

struct timetable {
	uint64_t began_ms;
	uint64_t every_ms; /* 0: the interval grows */
	uint64_t saved_ms; /* when the last attempt ended */
	uint64_t longest_ms; /* of all attempts */
	uint64_t limit_ms; /* when Slurm ends the job; 0: never, or unknown */
};

uint64_t timetable_next_save(const struct timetable *t);
/* When the last save before the time limit has to begin; UINT64_MAX: never. */
uint64_t timetable_last_save(const struct timetable *t);

#endif
