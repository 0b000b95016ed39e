/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reads copies of the TCP packets that arrive at some ports of this node, and of ICMP errors about
 * TCP. Raw sockets get them after the firewall and NAT, so neither has to change.
 */
#ifndef CFS_MIGRATE_TAP_H
#define CFS_MIGRATE_TAP_H

#include <uv.h>

#include "migrate/net/inet_packet.h"

struct tap;

/* One bit for each port. */
struct port_set {
	uint8_t bits[(UINT16_MAX + 1) / 8];
};

static inline void port_set_add(struct port_set *set, uint16_t port)
{
	set->bits[port / 8] |= (uint8_t)(1 << port % 8);
}

static inline void port_set_remove(struct port_set *set, uint16_t port)
{
	set->bits[port / 8] &= (uint8_t)~(1 << port % 8);
}

static inline bool port_set_has(const struct port_set *set, unsigned port)
{
	return port <= UINT16_MAX && set->bits[port / 8] >> port % 8 & 1;
}

/* The tap lasts as long as the process, and starts with no ports. 0 or -errno. */
int tap_new(uv_loop_t *loop, inet_packet_fn fn, void *ctx, struct tap **ret_tap);
/* FN may get packets for other ports too. 0 or -errno. */
int tap_select(struct tap *tap, const struct port_set *ports);
/* Calls FN for the packets that have arrived so far. */
void tap_drain(struct tap *tap);

#endif
