/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Refuses a move if a process that stays waits for the tree to close a file. The kernel reports the
 * end of each open file (IN_CLOSE_WRITE), and a move ends the old node's.
 */
#include <fcntl.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/files/watch/watches.h"
#include "migrate/move/source_state.h"

struct watcher {
	pid_t pid;
	uint64_t dev, ino;
};

struct watchers {
	const struct plan_devs *devs;
	struct watcher *v;
	size_t nr;
	struct reasons *reasons;
};

static void add_watches(struct watchers *all, pid_t pid, int fd)
{
	struct watch w;

	TEXT_FILE_FOREACH(PROC_PATH("%d/fdinfo/%d", pid, fd), '\n', f)
		if (watch_parse(f.line, &w) && w.mask & IN_CLOSE_WRITE &&
		    ARRAY_ADD(all->v, all->nr, (struct watcher){ pid, w.dev, w.ino }))
			return;
}

static void find_watchers(struct watchers *all, const struct tree *tree)
{
	_cleanup_dir_ DIR *proc = opendir("/proc");
	char link[sizeof(WATCHES_LINK) + 1];

	DIR_FOREACH_NUMBER(proc, pid) {
		const bool is_left_out = tree_has(tree, pid) || tree_shares_no_files(pid);
		_cleanup_dir_ DIR *fds = is_left_out ? NULL : opendir(PROC_PATH("%d/fd", pid));

		DIR_FOREACH_NUMBER(fds, fd)
			if (text_file_read_link(PROC_PATH("%d/fd/%d", pid, fd), link,
						sizeof(link)) &&
			    !strcmp(link, WATCHES_LINK))
				add_watches(all, pid, fd);
	}
}

static int is_written(void *devs, const struct held *fd)
{
	return S_ISREG(fd->mode) && fd->nlink && (fd->flags & O_ACCMODE) != O_RDONLY &&
	       plan_stays_at_home(devs, fd);
}

/* On btrfs, whose devices have no major number, that of stat(2) is another one. */
static bool watches(const struct watcher *w, uint64_t dev, uint64_t ino)
{
	return w->ino == ino && (w->dev == dev || (!major(dev) && !major(w->dev)));
}

static int refuse_if_watched(void *ctx, const struct held *fd)
{
	struct watchers *all = ctx;
	char above[PATH_MAX];
	struct stat dir = { 0 };

	if (!is_written((void *)(uintptr_t)all->devs, fd))
		return 0;
	if (private_parent(fd->link + 1, above))
		stat(PATH_JOIN(PROC_PATH("%d/root", fd->pid), above), &dir);
	for (const struct watcher *w = all->v; w < all->v + all->nr; w++) {
		if (!watches(w, fd->dev, fd->ino) && !watches(w, dir.st_dev, dir.st_ino))
			continue;
		reasons_add(
			all->reasons,
			"local-watch fd %d of %d %s: process %d watches it with inotify, and would "
			"take the move for its close, so move a parent of both or keep it on "
			"/cluster",
			fd->fd, fd->pid, fd->link, w->pid);
		return 1;
	}
	return 0;
}

void source_check_watchers(const struct tree *tree, const struct plan_devs *devs,
			   struct reasons *reasons)
{
	struct watchers all = { .devs = devs, .reasons = reasons };
	bool writes = false;

	for (size_t i = 0; i < tree->nr && !writes; i++)
		writes = held_fds(tree->procs[i].pid, is_written, (void *)(uintptr_t)devs);
	if (writes)
		find_watchers(&all, tree);
	for (size_t i = 0; i < tree->nr && all.nr; i++)
		if (held_fds(tree->procs[i].pid, refuse_if_watched, &all))
			break;
	free(all.v);
}
