/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/ops/tree.h"

#include <errno.h>
#include <string.h>

#include "fs/ops/counting.h"

enum { DEPTH_LIMIT = 1 << 16 };

int tree_begins_at(const struct fs_view *view, const struct inode *dir)
{
	struct quota q;
	int r;

	if (!inode_is_dir(dir) || !dir->project)
		return 0;
	r = quota_load(view, QUOTA_TREE, dir->project, &q);
	return r < 0 ? r : q.dir == dir->ino;
}

/* What is in DIR is to be looked through, from the start. */
static int put_walk(struct txn *txn, const struct inode *dir)
{
	return batch_put_key(&txn->meta, KEY_WALK(dir->ino), "", 0);
}

int tree_next_walk(const struct fs_view *view, uint64_t from, uint64_t *ret_dir,
		   char ret_done[WIRE_NAME_MAX + 1])
{
	VIEW_SCAN(s, view, KEY_WALK(from), VIEW_SAME_KIND);

	if (!view_next(&s) || !s.number)
		return s.err;
	if (s.at.vlen > WIRE_NAME_MAX)
		return -EBADMSG;
	*ret_dir = s.number;
	memcpy(ret_done, s.at.val, s.at.vlen);
	ret_done[s.at.vlen] = '\0';
	return 1;
}

/* ---- beginning and ending ---- */

/* The lowest that no tree has: one that is removed has its row until the last file of it is closed. */
static int free_number(struct op_env *env, uint32_t *ret_id)
{
	VIEW_SCAN(s, env->view, KEY_QUOTA(QUOTA_TREE, 1), VIEW_SAME_KIND);
	uint32_t id = 1, taken;
	unsigned type;

	while (view_next(&s) && meta_key_quota_id(s.at.key, s.at.klen, &type, &taken) && type == QUOTA_TREE && taken == id)
		id++;
	*ret_id = id;
	return id == QUOTA_DEFAULT ? -ENOSPC : s.err;
}

static int change_tree(struct inode *dir, uint32_t id, struct txn *txn)
{
	dir->project = id;
	inode_save(txn, dir);
	return put_walk(txn, dir);
}

int tree_begin(struct op_env *env, struct inode *dir, struct txn *txn, uint32_t *ret_id)
{
	int r = tree_begins_at(env->view, dir);

	*ret_id = dir->project;
	if (r)
		return r < 0 ? r : 0;
	r = free_number(env, ret_id);
	if (r < 0)
		return r;
	quota_set(&txn->charges, QUOTA_TREE, *ret_id, QUOTA_SET_DIR, &(struct quota){ .dir = dir->ino });
	return change_tree(dir, *ret_id, txn);
}

int tree_end(struct op_env *env, struct inode *dir, struct txn *txn)
{
	const uint32_t limits = QUOTA_SET_SOFT | QUOTA_SET_HARD;
	struct inode parent = { 0 };
	int r = tree_begins_at(env->view, dir);

	if (r <= 0)
		return r < 0 ? r : -ENOENT;
	/* The root has nothing around it. */
	if (dir->parent != dir->ino)
		r = inode_load(env->view, dir->parent, &parent);
	if (r < 0)
		return r;
	quota_set(&txn->charges, QUOTA_TREE, dir->project, QUOTA_SET_DIR | limits | limits << QUOTA_SET_INODES, &(struct quota){ 0 });
	return change_tree(dir, parent.project, txn);
}

/* ---- names ---- */

int tree_of(const struct fs_view *view, const struct inode *dir, uint32_t *ret_id)
{
	struct inode at = *dir;

	for (int depth = 0; depth < DEPTH_LIMIT; depth++) {
		int r = tree_begins_at(view, &at);

		if (r || at.ino == INODE_ROOT) {
			*ret_id = r ? at.project : 0;
			return r < 0 ? r : 0;
		}
		r = inode_load(view, at.parent, &at);
		if (r < 0)
			return r;
	}
	return -EIO;
}

int tree_contains(const struct fs_view *view, uint64_t outer, uint64_t inner)
{
	for (int depth = 0; depth < DEPTH_LIMIT; depth++) {
		struct inode at;
		int r;

		if (inner == outer || inner == INODE_ROOT)
			return inner == outer;
		r = inode_load(view, inner, &at);
		if (r < 0)
			return r == -ESTALE ? 0 : r;
		inner = at.parent;
	}
	return -EIO;
}

/* Then the number in an inode may not be that of the tree it is in. */
static bool is_counting(const struct op_env *env)
{
	return env->counting && env->counting->trees;
}

int tree_check_move(struct op_env *env, const struct inode *from, const struct inode *to)
{
	uint32_t a = from->project, b = to->project;
	int r = 0;

	if (env->ignores_quota)
		return 0;
	if (is_counting(env) && from->ino != to->ino) {
		r = tree_of(env->view, from, &a);
		if (!r)
			r = tree_of(env->view, to, &b);
	}
	return r < 0 ? r : a == b ? 0 : -EXDEV;
}

int tree_check_link(struct op_env *env, const struct inode *in, const struct inode *dir)
{
	uint32_t id;
	int r;

	if (env->ignores_quota)
		return 0;
	if (!is_counting(env))
		return in->project == dir->project ? 0 : -EXDEV;
	r = tree_of(env->view, dir, &id);
	return r < 0 ? r : in->project == id ? 0 : -ERESTART;
}

int tree_adopt(struct op_env *env, const struct inode *dir, struct inode *in, struct txn *txn)
{
	int r;

	if (in->project == dir->project)
		return 0;
	r = tree_begins_at(env->view, in);
	if (r)
		return r < 0 ? r : 0;
	in->project = dir->project;
	return inode_is_dir(in) ? put_walk(txn, in) : 0;
}
