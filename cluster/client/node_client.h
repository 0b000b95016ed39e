/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a program beside cfsd needs to call other nodes: this node's identity, keys and
 * configuration from the state directory, and an rpc. The functions return 0 or -errno.
 */
#ifndef CFS_CLUSTER_NODE_CLIENT_H
#define CFS_CLUSTER_NODE_CLIENT_H

#include "cluster/identity/state_dir.h"
#include "wire/rpc/rpc.h"

/* Starts zeroed but for `state_dir`, and must not move once it is loaded. */
struct node_client {
	const char *state_dir;
	struct node_identity id;
	struct rpc_self self; /* a client; a server changes the role before node_client_open() */
	struct tls_identity *tls;
	const struct config *config; /* NULL until the caller loads one */
	struct rpc *rpc;
};

/* Reads the identity, and then the keys. If the identity is what fails, `id.id` stays 0. */
int node_client_load(struct node_client *c);
/* Replaces `config`, as config_recall() does. */
int node_client_recall(struct node_client *c);
/* Makes `rpc`, and guards it with `config`: see doors_guard(). */
int node_client_open(struct node_client *c, uv_loop_t *loop);
/* Blocks for one call to the cfs-migrated of NODE, as once_call() does. It needs no `rpc`. */
int node_client_call_migrated(const struct node_client *c, const struct config_node *node,
			      enum msg_type type, const void *req, uint32_t timeout_ms,
			      void **ret_rep);

#endif
