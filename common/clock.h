/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The clock for timeouts outside an event loop. Setting the date does not move it. */
#ifndef CFS_COMMON_CLOCK_H
#define CFS_COMMON_CLOCK_H

#include "common/nsec.h"

static inline uint64_t monotonic_ms(void)
{
	return clock_ns(CLOCK_MONOTONIC) / 1000000;
}

#endif
