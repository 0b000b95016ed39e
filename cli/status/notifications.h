/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the documents of cfs notify (docs/design/notifications.md) from a configuration. */
#ifndef CFS_CLI_STATUS_NOTIFICATIONS_H
#define CFS_CLI_STATUS_NOTIFICATIONS_H

#include "cli/lib/json.h"
#include "cluster/config/config_notify.h"

/* A new JSON object, which is empty if the document is. The targets hold secrets. */
json_t *notify_document(const struct config *c, enum notify_document which);
/* The targets as cfs notify list --json prints them, without secrets. */
json_t *notifications_describe(const struct config *c);
/* A paragraph for each target that has failed. */
void notifications_print_problems(const struct config *c);

#endif
