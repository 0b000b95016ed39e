/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Declares the jobs of a backup's configuration in another cluster. */
#ifndef CFS_CLI_BACKUP_JOBS_H
#define CFS_CLI_BACKUP_JOBS_H

#include "cli/lib/node.h"

/* Adds those that N lacks, as many as it can. False after a message. */
bool jobs_restore(const struct cli_node *n, const struct config *old);

#endif
