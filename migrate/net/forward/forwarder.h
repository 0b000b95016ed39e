/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the gateway and the tunnel have in common: the node's identity, the record, the link. */
#ifndef CFS_MIGRATE_FORWARDER_H
#define CFS_MIGRATE_FORWARDER_H

#include "cluster/client/node_client.h"
#include "migrate/net/forward/record.h"
#include "migrate/net/forward/steps.h"
#include "migrate/net/inet_packet.h"

enum { FORWARDER_LISTENER_FD = 3, FORWARDER_LOCK_FD = 4 };

struct forwarder {
	const char *run_dir;
	struct forward_record rec;
	uv_loop_t loop;
	struct node_client client;
	uv_poll_t listener;
	steps_fn on_step;
	void *ctx;
};

/* One connection between a gateway and a tunnel. Its packets travel in batches. */
struct link {
	struct rpc_conn *conn; /* NULL: there is none */
	struct wire_writer batch;
};

/* NAME is that of the record. 0 or -errno. */
int forwarder_init(struct forwarder *f, const char *state_dir, const char *run_dir,
		   const char *name);
/* Serves steps until forwarder_exit(). 0 or -errno. */
int forwarder_run(struct forwarder *f, steps_fn on_step, void *ctx);
/* Reads the cluster's configuration again, and drops the connections of removed nodes. */
void forwarder_refresh(struct forwarder *f);
/* Removes the record, so that nothing starts the process again. */
_Noreturn void forwarder_exit(struct forwarder *f);

/* Drops PACKET if there is no connection, or if too much waits for it. */
void link_add(struct link *link, const struct inet_packet *packet);
void link_flush(struct link *link);
/* Calls FN for each packet of a batch. */
void link_each(const struct wire_blob *batch, inet_packet_fn fn, void *ctx);

/* The two programs. They return only if they cannot start. */
int gateway_run(struct forwarder *f);
int tunnel_run(struct forwarder *f);

#endif
