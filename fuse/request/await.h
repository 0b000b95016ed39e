/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The mount options retry= and snapshot=: the command waits for the cluster before it mounts.
 * Blocks. */
#ifndef CFS_FUSE_AWAIT_H
#define CFS_FUSE_AWAIT_H

#include "cluster/config/config.h"
#include "wire/rpc/rpc.h"

struct await_conf {
	const struct rpc_self *self;
	struct tls_identity *tls;
	const struct config *config; /* has the nodes to ask */
	uint32_t fs;
	unsigned int seconds;
};

/* NULL once the cluster has a quorum and the server of the filesystem is up; else the cause. */
const char *await_cluster(const struct await_conf *conf);
/* Asks the filesystem's primary for the id of the snapshot NAME. -ENOENT: it has none of that name.
 */
int await_snapshot(const struct await_conf *conf, const char *name, uint32_t *ret_id);

#endif
