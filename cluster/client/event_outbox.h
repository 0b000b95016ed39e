/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Carries events between cfsd and cfs-migrated of one node, and keeps them while the receiver is
 * away. */
#ifndef CFS_CLUSTER_CLIENT_EVENT_OUTBOX_H
#define CFS_CLUSTER_CLIENT_EVENT_OUTBOX_H

#include <uv.h>

#include "cluster/client/peers.h"
#include "cluster/events/event_ring.h"

struct event_outbox_conf {
	uv_loop_t *loop;
	struct rpc *rpc;
	const struct config *const *config; /* where the current one is */
	uint32_t node;
	uint16_t port_offset; /* of the receiver: PORT_FILES or PORT_MIGRATE */
};

struct event_outbox {
	struct event_outbox_conf conf;
	struct peers *receiver; /* NULL once it is released */
	struct event_ring events;
	uint64_t posted, posting; /* it has, and is being sent, the events below these numbers */
	bool is_posting;
	uv_timer_t retry;
};

/* Returns 0 or -errno. */
int event_outbox_init(struct event_outbox *o, const struct event_outbox_conf *conf);
void event_outbox_add(struct event_outbox *o, const struct event *e);
/* Drops the waiting events, and all later ones. O must last as long as the loop. */
void event_outbox_release(struct event_outbox *o);

#endif
