/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/lease/class_plan.h"

#include <sys/param.h>

#include "cluster/config/config_spread.h"

enum { MOVING_MAX = 4 };

struct supply {
	size_t nr_nodes;
	uint64_t size;
};

/* False: the class of some disk is not known for sure. */
static bool survey(const struct config *c, const struct usages *all,
		   struct supply ret_supply[NR_CLASSES])
{
	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (n->use != NODE_STORES || n->state == NODE_NEVERUP)
			continue;
		if (!n->classes || n->classes & CLASSES_ARE_GUESSED)
			return false;
		for (enum disk_class i = CLASS_SSD; i < NR_CLASSES; i++) {
			const struct wire_usage *disks = usages_of_disks(all, n, i);

			ret_supply[i].nr_nodes += disks != NULL;
			ret_supply[i].size += disks ? disks->size : 0;
		}
	}
	return true;
}

/* The replica must have room to double. */
static bool fits_on_ssds(const struct config *c, const struct usages *all,
			 const struct config_fs *fs, size_t due)
{
	const struct wire_usage *u = usages_find(all, fs->id, fs->server);
	size_t nr = 0;

	for (size_t i = 0; u && i < c->nr_nodes && nr < due; i++)
		nr += usages_has_room(all, &c->nodes[i], CLASS_SSD, 2 * u->bytes);
	return nr >= due;
}

bool class_plan_choice(const struct placement *p, const struct usages *all,
		       struct cmd_fs_choose_class *ret_cmd)
{
	struct supply supply[NR_CLASSES] = { 0 };

	if (!survey(p->c, all, supply))
		return false;
	for (const struct config_fs *fs = p->c->fs; fs < p->c->fs + p->c->nr_fs; fs++) {
		const size_t due = MAX(1, MIN(fs->copies, p->nr_stores));

		if (fs->spread != SPREAD_ON || supply[CLASS_SSD].nr_nodes < due ||
		    supply[CLASS_HDD].nr_nodes < due)
			continue;
		*ret_cmd = (struct cmd_fs_choose_class){ fs->id, STORAGE_DATA_CLASS, CLASS_HDD };
		if (fs->storage[STORAGE_DATA_CLASS] == CLASS_AUTO &&
		    supply[CLASS_HDD].size >= supply[CLASS_SSD].size)
			return true;
		*ret_cmd = (struct cmd_fs_choose_class){ fs->id, STORAGE_CLASS, CLASS_SSD };
		if (fs->storage[STORAGE_CLASS] == CLASS_AUTO && fits_on_ssds(p->c, all, fs, due))
			return true;
	}
	return false;
}

/* A node that has not told its classes keeps its replicas. */
static uint32_t misplaced_member(const struct config *c, const struct config_fs *fs)
{
	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++) {
		const struct config_node *n = config_node_by_id(c, *id);

		if (n && n->classes && !config_node_has_class(n, config_fs_class(fs)))
			return *id;
	}
	return 0;
}

bool class_plan_move(const struct placement *p, const struct usages *all,
		     struct cmd_fs_place *ret_cmd)
{
	const struct config *c = p->c;
	size_t nr_moving = 0;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		nr_moving += fs->nr_leaving != 0;
	for (const struct config_fs *fs = c->fs; nr_moving < MOVING_MAX && fs < c->fs + c->nr_fs;
	     fs++) {
		const uint32_t from = fs->chosen ? 0 : misplaced_member(c, fs);
		const struct wire_usage *u = from ? usages_find(all, fs->id, fs->server) : NULL;

		if (!u || !placement_can_exchange(p, fs))
			continue;
		*ret_cmd = (struct cmd_fs_place){ fs->id,
						  usages_find_target(all, p, fs, from, u->bytes,
								     config_rack_mates(c, fs, from,
										       0)),
						  from };
		if (ret_cmd->add)
			return true;
	}
	return false;
}
