/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/ticks.h"

#include <unistd.h>

#include "common/nsec.h"

/* A time that lies further ahead is from before the clock was set back, or from another machine. */
#define AHEAD_MAX_NS 20000000
#define PAUSE_US 1000

uint64_t ticks_now_ns(void)
{
	return clock_ns(CLOCK_REALTIME_COARSE);
}

bool ticks_may_hide_change(uint64_t ctime_ns, uint64_t now_ns)
{
	return ctime_ns >= now_ns && ctime_ns - now_ns <= AHEAD_MAX_NS;
}

void ticks_wait_out(uint64_t ctime_ns)
{
	while (ticks_may_hide_change(ctime_ns, ticks_now_ns()))
		usleep(PAUSE_US);
}
