/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connections to one port of other nodes: made when first wanted, then kept and shared. One that fails or ends is forgotten,
 * and the next who asks makes a new one. Thread: the rpc's.
 *
 * A connection closes, without `lost`, once it is idle and nobody has asked for it for one or two periods of `idle_ms`. A caller
 * may ask for every node of a large cluster: PEERS_DIALS_MAX connect at a time, and only PEERS_KEPT_MAX stay open while idle.
 */
#ifndef CFS_CLUSTER_PEERS_H
#define CFS_CLUSTER_PEERS_H

#include "cluster/config/config.h"
#include "wire/rpc/rpc.h"

enum { PEERS_IDLE_MS = 15000, PEERS_DIALS_MAX = 32, PEERS_KEPT_MAX = 256 };

struct peers;

struct peers_conf {
	struct rpc *rpc;
	uint16_t port_offset; /* PORT_FILES, ... */
	uint32_t connect_ms;
	/* May be NULL. A connection has ended or could not be made; all who asked for it until now have had their answer. */
	void (*lost)(void *ctx, uint32_t node, int err);
	void *ctx;
	/* May be NULL. True keeps an idle connection open, because one of its ends would take the close for a failure. */
	bool (*is_needed)(void *ctx, uint32_t node);
	uint32_t idle_ms; /* 0: PEERS_IDLE_MS */
	bool is_patient; /* connect_ms holds only for a silent machine: rpc_conn_be_patient() */
	uint32_t local_node; /* It is reached by rpc_connect_local(); 0: none is. */
};

/* STATUS 0 and a connection that is up, to be used at once and not kept; or a negative errno and NULL. */
typedef void (*peers_done)(void *ctx, int status, struct rpc_conn *conn);

int peers_new(const struct peers_conf *conf, struct peers **ret_peers);
/* Before the rpc goes. Those who wait get -ECANCELED. NULL is fine. */
void peers_free(struct peers *ps);
/*
 * DONE is called once, perhaps before return. NODE is copied. It may be NULL, from a lookup that found none: -ENXIO. With id 0
 * any node of the cluster may answer at its address.
 */
void peers_get(struct peers *ps, const struct config_node *node, peers_done done, void *ctx);

#endif
