/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/timers.h"

#include <errno.h>
#include <inttypes.h>
#include <linux/timerfd.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/process/held.h"

#define NS_PER_S UINT64_C(1000000000)

enum { READ_TRIES = 10, READ_MAX_NS = 200000 };

struct timer {
	struct itimerspec its;
	uint64_t ticks;
	int clock;
	unsigned flags; /* of timerfd_settime(2) */
};

static uint64_t ns_of(struct timespec t)
{
	return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

static bool is_timer(pid_t pid, int fd)
{
	char link[64];

	return text_file_read_link(PROC_PATH("%d/fd/%d", pid, fd), link, sizeof(link)) && !strcmp(link, "anon_inode:[timerfd]");
}

static struct timer read_timer(pid_t pid, int fd)
{
	struct timer t = { 0 };

	TEXT_FILE_FOREACH(PROC_PATH("%d/fdinfo/%d", pid, fd), '\n', f)
		if (sscanf(f.line, "ticks: %" SCNu64, &t.ticks) != 1 && sscanf(f.line, "clockid: %d", &t.clock) != 1 &&
		    sscanf(f.line, "settime flags: %o", &t.flags) != 1 &&
		    sscanf(f.line, " it_value: (%ld, %ld)", &t.its.it_value.tv_sec, &t.its.it_value.tv_nsec) != 2)
			sscanf(f.line, " it_interval: (%ld, %ld)", &t.its.it_interval.tv_sec, &t.its.it_interval.tv_nsec);
	return t;
}

/* True when it stands, but should not. Who disarms a timer (timerfd_settime(2)) clears its ticks, too. */
static bool stands(const struct timer *t)
{
	return t->ticks && !ns_of(t->its.it_value) && ns_of(t->its.it_interval);
}

static void rearm(pid_t pid, int fd, struct timer t)
{
	_cleanup_close_ int timer = held_dup(&(struct held){ .pid = pid, .fd = fd });

	t.its.it_value = t.its.it_interval;
	if (timer >= 0 && syscall(SYS_timerfd_settime, timer, 0, &t.its, NULL) == 0)
		ioctl(timer, TFD_IOC_SET_TICKS, &t.ticks);
}

void timers_rearm(pid_t pid)
{
	_cleanup_dir_ DIR *d = file_open_dir(PROC_PATH("%d/fd", pid));

	DIR_FOREACH_NUMBER(d, fd) {
		const struct timer t = is_timer(pid, fd) ? read_timer(pid, fd) : (struct timer){ 0 };

		if (stands(&t))
			rearm(pid, fd, t);
	}
}

/* ---- deadlines on the wall clock ---- */

static bool has_deadline(struct timer t)
{
	return (t.clock == CLOCK_REALTIME || t.clock == CLOCK_REALTIME_ALARM) && t.flags & TFD_TIMER_ABSTIME &&
	       (t.ticks || ns_of(t.its.it_value));
}

/* The kernel shows only the time that is left. The clock is read after it, so the sum is never early. */
static uint64_t read_deadline(pid_t pid, int fd)
{
	_cleanup_close_ int timer = held_dup(&(struct held){ .pid = pid, .fd = fd });
	uint64_t before, now;
	struct timer t;
	int tries = 0;

	do {
		/* This call brings the ticks of a periodic timer up to date, and starts its next period. */
		syscall(SYS_timerfd_gettime, timer, &t.its);
		before = nsec_now();
		t = read_timer(pid, fd);
		now = nsec_now();
	} while ((stands(&t) || now - before > READ_MAX_NS) && ++tries < READ_TRIES);
	return now + ns_of(t.its.it_value) - (t.ticks - stands(&t)) * ns_of(t.its.it_interval);
}

int timers_each_deadline(pid_t pid, int (*fn)(void *ctx, int fd, uint64_t deadline_ns), void *ctx)
{
	_cleanup_dir_ DIR *d = file_open_dir(PROC_PATH("%d/fd", pid));

	DIR_FOREACH_NUMBER(d, fd) {
		const int r = is_timer(pid, fd) && has_deadline(read_timer(pid, fd)) ? fn(ctx, fd, read_deadline(pid, fd)) : 0;

		if (r)
			return r;
	}
	return 0;
}

int timers_set_deadline(pid_t pid, int fd, uint64_t deadline_ns)
{
	_cleanup_close_ int timer = held_dup(&(struct held){ .pid = pid, .fd = fd });
	struct timer t = read_timer(pid, fd);

	if (timer < 0)
		return timer;
	t.its.it_value = (struct timespec){ (time_t)(deadline_ns / NS_PER_S), (long)(deadline_ns % NS_PER_S) };
	return syscall(SYS_timerfd_settime, timer, t.flags | TFD_TIMER_ABSTIME, &t.its, NULL) ? -errno : 0;
}
