/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The configuration keeps three documents for cfs notify, and does not look into them. See
 * docs/design/notifications.md. The targets hold secrets, so never print or publish them. Pure.
 */
#ifndef CFS_CLUSTER_CONFIG_CONFIG_NOTIFY_H
#define CFS_CLUSTER_CONFIG_CONFIG_NOTIFY_H

#include "cluster/config/config.h"

enum { CONFIG_NOTIFY_LEVEL = 10, NOTIFY_DOCUMENT_MAX = 384 << 10, NOTIFY_FIRST_NODES = 32 };

/* Whether NODE runs cfs-notify: there is a target, and it votes or is among the first nodes. */
static inline bool config_node_notifies(const struct config *c, uint32_t node)
{
	const struct config_node *n = config_node_by_id(c, node);

	return c->notify[NOTIFY_TARGETS].text && n &&
	       (n->voter || n - c->nodes < NOTIFY_FIRST_NODES);
}

/* For config.c. */
bool config_notify_is_used(const struct config *c);
/* Overwrites the documents of TO without freeing them. After -ENOMEM they must still be freed. */
int config_notify_copy(struct config *to, const struct config *from);
void config_notify_free(struct config *c);
void config_notify_put(struct wire_writer *w, const struct config *c);
int config_notify_get(struct wire_reader *r, struct config *c);

#endif
