/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The cluster's configuration in a backup, and how another cluster takes over its settings. */
#ifndef CFS_CLI_BACKUP_SETTINGS_H
#define CFS_CLI_BACKUP_SETTINGS_H

#include "cli/lib/json.h"
#include "cli/lib/node.h"

json_t *settings_save(const struct config *c);
/* NULL after a message. */
const struct config *settings_load(const json_t *saved);

/* These restore as much as they can, and return false after a message. */
/* The filesystem that has the name of OLD exists. */
bool settings_restore_fs(struct cli_node *n, const struct config_fs *old);
/* Jobs, addresses, services, targets and balancing. What N has under the same name stays. */
bool settings_restore(struct cli_node *n, const struct config *old);
/* Names what was not saved. */
void settings_tell_rest(const json_t *saved);

#endif
