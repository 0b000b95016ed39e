/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The status in the text format of Prometheus. man/cfs-metrics.1 lists the metrics. */
#ifndef CFS_CLI_METRICS_H
#define CFS_CLI_METRICS_H

#include <stdio.h>

#include "cli/quota/quota_file.h"
#include "cli/status/status.h"

/* S is NULL if the cluster could not be asked. */
void metrics_write(FILE *out, const struct status *s);
/* LINES is NULL if no quota could be read. */
void metrics_write_quotas(FILE *out, const struct status *s, const struct quota_lines *lines);

#endif
