/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps the kernel's forwarding of one service in line with its targets, by IPVS or nftables. */
#ifndef CFS_VIP_BALANCER_H
#define CFS_VIP_BALANCER_H

#include "vip/node.h"
#include "vip/rules.h"

struct balancer {
	uint32_t service; /* first, for common/by_id.h */
	struct targets targets;
	uint64_t fingerprint; /* of what the kernel has; 0: not known */
	bool is_outdated; /* its flows are those of an earlier takeover */
};

/* How a node forwards the services of one address. */
struct balancing {
	struct vip_node *node;
	const struct config_vip *vip;
	const struct rtnl_link *link;
	bool uses_ipvs;
	bool directs; /* false: it did until lately */
	bool is_taking_over;
	char *problem; /* SERVICE_PROBLEM_MAX bytes, written when a call fails */
};

void balancer_release(struct balancer *b);
/* Once in every pass. Changes the kernel only if MAY_CHANGE. 1: it is up to date; 0; or -errno. */
int balancer_update(struct balancer *b, const struct balancing *how, bool may_change);
/* The next step makes the table anew, without the flows that it knows. */
void balancer_reset(struct balancer *b);
/* Has somebody deleted its table? */
bool balancer_is_lost(const struct balancer *b, const struct vip_node *node);
/* Sends the connections of NR clients (the message service_flows) to TARGET. 0 or -errno. */
int balancer_pin(struct balancer *b, const struct balancing *how, const struct target *target,
		 const uint8_t *clients, size_t nr);

#endif
