/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the op_*.c share. */
#ifndef CFS_FS_OP_IMPL_H
#define CFS_FS_OP_IMPL_H

#include <errno.h>

#include "cluster/config/junction.h"
#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"
#include "fs/ops/op.h"
#include "fs/snapshot/snapshot_view.h"

#define DECLARE_READS(name) int op_##name(struct op_env *env, const struct msg_##name##_req *req, struct msg_##name##_rep *rep);
#define DECLARE_CHANGES(name) \
	int op_##name(struct op_env *env, const struct msg_##name##_req *req, struct msg_##name##_rep *rep, struct txn *txn);
#define DECLARE_SESSION(name)
#define OP(name, kind, ...) DECLARE_##kind(name)
#include "fs/ops/ops.def"
#undef OP

/* A directory: -ENOENT when it is removed and forgotten, -ENOTDIR. */
int op_load_dir(struct op_env *env, uint64_t ino, struct inode *ret_dir);
/* A directory in which CRED can make or remove NAME: -EINVAL, -ENAMETOOLONG for the name, -ENOENT when it is removed,
   -EACCES. */
int op_load_parent(struct op_env *env, const struct wire_cred *cred, uint64_t ino, const char *name, struct inode *ret_dir);
/* Entry and inode: -ENOENT; -EIO when the name leads nowhere. */
int op_load_entry(struct op_env *env, uint64_t parent, const char *name, struct inode *ret_inode);
/* As op_load_parent(), without a name. */
int op_load_writable_dir(struct op_env *env, const struct wire_cred *cred, uint64_t ino, struct inode *ret_dir);
/* As op_load_parent(), for a name that has to be free: -EEXIST. */
int op_load_free_name(struct op_env *env, const struct wire_cred *cred, uint64_t parent, const char *name,
		      struct inode *ret_dir);
/* A new inode in DIR, not yet saved; it takes a number. -EPERM: only with proof of CRED's groups. */
int op_new_inode(struct op_env *env, const struct inode *dir, const struct wire_cred *cred, uint32_t mode, struct txn *txn,
		 struct inode *ret_inode);
/* Puts IN into DIR under NAME and saves both. */
void op_add_new(struct op_env *env, struct inode *dir, const char *name, struct inode *in, struct txn *txn);
/* One name less (for a directory: the name). The inode goes with the last one, or becomes an orphan while it is open. */
int op_drop_link(struct op_env *env, struct inode *in, struct txn *txn);
/* Removes all there is of an inode. */
int op_free_inode(struct op_env *env, struct inode *in, struct txn *txn);

/* Snapshots read the inodes that mounts own, and have no use for that check. */
static inline struct snapshots op_snapshots_of(const struct op_env *env, struct fs_view *ret_live)
{
	*ret_live = *env->view;
	ret_live->admit = NULL;
	return (struct snapshots){ ret_live, env->snapshots };
}

/* Makes *RET_SV a view of snapshot ID, which uses *RET_LIVE. -ESTALE: there is no such snapshot. */
static inline int op_open_snapshot(const struct op_env *env, uint32_t id, struct fs_view *ret_live, struct snapshot_view *ret_sv)
{
	const struct snapshot *s = snapshot_by_id(env->snapshots, id);

	if (!s || s->state != SNAPSHOT_READY)
		return -ESTALE;
	snapshot_view_init(ret_sv, op_snapshots_of(env, ret_live), s);
	return 0;
}

/* The limit for a file that is to grow to SIZE. Some disks have a lower one than CFS, but none a lower one than ext2's 16 GiB. */
static inline uint64_t op_size_max(const struct op_env *env, uint64_t size)
{
	const struct fs_view *view = env->view;
	uint64_t max = size > (uint64_t)16 << 30 && view->disk && view->disk->size_max ? view->disk->size_max(view->files) : UINT64_MAX;

	return max < INODE_SIZE_MAX ? max : INODE_SIZE_MAX;
}

/* All that the operation has put into env->scratch. */
static inline struct wire_blob op_scratch(const struct op_env *env)
{
	return (struct wire_blob){ env->scratch->buf, (uint32_t)env->scratch->len };
}
/* NAME, which is IN's, leaves DIR. Both are saved. */
int op_take_name(struct op_env *env, struct inode *dir, const char *name, struct inode *in, struct txn *txn);

#endif
