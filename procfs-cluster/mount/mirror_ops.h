/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The kernel's requests about the names and attributes of the files of mirror.h. */
#ifndef CFS_PROCFS_MIRROR_OPS_H
#define CFS_PROCFS_MIRROR_OPS_H

#include "fuse/kernel/subtree.h"
#include "procfs-cluster/mount/show.h"

/* Answers the lookup of NAME in the directory at DIR. */
void mirror_op_lookup(struct procfs *fs, fuse_req_t req, const struct mirror_place *dir,
		      const char *name);
/* Answers a getattr of a stand-in. */
void mirror_op_getattr(struct procfs *fs, fuse_req_t req, const struct tree_node *node);

/* Operations of libfuse; subtree_ctx() is the procfs. */
void mirror_op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t count);
void mirror_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);

#endif
