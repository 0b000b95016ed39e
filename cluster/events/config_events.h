/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The events of nodes, filesystems and declared jobs: the differences between two configurations.
 */
#ifndef CFS_CLUSTER_CONFIG_EVENTS_H
#define CFS_CLUSTER_CONFIG_EVENTS_H

#include "cluster/config/config.h"
#include "cluster/events/event.h"

typedef void (*config_event_fn)(void *ctx, const struct event_draft *d);

/*
 * Calls FN for each event between the configuration in SEEN and NOW, and puts NOW there. Ignores
 * a configuration that is not newer: a node that starts passes through old ones. SEEN may hold
 * NULL, which gives no events. Returns the number of events.
 */
size_t config_events_follow(const struct config **seen, const struct config *now,
			    config_event_fn fn, void *ctx);

#endif
