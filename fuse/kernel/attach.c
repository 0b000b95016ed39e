/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/kernel/attach.h"

#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cluster/local/fuse_handle.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/mounts.h"
#include "fuse/kernel/anondev.h"
#include "fuse/kernel/blkdev.h"
#include "fuse/kernel/handshake.h"
#include "wire/fileop.h"

#define RUN_DIR "/run/cfs"
#define PROC_DIR RUN_DIR "/proc"
#define NUMBER_LOCK RUN_DIR "/devnum.lock"
#define NUMBER_TRIES 3
#define NUMBER_PAUSE_US 100000
#define SAME_NAME_MAX 100 /* mounts on the same directory, in different mount namespaces or on each other */

/* On a DEVICE the type is that of blkdev.h. */
static int attach(const char *source, const char *dir, const char *type, unsigned long flags, const char *more, int device, int *ret_fd)
{
	int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK), r;
	_cleanup_free_ char *options = NULL;

	if (fd < 0)
		return -errno;
	if (asprintf(&options, "fd=%d,rootmode=40000,user_id=0,group_id=0,default_permissions,allow_other%s", fd, more ? more : "") < 0) {
		options = NULL;
		r = -ENOMEM;
	} else if (device >= 0) {
		r = blkdev_mount(device, source, dir, flags, options);
	} else {
		r = mount(source, dir, type, flags, options) < 0 ? -errno : 0;
	}
	if (r < 0) {
		close(fd);
		return r;
	}
	*ret_fd = fd;
	return 0;
}

/* Of the last mount on DIR; 0 if unknown. stat(2) would wait for the daemon. */
static dev_t device_number(const char *dir)
{
	_cleanup_mounts_ struct mounts mounts = { 0 };
	const struct mounts_entry *m = mounts_read(&mounts, 0) < 0 ? NULL : mounts_at(&mounts, dir);

	return m ? m->dev : 0;
}

static int make_run_dir(void)
{
	return mkdir(RUN_DIR, 0755) < 0 && errno != EEXIST ? -errno : 0;
}

static int attach_on(const char *source, const char *dir, const char *type, unsigned long flags, const char *more,
		     struct attach_device *device, int *ret_fd)
{
	bool wants_number = device->loop < 0 && device->number;

	device->error = wants_number ? make_run_dir() : 0;
	if (!wants_number || device->error)
		return attach(source, dir, type, flags, more, device->loop, ret_fd);
	for (int tries = 1;; tries++) {
		struct anondev lower;
		int r, fd = -1;

		device->error = anondev_init(&lower, device->number, NUMBER_LOCK);
		/* The daemon of a mount that has just ended may not have unmounted its processes yet. */
		if (device->error == -EBUSY && tries < NUMBER_TRIES) {
			anondev_release(&lower);
			usleep(NUMBER_PAUSE_US);
			continue;
		}
		r = attach(source, dir, type, flags, more, -1, &fd);
		anondev_release(&lower);
		if (r < 0)
			return r;
		/* Another program has mounted or unmounted something at the wrong moment. */
		if (!device->error && device_number(dir) != device->number)
			device->error = -EAGAIN;
		if (device->error != -EAGAIN || tries == NUMBER_TRIES) {
			*ret_fd = fd;
			return 0;
		}
		close(fd);
		umount2(dir, MNT_DETACH);
	}
}

/*
 * The answer to INIT can only narrow the kernel's window of 128 KiB, which is a round trip for every eighth of what one READ may carry.
 * Where /sys cannot be written, as in a container, the window stays as it is.
 */
static void widen_read_ahead(const char *dir, bool on_device)
{
	dev_t dev = device_number(dir);
	_cleanup_close_ int fd = -1;
	char path[64];

	if (!dev)
		return;
	snprintf(path, sizeof(path), "/sys/class/bdi/%u:%u%s/read_ahead_kb", major(dev), minor(dev), on_device ? "-fuseblk" : "");
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd >= 0)
		dprintf(fd, "%u\n", HANDSHAKE_READS_AHEAD * FILE_IO_MAX >> 10);
}

int attach_fs(const char *source, const char *dir, unsigned long flags, const char *more, struct attach_device *device, int *ret_fd)
{
	int r = attach_on(source, dir, MOUNTS_TYPE, flags, more, device, ret_fd);

	if (r == 0)
		widen_read_ahead(dir, device->loop >= 0);
	return r;
}

bool attach_is_mounted(const char *dir)
{
	FILE *f = setmntent("/proc/self/mounts", "re");
	struct mntent *m;
	bool found = false;

	while (f && (m = getmntent(f)))
		if (!strcmp(m->mnt_dir, dir))
			found = mounts_is_type(m->mnt_type, MOUNTS_TYPE);
	if (f)
		endmntent(f);
	return found;
}

void attach_remove_proc(const char *path)
{
	umount2(path, MNT_DETACH);
	rmdir(path);
}

/* Makes PATH. -EEXIST: somebody's processes are mounted there. */
static int make_place(const char *path)
{
	struct statfs st;

	/* Of a daemon that was killed. */
	if (statfs(path, &st) < 0 && (errno == ENOTCONN || errno == ECONNABORTED))
		attach_remove_proc(path);
	/* One that is left without a mount is as good as new; a mount point cannot be removed. */
	rmdir(path);
	return mkdir(path, 0755) < 0 ? -errno : 0;
}

int attach_proc(const char *dir, char *path, size_t len, struct attach_device *device, int *ret_fd)
{
	size_t n = (size_t)snprintf(path, len, PROC_DIR "/%s", dir[1] ? dir + 1 : "root");
	int r = -EEXIST;

	if (n + 4 > len)
		return -ENAMETOOLONG;
	for (char *p = path + strlen(PROC_DIR "/"); (p = strchr(p, '/'));)
		*p = '-';
	if (make_run_dir() < 0 || (mkdir(PROC_DIR, 0755) < 0 && errno != EEXIST))
		return -errno;
	for (int i = 1; i < SAME_NAME_MAX && r == -EEXIST; i++) {
		if (i > 1)
			snprintf(path + n, len - n, ".%d", i);
		r = make_place(path);
	}
	if (r == 0)
		r = attach_on(MOUNTS_PROC_SOURCE, path, MOUNTS_PROC_TYPE, MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL, device, ret_fd);
	return r;
}

bool attach_look(const char *dir, uint64_t ino, bool anew, struct statx *ret_st)
{
	struct statx told = { 0 };
	int fd;

	*ret_st = told;
	if (unshare(CLONE_FS) < 0 || chdir(dir) < 0)
		return true;
	fd = fuse_handle_open(AT_FDCWD, ino);
	if (fd >= 0) {
		if (anew)
			statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &told);
		statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, ret_st);
		close(fd);
	}
	if (chdir("/") < 0)
		log_warn("mount", "%s stays busy, because a thread of its daemon cannot change to /: %s", dir, strerror(errno));
	return !told.stx_mask || told.stx_size == ret_st->stx_size;
}
