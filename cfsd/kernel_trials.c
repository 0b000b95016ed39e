/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/kernel_trials.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <sys/syscall.h>

#include "common/cleanup.h"
#include "common/process/detached_mount.h"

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

/* The kernel's first request to a new filesystem says what it offers. */
int kernel_maps_direct_files(void)
{
	_cleanup_close_ int device = open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	_cleanup_close_ int top = device < 0 ? -errno :
					       detached_mount_fuse(device, "rootmode=40000", 0);
	struct {
		struct fuse_in_header header;
		struct fuse_init_in init;
		char room[FUSE_MIN_READ_BUFFER];
	} request = { 0 };

	if (top < 0)
		return top;
	if (read(device, &request, sizeof(request)) < 0)
		return -errno;
	return (request.init.flags2 & MAPS_DIRECT_FILES) != 0;
}
