/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A gateway's addresses and routes, and their copy in the network namespace of a job. */
#ifndef CFS_MIGRATE_NETWORK_H
#define CFS_MIGRATE_NETWORK_H

#include "migrate/net/forward/claims.h"
#include "migrate/net/forward/tap.h"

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
/* Can this node do all that? NS is a namespace that is used only for the test. 0 or -errno. */
int network_try(int ns);
/* The kernel of NS picks its ephemeral ports only among PORTS. 0 or -errno. */
int network_set_ephemeral(int ns, const struct port_set *ports);

#endif
