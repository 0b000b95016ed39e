/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/ops/path.h"

#include <errno.h>
#include <string.h>

#include "fs/inode/caller.h"
#include "fs/inode/dentry.h"

static int prepend(struct path *p, const char *name, size_t len)
{
	if (len + 1 > p->at)
		return -ENAMETOOLONG;
	if (p->buf[p->at])
		p->buf[--p->at] = '/';
	p->at -= len;
	memcpy(p->buf + p->at, name, len);
	return 0;
}

/* Puts the name of the directory INO in PARENT in front. There is no other way to it than to look at all. */
static int prepend_name(const struct fs_view *view, uint64_t parent, uint64_t ino, struct path *p)
{
	VIEW_SCAN(s, view, KEY_DENTRY(parent, ""), VIEW_SAME_NUMBER);
	struct dentry de;
	size_t len;

	while (view_next(&s)) {
		const char *name = meta_key_name(s.at.key, s.at.klen, &len);

		if (!dentry_decode(s.at.val, s.at.vlen, &de) && de.ino == ino)
			return prepend(p, name, len);
	}
	return s.err ? s.err : -ENOENT; /* it was moved just now, or removed */
}

int path_find(const struct fs_view *view, const struct wire_cred *cred, uint64_t dir, struct path *p)
{
	struct inode in;
	int r = inode_load(view, dir, &in);

	p->at = sizeof(p->buf) - 1;
	p->buf[p->at] = '\0';
	p->is_hidden = false;
	while (!r) {
		if (!caller_may_enter(view, cred, &in))
			return -EACCES;
		if (in.ino == INODE_ROOT)
			break;
		r = in.nlink ? prepend_name(view, in.parent, in.ino, p) : -ENOENT;
		if (!r)
			r = inode_load(view, in.parent, &in);
		p->is_hidden |= !r && !caller_may_list(view, cred, &in);
	}
	/* The root directory has no name, and an empty path is that of a removed tree. */
	if (!r && !p->buf[p->at])
		r = prepend(p, ".", 1);
	return r == -ESTALE ? -ENOENT : r;
}
