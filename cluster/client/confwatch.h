/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Follows the cluster's configuration from outside the quorum: asks a few nodes at a time, its own first, to answer
 * when there is something newer (config_get). One of them being cut off or slow costs nothing.
 */
#ifndef CFS_CLUSTER_CONFWATCH_H
#define CFS_CLUSTER_CONFWATCH_H

#include <uv.h>

#include "cluster/config/config.h"
#include "wire/rpc/rpc.h"

struct confwatch;

struct confwatch_conf {
	uv_loop_t *loop;
	struct rpc *rpc; /* from now on it talks only to nodes of the configuration */
	uint32_t own_node;
	bool own_only; /* for a program that ends with this node's cfsd: it need not burden the voters */
	/* While this node's cfsd is away, what it believes is remembered there, and the node's address is read. Borrowed; may be NULL. */
	const char *state_dir;
	/* There is a newer configuration. */
	void (*changed)(void *ctx);
	/*
	 * A majority of the voters went back in time. OLDER is about to replace the configuration, and
	 * `changed` follows. NULL: an older one is never taken.
	 */
	void (*went_back)(void *ctx, const struct config *older);
	/* This node was removed from the cluster: nobody will answer it any more. May be NULL. */
	void (*removed)(void *ctx);
	void *ctx;
};

/* Starts from CONFIG. 0 or -ENOMEM. */
int confwatch_new(const struct confwatch_conf *conf, const struct config *config, struct confwatch **ret_watch);
void confwatch_free(struct confwatch *w);
/* Borrowed until the loop runs on. */
const struct config *confwatch_config(const struct confwatch *w);
/* The connection to the cluster port of this node's cfsd, borrowed likewise; NULL: it is not up. */
struct rpc_conn *confwatch_own_conn(const struct confwatch *w);
/* Ask again at once whoever is not being asked. */
void confwatch_refresh(struct confwatch *w);
/* Addresses tried and what came of it, as a text list. */
void confwatch_describe(const struct confwatch *w, char *buf, size_t len);

#endif
