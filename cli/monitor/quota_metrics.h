/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the quotas for the metrics. */
#ifndef CFS_CLI_QUOTA_METRICS_H
#define CFS_CLI_QUOTA_METRICS_H

#include <stdio.h>

#include "cli/status/status.h"

/* Takes at most a few seconds. If quotas are missing, cfs_quota_complete is 0. */
void quota_metrics_write(FILE *out, const struct status *s);

#endif
