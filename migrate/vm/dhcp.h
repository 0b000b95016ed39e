/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The answers of a DHCP server (RFC 2131) that has one address and one client. Pure. */
#ifndef CFS_MIGRATE_VM_DHCP_H
#define CFS_MIGRATE_VM_DHCP_H

#include "common/ip.h"

enum { DHCP_SERVER_PORT = 67, DHCP_CLIENT_PORT = 68, DHCP_REPLY_LEN = 300, DHCP_RESOLVERS_MAX = 3 };

struct dhcp_lease {
	struct ip address; /* with the prefix of its network */
	struct ip server;
	struct ip router; /* family 0: none */
	uint8_t resolvers[DHCP_RESOLVERS_MAX][4];
	uint8_t nr_resolvers;
	uint16_t mtu;
};

/* False if REQUEST, which may be any bytes, needs no reply. */
bool dhcp_answer(const struct dhcp_lease *lease, const uint8_t *request, size_t len,
		 uint8_t ret_reply[DHCP_REPLY_LEN]);

#endif
