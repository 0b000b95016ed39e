/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/overlay/job_private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"

/* With xino the files of both layers have one device number, by which they are known as private. Without the others a file is in the layers
   as a whole and under its own name, as it must be to travel and to go home. */
#define OPTIONS "xino=on,redirect_dir=off,metacopy=off,index=off"

static int keep_mount(struct job_private *p, const char *path)
{
	int fd = open(path, O_PATH | O_CLOEXEC);

	if (fd < 0)
		return -errno;
	p->mounts[p->nr_mounts++] = fd;
	return 0;
}

/* The layers are the working directory. */
static int show(struct job_private *p, enum private_dir nr)
{
	const char *dir = private_dirs[nr];
	char path[32], work[32], options[256];

	if (access(dir, F_OK))
		return 0;
	snprintf(path, sizeof(path), "/%s", dir);
	if (nr == PRIVATE_SHM)
		return mount(dir, path, NULL, MS_BIND, NULL) ? -errno : 0;
	snprintf(work, sizeof(work), "work-%s", dir);
	snprintf(options, sizeof(options), "lowerdir=view/%s,upperdir=%s,workdir=%s," OPTIONS, dir, dir, work);
	if (mkdir(work, 0700) || mount(PRIVATE_SOURCE, path, "overlay", MS_NOSUID | MS_NODEV, options))
		return -errno;
	return keep_mount(p, path);
}

int job_private_show(struct job_private *p, int layers, int view)
{
	int r = p->nr_mounts ? -EEXIST : fchdir(layers) || move_mount(view, "", AT_FDCWD, "view", MOVE_MOUNT_F_EMPTY_PATH) ? -errno : 0;

	for (enum private_dir i = 0; i < PRIVATE_DIRS && !r; i++)
		r = show(p, i);
	r = r ? r : keep_mount(p, "view");
	/* The overlays have what they need, and df(1) shall not stumble over a mount that no name leads to. */
	if (!r && umount2("view", MNT_DETACH))
		r = -errno;
	return chdir("/") && !r ? -errno : r;
}

/* To reconfigure a filesystem shrinks its cache of names, and asks it nothing. Those of the overlays hold those of the view. */
void job_private_refresh(struct job_private *p, time_t now_s)
{
	for (size_t i = 0; i < p->nr_mounts && now_s != p->refreshed_s; i++) {
		_cleanup_close_ int fs = fspick(p->mounts[i], "", FSPICK_EMPTY_PATH | FSPICK_CLOEXEC);

		fsconfig(fs, FSCONFIG_CMD_RECONFIGURE, NULL, NULL, 0);
	}
	p->refreshed_s = now_s;
}
