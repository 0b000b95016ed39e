/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A gateway's addresses and routes, and their copy in the network namespace of a job. */
#ifndef CFS_MIGRATE_NETWORK_H
#define CFS_MIGRATE_NETWORK_H

#include "migrate/net/forward/claims.h"
#include "migrate/net/forward/tap.h"

enum { HOST_ADDRESSES_MAX = 16 };

/* The addresses of the node where a job runs, without those that its gateway has too. */
struct host_addresses {
	size_t nr;
	struct host_address {
		struct inet_end end;
		int link;
	} v[HOST_ADDRESSES_MAX];
};

/* The value of /proc/sys/net/ipv4/NAME on this node; of a range, its upper end. */
unsigned network_setting(const char *name, unsigned fallback);
/* Describes this node's network in W, and gives CLAIMS its addresses. 0 or -errno. */
int network_describe(struct wire_writer *w, struct claims *claims);

/* Opens the TUN device of NS, and creates it the first time. A descriptor, or -errno. */
int network_open_tun(int ns);
/*
 * Gives the device the described addresses and routes. Loopback packets that no socket of NS takes
 * go to the device too, so 127.0.0.1 means the job, or else the gateway's node. 0 or -errno.
 */
int network_apply(int ns, const struct wire_blob *description);
/* Lists this node's addresses for NS, which has the gateway's. 0 or -errno. */
int network_list_host(int ns, struct host_addresses *ret_host);
/* Lets the sockets of NS bind them. Packets to them that no such socket takes go to the device. */
int network_add_host(int ns, const struct host_addresses *host);
/* Is the address of END among them? Pure. */
bool network_find_host(const struct host_addresses *host, const struct inet_end *end);
/* Can this node do all that? NS is a namespace that is used only for the test. 0 or -errno. */
int network_try(int ns);
/* The kernel of NS picks its ephemeral ports only among the NR PORTS. 0 or -errno. */
int network_set_ephemeral(int ns, const struct port_set *ports, unsigned nr);

#endif
