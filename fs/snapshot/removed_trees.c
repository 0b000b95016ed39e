/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/removed_trees.h"

#include <errno.h>
#include <sys/param.h>

#include "fs/quota/quota.h"

/* It exists only as a version, never as a live key. */
#define KEY_TREE_LIMITS(ino) KEY_OF('q', ino)

static bool is_named_dir(const struct inode *in)
{
	return inode_is_dir(in) && in->nlink;
}

/* The caller commits a change, which an inode or a row that cannot be decoded must not prevent. */
static int capture_one(const struct snapshots *all, uint64_t ino, struct batch *versions)
{
	struct inode dir;
	struct quota q;
	VIEW_VALUE(old);
	VIEW_VALUE(row);
	int r = view_get(all->live, KEY_INODE(ino), &old);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (inode_decode(ino, old.p, old.len, &dir) < 0 || !is_named_dir(&dir) || !dir.project)
		return 0;
	r = view_get(all->live, KEY_QUOTA(QUOTA_TREE, dir.project), &row);
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (quota_decode(row.p, row.len, &q) < 0 || q.dir != ino)
		return 0;
	return version_put(versions, KEY_TREE_LIMITS(ino), snapshot_newest(all->table)->id, row.p,
			   row.len);
}

int removed_trees_capture(const struct snapshots *all, const struct batch *changes,
			  struct batch *versions)
{
	const uint64_t next_ino = snapshot_newest(all->table)->next_ino;
	struct batch_item it;
	struct inode in;
	uint64_t ino;
	int r;

	for (size_t at = 0; (r = batch_next(changes->buf, changes->len, &at, &it)) > 0;) {
		if (!meta_key_number(it.key, it.klen, META_INODE, &ino) || ino >= next_ino)
			continue;
		if (it.val && (inode_decode(ino, it.val, it.vlen, &in) < 0 || in.nlink))
			continue;
		r = capture_one(all, ino, versions);
		if (r < 0)
			break;
	}
	return r;
}

struct description {
	uint64_t ino;
	struct batch *items;
};

static int put_row(void *ctx, uint32_t tag, const void *val, size_t len)
{
	const struct description *d = ctx;

	(void)tag;
	return batch_put_key(d->items, KEY_INODE(d->ino), val, len) ?: 1;
}

/* 1 if VIEW has INO as a directory with a name, 0 if not, or -errno. */
static int load_dir(const struct fs_view *view, uint64_t ino, struct inode *ret_dir)
{
	int r = inode_load(view, ino, ret_dir);

	if (r < 0)
		return r == -ESTALE ? 0 : r;
	return is_named_dir(ret_dir);
}

int removed_trees_describe(const struct snapshot_view *sv, uint64_t ino, struct batch *items)
{
	struct inode dir, live, parent;
	int r = load_dir(&sv->view, ino, &dir);

	if (r <= 0)
		return r;
	r = load_dir(sv->all.live, ino, &live);
	if (!r)
		r = version_each(&sv->all, KEY_TREE_LIMITS(ino), sv->snapshot->id, put_row,
				 &(struct description){ ino, items });
	if (r || !dir.project)
		return MIN(r, 0);
	r = load_dir(&sv->view, dir.parent, &parent);
	if (r <= 0 || parent.project == dir.project)
		return MIN(r, 0);
	return batch_put_key(items, KEY_INODE(ino), "", 0);
}
