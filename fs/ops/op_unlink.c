/* SPDX-License-Identifier: GPL-2.0-or-later */
/* unlink, rmdir, and the end of orphans. */
#include "fs/inode/caller.h"
#include "fs/ops/op_impl.h"
#include "fs/undo/undo_store.h"

int op_take_name(struct op_env *env, struct inode *dir, const char *name, struct inode *in, struct txn *txn)
{
	dentry_delete(txn, dir->ino, name);
	dir->nlink -= inode_is_dir(in);
	dir->size--;
	inode_touch_content(dir, env->now_ns);
	inode_save(txn, dir);
	return op_drop_link(env, in, txn);
}

static int remove_name(struct op_env *env, const struct wire_cred *cred, uint64_t parent, const char *name, bool of_dir,
		       struct txn *txn, uint64_t *ret_ino, struct wire_attr *ret_dir_attr)
{
	struct inode dir, in;
	int r = op_load_parent(env, cred, parent, name, &dir);

	if (!r)
		r = op_load_entry(env, parent, name, &in);
	if (r < 0)
		return r;
	if (inode_is_dir(&in) != of_dir)
		return of_dir ? -ENOTDIR : -EISDIR;
	if (!caller_may_remove(cred, &dir, &in))
		return -EPERM;
	if (junction_target(in.mode, in.rdev))
		return -EBUSY;
	if (of_dir && in.size)
		return -ENOTEMPTY;
	r = op_take_name(env, &dir, name, &in, txn);
	*ret_ino = in.ino;
	inode_to_attr(&dir, ret_dir_attr);
	return r;
}

int op_unlink(struct op_env *env, const struct msg_unlink_req *req, struct msg_unlink_rep *rep, struct txn *txn)
{
	return remove_name(env, &req->cred, req->parent, req->entry, false, txn, &rep->ino, &rep->dir_attr);
}

int op_rmdir(struct op_env *env, const struct msg_rmdir_req *req, struct msg_rmdir_rep *rep, struct txn *txn)
{
	return remove_name(env, &req->cred, req->parent, req->entry, true, txn, &rep->ino, &rep->dir_attr);
}

int op_free_orphan(struct op_env *env, uint64_t ino, struct txn *txn)
{
	struct inode in;
	int r = inode_load(env->view, ino, &in);

	if (!r && in.nlink)
		r = -ENOENT;
	if (r < 0)
		return r == -ESTALE ? -ENOENT : r;
	batch_del_key(&txn->meta, KEY_ORPHAN(ino));
	return op_free_inode(env, &in, txn);
}

/* An undo log frees the orphans that it has kept. */
int op_free_unclaimed(struct op_env *env, uint64_t ino, struct txn *txn)
{
	struct undo_claim claim;
	int r = undo_claim_load(env->view, ino, &claim);

	return r < 0 ? r : claim.log ? -ENOENT : op_free_orphan(env, ino, txn);
}

int op_reap(struct op_env *env, uint64_t ino, struct txn *txn)
{
	int r = op_free_unclaimed(env, ino, txn);

	if (!r)
		r = quota_settle(env->view, env->served_ms, txn, true, NULL);
	if (r < 0)
		txn_clear(txn);
	return r;
}

int op_orphans(const struct fs_view *view, int (*fn)(void *ctx, uint64_t ino), void *ctx)
{
	VIEW_SCAN(s, view, KEY_ORPHAN(0), VIEW_SAME_KIND);

	while (view_next(&s))
		s.err = fn(ctx, s.number);
	return s.err;
}
