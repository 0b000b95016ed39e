/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends packets with any addresses into one network namespace, through raw sockets. */
#ifndef CFS_MIGRATE_INET_RAW_H
#define CFS_MIGRATE_INET_RAW_H

#include "migrate/net/inet_packet.h"

/* Marks the packets that are sent into a job's namespace. CRIU's repair packets have it too. */
#define INET_RAW_MARK 0xc114

struct inet_raw {
	int v4, v6; /* v6 is -errno on a node without IPv6 */
};

#define INET_RAW_CLOSED ((struct inet_raw){ -1, -1 })

/* NS is as in netns.h. The packets get MARK, which may be 0. 0 or -errno. */
int inet_raw_open(struct inet_raw *raw, int ns, uint32_t mark);
void inet_raw_close(struct inet_raw *raw);
/* Never waits. Splits TCP segments that are too large for the route. 0 or -errno. */
int inet_raw_send(const struct inet_raw *raw, const struct inet_packet *packet);

#endif
