/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Files on shared filesystems (cluster/local/shared.h) are the same on all nodes, as the cluster's own are. But all that these promise between
 * nodes is what NFS does: who opens a file sees what was written back before.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "cluster/local/shared.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/plan/plan.h"

static void add_places(const struct mounts *theirs, const struct mounts_entry *source, struct plan_devs *devs)
{
	for (size_t i = 0; i < theirs->nr && devs->nr_places < ARRAY_LEN(devs->places); i++) {
		struct plan_foreign *place = &devs->places[devs->nr_places];

		place->dev = source->dev;
		if (shared_is_place(theirs, &theirs->v[i], source) && memccpy(place->dir, theirs->v[i].dir, 0, sizeof(place->dir)))
			devs->nr_places++;
	}
}

/* The sources are taken from our own mounts: a job need not see them, and what others mount on the cluster's tree is none. */
void plan_places_read(pid_t pid, struct plan_devs *devs)
{
	_cleanup_mounts_ struct mounts ours = { 0 }, theirs = { 0 };

	devs->nr_places = 0;
	if (access(SHARED_DIR, F_OK) < 0 || mounts_read(&ours, 0) < 0 || mounts_read(&theirs, pid) < 0)
		return;
	for (size_t i = 0; i < ours.nr; i++)
		if (shared_source_of(&ours.v[i]))
			add_places(&theirs, &ours.v[i], devs);
}

/* The device alone does not tell: a source may be one directory of a filesystem that has others. */
const struct plan_foreign *plan_place_of(const struct plan_devs *devs, const struct held *h)
{
	for (const struct plan_foreign *p = devs->places; p < devs->places + devs->nr_places; p++)
		if (h->dev == p->dev && path_is_within(h->link, p->dir))
			return p;
	return NULL;
}

/*
 * The kernel knows nothing of the locks that a FUSE daemon keeps, so all that can be found out is whether anybody has one. flock(2) cannot
 * be asked but by trying.
 */
static bool has_hidden_lock(const struct held *fd)
{
	struct flock lock = { .l_type = F_WRLCK };
	_cleanup_close_ int own = -1;

	if (held_fs_type(fd) != FUSE_SUPER_MAGIC)
		return false;
	/* A description of our own, so that the locks of the process are somebody else's. */
	own = held_open(fd);
	if (own < 0)
		return errno != ENOENT;
	if (fcntl(own, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK)
		return true;
	if (flock(own, LOCK_EX | LOCK_NB) < 0)
		return errno == EWOULDBLOCK;
	/* close(2) would not wait until it is gone. */
	flock(own, LOCK_UN);
	return false;
}

void plan_foreign_check(const struct held *fd, struct reasons *reasons)
{
	if (fd->has_lock || (S_ISREG(fd->mode) && !(fd->flags & O_PATH) && has_hidden_lock(fd)))
		reasons_add(reasons, "foreign-lock fd %d of %d %s", fd->fd, fd->pid, fd->link);
}

struct syncing {
	const struct plan_devs *devs;
	struct reasons *reasons;
};

/* The process's own descriptor is used where there is one: root may have no rights there. */
static int sync_one(void *ctx, const struct held *h)
{
	const struct syncing *s = ctx;
	bool is_written = h->kind == HELD_MAP ? h->shared : (h->flags & O_ACCMODE) != O_RDONLY;
	_cleanup_close_ int fd = -1;

	if (!is_written || !S_ISREG(h->mode) || !plan_place_of(s->devs, h))
		return 0;
	fd = h->kind == HELD_FD ? held_dup(h) : held_open(h);
	if (fd < 0 || fsync(fd) < 0)
		reasons_add(s->reasons, "unsent: %s of %d cannot be written back: %s", h->link, h->pid, strerror(errno));
	return 0;
}

void plan_foreign_sync(const struct tree *tree, const struct plan_devs *devs, struct reasons *reasons)
{
	struct syncing s = { devs, reasons };

	for (size_t i = 0; i < tree->nr && devs->nr_places; i++) {
		held_fds(tree->procs[i].pid, sync_one, &s);
		held_maps(tree->procs[i].pid, sync_one, &s);
	}
}
