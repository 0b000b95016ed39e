/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds out whether this machine can connect to the ports of nodes. It makes TCP connections and
 * closes them without a byte: the kernel at the other end answers, so a busy daemon does not look
 * like a firewall, and neither end pays for a TLS handshake. Thread: the loop's.
 */
#ifndef CFS_CLUSTER_PORT_PROBE_H
#define CFS_CLUSTER_PORT_PROBE_H

#include <uv.h>

#include "cluster/config/address.h"

enum {
	PORT_PROBE_MS = 1300, /* The kernel sends a lost SYN again after a second. */
	PORT_PROBE_NODES_MAX = 32, /* in one probe */
};

/* Values are wire format. */
enum port_state {
	PORT_UNKNOWN = 0,
	PORT_OPEN = 1,
	PORT_SILENT = 2,
	PORT_REFUSED = 3,
	PORT_NO_ROUTE = 4,
};

struct port_prober;

/*
 * STATES: NODE_PORTS bytes of enum port_state for each node, in order. A port is open if it is at
 * any of the node's addresses. FAILED_HOSTS: a byte for each node, with a bit for each address at
 * which an open port is closed. Both are borrowed.
 */
typedef void (*port_probe_done)(void *ctx, struct wire_blob states, struct wire_blob failed_hosts);

int port_prober_new(uv_loop_t *loop, struct port_prober **ret_prober);
/* Probes under way end with what they know. NULL is fine. */
void port_prober_free(struct port_prober *pp);
/*
 * Tries all ports of NR nodes at once; of a node only the addresses are read, before return. 0, and
 * DONE is called once, perhaps before return; -EAGAIN: too many are under way; -E2BIG, -ENOMEM.
 */
int port_probe(struct port_prober *pp, const struct config_node *const *nodes, size_t nr,
	       port_probe_done done, void *ctx);

/* It was tried, and failed. A value of a newer version counts as unknown. */
bool port_state_is_closed(uint8_t state);
/* Of a closed one: in a few words. */
const char *port_state_text(uint8_t state);
/* What the port at this offset from the base port is for, in a word. */
const char *port_purpose(unsigned offset);

#endif
