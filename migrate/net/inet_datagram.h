/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Datagrams of a UDP socket, as packets with both of their addresses. */
#ifndef CFS_MIGRATE_INET_DATAGRAM_H
#define CFS_MIGRATE_INET_DATAGRAM_H

#include "migrate/net/inet_packet.h"

/* Makes FD report the destination of each datagram, or not. Returns the old setting, or -errno. */
int inet_datagram_want_destination(int fd, bool want);
/*
 * Receives once from FD, which is bound to LOCAL, and never waits. FLAGS may have MSG_PEEK, or
 * MSG_ERRQUEUE for an ICMP error. FN gets each packet: UDP_GRO merges several. 0 or -errno.
 */
int inet_datagram_receive(int fd, const struct inet_end *local, int flags, inet_packet_fn fn,
			  void *ctx);
/* Sends PACKET from its address, which the kernel checks. FAMILY is that of FD. 0 or -errno. */
int inet_datagram_send(int fd, int family, const struct inet_packet *packet);

#endif
