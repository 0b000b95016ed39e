/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/timers.h"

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
#include "common/text_file.h"
#include "migrate/process/held.h"

/* True when it stands, but should not. Who disarms a timer (timerfd_settime(2)) clears its ticks, too. */
static bool read_timer(pid_t pid, int fd, struct itimerspec *ret_its, uint64_t *ret_ticks)
{
	struct itimerspec its = { 0 };
	uint64_t ticks = 0;

	TEXT_FILE_FOREACH(PROC_PATH("%d/fdinfo/%d", pid, fd), '\n', f)
		if (sscanf(f.line, "ticks: %" SCNu64, &ticks) != 1 &&
		    sscanf(f.line, " it_value: (%ld, %ld)", &its.it_value.tv_sec, &its.it_value.tv_nsec) != 2)
			sscanf(f.line, " it_interval: (%ld, %ld)", &its.it_interval.tv_sec, &its.it_interval.tv_nsec);
	*ret_its = its;
	*ret_ticks = ticks;
	return ticks && !its.it_value.tv_sec && !its.it_value.tv_nsec && (its.it_interval.tv_sec || its.it_interval.tv_nsec);
}

static void rearm(pid_t pid, int fd, struct itimerspec its, uint64_t ticks)
{
	_cleanup_close_ int timer = held_dup(&(struct held){ .pid = pid, .fd = fd });

	its.it_value = its.it_interval;
	if (timer >= 0 && syscall(SYS_timerfd_settime, timer, 0, &its, NULL) == 0)
		ioctl(timer, TFD_IOC_SET_TICKS, &ticks);
}

void timers_rearm(pid_t pid)
{
	_cleanup_dir_ DIR *d = file_open_dir(PROC_PATH("%d/fd", pid));

	DIR_FOREACH_NUMBER(d, fd) {
		struct itimerspec its;
		uint64_t ticks;
		char link[64];

		text_file_read_link(PROC_PATH("%d/fd/%d", pid, fd), link, sizeof(link));
		if (!strcmp(link, "anon_inode:[timerfd]") && read_timer(pid, fd, &its, &ticks))
			rearm(pid, fd, its, ticks);
	}
}
