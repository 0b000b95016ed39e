/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/boot.h"

#include <errno.h>
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/nsec.h"

int boot_id(char ret_id[BOOT_ID_LEN])
{
	_cleanup_close_ int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

	return fd >= 0 && read(fd, ret_id, BOOT_ID_LEN) == BOOT_ID_LEN ? 0 : -EIO;
}

uint64_t boot_time_ms(void)
{
	return clock_ns(CLOCK_BOOTTIME) / 1000000;
}

bool machine_is_stopping(void)
{
	return access("/run/cfs/shutting-down", F_OK) == 0;
}
