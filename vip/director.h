/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This node as the director of one address.
 *
 *   IDLE --lease--> PREPARING --rules are set--> INHERITING --flows are pinned--> DIRECTING
 *
 * When the configuration names another director it becomes FORMER, and a minute later IDLE. A
 * former director keeps its rules, because clients may still send to it.
 */
#ifndef CFS_VIP_DIRECTOR_H
#define CFS_VIP_DIRECTOR_H

#include "vip/address.h"
#include "vip/inherit.h"
#include "vip/responder.h"

enum director_phase {
	DIRECTOR_IDLE,
	DIRECTOR_FORMER,
	DIRECTOR_PREPARING,
	DIRECTOR_INHERITING,
	DIRECTOR_DIRECTING,
};

struct director {
	struct vip_node *node;
	enum director_phase phase;
	uint64_t phase_ms; /* when it became FORMER or PREPARING */
	uint64_t epoch;
	uint64_t named_ms; /* since when it has the lease and waits for reports; 0: it does not */
	bool is_open; /* the kernel takes new connections */
	struct rtnl_link link;
	bool uses_ipvs;
	struct balancer *balancers; /* common/by_id.h */
	size_t nr_balancers;
	struct inheritance inheritance;
	struct responder *responder;
	char failure[SERVICE_PROBLEM_MAX];
	uint64_t failed_until_ms;
	bool is_forwarding_barred; /* by a firewall; known only if a service uses NAT */
};

/* It begins as a former director if an earlier process has left its rules. */
void director_init(struct director *d, struct vip_node *node, const struct config_vip *vip);
void director_release(struct director *d);
/* Once in every pass. */
void director_step(struct director *d, const struct config_vip *vip, const struct address *a);
/* Writes what keeps this node from directing S to RET_PROBLEM. False: nothing does. */
bool director_has_obstacle(const struct vip_node *node, const struct config_vip *vip,
			   const struct config_service *s, char ret_problem[SERVICE_PROBLEM_MAX]);
/* Adds its flags to REPORT, and a problem if that has none. */
void director_report(const struct director *d, const struct config_vip *vip,
		     const struct address *a, struct service_report *report);

#endif
