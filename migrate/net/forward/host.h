/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a job has of the network of its host, the node where it runs. The job sees that node's name,
 * so it can bind the node's addresses. Multicast uses the node's network too. This file decides
 * which sockets and packets those are, and detour.h carries them.
 */
#ifndef CFS_MIGRATE_FORWARD_HOST_H
#define CFS_MIGRATE_FORWARD_HOST_H

#include "common/net/inet_diag.h"
#include "migrate/net/forward/detour.h"
#include "migrate/net/inet_groups.h"

/* The caller sets the first four members, and zeroes the others. */
struct host {
	struct detours *detours; /* with the host's addresses */
	const struct port_set *ephemeral; /* the job's */
	pid_t init; /* the job's cfs-job */
	int diag; /* of the job's namespace */

	struct port_set brought; /* The job came with these listeners, so they are the gateway's. */
	struct inet_groups groups;
	bool has_groups; /* they were read for this list of sockets */
	bool told_port, told_packet;
};

/* Returns false if the job's PACKET is for the gateway, or for an ordinary detour. */
bool host_send(struct host *host, const struct inet_packet *packet);
/* A list of the job's sockets begins. */
void host_begin_list(struct host *host);
/* Serves a socket of that list on this node if it needs that. True: the gateway has no part in it.
 */
bool host_keep(struct host *host, const struct inet_entry *socket);
/* Would the socket KEY lose something if it left this node? */
bool host_holds(const struct host *host, const struct inet_key *key);
/* Does the socket KEY get multicast? Other programs usually share its port then. */
bool host_is_member(const struct host *host, const struct inet_key *key);

#endif
