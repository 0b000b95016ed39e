/* SPDX-License-Identifier: GPL-2.0-or-later */
/* lookup, getattr, readlink, statfs. */
#include "fs/objects/space.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/path.h"

#include <sys/param.h>

int op_lookup(struct op_env *env, const struct msg_lookup_req *req, struct msg_lookup_rep *rep)
{
	struct inode dir, in;
	int r = dentry_check_name(req->entry);

	if (!r)
		r = op_load_dir(env, req->parent, &dir);
	if (!r)
		r = op_load_entry(env, req->parent, req->entry, &in);
	if (!r)
		inode_to_attr(&in, &rep->attr);
	return r == -ENOENT ? 0 : r; /* attr.ino 0: there is no such name */
}

int op_getattr(struct op_env *env, const struct msg_getattr_req *req, struct msg_getattr_rep *rep)
{
	struct inode in;
	int r = inode_load(env->view, req->ino, &in);

	if (!r)
		inode_to_attr(&in, &rep->attr);
	return r;
}

int op_readlink(struct op_env *env, const struct msg_readlink_req *req, struct msg_readlink_rep *rep)
{
	VIEW_VALUE(val);
	struct inode in;
	int r = inode_load(env->view, req->ino, &in);

	if (r < 0)
		return r;
	if (!S_ISLNK(in.mode))
		return -EINVAL;
	r = view_get(env->view, KEY_TARGET(req->ino), &val);
	if (r < 0)
		return r == -ENOENT ? -EIO : r;
	wire_put_bytes(env->scratch, val.p, val.len);
	wire_put_bytes(env->scratch, "", 1);
	rep->target = op_scratch(env).p;
	return env->scratch->err;
}

static void clip(uint64_t *total, uint64_t *free, const struct quota_amount *a)
{
	uint64_t limit = a->soft ? a->soft : a->hard;

	if (!limit || limit >= *total)
		return;
	*total = limit;
	limit -= a->used + a->promised < limit ? a->used + a->promised : limit;
	*free = limit < *free ? limit : *free;
}

/* In a tree with limits they are all there is. */
static int clip_to_tree(struct op_env *env, uint64_t ino, struct msg_statfs_rep *rep)
{
	struct quota defaults, q;
	struct inode in;
	int r = inode_load(env->view, ino, &in);

	/* It may be asked by a number that is gone: then of the whole filesystem. */
	if (r < 0 || !in.project)
		return r == -ESTALE ? 0 : r;
	r = quota_load(env->view, QUOTA_TREE, QUOTA_DEFAULT, &defaults);
	if (!r)
		r = quota_load(env->view, QUOTA_TREE, in.project, &q);
	if (r < 0)
		return r;
	quota_add_defaults(in.project, &defaults, &q);
	clip(&rep->blocks, &rep->bfree, &q.blocks);
	clip(&rep->files, &rep->ffree, &q.inodes);
	if (rep->bavail > rep->bfree)
		rep->bavail = rep->bfree;
	return 0;
}

static void add_data_volumes(const struct op_env *env, const struct room_left *left, struct msg_statfs_rep *rep)
{
	if (!env->spread.total)
		return;
	rep->bfree = space_with_own(env->spread.free, left, true) / rep->bsize;
	rep->bavail = space_with_own(env->spread.free, left, false) / rep->bsize;
	rep->blocks = rep->bfree + (env->spread.total - env->spread.free) / rep->bsize;
	/* Every write needs some room on the filesystem's own replicas. */
	if (left->users < ROOM_LOW)
		rep->bavail = left->users / rep->bsize;
	if (left->free < ROOM_LOW)
		rep->bfree = left->free / rep->bsize;
	rep->bavail = MIN(rep->bavail, rep->bfree);
}

/* Space that files are owed counts as used. */
static void leave_debt(const struct op_env *env, const struct room_left *left, struct msg_statfs_rep *rep)
{
	const struct room_debt *debt = &env->room.debt;
	const uint64_t kept = debt->kept / rep->bsize, limit = debt->limit / rep->bsize;

	if (!debt->exists)
		return;
	if (left->users < debt->kept + ROOM_LOW)
		rep->bavail = MIN(rep->bavail, left->users / rep->bsize);
	rep->bfree = MIN(rep->bfree - MIN(rep->bfree, kept), limit);
	rep->bavail = MIN(rep->bavail - MIN(rep->bavail, kept), limit);
}

int op_statfs(struct op_env *env, const struct msg_statfs_req *req, struct msg_statfs_rep *rep)
{
	struct room_left left;
	int r = room_on_disks(&env->room, env->view, &left);

	if (r < 0)
		return r;
	rep->bsize = 4096;
	rep->blocks = room_size(&left) / rep->bsize;
	rep->bfree = left.free / rep->bsize;
	rep->bavail = left.users / rep->bsize;
	/* Inodes take only space, so there can be as many as there is space for. */
	rep->ffree = rep->bfree;
	add_data_volumes(env, &left, rep);
	leave_debt(env, &left, rep);
	rep->files = env->view->counters.nr_inodes + rep->ffree;
	rep->namelen = WIRE_NAME_MAX;
	return clip_to_tree(env, req->ino, rep);
}

int op_locate(struct op_env *env, const struct msg_locate_req *req, struct msg_locate_rep *rep)
{
	struct inode in;
	struct path p;
	int r = inode_load(env->view, req->ino, &in);

	if (r < 0)
		return r;
	r = path_find(env->view, &(struct wire_cred){ 0 }, req->ino, &p);
	if (r < 0 && r != -ENAMETOOLONG)
		return r;
	r = wire_put_bytes(env->scratch, p.buf + p.at, sizeof(p.buf) - p.at);
	*rep = (struct msg_locate_rep){ in.parent, op_scratch(env).p };
	return r;
}
