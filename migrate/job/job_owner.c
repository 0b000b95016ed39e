/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_owner.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/array.h"
#include "common/text_file.h"
#include "migrate/process/rights.h"
#include "migrate/process/tree.h"

struct holder {
	uint64_t pipe;
	pid_t pid;
	int fd;
	struct {
		uid_t uid;
		gid_t gid;
	} user;
};

struct holders {
	struct holder *v;
	size_t nr;
};

/* A process that has, or can get, the rights of several users counts as root. */
static struct holder holder_of(pid_t pid)
{
	struct rights rights;

	if (rights_of_plain(pid, rights_owner(pid), &rights))
		return (struct holder){ .pid = pid };
	return (struct holder){ .pid = pid, .user = { rights.uid, rights.gid } };
}

static int add_pipes(struct holders *all, pid_t pid)
{
	_cleanup_dir_ DIR *fds = opendir(PROC_PATH("%d/fd", pid));
	struct holder h = holder_of(pid);

	DIR_FOREACH_NUMBER(fds, fd) {
		char link[32];

		if (!text_file_read_link(PROC_PATH("%d/fd/%d", pid, fd), link, sizeof(link)) ||
		    strncmp(link, "pipe:[", 6) != 0)
			continue;
		h.pipe = strtoull(link + 6, NULL, 10);
		h.fd = fd;
		if (ARRAY_ADD(all->v, all->nr, h))
			return -ENOMEM;
	}
	return 0;
}

static int by_pipe(const void *a, const void *b)
{
	const struct holder *x = a, *y = b;

	return (x->pipe > y->pipe) - (x->pipe < y->pipe);
}

/*
 * The others have inherited a pipe of the first process. Any other pipe between two users stays
 * root's: its owner could open the end that was not meant for it.
 */
static int give_pipe(const struct holder *v, size_t nr, pid_t root)
{
	const struct holder *owner = v;

	for (size_t i = 0; i < nr; i++) {
		if (v[i].pid == root) {
			owner = &v[i];
			break;
		}
		if (v[i].user.uid != v->user.uid)
			owner = NULL;
	}
	if (!owner || !owner->user.uid)
		return 0;
	return chown(PROC_PATH("%d/fd/%d", owner->pid, owner->fd), owner->user.uid,
		     owner->user.gid) ?
		       -errno :
		       0;
}

int job_owner_restore(pid_t root, const struct job_tty *tty)
{
	_cleanup_tree_ struct tree tree = { 0 };
	struct holders all = { 0 };
	int r = tree_read(&tree, root);

	if (!r && tty->slave >= 0 && fchown(tty->slave, rights_owner(root), (gid_t)-1))
		r = -errno;
	for (size_t i = 0; i < tree.nr && !r; i++)
		r = add_pipes(&all, tree.procs[i].pid);
	if (all.nr)
		qsort(all.v, all.nr, sizeof(*all.v), by_pipe);
	for (size_t first = 0, end = 0; first < all.nr && !r; first = end) {
		while (end < all.nr && all.v[end].pipe == all.v[first].pipe)
			end++;
		r = give_pipe(all.v + first, end - first, root);
	}
	free(all.v);
	return r;
}
