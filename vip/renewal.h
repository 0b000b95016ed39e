/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells the kernel that the lease of an address goes on, so that a director whose cfs-vipd is dead
 * or stopped takes no new connections. A packet on lo renews a set element in each of the address's
 * tables (rules.h). A transaction would cost more, and would leave an audit record each time.
 */
#ifndef CFS_VIP_RENEWAL_H
#define CFS_VIP_RENEWAL_H

#include "common/ip.h"

enum {
	/* A rule has a fixed timeout, so there is one for each number of steps, which is the TTL.
	 */
	RENEWAL_STEP_MS = 50,
	RENEWAL_STEPS_MAX = 5,
	RENEWAL_PROTOCOL = 253, /* for experiments (RFC 3692); sending it takes CAP_NET_RAW */
};

/* Renews for LEFT_MS at most. SOCK is any packet socket of type SOCK_RAW. 0 or -errno. */
int renewal_send(int sock, const struct ip *ip, uint64_t left_ms);

#endif
