/* SPDX-License-Identifier: GPL-2.0-or-later */
/* create, mknod, symlink, link: new names. */
#include <string.h>

#include "fs/inode/acl.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/tree.h"
#include "fs/reapply/conflict.h"

/* The file is an orphan from the start: it lives while its session holds it open, unless a link gives it a name. */
static int create_tmpfile(struct op_env *env, const struct msg_create_req *req, struct msg_create_rep *rep, struct txn *txn)
{
	struct inode dir, in;
	int r = op_load_writable_dir(env, &req->cred, req->parent, &dir);

	if (!r)
		r = op_new_inode(env, &dir, &req->cred, S_IFREG | (req->mode & 07777), txn, &in);
	if (!r)
		r = acl_inherit(env->view, &dir, &in, req->umasked, txn);
	if (r < 0)
		return r;
	in.nlink = 0;
	in.flags |= req->flags & CREATE_EXCL ? 0 : INODE_LINKABLE;
	inode_save(txn, &in);
	rep->made = 1;
	inode_to_attr(&in, &rep->attr);
	inode_to_attr(&dir, &rep->dir_attr);
	return batch_put_key(&txn->meta, KEY_ORPHAN(in.ino), NULL, 0);
}

int op_create(struct op_env *env, const struct msg_create_req *req, struct msg_create_rep *rep, struct txn *txn)
{
	struct inode dir, in;
	int r;

	if (req->flags & CREATE_TMPFILE)
		return create_tmpfile(env, req, rep, txn);
	r = op_load_parent(env, &req->cred, req->parent, req->entry, &dir);
	if (r < 0)
		return r;
	r = op_load_entry(env, req->parent, req->entry, &in);
	if (!r && req->flags & CREATE_EXCL) {
		r = -EEXIST;
	} else if (r == -ENOENT) {
		rep->made = 1;
		r = op_new_inode(env, &dir, &req->cred, S_IFREG | (req->mode & 07777), txn, &in);
		if (!r)
			r = acl_inherit(env->view, &dir, &in, req->umasked, txn);
		if (!r)
			op_add_new(env, &dir, req->entry, &in, txn);
	}
	if (r < 0)
		return r;
	inode_to_attr(&in, &rep->attr);
	inode_to_attr(&dir, &rep->dir_attr);
	return 0;
}

int op_mknod(struct op_env *env, const struct msg_mknod_req *req, struct msg_mknod_rep *rep, struct txn *txn)
{
	uint32_t type = req->mode & S_IFMT, mode = (type ? type : S_IFREG) | (req->mode & 07777);
	struct inode dir, in;
	int r;

	if (!S_ISREG(mode) && !S_ISDIR(mode) && !S_ISFIFO(mode) && !S_ISSOCK(mode) && !S_ISCHR(mode) && !S_ISBLK(mode))
		return -EINVAL;
	r = op_load_free_name(env, &req->cred, req->parent, req->entry, &dir);
	if (!r && S_ISDIR(mode) && dir.nlink >= INODE_LINK_MAX)
		r = -EMLINK;
	if (!r)
		r = op_new_inode(env, &dir, &req->cred, mode, txn, &in);
	if (!r)
		r = acl_inherit(env->view, &dir, &in, req->umasked, txn);
	if (r < 0)
		return r;
	if (S_ISCHR(mode) || S_ISBLK(mode))
		in.rdev = req->rdev;
	if (S_ISDIR(mode))
		dir.nlink++;
	op_add_new(env, &dir, req->entry, &in, txn);
	inode_to_attr(&in, &rep->attr);
	inode_to_attr(&dir, &rep->dir_attr);
	return 0;
}

int op_symlink(struct op_env *env, const struct msg_symlink_req *req, struct msg_symlink_rep *rep, struct txn *txn)
{
	size_t len = req->target ? strlen(req->target) : 0;
	struct inode dir, in;
	int r;

	if (!len)
		return -ENOENT;
	if (len > WIRE_STR_MAX)
		return -ENAMETOOLONG;
	r = op_load_free_name(env, &req->cred, req->parent, req->entry, &dir);
	if (!r)
		r = op_new_inode(env, &dir, &req->cred, S_IFLNK | 0777, txn, &in);
	if (r < 0)
		return r;
	in.size = len;
	batch_put_key(&txn->meta, KEY_TARGET(in.ino), req->target, len);
	op_add_new(env, &dir, req->entry, &in, txn);
	inode_to_attr(&in, &rep->attr);
	inode_to_attr(&dir, &rep->dir_attr);
	return 0;
}

int op_link(struct op_env *env, const struct msg_link_req *req, struct msg_link_rep *rep, struct txn *txn)
{
	struct inode dir, in;
	int r = inode_load(env->view, req->ino, &in);

	if (r < 0)
		return r == -ESTALE ? -ENOENT : r;
	if (inode_is_dir(&in) || inode_has(&in, ATTR_PROTECTED))
		return -EPERM;
	r = op_load_free_name(env, &req->cred, req->parent, req->entry, &dir);
	if (!r && !in.nlink && !(in.flags & INODE_LINKABLE))
		r = -ENOENT; /* an orphan does not come back */
	if (!r && in.nlink >= INODE_LINK_MAX)
		r = -EMLINK;
	if (!r)
		r = tree_check_link(env, &in, &dir);
	/* A file that a restore links from outside all trees keeps counting for its own. */
	if (!r && (dir.project || !env->ignores_quota))
		r = tree_adopt(env, &dir, &in, txn);
	if (r < 0)
		return r;
	if (!in.nlink)
		batch_del_key(&txn->meta, KEY_ORPHAN(in.ino));
	in.flags &= ~(uint32_t)INODE_LINKABLE;
	in.nlink++;
	in.parent = dir.ino;
	inode_touch(&in, env->now_ns);
	op_add_new(env, &dir, req->entry, &in, txn);
	inode_to_attr(&in, &rep->attr);
	inode_to_attr(&dir, &rep->dir_attr);
	return 0;
}

int op_conflict_note(struct op_env *env, const struct msg_conflict_note_req *req, struct msg_conflict_note_rep *rep, struct txn *txn)
{
	(void)rep;
	/* The mount may have learned of the level first. */
	return env->level < FILEOP_LEVEL_REAPPLY ? -EAGAIN : conflict_save(txn, &req->conflict);
}
