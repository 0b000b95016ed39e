/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Dates as they are kept and sent: nanoseconds since 1970, signed, in 64 bits. That is from 1677 to 2262; what lies
 * beyond becomes the nearest, as on other filesystems.
 */
#ifndef CFS_COMMON_NSEC_H
#define CFS_COMMON_NSEC_H

#include <stdint.h>
#include <time.h>

#define NSEC_PER_SEC INT64_C(1000000000)

static inline uint64_t nsec_of(struct timespec ts)
{
	if (ts.tv_sec < INT64_MIN / NSEC_PER_SEC)
		return (uint64_t)INT64_MIN;
	if (ts.tv_sec >= INT64_MAX / NSEC_PER_SEC)
		return INT64_MAX;
	return (uint64_t)(ts.tv_sec * NSEC_PER_SEC + ts.tv_nsec);
}

/* The same for a time of statx(2). */
#define nsec_of_stamp(t) nsec_of((struct timespec){ (t).tv_sec, (t).tv_nsec })

static inline struct timespec nsec_to_timespec(uint64_t ns)
{
	int64_t sec = (int64_t)ns / NSEC_PER_SEC, rest = (int64_t)ns % NSEC_PER_SEC;

	return (struct timespec){ .tv_sec = rest < 0 ? sec - 1 : sec, .tv_nsec = rest < 0 ? rest + NSEC_PER_SEC : rest };
}

static inline uint64_t clock_ns(clockid_t clock)
{
	struct timespec ts;

	clock_gettime(clock, &ts);
	return nsec_of(ts);
}

static inline uint64_t nsec_now(void)
{
	return clock_ns(CLOCK_REALTIME);
}

#endif
