/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a node tells the leader about its part in a service. Pure. */
#ifndef CFS_CLUSTER_SERVICE_REPORT_H
#define CFS_CLUSTER_SERVICE_REPORT_H

#include "cluster/config/config_service.h"

#define SERVICE_PROBLEM_MAX 160

/* The values are wire format. The leader gives the first two; a node reports the others. */
enum server_state {
	SERVER_SILENT, /* the node is up, but its cfs-vipd has not reported lately */
	SERVER_DOWN,
	SERVER_READY,
	SERVER_NOT_LISTENING,
	SERVER_CHECK_FAILS,
	SERVER_STARTING, /* it probes the address, or runs the first health check */
	SERVER_UNABLE, /* it cannot set the address up: see `problem` */
	SERVER_ONLY_DIRECTS, /* the service has no port, or does not name this node */
};

enum report_flags {
	REPORT_CAN_DIRECT = 1 << 0,
	REPORT_DIRECTS = 1 << 1, /* it answers for the address now */
	REPORT_HAS_IPVS = 1 << 2,
	REPORT_CONFLICT = 1 << 3, /* another host has the address */
};

struct service_report {
	uint32_t node, service;
	uint32_t revision; /* of the service, as the node has set it up */
	uint8_t state, flags;
	uint8_t idle_tenths; /* of its processors: 1 to 10 */
	uint16_t missing_schedulers; /* service_scheduler_bit() of those that its IPVS lacks */
	uint32_t connections;
	uint8_t mac[6]; /* of its interface on the address's network; zeros: not known */
	struct ip ip; /* its own address there; family 0: none */
	char problem[SERVICE_PROBLEM_MAX];
};

struct service_reports {
	struct service_report *v;
	size_t nr;
};

void service_report_put(struct wire_writer *w, const struct service_report *report);
/* Replaces what REPORTS holds, on success only. 0, -EBADMSG or -ENOMEM. */
int service_reports_unpack(const struct wire_blob *bytes, struct service_reports *reports);
void service_reports_release(struct service_reports *reports);
/* NULL: there is none. */
const struct service_report *service_report_find(const struct service_reports *reports,
						 uint32_t service, uint32_t node);
/* The report of the node that answers for S's address; NULL: none does. */
const struct service_report *service_director(const struct config *c,
					      const struct service_reports *reports,
					      const struct config_service *s);

/* The server's share of new connections; 0: it gets none. */
uint32_t service_report_weight(const struct config *c, const struct service_report *report);
/* The state in one word, which is "draining" for a ready server that gets no new connections. */
const char *service_report_state(const struct config *c, const struct service_report *report);

#endif
