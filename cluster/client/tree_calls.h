/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Calls to many nodes of a large cluster over few connections. A call travels through a relay in
 * the node's section and one in its group. The caller chooses both, and replaces one that fails.
 * Pure: the host has the clock and the network. See docs/design/large-views.md.
 */
#ifndef CFS_CLUSTER_CLIENT_TREE_CALLS_H
#define CFS_CLUSTER_CLIENT_TREE_CALLS_H

#include "cluster/config/tree_shape.h"
#include "wire/rpc/rpc.h"

enum {
	TREE_CALLS_AT_ONCE = 64, /* in each section */
	TREE_CALL_MIN_MS = 2000, /* A relay may have many TLS handshakes to make. */
};

struct tree_host {
	const struct config *(*config)(void *ctx);
	uint64_t (*now_ms)(void *ctx);
	/* A direct call. REQ lives until DONE, which may be called before return. */
	void (*call)(void *ctx, uint32_t node, enum msg_type type, const void *req,
		     uint32_t timeout_ms, rpc_done done, void *done_ctx);
	void *ctx;
};

struct tree_calls;

/* HOST is copied. NULL: no memory. */
struct tree_calls *tree_calls_new(const struct tree_host *host);
/* The host must have ended all its calls, with -ECANCELED if need be. NULL is fine. */
void tree_calls_free(struct tree_calls *t);

/*
 * Like the host's call, which is all that it does in a small cluster. NODE may get the request
 * more than once. TIMEOUT_MS is for one attempt, and must not be 0.
 */
void tree_call(struct tree_calls *t, uint32_t node, enum msg_type type, const void *req,
	       uint32_t timeout_ms, rpc_done done, void *ctx);

/* The relay's part. DONE gets the reply to REQ, which lives until then. */
void tree_forward(const struct tree_host *host, const struct msg_forward_req *req, rpc_done done,
		  void *ctx);

#endif
