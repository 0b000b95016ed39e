/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Extended attributes, xattr(7). Whose may be set on what, the kernel decides; only for ACLs that is checked again. */
#include <linux/limits.h>
#include <string.h>
#include <sys/xattr.h>

#include "fs/inode/acl.h"
#include "fs/inode/authorship.h"
#include "fs/inode/caller.h"
#include "fs/inode/xattr.h"
#include "fs/ops/op_impl.h"

static int check_name(const char *name)
{
	if (!name || !*name)
		return -ERANGE;
	if (strlen(name) > XATTR_NAME_MAX)
		return -ERANGE;
	return !strncmp(name, "system.", 7) && !acl_is_name(name) ? -EOPNOTSUPP : 0;
}

int op_getxattr(struct op_env *env, const struct msg_getxattr_req *req, struct msg_getxattr_rep *rep)
{
	VIEW_VALUE(val);
	const bool is_authorship = !strcmp(req->attr_name, AUTHORSHIP_XATTR);
	struct inode in;
	int r = is_authorship ? 0 : check_name(req->attr_name);

	if (!r)
		r = inode_load(env->view, req->ino, &in);
	if (r < 0)
		return r;
	if (is_authorship) {
		r = authorship_of(&in) ? wire_put_bytes(env->scratch, authorship_of(&in), AUTHORSHIP_LEN) : -ENODATA;
	} else {
		r = strcmp(req->attr_name, ACL_ACCESS_NAME) ? xattr_load(env->view, &in, req->attr_name, &val) : acl_load(env->view, &in, &val);
		r = r ?: wire_put_bytes(env->scratch, val.p, val.len);
	}
	rep->value = op_scratch(env);
	return r;
}

/* Programs of a lower level would neither enforce an ACL, nor remove capabilities at a write. */
static int load_to_change(struct op_env *env, const struct wire_cred *cred, uint64_t ino, const char *name, struct inode *ret_inode)
{
	int r = check_name(name);

	if (!r && env->level < FILEOP_LEVEL_POSIX && (acl_is_name(name) || !strcmp(name, XATTR_CAPABILITY)))
		r = -EOPNOTSUPP;
	if (!r)
		r = inode_load(env->view, ino, ret_inode);
	if (r < 0 || !acl_is_name(name))
		return r;
	if (S_ISLNK(ret_inode->mode))
		return -EOPNOTSUPP;
	return caller_owns(cred, ret_inode) || caller_kernel_knew_owner(cred, ret_inode) ? 0 : -EPERM;
}

static int save(struct op_env *env, struct inode *in, struct txn *txn)
{
	inode_touch(in, env->now_ns);
	inode_save(txn, in);
	return 0;
}

/* An access ACL sets the mode, so set-group-ID goes as with chmod(2). */
static int set_acl(struct op_env *env, const struct msg_setxattr_req *req, struct inode *in, struct txn *txn)
{
	if (in->mode & S_ISGID && !strcmp(req->attr_name, ACL_ACCESS_NAME) && !caller_in_group(&req->cred, in)) {
		if (!req->cred.proof.len)
			return -EPERM;
		in->mode &= ~(uint32_t)S_ISGID;
	}
	return acl_set(env->view, in, req->attr_name, req->value, txn);
}

static int set_plain(struct op_env *env, const struct msg_setxattr_req *req, struct inode *in, struct txn *txn)
{
	VIEW_VALUE(old);
	int r = xattr_load(env->view, in, req->attr_name, &old);
	bool is_new = r == -ENODATA && !(req->flags & XATTR_REPLACE);

	if (r < 0 && !is_new)
		return r;
	if (!is_new && req->flags & XATTR_CREATE)
		return -EEXIST;
	return xattr_store(txn, in, req->attr_name, is_new ? NULL : &old, req->value);
}

int op_setxattr(struct op_env *env, const struct msg_setxattr_req *req, struct msg_setxattr_rep *rep, struct txn *txn)
{
	struct inode in;
	int r = check_name(req->attr_name);

	(void)rep;
	if (!r && req->flags & ~(XATTR_CREATE | XATTR_REPLACE | SETXATTR_ROOT))
		r = -EINVAL;
	if (!r && req->value.len > XATTR_SIZE_MAX)
		r = -E2BIG;
	if (!r)
		r = load_to_change(env, &req->cred, req->ino, req->attr_name, &in);
	if (!r && inode_has(&in, ATTR_PROTECTED))
		r = -EPERM;
	if (!r)
		r = (acl_is_name(req->attr_name) ? set_acl : set_plain)(env, req, &in, txn);
	return r < 0 ? r : save(env, &in, txn);
}

static int remove_plain(const struct fs_view *view, struct inode *in, const char *name, struct txn *txn)
{
	VIEW_VALUE(old);
	int r = xattr_load(view, in, name, &old);

	return r < 0 ? r : xattr_delete(txn, in, name, &old);
}

int op_removexattr(struct op_env *env, const struct msg_removexattr_req *req, struct msg_removexattr_rep *rep, struct txn *txn)
{
	struct inode in;
	int r = load_to_change(env, &req->cred, req->ino, req->attr_name, &in);

	(void)rep;
	/* The kernel removes capabilities before it appends. */
	if (!r && inode_has(&in, strcmp(req->attr_name, XATTR_CAPABILITY) ? ATTR_PROTECTED : ATTR_IMMUTABLE))
		r = -EPERM;
	if (!r)
		r = (acl_is_name(req->attr_name) ? acl_remove : remove_plain)(env->view, &in, req->attr_name, txn);
	return r < 0 ? r : save(env, &in, txn);
}

int op_listxattr(struct op_env *env, const struct msg_listxattr_req *req, struct msg_listxattr_rep *rep)
{
	struct inode in;
	size_t len;
	int r = inode_load(env->view, req->ino, &in);

	if (r < 0 || !in.nr_xattrs)
		return r;
	VIEW_SCAN(s, env->view, KEY_XATTR(req->ino, ""), VIEW_SAME_NUMBER);

	while (view_next(&s)) {
		const char *name = meta_key_name(s.at.key, s.at.klen, &len);

		wire_put_bytes(env->scratch, name, len);
		s.err = wire_put_bytes(env->scratch, "", 1);
	}
	rep->names = op_scratch(env);
	return s.err;
}
