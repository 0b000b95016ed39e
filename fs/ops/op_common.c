/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Steps that several operations have in common. */
#include "fs/inode/authorship.h"
#include "fs/inode/caller.h"
#include "fs/ops/content.h"
#include "fs/ops/op_impl.h"
#include "fs/kv/store_keys.h"

int op_load_dir(struct op_env *env, uint64_t ino, struct inode *ret_dir)
{
	struct inode dir;
	int r = inode_load(env->view, ino, &dir);

	/* Removed, with all its names: whoever still has it open, or works in it, finds it empty. */
	if (r < 0)
		return r == -ESTALE ? -ENOENT : r;
	if (!inode_is_dir(&dir))
		return -ENOTDIR;
	*ret_dir = dir;
	return 0;
}

int op_load_parent(struct op_env *env, const struct wire_cred *cred, uint64_t ino, const char *name, struct inode *ret_dir)
{
	int r = dentry_check_name(name);

	return r < 0 ? r : op_load_writable_dir(env, cred, ino, ret_dir);
}

int op_load_writable_dir(struct op_env *env, const struct wire_cred *cred, uint64_t ino, struct inode *ret_dir)
{
	int r = op_load_dir(env, ino, ret_dir);

	if (!r && !ret_dir->nlink)
		r = -ENOENT;
	if (!r && junction_target(ret_dir->mode, ret_dir->rdev))
		r = -EBUSY;
	if (!r && inode_has(ret_dir, ATTR_IMMUTABLE))
		r = -EPERM;
	return !r && !caller_may_change_names(env->view, cred, ret_dir) ? -EACCES : r;
}

int op_load_entry(struct op_env *env, uint64_t parent, const char *name, struct inode *ret_inode)
{
	struct dentry de;
	int r = dentry_load(env->view, parent, name, &de);

	if (!r)
		r = inode_load(env->view, de.ino, ret_inode);
	return r == -ESTALE ? -EIO : r;
}

static void save_counters(struct op_env *env, struct txn *txn)
{
	struct fs_counters c = {
		.next_ino = env->view->counters.next_ino + txn->nr_made,
		.nr_inodes = env->view->counters.nr_inodes + txn->nr_made - txn->nr_freed,
	};

	store_keys_put_counters(&txn->meta, &c);
}

int op_load_free_name(struct op_env *env, const struct wire_cred *cred, uint64_t parent, const char *name,
		      struct inode *ret_dir)
{
	struct dentry de;
	int r = op_load_parent(env, cred, parent, name, ret_dir);

	if (r < 0)
		return r;
	r = dentry_load(env->view, parent, name, &de);
	return !r ? -EEXIST : r == -ENOENT ? 0 : r;
}

int op_new_inode(struct op_env *env, const struct inode *dir, const struct wire_cred *cred, uint32_t mode, struct txn *txn,
		 struct inode *ret_inode)
{
	txn->nr_made++;
	save_counters(env, txn);
	*ret_inode = (struct inode){
		.ino = env->made ?: env->view->counters.next_ino,
		.mode = mode,
		.nlink = S_ISDIR(mode) ? 2 : 1,
		.uid = cred->uid,
		.gid = cred->gid,
		.atime = env->now_ns,
		.mtime = env->now_ns,
		.ctime = env->now_ns,
		.btime = env->now_ns,
		.change = 1,
		.parent = dir->ino,
		.layout = S_ISREG(mode) ? INODE_INLINE : 0,
		.flags = INODE_COUNTED,
		.project = dir->project,
		.owner = env->tenure,
	};
	if (ret_inode->ino > JUNCTION_INO_MAX)
		return -ENOSPC;
	/* mkdir(2): below a set-group-ID directory all belongs to its group, and so it goes on below. */
	if (dir->mode & S_ISGID) {
		ret_inode->gid = dir->gid;
		if (S_ISDIR(mode))
			ret_inode->mode |= S_ISGID;
	}
	/* A program with the rights of a group only by its members, as that is now. */
	if ((mode & (S_ISGID | S_IXGRP)) != (S_ISGID | S_IXGRP) || S_ISDIR(mode) || caller_in_group(cred, ret_inode))
		return 0;
	ret_inode->mode &= ~(uint32_t)S_ISGID;
	return cred->proof.len ? 0 : -EPERM;
}

void op_add_new(struct op_env *env, struct inode *dir, const char *name, struct inode *in, struct txn *txn)
{
	dentry_save(txn, dir->ino, name, in->ino, in->mode);
	inode_save(txn, in);
	inode_touch_content(dir, env->now_ns);
	dir->size++;
	inode_save(txn, dir);
}

int op_free_inode(struct op_env *env, struct inode *in, struct txn *txn)
{
	int r = in->nr_xattrs ? view_delete_all(env->view, KEY_OF(META_XATTR, in->ino), &txn->meta) : 0;

	inode_uncharge(txn, in);
	batch_del_key(&txn->meta, KEY_INODE(in->ino));
	if (S_ISLNK(in->mode))
		batch_del_key(&txn->meta, KEY_TARGET(in->ino));
	txn->nr_freed++;
	save_counters(env, txn);
	return !r && S_ISREG(in->mode) ? content_free(env, in, txn) : r;
}

bool op_keeps_removed(const struct op_env *env, const struct inode *in)
{
	return env->keeps_removed && (S_ISREG(in->mode) || S_ISLNK(in->mode));
}

int op_drop_link(struct op_env *env, struct inode *in, struct txn *txn)
{
	inode_touch(in, env->now_ns);
	in->nlink = inode_is_dir(in) ? 0 : in->nlink - 1;
	if (in->nlink)
		authorship_note_rename(in, env->author);
	if (!in->nlink && !(env->is_open && env->is_open(env->is_open_ctx, in->ino)) && !env->undo && !op_keeps_removed(env, in))
		return op_free_inode(env, in, txn);
	if (!in->nlink)
		batch_put_key(&txn->meta, KEY_ORPHAN(in->ino), NULL, 0);
	inode_save(txn, in);
	return 0;
}
