/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How long a node may be down before its replicas are rebuilt on other nodes. */
#ifndef CFS_CLUSTER_CONFIG_CONFIG_REBUILD_H
#define CFS_CLUSTER_CONFIG_CONFIG_REBUILD_H

#include "cluster/config/config.h"

#define CONFIG_REBUILD_LEVEL 8u
#define CONFIG_REBUILD_DEFAULT_S 3600u
#define CONFIG_REBUILD_NEVER UINT32_MAX

/* The time in force. Below the level it is CONFIG_REBUILD_NEVER, because nobody could change it. */
uint32_t config_rebuild_after_s(const struct config *c);

/* For config.c. */
void config_rebuild_put(struct wire_writer *w, const struct config *c);
int config_rebuild_get(struct wire_reader *r, struct config *c);

#endif
