/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For LD_PRELOAD: the program's wall clock is a day ahead. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t id, struct timespec *t)
{
	int r = (int)syscall(SYS_clock_gettime, id, t);

	if (!r && id == CLOCK_REALTIME)
		t->tv_sec += 86400;
	return r;
}
