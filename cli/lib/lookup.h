/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the listings look up in a configuration. A node's id may be unknown there. Pure. */
#ifndef CFS_CLI_LOOKUP_H
#define CFS_CLI_LOOKUP_H

#include "cluster/config/config_node.h"
#include "cluster/lease/placement.h"
#include "common/encoding/json.h"
#include "fs/objects/data_account.h"

static inline const char *node_name_or(const struct config *c, uint32_t id, const char *unknown)
{
	const struct config_node *n = config_node_by_id(c, id);

	return n ? n->name : unknown;
}

static inline const char *node_name_of(const struct config *c, uint32_t id)
{
	return node_name_or(c, id, "?");
}

/* If UNKNOWN is NULL, unknown nodes are left out. */
static inline json_t *node_names_json(const struct config *c, const uint32_t *ids, size_t nr,
				      const char *unknown)
{
	json_t *names = json_array();

	for (size_t i = 0; i < nr; i++)
		json_array_append_new(names, json_string(node_name_or(c, ids[i], unknown)));
	return names;
}

static inline const char *fs_noun(const struct config_fs *fs)
{
	return fs->is_data ? "data volume" : "filesystem";
}

/* How many FS should have, given the nodes. */
static inline size_t replicas_due(const struct config *c, const struct config_fs *fs)
{
	PLACEMENT_SCOPE(p);

	return placement_init(&p, c, NULL, NULL, NULL) < 0 ? fs->copies : placement_due(&p, fs);
}

#endif
