/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The rules of shard volumes, and the scenario `comeback`: a node returns while its slot is being
 * rebuilt. That needs a spare node. So the first node has two slots there, and stands for two.
 */
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/volume/volume.h"
#include "cluster/config/config_stripe.h"
#include "fs/inode/dentry.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/wraps.h"

enum { LOOK_MS = 10, DOWN_MS = 3200, PASS_MS = 1500, NOT_YET = -1, DONE = -2 };
enum { MOVING_SLOT = 2, REBUILD_AFTER_S = 1 };

/* By replica_index(). Each seed runs in a process of its own. */
static struct watched_volume {
	bool is_old_image; /* until it counts as whole again */
	const void *serving; /* at the last survey */
	uint64_t version;
	uint64_t nr_passes; /* that were slowed down */
} watched[REPLICAS_MAX];

static struct comeback {
	unsigned step; /* 0: none is under way */
	uint32_t node, volume;
	struct disk *image;
} now;

static bool has_comebacks(void)
{
	return objects_run() && objects_run()->scenario.comebacks;
}

/* ---- the rules ---- */

void shards_check_command(struct run *r, const struct config *before, const struct config *after)
{
	for (const struct config_fs *fs = before->fs; fs < before->fs + before->nr_fs; fs++) {
		struct stripe was, is;

		if (config_fs_by_id(after, fs->id) || !config_stripe_load(after, fs->stripe, &is))
			continue;
		config_stripe_load(before, fs->stripe, &was);
		/* A slot with too many twins gives up the newest. */
		if (fs == was.slots[fs->slot] && was.nr_volumes >= was.width + SLOT_VOLUMES_MAX - 1)
			continue;
		if (!is.slots[fs->slot] || is.slots[fs->slot]->lacks_shards)
			sim_fail(&r->sim, "%s goes before its successor is whole", fs->name);
	}
}

void shards_note_restore(const struct run *r, uint32_t node)
{
	for (const struct config_fs *fs = r->config->fs; fs < r->config->fs + r->config->nr_fs;
	     fs++)
		if (fs->stripe && fs->server == node)
			watched[replica_index(fs->id)].is_old_image = true;
}

bool shards_must_be_there(const struct config_fs *volume)
{
	return config_shard_stock(volume) != SHARDS_LACKING &&
	       !watched[replica_index(volume->id)].is_old_image;
}

/* The status believes a volume unless the configuration or the volume itself objects. */
static void check_status(struct run *r, struct volume *v, const struct config_fs *fs)
{
	struct watched_volume *w = &watched[replica_index(fs->id)];
	struct dentry d;

	if (fs->lacks_shards || shard_fill_is_unchecked(v) ||
	    (w->serving == v->serving && w->version == r->config->version))
		return;
	*w = (struct watched_volume){ false, v->serving, r->config->version, w->nr_passes };
	os_self->is_watched = true;
	for (const struct known_object *o = objects_first(); o; o = o->next)
		if (o->place == fs->stripe && o->is_acknowledged && !o->deleted_epoch &&
		    dentry_load(store_view(v->store), INODE_ROOT, o->name.text, &d) == -ENOENT)
			sim_fail(&r->sim, "%s counts as whole, and lacks its shard of %s", fs->name,
				 o->name.text);
	os_self->is_watched = false;
}

/* A pass takes as long as on a large disk. */
static void slow_down(struct run *r, struct volume *v, const struct config_fs *fs)
{
	struct watched_volume *w = &watched[replica_index(fs->id)];
	struct object_service *s = &v->serving->objects;
	/* The successor has all shards to compute, and the others mostly just list theirs. */
	const uint64_t most_ms = fs->id > now.volume ? 3 * PASS_MS : PASS_MS;

	if (r->over)
		s->due_us = 0;
	else if (now.step && s->fill.is_running && s->fill.nr_passes != w->nr_passes)
		s->due_us = (volume_now_ms(v) + world_between(&r->sim.world, 0, most_ms)) * 1000;
	w->nr_passes = s->fill.is_running ? s->fill.nr_passes : 0;
}

void shards_watch(struct volume *v)
{
	struct run *r = objects_run();
	const struct config_fs *fs = config_fs_by_id(r->config, v->fs);

	if (fs && has_comebacks())
		slow_down(r, v, fs);
	/* That scenario damages metadata, and has its own oracle. */
	if (fs && fs->server == os_self->node_id && !r->scenario.is_crossed)
		check_status(r, v, fs);
}

/* ---- the scenario: each step returns the milliseconds until the next one ---- */

void shards_configure(const struct run *r, struct config *c)
{
	if (!r->scenario.comebacks)
		return;
	c->rebuild_after_s = REBUILD_AFTER_S;
	for (struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (fs->stripe)
			fs->server = fs->members[0] = fs->in_sync[0] = 1 +
								       (fs->slot == MOVING_SLOT);
}

/* Otherwise no object would be coded into a set whose slots share a node. */
WRAPS(config_stripe_faults);
int __wrap_config_stripe_faults(const struct config *c, const struct stripe *s)
{
	const int faults = __real_config_stripe_faults(c, s);
	int nr_ready = 0;

	for (unsigned i = 0; has_comebacks() && i < s->width; i++)
		nr_ready += config_shard_is_ready(c, s->slots[i]);
	return MAX(faults, nr_ready - (int)s->k);
}

static unsigned between(struct run *r, unsigned lo, unsigned hi)
{
	return (unsigned)world_between(&r->sim.world, lo, hi);
}

static const struct config_fs *slot_of(const struct run *r, unsigned slot)
{
	struct stripe set = { 0 };

	config_stripe_next(r->config, &set);
	return set.slots[slot];
}

static const char *path_of(uint32_t volume)
{
	static char path[16];

	snprintf(path, sizeof(path), "fs/%u", volume);
	return path;
}

static int take_image(struct run *r)
{
	if (!run_is_whole(r))
		return NOT_YET;
	now.volume = slot_of(r, MOVING_SLOT)->id;
	now.node = slot_of(r, MOVING_SLOT)->server;
	if (!between(r, 0, 3)) {
		now.image = disk_new(&r->sim.world, now.node);
		restore_copy(r->nodes[now.node - 1]->disk, now.image, "", false);
	}
	r->hurry_until = r->sim.world.now + 100 * MS;
	return (int)between(r, 100, 600);
}

static bool has_coded_object(void)
{
	for (const struct known_object *o = objects_first(); o; o = o->next)
		if (o->code && o->is_acknowledged && !o->deleted_epoch)
			return true;
	return false;
}

static void change_again(void *run)
{
	((struct run *)run)->all_look = false;
}

static int leave(struct run *r)
{
	struct node *n = r->nodes[now.node - 1];

	if (!has_coded_object())
		return NOT_YET;
	r->sim.conf.storm_us = MAX(r->sim.conf.storm_us, r->sim.world.now + 2 * DOWN_MS * MS);
	/* Otherwise few of the objects would outlast the node's absence. */
	r->all_look = between(r, 0, 3);
	world_after(n->p.w, 0, (DOWN_MS + PASS_MS) * MS, change_again, r, NULL);
	node_kill(n, DOWN_MS * MS);
	if (now.image) {
		world_log(n->p.w, n->p.proc, "gets an old image of its shard volume back");
		restore_copy(now.image, n->disk, path_of(now.volume), false);
		durable_forget(n->dir, now.node, false);
		shards_note_restore(r, now.node);
	}
	return (int)between(r, DOWN_MS - 400, DOWN_MS + 600);
}

/* Unless the node that returns has an old image, another slot may lose all its shards. */
static int strike_again(struct run *r)
{
	const struct config_fs *first = slot_of(r, 0);
	struct node *n = r->nodes[first->server - 1];

	if (now.image || !between(r, 0, 3)) {
		node_kill(r->nodes[between(r, 0, SIM_NODES - 1)], between(r, 10, 3000) * MS);
		return DONE;
	}
	world_log(n->p.w, n->p.proc, "loses the shards of slot 0");
	node_kill(n, between(r, 10, 100) * MS);
	restore_wipe(n->disk, path_of(first->id));
	disk_remove(disk_lookup(n->disk->root, "fs"), path_of(first->id) + strlen("fs/"));
	disk_sync(disk_lookup(n->disk->root, "fs"));
	durable_forget(n->dir, n->p.node_id, false);
	watched[replica_index(first->id)].is_old_image = true;
	return DONE;
}

static void play(void *arg)
{
	static int (*const steps[])(struct run *r) = { take_image, leave, strike_again };
	struct run *r = arg;
	const int ms = r->over ? DONE : steps[now.step - 1](r);

	if (ms == DONE)
		return;
	now.step += ms != NOT_YET;
	world_after(&r->sim.world, 0, (ms == NOT_YET ? LOOK_MS : (unsigned)ms) * MS, play, r, NULL);
}

void shards_come_back(struct run *r)
{
	if (now.step)
		return;
	now.step = 1;
	play(r);
}
