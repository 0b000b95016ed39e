/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The places where other filesystems appear (cluster/config/junction.h). Key J finds the one of a filesystem, and keeps it the only one. */
#include "common/bytes.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/path.h"

/* -ENODATA: FS has none. */
static int find_junction(struct op_env *env, uint32_t fs, uint64_t *ret_ino)
{
	VIEW_VALUE(val);
	int r = view_get(env->view, KEY_JUNCTION(fs), &val);

	if (r < 0)
		return r == -ENOENT ? -ENODATA : r;
	if (val.len != sizeof(*ret_ino))
		return -EBADMSG;
	*ret_ino = get_le64(val.p);
	return 0;
}

static int may_make(struct op_env *env, const struct msg_junction_make_req *req, struct inode *ret_dir)
{
	uint64_t ino;
	int r;

	if (req->cred.uid)
		return -EPERM;
	/* A filesystem is younger than its parent, so none can come below itself. */
	if (req->fs <= req->h.fs)
		return -EINVAL;
	r = find_junction(env, req->fs, &ino);
	if (r != -ENODATA)
		return r ? r : -EALREADY;
	r = op_load_free_name(env, &req->cred, req->parent, req->entry, ret_dir);
	return !r && ret_dir->nlink >= INODE_LINK_MAX ? -EMLINK : r;
}

int op_junction_make(struct op_env *env, const struct msg_junction_make_req *req, struct msg_junction_make_rep *rep, struct txn *txn)
{
	struct inode dir, in;
	uint8_t val[8];
	int r = may_make(env, req, &dir);

	(void)rep;
	if (!r)
		r = op_new_inode(env, &dir, &req->cred, S_IFDIR | 0555, txn, &in);
	if (r)
		return r;
	in.rdev = req->fs;
	dir.nlink++;
	op_add_new(env, &dir, req->entry, &in, txn);
	put_le64(val, in.ino);
	return batch_put_key(&txn->meta, KEY_JUNCTION(req->fs), val, sizeof(val));
}

int op_junction_remove(struct op_env *env, const struct msg_junction_remove_req *req, struct msg_junction_remove_rep *rep, struct txn *txn)
{
	struct inode dir, in;
	int r = req->cred.uid ? -EPERM : op_load_parent(env, &req->cred, req->parent, req->entry, &dir);

	(void)rep;
	if (!r)
		r = op_load_entry(env, req->parent, req->entry, &in);
	if (r)
		return r;
	if (!req->fs || junction_target(in.mode, in.rdev) != req->fs)
		return -EINVAL;
	batch_del_key(&txn->meta, KEY_JUNCTION(req->fs));
	return op_take_name(env, &dir, req->entry, &in, txn);
}

int op_junction_path(struct op_env *env, const struct msg_junction_path_req *req, struct msg_junction_path_rep *rep)
{
	struct path p;
	uint64_t ino = 0;
	int r = find_junction(env, req->fs, &ino);

	if (!r)
		r = path_find(env->view, &req->cred, ino, &p);
	if (!r)
		r = wire_put_bytes(env->scratch, p.buf + p.at, sizeof(p.buf) - p.at);
	rep->path = op_scratch(env).p;
	return r;
}

int op_parent(struct op_env *env, const struct msg_parent_req *req, struct msg_parent_rep *rep)
{
	struct inode dir;
	int r = req->junction ? find_junction(env, req->junction, &rep->junction) : 0;

	if (!r)
		r = inode_load(env->view, req->junction ? rep->junction : req->ino, &dir);
	if (r < 0)
		return r;
	rep->parent = dir.parent;
	return !inode_is_dir(&dir) ? -ENOTDIR : dir.nlink ? 0 : -ESTALE;
}
