/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/plan_watches.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/files/homefs/homefs.h"

/* Without file handles the path stays unknown, and the mount point tells where the watch is. */
static void find_on_this_node(const struct plan_devs *devs, const struct mounts *m, struct watch *w)
{
	char path[PATH_MAX];

	for (const struct mounts_entry *e = m->v; e < m->v + m->nr && !w->path; e++) {
		const bool is_local = !devs->homefs && data_dirs_is_local_type(e->type);

		if (e->dev != w->dev || !(is_local || devs->homefs))
			continue;
		if (watch_find(w, e, path)) {
			w->path = strdup(path);
			w->is_at_home = is_local && data_dirs_contain(&devs->data, path + 1);
		} else {
			w->is_at_home |= is_local && data_dirs_contain(&devs->data, e->dir + 1);
		}
	}
}

/* The lookup also gives the kernel the entry by which CRIU finds the path. */
static int find_at_home(int homefs, struct watch *w)
{
	struct homefs_watched q = { .node = watch_fuse_node(w) };
	_cleanup_close_ int root = private_root(w->pid), at = -1;
	struct stat st;

	w->is_at_home = true;
	if (ioctl(homefs, HOMEFS_IOCTL_WATCHED, &q))
		return errno == ENOTTY ? -EOPNOTSUPP : -errno;
	at = private_open_beneath(root, q.path + 1, O_PATH, 0);
	if (at >= 0 && !fstat(at, &st) && st.st_ino == w->ino)
		w->path = strdup(q.path);
	return 0;
}

int plan_watches_list(const struct plan_devs *devs, const struct tree *tree, struct watches *list)
{
	_cleanup_mounts_ struct mounts m = { 0 };
	_cleanup_close_ int homefs = -1;
	int r = devs->data.len ? watches_list(tree, list) : 0;

	if (r || !list->nr)
		return r;
	r = mounts_read(&m, 0);
	if (devs->homefs)
		homefs = homefs_open(tree->procs[0].pid);
	for (struct watch *w = list->v; w < list->v + list->nr && !r; w++) {
		if (devs->homefs && w->dev == devs->homefs)
			r = find_at_home(homefs, w);
		else
			find_on_this_node(devs, &m, w);
	}
	return r;
}

bool plan_watch_is_modest(const struct watch *w)
{
	return w->mask == IN_MODIFY && watch_is_on_open_file(w);
}

static int would_be_reported(void *watch, const struct held *h)
{
	const struct watch *w = watch;
	const size_t len = strlen(w->path);
	const char *rest = h->link + len;

	if (!(w->mask & WATCHES_READS) && (h->flags & O_ACCMODE) == O_RDONLY)
		return false;
	return !strncmp(h->link, w->path, len) &&
	       (!*rest || (*rest == '/' && !strchr(rest + 1, '/')));
}

/* A move opens and closes the files that the tree has, and the top of each mount. */
static bool would_see_move(const struct plan_devs *devs, const struct tree *tree, struct watch *w)
{
	if (!(w->mask & (WATCHES_READS | IN_CLOSE_WRITE)))
		return false;
	DATA_DIRS_FOREACH(&devs->data, DATA_DIR, dir)
		if (w->mask & WATCHES_READS && !strcmp(dir, w->path + 1))
			return true;
	for (size_t i = 0; i < tree->nr; i++)
		if (held_all(tree->procs[i].pid, would_be_reported, w))
			return true;
	return false;
}

static const char *find_obstacle(const struct plan_devs *devs, const struct tree *tree,
				 struct watch *w, bool is_forwarded)
{
	if (!is_forwarded)
		return watch_is_on_open_file(w) ?
			       NULL :
			       "a checkpoint can hold only a watch on an open file: "
			       "put it on /cluster, or let the program poll";
	if (!w->path)
		return plan_watch_is_modest(w) ?
			       NULL :
			       "the watched file was removed or renamed: try again when the "
			       "program has ended the watch";
	if (w->mask & (IN_ONESHOT | IN_EXCL_UNLINK))
		return "IN_ONESHOT and IN_EXCL_UNLINK cannot move: try again when the program has "
		       "ended the watch";
	if (would_see_move(devs, tree, w))
		return "inotify would report that the move opens and closes files there: try again "
		       "when the process has none of them open and works elsewhere, or watch for "
		       "changes only (inotifywait -e)";
	return NULL;
}

void plan_watches_check(const struct plan_devs *devs, const struct tree *tree, bool is_forwarded,
			struct reasons *reasons)
{
	_cleanup_watches_ struct watches list = { 0 };
	int r = plan_watches_list(devs, tree, &list);

	/* Such a job has been warned, and must be able to return. */
	if (r == -EOPNOTSUPP)
		return;
	if (r)
		reasons_add(reasons, "unknown: the inotify watches cannot be read: %s",
			    strerror(-r));
	for (struct watch *w = list.v; w < list.v + list.nr && !r; w++) {
		const char *obstacle = w->is_at_home ? find_obstacle(devs, tree, w, is_forwarded) :
						       NULL;

		if (obstacle) {
			reasons_add(reasons, "local-watch fd %d of %d %s: %s", w->fd, w->pid,
				    w->path ? w->path : "(no name)", obstacle);
			return;
		}
	}
}
