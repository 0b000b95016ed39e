/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/proc_mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/files/home_pids.h"

#define WHOLE_PROC HOME_PIDS_DIR "/proc"

int proc_mounts_init(struct proc_mounts *m, int job_ns, int copies)
{
	*m = (struct proc_mounts){ .own_ns = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC),
				   .job_ns = job_ns,
				   .copies = copies };
	return m->own_ns < 0 ? -errno : 0;
}

void proc_mounts_release(struct proc_mounts *m)
{
	cleanup_close_p(&m->own_ns);
	cleanup_close_p(&m->job_ns);
	cleanup_close_p(&m->copies);
	m->own_ns = m->job_ns = m->copies = -1;
}

static int enter(struct proc_mounts *m)
{
	if (!m->is_inside && setns(m->job_ns, CLONE_NEWNS))
		return -errno;
	m->is_inside = true;
	return 0;
}

/*
 * The kernel lets a sandbox mount a new /proc only if some mount of it has nothing covered. So
 * there is a second one, which only root can reach.
 */
int proc_mounts_attach(struct proc_mounts *m)
{
	const int r = m->is_attached ? 0 : enter(m);

	if (r || m->is_attached)
		return r;
	m->is_attached = true;
	if (move_mount(m->copies, "", AT_FDCWD, HOME_PIDS_DIR, MOVE_MOUNT_F_EMPTY_PATH) ||
	    mkdir(WHOLE_PROC, 0700) || mount("/proc", WHOLE_PROC, NULL, MS_BIND, NULL))
		return -errno;
	return 0;
}

/* Read-only, because a copy belongs to its process's user. A restore sets nosymfollow for a while.
 */
int proc_mounts_cover(struct proc_mounts *m, uint32_t pid)
{
	struct mount_attr attr = { .attr_set = MOUNT_ATTR_RDONLY,
				   .attr_clr = MOUNT_ATTR_NOSYMFOLLOW };
	const char *path = PROC_PATH("%u", pid);
	const int r = enter(m);
	_cleanup_close_ int copy =
		r ? -1 : open_tree(m->copies, basename(path), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);

	if (r)
		return r;
	if (copy < 0 || mount_setattr(copy, "", AT_EMPTY_PATH, &attr, sizeof(attr)) ||
	    move_mount(copy, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH))
		return -errno;
	return 0;
}

/* With the job's /proc, the caller would take other processes for its placeholders. */
void proc_mounts_leave(struct proc_mounts *m)
{
	if (m->is_inside && setns(m->own_ns, CLONE_NEWNS)) {
		log_error("pids", "cannot leave a job's mount namespace: %s", strerror(errno));
		exit(1);
	}
	m->is_inside = false;
}
