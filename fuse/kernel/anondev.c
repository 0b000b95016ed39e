/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/kernel/anondev.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/process/daemon.h"

static int add_filler(struct anondev *a)
{
	_cleanup_close_ int fs = fsopen("ramfs", FSOPEN_CLOEXEC);

	if (fs < 0 || fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0)
		return -errno;
	return ARRAY_ADD(a->fillers, a->nr, TAKE_FD(fs));
}

static void drop_fillers(struct anondev *a, size_t count)
{
	for (; count && a->nr; count--)
		close(a->fillers[--a->nr]);
}

/*
 * Adds a filler and returns its minor number, or -errno. Only a mount shows the number, and its end
 * waits for an RCU grace period, so most fillers are added without a look.
 */
static int add_known_filler(struct anondev *a)
{
	int r = add_filler(a);
	_cleanup_close_ int root = r < 0 ? -1 : fsmount(a->fillers[a->nr - 1], FSMOUNT_CLOEXEC, 0);
	struct stat st;

	if (r < 0)
		return r;
	return root < 0 || fstat(root, &st) < 0 ? -errno : (int)minor(st.st_dev);
}

/* Leaves the lowest free number at WANTED, or a little below it. */
static int fill_roughly(struct anondev *a, int wanted)
{
	int r = 0;

	while (r == 0 && a->nr + 1 < (size_t)wanted)
		r = add_filler(a);
	if (r == 0)
		r = add_known_filler(a);
	if (r < 0)
		return r;
	/* Each number that was in use has pushed the last filler one beyond WANTED. */
	if (r >= wanted)
		drop_fillers(a, (size_t)(r - wanted) + 1);
	return 0;
}

int anondev_init(struct anondev *a, dev_t dev, const char *lock_path)
{
	int wanted = (int)minor(dev), r;

	/* Mounts run in parallel at boot, and the fillers of one would take the other's number. */
	*a = (struct anondev){ .lock = open(lock_path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) };
	if (a->lock < 0 || flock(a->lock, LOCK_EX) < 0)
		return -errno;
	daemon_raise_file_limit();
	r = fill_roughly(a, wanted);
	while (r >= 0 && r < wanted)
		r = add_known_filler(a);
	if (r != wanted) {
		/* The mount needs descriptors, and should take no other mount's number. */
		drop_fillers(a, a->nr);
		return r < 0 ? r : -EBUSY;
	}
	drop_fillers(a, 1);
	return 0;
}

void anondev_release(struct anondev *a)
{
	drop_fillers(a, a->nr);
	free(a->fillers);
	cleanup_close_p(&a->lock);
}
