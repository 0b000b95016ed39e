/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a tree that leaves the node of its files may get wrong later, and CFS could not detect. */
#include <fcntl.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/text_file.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/files/watch/watches.h"
#include "migrate/move/source_state.h"
#include "migrate/plan/plan_watches.h"

/* ---- IN_CLOSE_WRITE ---- */

struct watcher {
	pid_t pid;
	uint64_t dev, ino;
};

struct watchers {
	const struct plan_devs *devs;
	struct watcher *v;
	size_t nr;
	char *warning;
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

static int warn_if_watched(void *ctx, const struct held *fd)
{
	const struct watchers *all = ctx;
	char above[PATH_MAX];
	struct stat dir = { 0 };

	if (!is_written((void *)(uintptr_t)all->devs, fd))
		return 0;
	if (private_parent(fd->link + 1, above))
		stat(PATH_JOIN(PROC_PATH("%d/root", fd->pid), above), &dir);
	for (const struct watcher *w = all->v; w < all->v + all->nr; w++) {
		if (!watches(w, fd->dev, fd->ino) && !watches(w, dir.st_dev, dir.st_ino))
			continue;
		format_line(
			all->warning, DIRS_WARNING_MAX,
			"process %d watches %.200s with inotify, and each move tells it that "
			"the file was closed (IN_CLOSE_WRITE): let it wait for a rename instead",
			w->pid, fd->link);
		return 1;
	}
	return 0;
}

/* The kernel reports the end of each open file, and a move ends the old node's. */
static void check_watchers(const struct tree *tree, const struct plan_devs *devs, char *warning)
{
	struct watchers all = { .devs = devs, .warning = warning };
	bool writes = false;

	for (size_t i = 0; i < tree->nr && !writes; i++)
		writes = held_fds(tree->procs[i].pid, is_written, (void *)(uintptr_t)devs);
	if (writes)
		find_watchers(&all, tree);
	for (size_t i = 0; i < tree->nr && all.nr && !*warning; i++)
		held_fds(tree->procs[i].pid, warn_if_watched, &all);
	free(all.v);
}

/* ---- the tree's own watches ---- */

/* The process may also hear of a change in another way, and then find no event yet. */
static void check_order(const struct tree *tree, const struct plan_devs *devs, char *warning)
{
	_cleanup_watches_ struct watches list = { 0 };

	if (plan_watches_list(devs, tree, &list))
		return;
	for (const struct watch *w = list.v; w < list.v + list.nr && !*warning; w++)
		if (w->is_at_home && w->path && !plan_watch_is_modest(w))
			format_line(
				warning, DIRS_WARNING_MAX,
				"process %d watches %.200s with inotify, and will get the changes "
				"made on its home node up to 0.1 s late, so its own can come "
				"first: "
				"if the order matters, keep it at home",
				w->pid, w->path);
}

/* ---- /dev/shm ---- */

struct left_behind {
	struct source_dirs *dirs;
	struct private_file *taken;
};

/* These libraries make up a name, and tell it only to the other processes of their program. */
static bool is_internal_name(const char *name)
{
	static const char *const prefixes[] = {
		"sem.mp-", /* Python's multiprocessing */
		"sem.loky-", /* joblib */
		"joblib_memmapping_folder_",
		"vader_segment.", /* Open MPI 4 */
		"sm_segment.", /* Open MPI 5 */
		"__KMP_REGISTERED_LIB_", /* OpenMP */
		"PostgreSQL.",
	};

	for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
		if (!strncmp(name, prefixes[i], strlen(prefixes[i])))
			return true;
	return false;
}

static int warn_if_left(void *ctx, int dir, const char *name, const char *path)
{
	const struct left_behind *l = ctx;
	struct stat st;

	if (private_find(l->taken, path) || is_internal_name(name) ||
	    fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) || st.st_uid != l->dirs->user.uid)
		return 0;
	format_line(l->dirs->warnings[DIRS_WARN_SHM], DIRS_WARNING_MAX,
		    "it does not see its user's other files in /dev/shm, such as /%.200s: if it "
		    "needs them, put them in /tmp",
		    path);
	return 1;
}

void source_warnings_find(struct source *s, int root, const struct plan_devs *devs,
			  struct private_file *taken)
{
	struct source_dirs *dirs = source_dirs_of(s);

	if (dirs->job)
		return;
	check_watchers(&s->tree, devs, dirs->warnings[DIRS_WARN_WATCHER]);
	check_order(&s->tree, devs, dirs->warnings[DIRS_WARN_ORDER]);
	private_each(root, private_dirs[PRIVATE_SHM], warn_if_left,
		     &(struct left_behind){ dirs, taken });
}

void source_warnings_tell(struct source *s)
{
	for (int i = 0; i < DIRS_WARNINGS && s->transfers.state[TRANSFER_dirs]; i++)
		if (*source_dirs_of(s)->warnings[i])
			source_warn(s, "%s", source_dirs_of(s)->warnings[i]);
}
