/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs service list and show print. */
#ifndef CFS_CLI_SERVICE_SHOW_H
#define CFS_CLI_SERVICE_SHOW_H

#include "cluster/lease/service_report.h"

void services_list(const struct config *c, const struct service_reports *reports, bool as_json);
void service_show(const struct config *c, const struct service_reports *reports,
		  const struct config_service *s, bool as_json);
/* Covers all services, because those of one address share some settings. */
void services_print_changes(const struct config *before, const struct config *c);
/* Prints the problems that S's nodes report, one a line. */
void service_print_problems(const struct config *c, const struct service_reports *reports,
			    const struct config_service *s);

#endif
