/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Time, chance and the log, as a simulated program gets them. */
#include <openssl/rand.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/random.h>
#include <time.h>

#include "common/log.h"
#include "tests/sim/oracle/warnings.h"
#include "tests/sim/os/os.h"
#include "tests/sim/os/wraps.h"

/* Of the day on which all simulations begin. */
#define EPOCH_US UINT64_C(1700000000000000)

WRAPS(clock_gettime);
int __wrap_clock_gettime(clockid_t id, struct timespec *ts)
{
	const struct world_proc *p;
	uint64_t us;

	if (!os_self)
		return __real_clock_gettime(id, ts);
	p = &os_self->w->procs[os_self->proc];
	us = (uint64_t)((int64_t)(os_self->w->now * p->clock_rate_ppm / 1000000) + p->clock_offset_us);
	if (id == CLOCK_REALTIME)
		us += EPOCH_US + (uint64_t)os_self->wall_error_us;
	*ts = (struct timespec){ (time_t)(us / 1000000), (long)(us % 1000000) * 1000 };
	return 0;
}

WRAPS(nanosleep);
int __wrap_nanosleep(const struct timespec *ts, struct timespec *left)
{
	if (!os_self)
		return __real_nanosleep(ts, left);
	task_sleep((uint64_t)ts->tv_sec * 1000000 + (uint64_t)ts->tv_nsec / 1000);
	return 0;
}

uint64_t uv_hrtime(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * 1000000000 + (uint64_t)ts.tv_nsec;
}

WRAPS(getrandom);
ssize_t __wrap_getrandom(void *buf, size_t len, unsigned flags)
{
	if (!os_self)
		return __real_getrandom(buf, len, flags);
	for (size_t i = 0; i < len; i++)
		((uint8_t *)buf)[i] = (uint8_t)world_rand(os_self->w);
	return (ssize_t)len;
}

int RAND_bytes(unsigned char *buf, int num)
{
	return __wrap_getrandom(buf, (size_t)num, 0) == num;
}

WRAPS(log_write);
void __wrap_log_write(enum log_level level, const char *part, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* With the world's time and the program's number, in a trace only. */
void __wrap_log_write(enum log_level level, const char *part, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	if (os_self && !os_self->w->trace && level != LOG_LEVEL_WARN)
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (level == LOG_LEVEL_WARN)
		warnings_note_line(text);
	if (os_self)
		world_log(os_self->w, os_self->proc, "%s: %s", part, text);
	else
		__real_log_write(level, part, "%s", text);
}
