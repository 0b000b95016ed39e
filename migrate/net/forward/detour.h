/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A detour takes a connection or datagram of the job out through the node where the job runs, and
 * not through its gateway. It replaces the job's address and port by those of a shadow on this
 * node. claims_takes_detour() and host.h decide which packets go that way.
 *
 * A detour for a port has a shadow with the job's own address and port, and serves any peer.
 */
#ifndef CFS_MIGRATE_DETOUR_H
#define CFS_MIGRATE_DETOUR_H

#include "migrate/net/forward/claims.h"
#include "migrate/net/forward/network.h"
#include "migrate/net/forward/shadow.h"
#include "migrate/net/forward/tap.h"
#include "migrate/net/inet_raw.h"

struct detour;

/* The caller sets the first five members, and zeroes the others. */
struct detours {
	uv_loop_t *loop;
	const struct inet_raw *to_job;
	struct socket_owner owner; /* the job's */
	int tun;
	struct host_addresses addresses;

	struct detour *by_key, *by_shadow;
	struct tap *tap; /* with `raw`: from the first TCP connection on */
	struct inet_raw raw;
	struct port_set udp_in_use;
};

/* Returns false if the job's PACKET is for the gateway. */
bool detours_send(struct detours *all, const struct inet_packet *packet, enum gateway_state state);
/* Sends PACKET on a detour in any case; if it is multicast, on LINK (0: any). False: that fails. */
bool detours_force(struct detours *all, const struct inet_packet *packet, int link);
/* Begins a detour for the port KEY. Takes its shadow FD, also if it fails. 0 or -errno. */
int detours_add_port(struct detours *all, const struct inet_key *key, int fd);
/* Returns false if the sender's port has no detour. */
bool detours_send_from_port(struct detours *all, const struct inet_packet *packet);
/* A port counts as used once a client has come to it. */
void detours_use(struct detours *all, const struct inet_key *key);
bool detours_was_used(const struct detours *all, const struct inet_key *key);
/* Is KEY that of a TCP connection or a port on a detour? */
bool detours_have(const struct detours *all, const struct inet_key *key);
/* Notes that the job still has the socket KEY. Returns as detours_have(). */
bool detours_keep(struct detours *all, const struct inet_key *key);
/* Ends the detours whose sockets were not noted for a while. */
void detours_sweep(struct detours *all);

#endif
