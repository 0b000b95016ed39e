/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Follows the nodes, filesystems and jobs that alerts are about through the configuration. Pure. */
#ifndef CFS_CLI_NOTIFY_SUBJECTS_H
#define CFS_CLI_NOTIFY_SUBJECTS_H

#include "cli/lib/json.h"
#include "cluster/config/config.h"

/* Adds the numbers of their nodes and filesystems to new ALERTS, whose ids have only names. */
void subjects_remember(const struct config *c, json_t *alerts);
/* Gives ALERTS the ids and texts that their problems have after a rename. */
void subjects_follow_renames(const struct config *c, json_t *alerts);
/* Gives the field "outcome" to the alerts in the array ENDED whose subject is gone or stopped. */
void subjects_explain_ends(const struct config *c, json_t *ended);

#endif
