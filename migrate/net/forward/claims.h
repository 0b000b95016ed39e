/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which of a gateway's ports and connections belong to which stay of the job. This decides where
 * an arriving packet goes, and which packets and ports a stay may have. Pure.
 */
#ifndef CFS_MIGRATE_CLAIMS_H
#define CFS_MIGRATE_CLAIMS_H

#include <uthash.h>

#include "migrate/net/inet_packet.h"

#define STAY_HERE 0 /* in place of a stay: the socket is in the gateway's own network */
#define CLAIMS_MAX 100000
#define CLAIMS_ADDRESSES_MAX 256

/* From here on most ports are ephemeral. */
#define CLAIMS_WELL_KNOWN_END 32768

enum gateway_state { GATEWAY_UP, GATEWAY_DRAINED, GATEWAY_AWAY };

struct shadow;

struct claim {
	struct inet_key key; /* a port, or with a peer one TCP connection */
	uint64_t stay;
	bool is_ephemeral; /* one of the ports that the stay's kernel hands out */
	bool is_moving; /* goes to the next stay if the move under way succeeds */
	unsigned nr_missed; /* reports of its stay that did not list it */
	bool is_new; /* made since the last report */
	struct shadow *shadows; /* the caller's */
	UT_hash_handle hh;
};

/* Starts zeroed. */
struct claims {
	struct claim *by_key;
	struct inet_end addresses[CLAIMS_ADDRESSES_MAX]; /* the node's, besides loopback */
	size_t nr_addresses;
	bool is_locked; /* the tree is stopped for a move */
	uint16_t lowest_port; /* that the job's user may bind */
};

/* Returns NULL without memory, or beyond CLAIMS_MAX. KEY must not have a claim yet. */
struct claim *claims_add(struct claims *claims, const struct inet_key *key, uint64_t stay);
void claims_remove(struct claims *claims, struct claim *claim);
/* The narrowest claim that gets all packets for a socket with KEY, or NULL. */
struct claim *claims_find(const struct claims *claims, const struct inet_key *key);

/* The claim that a packet from the network is for, or NULL. */
struct claim *claims_receiver(const struct claims *claims, const struct inet_packet *packet);
/* The claim under which STAY may send PACKET into the network, or NULL. */
struct claim *claims_sender(const struct claims *claims, uint64_t stay,
			    const struct inet_packet *packet);
/* May the job try to get the port of KEY? The kernel decides whether it is free. */
bool claims_may_bind(const struct claims *claims, const struct inet_key *key);
/* The port of PACKET's sender, if the packet starts something and that port has no claim. */
bool claims_wanted_port(const struct claims *claims, const struct inet_packet *packet,
			struct inet_key *ret_key);

/* A new stay has enough ephemeral ports with so many, if the highest free one is PORT. */
unsigned claims_share(unsigned port);
/*
 * The port that NODE tries in place of PLACE. Nodes begin with different ones, because a job that
 * binds its host's address needs its port there too.
 */
unsigned claims_port_at(unsigned place, uint32_t node);
/* Does the job's PACKET leave through the node where the job runs? (detour.h) */
bool claims_takes_detour(const struct inet_packet *packet, enum gateway_state state);

#endif
