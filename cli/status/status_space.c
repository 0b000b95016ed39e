/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the table of cfs status says about replicas that wait for space. */
#include <stdio.h>

#include "cli/lib/lookup.h"
#include "cli/status/status.h"

static bool needs_replacement(const struct placement *p, const struct config_fs *fs)
{
	size_t nr = 0;

	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++)
		nr += (fs->chosen || node_is_up(p->c, *id)) && !config_fs_is_leaving(p->c, fs, *id);
	return node_is_up(p->c, fs->server) && nr < placement_due(p, fs);
}

/* Are there nodes for another replica, and are all too full by the leader's measure? */
static bool lacks_space(const struct status *s, const struct config_fs *fs)
{
	const struct wire_usage *u = usages_find(&s->usages, fs->id, fs->server);
	const struct config *c = s->config;
	bool has_node = false;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (n->state != NODE_UP || n->use != NODE_STORES || config_fs_is_member(fs, n->id))
			continue;
		if (fs->is_data && u ? usages_has_room(&s->usages, n, u->bytes) : !n->disk_full)
			return false;
		has_node = true;
	}
	return has_node;
}

void status_print_space(const struct status *s)
{
	const struct config *c = s->config;
	size_t nr = 0;
	PLACEMENT_SCOPE(p);

	if (!s->quorum || placement_init(&p, c, NULL, NULL, NULL) < 0)
		return;
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (needs_replacement(&p, fs) && lacks_space(s, fs) && !nr++)
			printf("\nNO SPACE TO REBUILD: %s %s", fs_noun(fs), fs->name);
	if (nr > 1)
		printf(" and %zu more", nr - 1);
	if (nr)
		puts(". The nodes that could replace a down or leaving replica are too full. "
		     "Delete files, or add a disk or a node.");
}
