/* SPDX-License-Identifier: GPL-2.0-or-later */
/* rename: rename(2) and renameat2(2) with RENAME_NOREPLACE, RENAME_EXCHANGE or RENAME_WHITEOUT. */
#include <stdio.h>

#include "fs/inode/authorship.h"
#include "fs/inode/caller.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/tree.h"

enum { DEPTH_LIMIT = 1 << 16 }; /* deeper than any path can be: the parents form a loop */

/* Everything a rename touches. TO_DIR is &FROM when both names are in one directory. */
struct rename {
	struct inode from, to;	     /* the directories */
	struct inode *to_dir;
	struct inode moved, present; /* what is under the old name, and under the new one */
	bool has_present;
};

/* 1: INO is DIR or above it. */
static int is_above(struct op_env *env, uint64_t ino, uint64_t dir)
{
	for (int depth = 0; depth < DEPTH_LIMIT; depth++) {
		struct inode in;
		int r;

		if (dir == ino)
			return 1;
		if (dir == INODE_ROOT)
			return 0;
		r = inode_load(env->view, dir, &in);
		if (r < 0)
			return r;
		dir = in.parent;
	}
	return -EIO;
}

static int load(struct op_env *env, const struct msg_rename_req *req, struct rename *rn)
{
	int r = op_load_parent(env, &req->cred, req->parent, req->entry, &rn->from);

	rn->to_dir = req->parent == req->new_parent ? &rn->from : &rn->to;
	if (!r)
		r = op_load_parent(env, &req->cred, req->new_parent, req->new_entry, rn->to_dir);
	if (!r)
		r = op_load_entry(env, req->parent, req->entry, &rn->moved);
	if (r < 0)
		return r;
	r = op_load_entry(env, req->new_parent, req->new_entry, &rn->present);
	rn->has_present = !r;
	return r == -ENOENT ? 0 : r;
}

/* No directory may come below itself. */
static int check_loops(struct op_env *env, const struct msg_rename_req *req, const struct rename *rn)
{
	int r = 0;

	if (req->parent == req->new_parent)
		return 0;
	if (inode_is_dir(&rn->moved))
		r = is_above(env, rn->moved.ino, req->new_parent);
	if (r)
		return r < 0 ? r : -EINVAL;
	if (rn->has_present && inode_is_dir(&rn->present))
		r = is_above(env, rn->present.ino, req->parent);
	if (r > 0)
		r = req->flags & RENAME_EXCHANGE ? -EINVAL : -ENOTEMPTY;
	return r;
}

static int check_replace(const struct rename *rn)
{
	if (!rn->has_present)
		return 0;
	if (inode_is_dir(&rn->moved) && !inode_is_dir(&rn->present))
		return -ENOTDIR;
	if (!inode_is_dir(&rn->moved) && inode_is_dir(&rn->present))
		return -EISDIR;
	return inode_is_dir(&rn->present) && rn->present.size ? -ENOTEMPTY : 0;
}

/* IN leaves DIR for TO. A directory that gets another parent is written to itself: its "..". */
static int check_leave(const struct fs_view *view, const struct wire_cred *cred, const struct inode *dir, const struct inode *to,
		       const struct inode *in)
{
	if (!caller_may_remove(cred, dir, in))
		return -EPERM;
	return inode_is_dir(in) && dir->ino != to->ino && !caller_may_write(view, cred, in) ? -EACCES : 0;
}

static int check_rights(const struct fs_view *view, const struct msg_rename_req *req, const struct rename *rn)
{
	int r = check_leave(view, &req->cred, &rn->from, rn->to_dir, &rn->moved);

	if (r < 0)
		return r;
	if (req->flags & RENAME_EXCHANGE)
		return check_leave(view, &req->cred, rn->to_dir, &rn->from, &rn->present);
	return rn->has_present && !caller_may_remove(&req->cred, rn->to_dir, &rn->present) ? -EPERM : 0;
}

/* 1: there is nothing to do. */
static int check(struct op_env *env, const struct msg_rename_req *req, const struct rename *rn)
{
	int r;

	if (rn->has_present && req->flags & RENAME_NOREPLACE)
		return -EEXIST;
	if (!rn->has_present && req->flags & RENAME_EXCHANGE)
		return -ENOENT;
	/* rename(2): two names of one file, or the same name, stay as they are. */
	if (rn->has_present && rn->present.ino == rn->moved.ino)
		return 1;
	if (junction_target(rn->moved.mode, rn->moved.rdev) || (rn->has_present && junction_target(rn->present.mode, rn->present.rdev)))
		return -EBUSY;
	r = check_rights(env->view, req, rn);
	if (!r)
		r = tree_check_move(env, &rn->from, rn->to_dir);
	if (!r)
		r = check_loops(env, req, rn);
	if (!r && !(req->flags & RENAME_EXCHANGE))
		r = check_replace(rn);
	if (!r && inode_is_dir(&rn->moved) && rn->to_dir->nlink >= INODE_LINK_MAX)
		r = -EMLINK;
	if (rn->has_present && !(req->flags & RENAME_WHITEOUT))
		env->room.taken = 0;
	return r;
}

/* IN leaves the directory FROM, and has NAME in TO. */
static int move(struct op_env *env, struct inode *in, struct inode *from, struct inode *to, const char *name, struct txn *txn)
{
	int r = tree_adopt(env, to, in, txn);

	if (inode_is_dir(in)) {
		from->nlink--;
		to->nlink++;
	}
	in->parent = to->ino;
	dentry_save(txn, to->ino, name, in->ino, in->mode);
	inode_touch(in, env->now_ns);
	authorship_note_rename(in, env->author);
	inode_save(txn, in);
	return r;
}

/* The old name stays, for the character device 0:0 by which overlayfs hides a file of a lower layer. */
static int leave_whiteout(struct op_env *env, const struct msg_rename_req *req, const struct rename *rn, struct txn *txn)
{
	struct inode in;
	int r = op_new_inode(env, &rn->from, &req->cred, S_IFCHR, txn, &in);

	if (r < 0)
		return r;
	dentry_save(txn, req->parent, req->entry, in.ino, in.mode);
	inode_save(txn, &in);
	return 0;
}

/* What becomes of the old name, and of what has the new one. */
static int make_way(struct op_env *env, const struct msg_rename_req *req, struct rename *rn, struct txn *txn)
{
	if (req->flags & RENAME_EXCHANGE)
		return move(env, &rn->present, rn->to_dir, &rn->from, req->entry, txn);
	if (req->flags & RENAME_WHITEOUT) {
		int r = leave_whiteout(env, req, rn, txn);

		if (r < 0)
			return r;
	} else {
		dentry_delete(txn, req->parent, req->entry);
		rn->from.size--;
	}
	if (!rn->has_present) {
		rn->to_dir->size++;
		return 0;
	}
	if (inode_is_dir(&rn->present))
		rn->to_dir->nlink--;
	return op_drop_link(env, &rn->present, txn);
}

static int change(struct op_env *env, const struct msg_rename_req *req, struct rename *rn, struct txn *txn)
{
	int r = make_way(env, req, rn, txn);

	if (!r)
		r = move(env, &rn->moved, &rn->from, rn->to_dir, req->new_entry, txn);
	inode_touch_content(&rn->from, env->now_ns);
	inode_save(txn, &rn->from);
	if (rn->to_dir != &rn->from) {
		inode_touch_content(rn->to_dir, env->now_ns);
		inode_save(txn, rn->to_dir);
	}
	return r;
}

int op_rename(struct op_env *env, const struct msg_rename_req *req, struct msg_rename_rep *rep, struct txn *txn)
{
	struct rename rn;
	int r;

	if (req->flags & ~(uint32_t)(RENAME_NOREPLACE | RENAME_WHITEOUT) && req->flags != RENAME_EXCHANGE)
		return -EINVAL;
	r = load(env, req, &rn);
	if (!r)
		r = check(env, req, &rn);
	if (!r)
		r = change(env, req, &rn, txn);
	if (r < 0)
		return r;
	rep->replaced = rn.has_present ? rn.present.ino : 0;
	inode_to_attr(&rn.moved, &rep->attr);
	inode_to_attr(&rn.from, &rep->dir_attr);
	inode_to_attr(rn.to_dir, &rep->new_dir_attr);
	return 0;
}
