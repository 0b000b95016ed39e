/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/kernel_trials.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/syscall.h>

#include "common/bytes.h"
#include "common/cleanup.h"

/* FUSE_DIRECT_IO_ALLOW_MMAP as a bit of flags2. Older headers lack it. */
#define MAPS_DIRECT_FILES (1u << 4)

bool kernel_opens_device(const char *path)
{
	_cleanup_close_ int fd = open(path, O_RDWR | O_CLOEXEC);

	return fd >= 0;
}

bool kernel_has_userfaultfd(void)
{
	_cleanup_close_ int fd = (int)syscall(SYS_userfaultfd, O_CLOEXEC);

	return fd >= 0;
}

/* Makes FS a filesystem that is mounted nowhere, and whose requests come to DEVICE. */
static int create_fuse(int fs, int device)
{
	char number[16];
	const char *const options[][2] = {
		{ "fd", number }, { "rootmode", "40000" }, { "user_id", "0" }, { "group_id", "0" }
	};

	snprintf(number, sizeof(number), "%d", device);
	for (size_t i = 0; i < ARRAY_LEN(options); i++)
		if (fsconfig(fs, FSCONFIG_SET_STRING, options[i][0], options[i][1], 0))
			return -errno;
	return fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) ? -errno : 0;
}

/* The kernel's first request to a new filesystem says what it offers. */
int kernel_maps_direct_files(void)
{
	_cleanup_close_ int device = open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	_cleanup_close_ int fs = device < 0 ? -1 : fsopen("fuse", FSOPEN_CLOEXEC);
	const int r = fs < 0 ? -errno : create_fuse(fs, device);
	struct {
		struct fuse_in_header header;
		struct fuse_init_in init;
		char room[FUSE_MIN_READ_BUFFER];
	} request = { 0 };

	if (r)
		return r;
	if (read(device, &request, sizeof(request)) < 0)
		return -errno;
	return (request.init.flags2 & MAPS_DIRECT_FILES) != 0;
}
