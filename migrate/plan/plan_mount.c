/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * CRIU only takes a file whose mount it finds in the tree's mount namespace. One that was opened in another namespace, or whose filesystem
 * was unmounted since, may show a name that looks right, but that name is not the way to it.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/proc.h"
#include "common/text_file.h"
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

struct mount_use {
	uint64_t dev;
	bool is_used;
};

static int note_use(void *ctx, const struct held *h)
{
	struct mount_use *use = ctx;

	use->is_used |= h->dev == use->dev;
	return 0;
}

/* Another node, or this one later, may have another snapshot there, whose files have the same numbers. */
int plan_snapshots_check(const struct mounts *m, pid_t pid, struct reasons *reasons)
{
	int r = 0;

	for (size_t i = 0; !r && i < m->nr; i++) {
		const struct mounts_entry *e = &m->v[i];
		struct mount_use use = { e->dev };
		char cwd[4096];

		if (strcmp(e->source, MOUNTS_SNAPSHOT_SOURCE))
			continue;
		use.is_used = text_file_read_link(PROC_PATH("%d/cwd", pid), cwd, sizeof(cwd)) && path_is_within(cwd, e->dir);
		r = held_maps(pid, note_use, &use) ?: held_fds(pid, note_use, &use);
		if (use.is_used)
			reasons_add(reasons, "mount of %d %s is a mounted snapshot: read it through .snapshots instead", pid, e->dir);
	}
	return r;
}
