/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * CRIU only takes a file whose mount it finds in the tree's mount namespace. One that was opened in another namespace, or whose filesystem
 * was unmounted since, may show a name that looks right, but that name is not the way to it.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/proc.h"
#include "migrate/plan/plan.h"

static bool is_chrooted(pid_t pid)
{
	char link[2];

	return readlink(PROC_PATH("%d/root", pid), link, sizeof(link)) != 1;
}

int plan_mounts_read(struct mounts *m, pid_t pid)
{
	/* It would show only the mounts below its root, and is refused anyway. */
	if (is_chrooted(pid))
		return 0;
	return mounts_read(m, pid) == -ENOMEM ? -ENOMEM : 0;
}

void plan_mounts_check(const struct mounts *m, const struct held *fd, struct reasons *reasons)
{
	/* Neither memory nor the session's terminal is opened by its name. */
	if (!m->nr || !fd->mount || fd->link[0] != '/' || !strncmp(fd->link, "/memfd:", 7) || held_is_slave(fd))
		return;
	if (mounts_by_id(m, fd->mount))
		return;
	reasons_add(reasons, "mount fd %d of %d %s belongs to another mount namespace, or is unmounted",
		    fd->fd, fd->pid, fd->link);
}
