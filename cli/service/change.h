/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Adding, changing and removing services. Each function prints its result, and returns the exit
 * status. */
#ifndef CFS_CLI_SERVICE_CHANGE_H
#define CFS_CLI_SERVICE_CHANGE_H

#include "cli/lib/node.h"
#include "cluster/lease/service_report.h"

struct change_request {
	struct service_spec spec;
	const char
		*origin; /* what a message about it begins with: its name, or its file and line */
};

/* Makes all changes or none, and waits until each address has a director. */
int services_change(struct cli_node *n, struct service_reports *reports,
		    const struct change_request *requests, size_t nr);
int service_remove(const struct cli_node *n, const struct config_service *s);

#endif
