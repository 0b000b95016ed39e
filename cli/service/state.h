/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The services and what their nodes report, as the cluster knows them now. */
#ifndef CFS_CLI_SERVICE_STATE_H
#define CFS_CLI_SERVICE_STATE_H

#include "cli/lib/node.h"
#include "cluster/lease/service_report.h"

/* Fetches REPORTS, and then N's configuration. 0 or -errno, in silence. */
int services_ask(struct cli_node *n, struct service_reports *reports);
/* How many nodes take new connections of S. */
size_t service_nr_ready(const struct config *c, const struct service_reports *reports,
			const struct config_service *s);
/* "192.0.2.1:80/tcp", or the address alone for a service without a port. */
#define SERVICE_PLACE(c, s) service_place((c), (s), (char[IP_TEXT_MAX + 16]){ 0 })
const char *service_place(const struct config *c, const struct config_service *s,
			  char ret_text[IP_TEXT_MAX + 16]);

/* For cfs drain: waits until NODE directs nothing and has no connections. 0 or -errno, said. */
int services_wait_drained(struct cli_node *n, uint32_t node, uint64_t deadline_ms);

#endif
