/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/export_objects.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backup/export_tiers.h"
#include "backup/replica.h"
#include "cfsd/readonly/store_readonly.h"
#include "cluster/identity/disk_table.h"
#include "cluster/identity/recovery.h"
#include "common/array.h"
#include "common/by_id.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/text_file.h"
#include "fs/inode/dentry.h"
#include "fs/objects/erasure.h"
#include "fs/ops/content.h"

enum { OPEN_MAX = 64, CACHED_MAX = 16 };

struct volume_replica {
	uint32_t id;
	char *dir;
	enum store_how how;
	bool is_unusable;
	struct store_readonly open;
};

struct cached_object {
	struct wire_object object;
	void *bytes;
	bool is_found;
	bool is_shard; /* Its size is that of a shard, and only the decoded object has a hash. */
};

struct export_objects {
	const struct config *config;
	struct volume_replica *replicas;
	size_t nr_replicas, nr_open;
	struct export_tiers tiers;
	struct cached_object cached[CACHED_MAX];
	size_t nr_loaded;
	uint32_t *lacking; /* places; common/by_id.h */
	size_t nr_lacking;
};

/* ---- finding replicas ---- */

static bool has_replica(const struct export_objects *all, const char *dir)
{
	for (size_t i = 0; i < all->nr_replicas; i++)
		if (!strcmp(all->replicas[i].dir, dir))
			return true;
	return false;
}

/* Even an old or unfinished copy will do, because the hash tells whether an object is right. */
static int add_replicas_in(struct export_objects *all, const char *disk, const char *folder)
{
	_cleanup_free_ char *path = realpath(PATH_JOIN(disk, folder), NULL);
	_cleanup_dir_ DIR *entries = path ? file_open_dir(path) : NULL;

	DIR_FOREACH(entries, e) {
		_cleanup_free_ char *dir = file_join(path, e->d_name);
		const uint32_t id = (uint32_t)strtoul(e->d_name, NULL, 10);

		if (!dir)
			return -ENOMEM;
		if (id && !has_replica(all, dir) &&
		    ARRAY_ADD(all->replicas, all->nr_replicas,
			      ((struct volume_replica){ id, TAKE_PTR(dir) })))
			return -ENOMEM;
	}
	return 0;
}

static int add_disk(struct export_objects *all, const char *disk)
{
	return add_replicas_in(all, disk, "fs") ?: add_replicas_in(all, disk, RECOVERY_UNUSED);
}

static int add_node(struct export_objects *all, const char *state_dir)
{
	DISK_TABLE_SCOPE(t);
	const bool has_table = disk_table_load(state_dir, &t) > 0;
	int r = add_disk(all, state_dir);

	for (uint32_t i = DISK_OF_STATE + 1; !r && has_table && i < DISKS_MAX; i++)
		if (*t.disks[i].dir && !disk_label_check(&t.disks[i]))
			r = add_disk(all, t.disks[i].dir);
	return r;
}

struct export_objects *export_objects_new(const char *const *dirs, const struct config *c)
{
	struct export_objects *all = calloc(1, sizeof(*all));

	for (; all && *dirs; dirs++)
		if (add_node(all, *dirs) < 0)
			export_objects_free(TAKE_PTR(all));
	if (all)
		all->config = c;
	return all;
}

/* ---- opening them ---- */

static void close_replica(struct export_objects *all, struct volume_replica *rp)
{
	all->nr_open -= rp->open.store != NULL;
	store_readonly_close(&rp->open);
}

void export_objects_free(struct export_objects *all)
{
	if (!all)
		return;
	for (size_t i = 0; i < all->nr_replicas; i++) {
		close_replica(all, &all->replicas[i]);
		free(all->replicas[i].dir);
	}
	for (size_t i = 0; i < CACHED_MAX; i++)
		free(all->cached[i].bytes);
	export_tiers_release(&all->tiers);
	free(all->replicas);
	free(all->lacking);
	free(all);
}

static int open_replica(struct export_objects *all, struct volume_replica *rp)
{
	int r;

	if (rp->open.store)
		return 0;
	for (size_t i = 0; all->nr_open >= OPEN_MAX; i++)
		close_replica(all, &all->replicas[i]);
	r = store_readonly_open(rp->dir, rp->how, &rp->open);
	all->nr_open += !r;
	return r;
}

/* ---- reading ---- */

static bool read_file(const struct fs_view *view, uint64_t ino, struct cached_object *to)
{
	struct inode in;

	return !inode_load(view, ino, &in) && S_ISREG(in.mode) && in.size == to->object.size &&
	       !content_read(&(struct op_env){ .view = view }, &in, to->bytes, in.size, 0) &&
	       (to->is_shard || object_hash(to->bytes, in.size) == to->object.hash);
}

/* Advances *FS to the next filesystem that has objects in the volume. */
static bool next_filesystem(const struct fs_view *view, uint32_t *fs)
{
	struct object_name name = object_name(*fs + 1, &(struct wire_object){ 0 });
	VIEW_SCAN(s, view, KEY_DENTRY(INODE_ROOT, name.text), VIEW_SAME_NUMBER);

	while (*fs < UINT32_MAX && view_next(&s)) {
		size_t len;
		const char *text = meta_key_name(s.at.key, s.at.klen, &len);

		snprintf(name.text, sizeof(name.text), "%.*s", (int)len, text);
		if (object_name_parse(name.text, fs, &(struct wire_object){ 0 }))
			return true;
	}
	return false;
}

/* A replica does not record the id of its filesystem, and its directory may have any name. */
static bool read_by_name(const struct fs_view *view, struct cached_object *to)
{
	struct dentry d;

	for (uint32_t fs = 0; next_filesystem(view, &fs);)
		if (!dentry_load(view, INODE_ROOT, object_name(fs, &to->object).text, &d) &&
		    read_file(view, d.ino, to))
			return true;
	return false;
}

/* A repair of the volume has put the objects there whose names it has lost. */
static bool read_nameless(const struct fs_view *view, struct cached_object *to)
{
	struct dentry d;

	if (dentry_load(view, INODE_ROOT, "lost+found", &d))
		return false;

	VIEW_SCAN(s, view, KEY_OF(META_DENTRY, d.ino), VIEW_SAME_NUMBER);

	while (view_next(&s))
		if (!dentry_decode(s.at.val, s.at.vlen, &d) && read_file(view, d.ino, to))
			return true;
	return false;
}

/* 1: it is read. 0: the replica lacks it. -errno: the replica's metadata cannot be read. */
static int read_from(struct export_objects *all, struct volume_replica *rp,
		     struct cached_object *to)
{
	int r = open_replica(all, rp);

	if (r < 0)
		return r;
	if (read_by_name(store_view(rp->open.store), to) ||
	    (!to->is_shard && read_nameless(store_view(rp->open.store), to)))
		return 1;
	return store_meta(rp->open.store)->unreadable ? -EIO : 0;
}

static bool read_from_volume(struct export_objects *all, struct cached_object *to)
{
	for (size_t i = 0; i < all->nr_replicas; i++) {
		struct volume_replica *rp = &all->replicas[i];
		int r = rp->id == to->object.place && !rp->is_unusable ? read_from(all, rp, to) : 0;

		if ((r == -EIO || r == -EBADMSG) && rp->how == STORE_AS_IS) {
			close_replica(all, rp);
			rp->how = STORE_REPAIRED;
			r = read_from(all, rp, to);
		}
		if (r > 0)
			return true;
		rp->is_unusable |= r < 0;
		if (r < 0)
			replica_explain("export", rp->dir, r);
	}
	return false;
}

/* Decodes from the shards that are FOUND, without that of the slot SKIPPED. */
static bool decode(const struct stripe *set, const uint8_t *const *found, unsigned skipped,
		   struct cached_object *to)
{
	const size_t len = erasure_shard_len(set->code, to->object.size);
	_cleanup_free_ uint8_t *data = malloc(set->k * len);
	const uint8_t *known[CODE_WIDTH_MAX] = { 0 };
	uint8_t *wanted[CODE_WIDTH_MAX] = { 0 };

	for (unsigned i = 0; data && i < set->width; i++) {
		known[i] = i == skipped ? NULL : found[i];
		wanted[i] = i < set->k ? data + i * len : NULL;
	}
	if (!data || erasure_compute(set->code, known, wanted, (uint32_t)len) < 0 ||
	    object_hash(data, to->object.size) != to->object.hash)
		return false;
	memcpy(to->bytes, data, to->object.size);
	return true;
}

/* A copy that was taken from a running node may have a wrong shard, so each is left out once. */
static bool read_from_stripe(struct export_objects *all, struct cached_object *to)
{
	const uint8_t *found[CODE_WIDTH_MAX] = { 0 };
	struct cached_object shard = { to->object, .is_shard = true };
	_cleanup_free_ uint8_t *shards = NULL;
	struct stripe set;

	if (!all->config || !config_stripe_load(all->config, to->object.place, &set))
		return false;
	shard.object.size = erasure_shard_len(set.code, to->object.size);
	shards = malloc((size_t)set.width * shard.object.size);
	for (size_t i = 0; shards && i < set.nr_volumes; i++) {
		const size_t slot = set.volumes[i]->slot;

		shard.object.place = set.volumes[i]->id;
		shard.bytes = shards + slot * shard.object.size;
		if (!found[slot] && read_from_volume(all, &shard))
			found[slot] = shard.bytes;
	}
	for (unsigned skipped = set.width + 1; skipped--;)
		if (decode(&set, found, skipped, to))
			return true;
	return false;
}

/* NULL: there is no memory. */
static const struct cached_object *load(struct export_objects *all, const struct wire_object *o)
{
	struct cached_object *slot;

	for (slot = all->cached; slot < all->cached + CACHED_MAX; slot++)
		if (slot->bytes && object_is_same(&slot->object, o))
			return slot;
	slot = &all->cached[all->nr_loaded++ % CACHED_MAX];
	slot->bytes = slot->bytes ?: malloc(OBJECT_SIZE_MAX);
	if (!slot->bytes)
		return NULL;
	slot->object = *o;
	if (o->place & PLACE_TIER)
		slot->is_found = export_tiers_read(&all->tiers, all->config, o, slot->bytes);
	else if (place_is_stripe(o->place))
		slot->is_found = read_from_stripe(all, slot);
	else
		slot->is_found = read_from_volume(all, slot);
	if (!slot->is_found)
		(void)BY_ID_ADD(all->lacking, all->nr_lacking, o->place);
	return slot;
}

int export_objects_fetch(void *objects, const struct wire_object_part *part, void *buf)
{
	const struct cached_object *slot = load(objects, &part->object);

	if (!slot || !slot->is_found)
		return slot ? -EIO : -ENOMEM;
	memcpy(buf, (const uint8_t *)slot->bytes + part->object_off, part->len);
	return 0;
}

static void report_stripe(const struct config *c, uint32_t place)
{
	struct stripe set;

	if (!c || !config_stripe_load(c, place, &set)) {
		print_error(
			"cfs export: coded objects need the cluster's configuration: export from "
			"a state directory that is as recent as the replica\n");
		return;
	}
	print_error("cfs export: too few shards of stripe set %" PRIu32 " are here: give --objects "
		    "copies of the state directories or disks of any %u of",
		    place & ~PLACE_STRIPE, set.k);
	for (unsigned i = 0; i < set.width; i++) {
		const struct config_node *n = set.slots[i] ?
						      config_node_by_id(c, set.slots[i]->server) :
						      NULL;

		if (n)
			print_error(" %s", n->name);
	}
	print_error("\n");
}

void export_objects_report(const struct export_objects *all)
{
	for (size_t i = 0; i < all->nr_lacking; i++) {
		const uint32_t place = all->lacking[i];
		const struct config_fs *fs = all->config ? config_fs_by_id(all->config, place) :
							   NULL;
		char holders[REPLICA_HOLDERS_SIZE];

		if (place & PLACE_TIER)
			export_tiers_report(all->config, place & ~PLACE_TIER);
		else if (place_is_stripe(place))
			report_stripe(all->config, place);
		else
			print_error("cfs export: objects of data volume %" PRIu32
				    " are missing or damaged here: "
				    "give --objects a copy of the state directory or disk of %s\n",
				    place,
				    fs ? replica_holders(all->config, fs, holders) :
					 "another node");
	}
}
