/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the op_*.c share. */
#ifndef CFS_FS_OP_IMPL_H
#define CFS_FS_OP_IMPL_H

#include <errno.h>

#include "cluster/config/junction.h"
#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"
#include "fs/ops/op.h"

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

/* All that the operation has put into env->scratch. */
static inline struct wire_blob op_scratch(const struct op_env *env)
{
	return (struct wire_blob){ env->scratch->buf, (uint32_t)env->scratch->len };
}
/* NAME, which is IN's, leaves DIR. Both are saved. */
int op_take_name(struct op_env *env, struct inode *dir, const char *name, struct inode *in, struct txn *txn);

#endif
