/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/author.h"

#include <errno.h>
#include <stdio.h>
#include <sys/xattr.h>

#include "common/cleanup.h"
#include "common/mounts.h"

int author_give(const char *cfs_type, pid_t pid, uint32_t author)
{
	_cleanup_mounts_ struct mounts all = { 0 };
	int r = authors_set(pid, author) ?: mounts_read(&all, 0);

	for (const struct mounts_entry *e = all.v; !r && e < all.v + all.nr; e++)
		if (mounts_is_type(e->type, cfs_type) && !mounts_is_proc(e->type, e->source) &&
		    mounts_has_option(e->options, "user_id=0") && mounts_at(&all, e->dir) == e &&
		    getxattr(e->dir, AUTHORS_XATTR_PREFIX "0", NULL, 0) < 0 && errno == EOPNOTSUPP)
			r = -EOPNOTSUPP;
	return r;
}

void author_adopt(int file, uint32_t author)
{
	char name[64];

	snprintf(name, sizeof(name), AUTHORS_XATTR_PREFIX "%x", author);
	if (author != AUTHOR_NONE)
		fgetxattr(file, name, NULL, 0);
}
