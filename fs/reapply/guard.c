/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/reapply/guard.h"

#include <errno.h>

#include "fs/inode/dentry.h"

uint32_t reapply_rights(const struct inode *in)
{
	const uint32_t fields[] = { in->mode,	   in->uid,
				    in->gid,	   in->flags >> INODE_ATTR_SHIFT & ATTR_PROTECTED,
				    in->nr_xattrs, in->xattr_sum.value };

	return inode_part_hash("", 0, fields, sizeof(fields)) ?: 1;
}

/* The number is from a range that the mount was given. */
static int check_number(const struct fs_view *view, uint64_t ino)
{
	struct inode in;
	int r = ino < view->counters.next_ino ? inode_load_stored(view, ino, &in) : -ENOTUNIQ;

	return r == -ESTALE ? 0 : r ?: -EALREADY;
}

static bool is_removed(const struct fs_view *view, uint64_t dir)
{
	struct inode in;
	const int r = inode_load(view, dir, &in);

	return r ? r == -ESTALE : !in.nlink;
}

int reapply_check_name(const struct fs_view *view, uint64_t dir, const char *name,
		       uint64_t expected)
{
	struct dentry de = { 0 };
	const int r = dentry_check_name(name) ?: dentry_load(view, dir, name, &de);

	if (r == -ENOENT && !expected && is_removed(view, dir))
		return -ESTALE;
	if (r < 0 && (r != -ENOENT || expected))
		return r;
	return de.ino == expected ? 0 : -ENOTUNIQ;
}

/* Whoever has locked the file since the fence counts on what he has read without the change. */
static int check_unlocked(const struct fs_view *view, uint64_t session, uint64_t ino)
{
	VIEW_SCAN(s, view, KEY_LOCK(ino, 0), VIEW_SAME_NUMBER);
	uint64_t holder;

	while (view_next(&s))
		if (meta_key_lock_session(s.at.key, s.at.klen, &holder) && holder != session)
			return -ENOTUNIQ;
	return s.err;
}

int reapply_check_inodes(const struct fs_view *view, uint64_t session,
			 const struct wire_reapply_guard *g)
{
	struct inode in;
	int r = g->made ? check_number(view, g->made) : 0;

	if (r < 0 || !g->subject)
		return r;
	r = inode_load(view, g->subject, &in);
	if (r < 0)
		return r;
	if ((g->change && in.change != g->change) ||
	    (g->rights && reapply_rights(&in) != g->rights))
		return -ENOTUNIQ;
	return g->change ? check_unlocked(view, session, in.ino) : 0;
}
