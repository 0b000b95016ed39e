/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This runs in the command, before there are threads or a daemon. */
#include "fuse/kernel/blkdev.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/loop.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/fault.h"
#include "common/proc.h"

/* Others may take the device that the kernel has just called free. */
enum { TRIES = 100 };

bool blkdev_hears_syncfs(const char *release)
{
	return strverscmp(release, "6.18") >= 0;
}

/* It becomes the name of a link. */
bool blkdev_can_show(const char *source)
{
	return *source && *source != '.' && !strchr(source, '/') && strlen(source) <= NAME_MAX;
}

static int take_free(int control, int contents)
{
	const struct loop_config config = { .fd = (unsigned)contents, .info.lo_flags = LO_FLAGS_AUTOCLEAR };
	int number = ioctl(control, LOOP_CTL_GET_FREE);
	_cleanup_close_ int device = -1;
	char path[32];

	if (number < 0)
		return -errno;
	snprintf(path, sizeof(path), "/dev/loop%d", number);
	device = open(path, O_RDWR | O_CLOEXEC);
	return device < 0 || ioctl(device, LOOP_CONFIGURE, &config) < 0 ? -errno : TAKE_FD(device);
}

int blkdev_new(void)
{
	_cleanup_close_ int contents = memfd_create("cfs-syncfs", MFD_CLOEXEC);
	_cleanup_close_ int control = contents < 0 ? -1 : open("/dev/loop-control", O_RDWR | O_CLOEXEC);
	int r = -EBUSY;

	if (control < 0)
		return -errno;
	for (int i = 0; i < TRIES && r == -EBUSY; i++)
		r = take_free(control, contents);
	return r;
}

/*
 * The mount table shows the path by which the device was named, and `mount -a` compares that with the source in fstab. So the source
 * becomes a link to the device, in a directory that is made for the moment.
 */
static int mount_by_link(int device, const char *source, const char *dir, unsigned long flags, const char *options)
{
	int r = fault_hit(FAULT_blkdev_mount);

	if (r < 0)
		return r;
	if (symlink(FD_PATH(device), source) < 0)
		return -errno;
	r = mount(source, dir, "fuseblk.cfs", flags, options) < 0 ? -errno : 0;
	unlink(source);
	return r;
}

int blkdev_mount(int device, const char *source, const char *dir, unsigned long flags, const char *options)
{
	char place[] = "/run/cfs-mount.XXXXXX";
	int r;

	/*
	 * The end of such a mount waits for the daemon's answer. If the last process of the mount namespace is the daemon or its holder,
	 * the kernel would end the mount before it closes their /dev/fuse, and they would wait for themselves, beyond any signal. They
	 * inherit this descriptor, so the namespace ends after their files.
	 */
	if (open("/proc/self/ns/mnt", O_RDONLY) < 0 || !mkdtemp(place))
		return -errno;
	r = chdir(place) < 0 ? -errno : mount_by_link(device, source, dir, flags, options);
	if (chdir("/") == 0)
		rmdir(place);
	return r;
}
