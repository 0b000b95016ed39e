/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This runs in the command, before there are threads or a daemon. */
#include "fuse/kernel/blkdev.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/loop.h>
#include <linux/major.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/process/detached_mount.h"
#include "common/dir.h"
#include "common/fault.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "fuse/kernel/devnum.h"

/* Others may take the device that the kernel has just called free. */
enum { TRIES = 100 };
/*
 * The device of a mount that has just ended may still be open, in udev for one, or be on its way out.
 * The first can also last for ever, so it gets less patience.
 */
enum { PAUSE_US = 20000, TRIES_IN_USE = 10, TRIES_GOING = 500 };

/* It becomes the name of a link. */
bool blkdev_can_show(const char *source)
{
	return *source && *source != '.' && !strchr(source, '/') && strlen(source) <= NAME_MAX;
}

/* Each device has this many minor numbers, for itself and its partitions. Opening the control device loads the module. */
static unsigned minors_per_device(void)
{
	return (unsigned)text_file_number("/sys/module/loop/parameters/max_part", "", 10) + 1;
}

/* The /dev of a container does not show new devices, so this makes a node in a tmpfs that is mounted nowhere. */
static int open_own_node(int number)
{
	_cleanup_close_ int dir = detached_mount("tmpfs", "", 0);

	if (dir < 0 || mknodat(dir, "loop", S_IFBLK | 0600, makedev(LOOP_MAJOR, (unsigned)number * minors_per_device())) < 0)
		return -ENOENT;
	return openat(dir, "loop", O_RDWR | O_CLOEXEC);
}

/* With direct I/O a request does not wait for earlier ones, such as a WRITE that lasts as long as a failover. */
static int take(int number, int contents)
{
	const struct loop_config config = { .fd = (unsigned)contents, .info.lo_flags = LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO };
	_cleanup_close_ int device = -1;
	char path[32];

	snprintf(path, sizeof(path), "/dev/loop%d", number);
	device = open(path, O_RDWR | O_CLOEXEC);
	if (device < 0 && errno == ENOENT && (device = open_own_node(number)) == -ENOENT)
		return -ENOENT;
	return device < 0 || ioctl(device, LOOP_CONFIGURE, &config) < 0 ? -errno : TAKE_FD(device);
}

/* ENXIO and ENOENT: it is being detached or removed. */
static bool is_going(int r)
{
	return r == -ENXIO || r == -ENOENT;
}

static int take_free(int control, int contents)
{
	int r = -EBUSY;

	for (int i = 0; i < TRIES && (r == -EBUSY || is_going(r)); i++) {
		int number = ioctl(control, LOOP_CTL_GET_FREE);

		r = number < 0 ? -errno : take(number, contents);
	}
	return r;
}

static int take_numbered(int control, int number, int contents)
{
	for (int in_use = 0, going = 0;; usleep(PAUSE_US)) {
		bool is_new = ioctl(control, LOOP_CTL_ADD, number) >= 0;
		int r = is_new || errno == EEXIST ? take(number, contents) : -errno;

		if (r >= 0)
			return r;
		/* If it is neither in use nor going, the failure is final: a container may have no node for it, and no right to make one. */
		if (is_new || r == -ENOENT) {
			if (ioctl(control, LOOP_CTL_REMOVE, number) >= 0)
				return r;
			r = errno == EBUSY ? -EBUSY : r;
		}
		if (r == -EBUSY ? ++in_use == TRIES_IN_USE : !is_going(r) || ++going == TRIES_GOING)
			return r;
	}
}

static int open_control(void)
{
	return open("/dev/loop-control", O_RDWR | O_CLOEXEC);
}

int blkdev_new(int backing, dev_t dev)
{
	_cleanup_close_ int control = open_control();
	unsigned minors;

	if (control < 0)
		return -errno;
	if (!dev)
		return take_free(control, backing);
	minors = minors_per_device();
	return minor(dev) % minors ? -ERANGE : take_numbered(control, (int)(minor(dev) / minors), backing);
}

void blkdev_remove_unused(void)
{
	_cleanup_close_ int control = open_control();
	_cleanup_dir_ DIR *disks = control < 0 ? NULL : opendir("/sys/block");
	unsigned minors = minors_per_device(), number;

	/* The kernel refuses to remove a device that is attached or open. */
	DIR_FOREACH(disks, e)
		if (sscanf(e->d_name, "loop%u", &number) == 1 && devnum_is_loop(makedev(LOOP_MAJOR, number * minors)))
			ioctl(control, LOOP_CTL_REMOVE, number);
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
