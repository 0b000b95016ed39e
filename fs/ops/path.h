/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The path of a directory. To find it, the names in all its parents are looked through, so it is work for a worker. */
#ifndef CFS_FS_PATH_H
#define CFS_FS_PATH_H

#include "fs/kv/view.h"
#include "wire/message.h"

/* In a list of quotas, this and the inode number of a tree stand for a path that is hidden. No path begins like it. */
#define QUOTA_HIDDEN "/"

/* It is made from its end, and begins at buf[at]. */
struct path {
	char buf[WIRE_STR_MAX + 1];
	size_t at;
	bool is_hidden; /* One of its names is in a directory that the caller may not list. */
};

/* -EACCES: CRED cannot enter it; -ENOENT: it has no name any more; -ENAMETOOLONG: P has only its end. */
int path_find(const struct fs_view *view, const struct wire_cred *cred, uint64_t dir, struct path *p);

#endif
