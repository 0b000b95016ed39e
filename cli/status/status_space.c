/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the table of cfs status says about replicas that wait for space. */
#include <stdio.h>

#include "cli/lib/lookup.h"
#include "cli/status/disks.h"
#include "cli/status/status.h"
#include "cluster/config/config_spread.h"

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
		if (fs->is_data && u ? usages_has_room(&s->usages, n, CLASS_ANY, u->bytes) :
				       !n->disk_full)
			return false;
		has_node = true;
	}
	return has_node;
}

static void print_rebuilds(const struct status *s)
{
	const struct config *c = s->config;
	size_t nr = 0;
	PLACEMENT_SCOPE(p);

	if (placement_init(&p, c, NULL, NULL, NULL) < 0)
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

/* Even a move that frees space first needs some on as many nodes as there are replicas. */
static void print_spreading(const struct config *c)
{
	size_t nr_full = 0, nr_free = 0;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (n->state != NODE_UP || n->use != NODE_STORES)
			continue;
		nr_full += n->disk_full;
		nr_free += !n->disk_full;
	}
	for (const struct config_fs *fs = c->fs; nr_full && nr_free && fs < c->fs + c->nr_fs; fs++)
		if (fs->spread == SPREAD_ON && nr_free < fs->copies &&
		    !config_nr_volumes(c, config_fs_pool(fs)))
			printf("\nNO SPACE TO SPREAD: filesystem %s needs %u nodes that are not "
			       "full. "
			       "Free 100 MiB on the full ones, and it will use the others too.\n",
			       fs->name, fs->copies);
}

static void print_classes(const struct status *s)
{
	const size_t nr = disks_count_misplaced(s->disks, s->config, NULL, NULL);

	if (nr)
		printf("\nWRONG CLASS: %zu replicas lie on another class of disk than is set. CFS "
		       "relocates them when a disk of their class has space: see cfs disk list.\n",
		       nr);
}

void status_print_space(const struct status *s)
{
	if (!s->quorum)
		return;
	print_rebuilds(s);
	print_spreading(s->config);
	print_classes(s);
}
