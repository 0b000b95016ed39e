/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs tree_calls.h in a daemon, as a relay and as a caller. Thread: the loop's. */
#ifndef CFS_CLUSTER_CLIENT_TREE_PORT_H
#define CFS_CLUSTER_CLIENT_TREE_PORT_H

#include "cluster/client/peers.h"
#include "cluster/client/tree_calls.h"

struct tree_port {
	/* Set by the caller: */
	uv_loop_t *loop;
	struct rpc *listener;
	struct peers *peers;
	enum rpc_role role; /* in which `peers` dials; the port relays only for that role */
	const struct config *const *config;

	struct tree_host host;
	struct tree_calls *calls; /* for tree_call() */
};

/* 0 or -ENOMEM. */
int tree_port_init(struct tree_port *p);
/* After peers_free(), which ends the calls. */
void tree_port_release(struct tree_port *p);

#endif
