/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The places where other filesystems appear (cluster/junction.h). Key J finds the one of a filesystem, and keeps it the only one. */
#include <stdlib.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "fs/meta_key.h"
#include "fs/op_impl.h"

/* -ENODATA: FS has none. */
static int find_junction(struct op_env *env, uint32_t fs, uint64_t *ret_ino)
{
	struct meta *m = store_meta(env->store);
	_cleanup_free_ void *val = NULL;
	struct meta_key k;
	size_t len;
	int r;

	meta_key_junction(&k, fs);
	r = m->ops->get(m, k.b, k.len, &val, &len);
	if (r < 0)
		return r == -ENOENT ? -ENODATA : r;
	if (len != sizeof(*ret_ino))
		return -EBADMSG;
	*ret_ino = get_le64(val);
	return 0;
}

static int may_make(struct op_env *env, const struct msg_junction_make_req *req, struct inode *ret_dir)
{
	struct inode there;
	uint64_t ino;
	int r;

	if (req->cred.uid)
		return -EPERM;
	/* A filesystem is younger than its parent, so none can come below itself. */
	if (req->fs <= req->h.fs || req->fs > JUNCTION_FS_MAX)
		return -EINVAL;
	r = find_junction(env, req->fs, &ino);
	if (r != -ENODATA)
		return r ? r : -EALREADY;
	r = op_load_entry(env, req->parent, req->entry, &there);
	if (r != -ENOENT)
		return r ? r : -EEXIST;
	r = op_load_parent(env, &req->cred, req->parent, req->entry, ret_dir);
	return !r && ret_dir->nlink >= INODE_LINK_MAX ? -EMLINK : r;
}

int op_junction_make(struct op_env *env, const struct msg_junction_make_req *req, struct msg_junction_make_rep *rep, struct txn *txn)
{
	struct inode dir, in;
	struct meta_key k;
	uint8_t val[8];
	int r = may_make(env, req, &dir);

	(void)rep;
	if (!r)
		r = op_new_inode(env, &dir, &req->cred, S_IFDIR | 0555, txn, &in);
	if (r)
		return r;
	in.rdev = req->fs;
	dir.nlink++;
	meta_key_junction(&k, req->fs);
	put_le64(val, in.ino);
	r = batch_put(&txn->meta, k.b, k.len, val, sizeof(val));
	return r < 0 ? r : op_add_new(env, &dir, req->entry, &in, txn);
}

int op_junction_path(struct op_env *env, const struct msg_junction_path_req *req, struct msg_junction_path_rep *rep)
{
	uint64_t ino = 0;
	int r = find_junction(env, req->fs, &ino);

	return r < 0 ? r : op_find_path(env, &req->cred, ino, &rep->path);
}
