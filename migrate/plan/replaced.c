/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/replaced.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/plan/digest.h"

bool replaced_is_installed(const char *path)
{
	static const char *const tops[] = {
		"/usr/", "/opt/", "/bin/", "/sbin/", "/lib/", "/lib64/"
	};

	for (size_t i = 0; i < ARRAY_LEN(tops); i++)
		if (!strncmp(path, tops[i], strlen(tops[i])))
			return true;
	return false;
}

static bool is_only_read(const struct held *h)
{
	if (!S_ISREG(h->mode))
		return false;
	if (h->kind == HELD_FD)
		return (h->flags & O_ACCMODE) == O_RDONLY && !(h->flags & O_PATH);
	return !h->shared || h->flags == O_RDONLY;
}

/*
 * The number of links alone does not tell: the file may have another name, or be in an overlay.
 * Nor does the name: the kernel here does not learn of a removal on the job's home node.
 */
bool replaced_is_unlinked(const struct held *h)
{
	return is_only_read(h) && (!h->nlink || h->link[held_name_len(h->link)]);
}

/* Any other file may be a log or a database, and its reader expects to see later changes. */
bool replaced_may_be_copied(const struct held *h)
{
	return is_only_read(h) &&
	       ((h->kind != HELD_FD && !h->shared) || replaced_is_installed(h->link));
}

void replaced_check(const struct held *h, struct reasons *reasons)
{
	bool is_unlinked = replaced_is_unlinked(h);
	_cleanup_close_ int fd = S_ISREG(h->mode) ? held_open(h) : -1;
	char use[32] = "map";
	struct statfs fs;

	if (fd < 0)
		return; /* closed meanwhile; the move reports any other error */
	if (h->kind == HELD_FD)
		snprintf(use, sizeof(use), "fd %d", h->fd);
	if (!is_unlinked) {
		if (digest_has_writer(fd))
			reasons_add(reasons,
				    "local-file %s of %d %s: a process has it open for writing, "
				    "put it on /cluster",
				    use, h->pid, h->link);
	} else if (h->size > REPLACED_MAX || digest_has_writer(fd) ||
		   (!fstatfs(fd, &fs) && fs.f_type == HUGETLBFS_MAGIC)) {
		reasons_add(reasons, "gone-file %s of %d %s", use, h->pid, h->link);
	}
}
