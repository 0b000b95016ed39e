/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Calls to the process services of nodes, each with a deadline that counts from the start, dialling included.
 * Thread: the loop's.
 */
#ifndef CFS_PROCFS_REMOTE_H
#define CFS_PROCFS_REMOTE_H

#include <stdint.h>

#include "cluster/client/tree_calls.h"
#include "fuse/kernel/subtree.h"

struct remote;

/* HOST is borrowed for the life of the remote. */
int remote_new(const struct subtree_host *host, struct remote **ret_r);
/* Calls under way are done with -ECANCELED. NULL is fine. */
void remote_free(struct remote *r);

/*
 * REQ and all it points to must live until DONE, which is called exactly once, perhaps before return. TIMEOUT_MS 0: as
 * long as the connection lives. A status of the connection itself (refused, reset, no such node) is told as
 * -EHOSTUNREACH, a deadline as -ETIMEDOUT.
 */
void remote_call(struct remote *r, uint32_t node, enum msg_type type, const void *req, uint32_t timeout_ms, rpc_done done,
		 void *ctx);
/* The same for a request that goes to all nodes: tree_call(). */
void remote_gather(struct remote *r, uint32_t node, enum msg_type type, const void *req, uint32_t timeout_ms, rpc_done done,
		   void *ctx);
/* A host whose calls are remote_call(). */
struct tree_host remote_host(struct remote *r);
/* STATUS, or -EHOSTUNREACH if it is about the way to a node and not about the request. */
int remote_status(int status);

#endif
