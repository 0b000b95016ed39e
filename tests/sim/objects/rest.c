/* SPDX-License-Identifier: GPL-2.0-or-later */
/* At rest, the places have exactly the objects that rows name, and no job has left anything. */
#include <string.h>

#include "cluster/config/config_tier.h"
#include "fs/inode/inode.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/console.h"
#include "tests/sim/os/status.h"

enum { PATIENCE_MS = 30000, LOOK_MS = 100, SWEEP_LOOKS = 5 };

static struct store *replica_of(const struct run *r, const struct config_fs *fs, size_t member)
{
	return r->nodes[fs->members[member] - 1]->replicas[replica_index(fs->id)].store;
}

static bool has_key(const struct store *s, uint8_t kind)
{
	VIEW_SCAN(scan, store_view(s), KEY_KIND(kind), VIEW_SAME_KIND);

	return view_next(&scan);
}

/* The surveys find each of the named ones, so the number tells whether there are others. */
static bool has_stray_inode(const struct store *root, const struct config_fs *volume,
			    const struct store *s)
{
	uint64_t nr_named = 0;

	for (const struct known_object *o = objects_first(); o; o = o->next)
		nr_named += o->place == config_volume_place(volume) && !o->deleted_epoch &&
			    maps_name_object(root, o->name.text);
	return store_view(s)->counters.nr_inodes > nr_named + 1;
}

static bool is_in_step(const struct run *r, const struct config_fs *fs)
{
	for (size_t i = 0; i < fs->nr_members; i++)
		if (!replica_of(r, fs, i) || store_position(replica_of(r, fs, i)).lsn !=
						     store_position(replica_of(r, fs, 0)).lsn)
			return false;
	return true;
}

/* NULL: nothing. */
static const char *find_leftover(const struct run *r)
{
	const struct config *c = r->config;
	const struct store *root = replica_of(r, c->fs, 0);

	if (!objects_are_whole(r) || !is_in_step(r, c->fs))
		return "a replica that is behind";
	if (has_key(root, META_MAP_CUT))
		return "a cut";
	if (has_key(root, META_MAP_BYTES))
		return "an inline row";
	if (has_key(root, META_GARBAGE))
		return "garbage";
	if (c->fs->spread != SPREAD_ON && has_key(root, META_MAP))
		return "a map of a filesystem that does not spread";
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (fs->is_data &&
		    (!is_in_step(r, fs) || has_stray_inode(root, fs, replica_of(r, fs, 0))))
			return "an object without a row";
	if (!disks_have_their_classes(r))
		return "a replica on the wrong class of disk";
	for (const struct known_object *o = objects_first(); o; o = o->next)
		if (o->is_in_tier && (!c->fs->tier || !maps_name_object(root, o->name.text)))
			return "an object in the tier";
	return NULL;
}

static void survey(struct run *r)
{
	const struct config *c = r->config;

	for (size_t i = 0; i < c->fs->nr_members; i++) {
		maps_survey(&r->sim, c->fs->members[i], replica_of(r, c->fs, i), UINT64_MAX);
		/* Packing leaves more blocks under rows. No scrub reads those, so they may rot. */
		if (i && !(r->scenario.storage && r->scenario.rots))
			maps_compare_hidden(&r->sim, replica_of(r, c->fs, 0),
					    replica_of(r, c->fs, i));
	}
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		for (size_t i = 0; fs->is_data && i < fs->nr_members; i++)
			objects_survey_volume(&r->sim, fs->members[i], fs, replica_of(r, fs, i));
}

/* A restore may have made the tier read-only, and a wrong clock can stretch its grace time. */
static void release_tier(struct run *r)
{
	struct config_tier t = r->config->tiers[0];
	struct wire_writer w = { 0 };

	if (!t.is_read_only && !t.grace_s)
		return;
	t.is_read_only = false;
	t.grace_s = 0;
	config_tier_encode(&w, &t);
	console_order(r, CMD_tier_set, &(struct cmd_tier_set){ wire_blob_of(&w) });
	wire_writer_release(&w);
}

/* Twice in a row, so that no store is in the middle of a record. */
void objects_come_to_rest(struct run *r)
{
	struct world *w = &r->sim.world;
	const uint64_t until = w->now + PATIENCE_MS * MS;

	for (unsigned nr_looks = 0, nr_clean = 0; !r->sim.failed; nr_looks++) {
		const char *left = find_leftover(r);

		nr_clean = left ? 0 : nr_clean + 1;
		if (nr_clean == 2) {
			survey(r);
			return;
		}
		if (left && w->now > until)
			sim_fail(&r->sim, "all is calm, and %s is left", left);
		if (left && !(nr_looks % SWEEP_LOOKS)) {
			if (r->config->nr_tiers)
				release_tier(r);
			/* The status was judged before, and a sweep waits for this. */
			status_acknowledge_loss(r);
			settings_sweep_now(r);
		}
		world_run(w, w->now + LOOK_MS * MS);
	}
}

void objects_bring_back(struct run *r)
{
	if (!r->sim.failed && console_order(r, CMD_fs_set_spread,
					    &(struct cmd_fs_set_spread){ SIM_FS, SPREAD_OFF }) < 0)
		sim_fail(&r->sim, "spreading cannot be turned off");
	objects_come_to_rest(r);
}
