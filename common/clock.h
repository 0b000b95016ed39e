/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The clock for timeouts outside an event loop. Setting the date does not move it. */
#ifndef CFS_COMMON_CLOCK_H
#define CFS_COMMON_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t monotonic_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

#endif
