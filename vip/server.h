/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This node as a server of one service: whether it takes part, and its routes for NAT or a tunnel.
 */
#ifndef CFS_VIP_SERVER_H
#define CFS_VIP_SERVER_H

#include "common/net/inet_key.h"
#include "vip/address.h"
#include "vip/command.h"

struct server {
	struct vip_node *node;
	enum server_state state;
	char problem[SERVICE_PROBLEM_MAX];
	struct inet_key socket; /* where its connections arrive; port 0: nowhere */
	bool was_looked_at, listens; /* census.h sets these five */
	uint32_t connections;
	bool has_stranger; /* A user listens whom the service does not admit, or not yet. */
	uint32_t listener; /* that user, or else the user of any listener */
	uint64_t claim_ms; /* when it may propose that user for the service again */

	uint32_t revision; /* of the service */
	struct command *check;
	uint64_t check_ms; /* when the next one is due */
	uint32_t interval_s;
	unsigned nr_failures; /* in a row */
	bool has_passed;
	char failure[64];

	bool has_route, has_tunnel;
	struct ip gateway; /* of the return route; family 0: answers are held back */
	uint32_t director; /* the node that has that address */
};

void server_init(struct server *s, struct vip_node *node);
void server_release(struct server *s);
/* Once in every pass. */
void server_step(struct server *s, const struct config_service *service, const struct address *a);

#endif
