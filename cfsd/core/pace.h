/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The rate limit of a resync or a scrub. No I/O. */
#ifndef CFS_CFSD_PACE_H
#define CFS_CFSD_PACE_H

#include <stdint.h>
#include <sys/param.h>

/* A job that was slower than its rate may catch up for this long. */
enum { PACE_BURST_US = 100000 };
/* For a filesystem without the setting `rate`. */
enum { PACE_DEFAULT_RATE = 100 << 20 };

/* When the next step is due, after one of LEN bytes that was due at DUE_US. RATE: bytes/s. */
static inline uint64_t pace_next_us(uint64_t due_us, uint64_t now_ms, uint64_t len, uint64_t rate)
{
	uint64_t now_us = now_ms * 1000;

	return MAX(due_us, now_us - MIN(now_us, PACE_BURST_US)) + len * 1000000 / MAX(rate, 1);
}

#endif
