/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The attributes of a link in fd/. Its mode tells lsof and fuser how the file was opened. */
#ifndef CFS_PROCFS_DESCRIPTOR_H
#define CFS_PROCFS_DESCRIPTOR_H

#include "fuse/kernel/subtree.h"
#include "procfs-cluster/mount/show.h"

/* Answers the lookup, or with FOR_ATTR the getattr, of NODE. ID is its process. */
void descriptor_answer(struct procfs *fs, fuse_req_t req, const struct tree_node *node,
		       const struct ident *id, bool for_attr);

#endif
