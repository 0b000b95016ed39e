/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A detour takes a connection or datagram of the job out through the node where the job runs, and
 * not through its gateway. It replaces the job's address and port by those of a shadow on this
 * node. claims_takes_detour() decides which packets go that way.
 */
#ifndef CFS_MIGRATE_DETOUR_H
#define CFS_MIGRATE_DETOUR_H

#include "migrate/net/forward/claims.h"
#include "migrate/net/forward/shadow.h"
#include "migrate/net/forward/tap.h"
#include "migrate/net/inet_raw.h"

struct detour;

/* The caller sets the first three members, and zeroes the others. */
struct detours {
	uv_loop_t *loop;
	const struct inet_raw *to_job;
	struct socket_owner owner; /* the job's */

	struct detour *by_key, *by_shadow;
	struct tap *tap; /* with `raw`: from the first TCP connection on */
	struct inet_raw raw;
	struct port_set udp_in_use;
};

/* Returns false if the job's PACKET is for the gateway. */
bool detours_send(struct detours *all, const struct inet_packet *packet, enum gateway_state state);
/* Is KEY that of a TCP connection on a detour? */
bool detours_have(const struct detours *all, const struct inet_key *key);
/* Notes that the job still has the socket KEY. Returns as detours_have(). */
bool detours_keep(struct detours *all, const struct inet_key *key);
/* Ends the detours whose sockets were not noted for a while. */
void detours_sweep(struct detours *all);

#endif
