/* SPDX-License-Identifier: GPL-2.0-or-later */
/* setattr, set_flags, touch_atime. */
#include "fs/inode/acl.h"
#include "fs/inode/authorship.h"
#include "fs/inode/caller.h"
#include "fs/inode/xattr.h"
#include "fs/ops/content.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/undo_capture.h"

static int set_size(struct op_env *env, struct inode *in, uint64_t size, struct txn *txn)
{
	if (!S_ISREG(in->mode))
		return inode_is_dir(in) ? -EISDIR : -EINVAL;
	if (env->undo && size < in->size)
		return undo_truncate(env, in, size, txn);
	return size > op_size_max(env, size) ? -EFBIG : content_set_size(env, in, size, txn);
}

/* utimensat(2): a given time is taken as it is, "now" is the time of the change. */
static void set_times(struct op_env *env, const struct msg_setattr_req *req, struct inode *in)
{
	if (req->valid & SETATTR_ATIME)
		in->atime = req->atime;
	if (req->valid & SETATTR_ATIME_NOW)
		in->atime = env->now_ns;
	if (req->valid & SETATTR_MTIME)
		in->mtime = req->mtime;
	if (req->valid & SETATTR_MTIME_NOW)
		in->mtime = in->ctime;
}

/* chown(-1, -1) needs no rights, unless it clears a set-ID bit. */
static bool changes_mode(const struct msg_setattr_req *req, const struct inode *in)
{
	struct inode after;

	if (req->valid != SETATTR_KILL_PRIV)
		return req->valid & SETATTR_MODE;
	after = *in;
	inode_kill_priv(&after, caller_in_group(&req->cred, in));
	return after.mode != in->mode;
}

/* What chmod(2), chown(2) and utimensat(2) ask for, of the inode as it is: it may have another owner by now. */
static int check_rights(const struct msg_setattr_req *req, const struct inode *in)
{
	bool set_atime = (req->valid & (SETATTR_ATIME | SETATTR_ATIME_NOW)) == SETATTR_ATIME;
	bool set_mtime = (req->valid & (SETATTR_MTIME | SETATTR_MTIME_NOW)) == SETATTR_MTIME;
	bool needs_owner = changes_mode(req, in) || set_atime || set_mtime;
	bool owns = caller_owns(&req->cred, in);

	if (req->valid && inode_has(in, ATTR_IMMUTABLE))
		return -EPERM;
	if ((req->valid & (SETATTR_UID | SETATTR_GID | SETATTR_SIZE) || needs_owner) && inode_has(in, ATTR_APPEND_ONLY))
		return -EPERM;
	/* The kernel leaves the check of chown(-1, -1) to the filesystem. */
	if (req->valid != SETATTR_KILL_PRIV && caller_kernel_knew_owner(&req->cred, in))
		return 0;
	if (needs_owner && !owns)
		return -EPERM;
	if (!(req->valid & (SETATTR_UID | SETATTR_GID)) || caller_may_give(&req->cred, in))
		return 0;
	return owns && (!(req->valid & SETATTR_UID) || req->uid == in->uid) ? 0 : -EPERM;
}

/* Set-group-ID goes without a word when the caller is not in the group, chmod(2). */
static int set_mode(struct op_env *env, const struct msg_setattr_req *req, struct inode *in, struct txn *txn)
{
	uint32_t mode = req->mode & 07777;

	if (mode & S_ISGID && !caller_in_group(&req->cred, in) && !caller_kernel_knew_owner(&req->cred, in)) {
		if (!req->cred.proof.len)
			return -EPERM;
		mode &= ~(uint32_t)S_ISGID;
	}
	in->mode = (in->mode & S_IFMT) | mode;
	return acl_follow_mode(env->view, in, txn);
}

int op_setattr(struct op_env *env, const struct msg_setattr_req *req, struct msg_setattr_rep *rep, struct txn *txn)
{
	struct inode in;
	int r = inode_load(env->view, req->ino, &in);
	bool member = !r && caller_in_group(&req->cred, &in);
	const struct authored_change change = { env->author, r ? 0 : in.mtime, r ? 0 : in.size, req->valid & SETATTR_SIZE ? req->size : UINT64_MAX };

	if (!r)
		r = check_rights(req, &in);
	if (!r && req->valid & SETATTR_MODE)
		r = set_mode(env, req, &in, txn);
	if (!r && req->valid & (SETATTR_SIZE | SETATTR_UID | SETATTR_GID) && !(req->valid & SETATTR_KEEP_CAPABILITY))
		r = xattr_drop_capability(env->view, &in, txn);
	if (!r && req->valid & SETATTR_SIZE)
		r = set_size(env, &in, req->size, txn);
	if (r < 0)
		return r;
	if (req->valid) {
		if (req->valid & SETATTR_UID)
			in.uid = req->uid;
		if (req->valid & SETATTR_GID)
			in.gid = req->gid;
		if (req->valid & SETATTR_KILL_PRIV)
			inode_kill_priv(&in, member);
		if (req->valid & SETATTR_SIZE)
			inode_touch_content(&in, env->now_ns);
		else
			inode_touch(&in, env->now_ns);
		set_times(env, req, &in);
		if (in.mtime != change.old_mtime)
			authorship_note(&in, change);
		inode_save(txn, &in);
	}
	inode_to_attr(&in, &rep->attr);
	return 0;
}

int op_set_flags(struct op_env *env, const struct msg_set_flags_req *req, struct msg_set_flags_rep *rep, struct txn *txn)
{
	struct inode in;
	int r = env->level < FILEOP_LEVEL_POSIX || req->flags & ~(uint32_t)ATTR_PROTECTED ? -EOPNOTSUPP : inode_load(env->view, req->ino, &in);

	if (r < 0)
		return r;
	if (!S_ISREG(in.mode) && !inode_is_dir(&in))
		return -ENOTTY;
	if (!caller_owns(&req->cred, &in) || !caller_may_protect(&req->cred, &in))
		return -EPERM;
	inode_mark(&in, ATTR_PROTECTED, req->flags);
	inode_touch(&in, env->now_ns);
	inode_save(txn, &in);
	inode_to_attr(&in, &rep->attr);
	return 0;
}

int op_touch_atime(struct op_env *env, const struct msg_touch_atime_req *req, struct msg_touch_atime_rep *rep, struct txn *txn)
{
	struct inode in;
	int r = inode_load(env->view, req->ino, &in);

	if (r < 0)
		return r;
	inode_to_attr(&in, &rep->attr);
	if (!req->at && !inode_atime_is_due(&rep->attr, env->now_ns))
		return 0;
	/* The ctime may be from a clock that is a little ahead, and the next read must not be due again. */
	if (!req->at)
		in.atime = inode_next_time(&in, env->now_ns);
	else if (!inode_take_access(&in, req->was, req->at))
		return 0;
	rep->attr.atime = in.atime;
	inode_save(txn, &in);
	return 0;
}
