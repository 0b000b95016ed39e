/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A *stripe set* has a *slot* for each shard of an erasure code. Each slot is a data volume with
 * one replica, a *shard volume*, and no two are on the same node. The configuration has only the
 * volumes; this file puts the sets together from them. docs/design/coding.md has the design.
 *
 * While a slot is rebuilt, its former volumes stay beside the new one. These *twins* all have the
 * flag `lacks_shards`. The first that proves to have all shards stays, and the others go.
 */
#ifndef CFS_CLUSTER_CONFIG_STRIPE_H
#define CFS_CLUSTER_CONFIG_STRIPE_H

#include "cluster/config/config_storage.h"

enum { CODE_WIDTH_MAX = CODE_K_MAX + CODE_M_MAX, CODE_AUTO_NODES = 4, CODE_TEXT_LEN = 12 };
/* From that level on a slot can have twins, and a volume can be unchecked. */
enum { CONFIG_TWINS_LEVEL = 11, SLOT_VOLUMES_MAX = 3 };

/* What a shard volume has. The values are wire and disk format. */
enum shard_stock {
	SHARDS_WHOLE = 0,
	SHARDS_LACKING = 1,
	SHARDS_UNCHECKED = 2, /* It was whole, but may have returned from an old disk image. */
};

static inline enum shard_stock config_shard_stock(const struct config_fs *volume)
{
	if (volume->is_unchecked)
		return SHARDS_UNCHECKED;
	return volume->lacks_shards ? SHARDS_LACKING : SHARDS_WHOLE;
}

/* The id of a set is this bit with the number of its first volume. It is a place of objects. */
#define PLACE_STRIPE (UINT32_C(1) << 30)

static inline bool place_is_stripe(uint32_t place)
{
	return place >> 30 == 1;
}

/* The place whose objects, or whose shards, the data volume has. */
static inline uint32_t config_volume_place(const struct config_fs *volume)
{
	return volume->stripe ?: volume->id;
}

struct stripe {
	uint32_t id, code;
	unsigned k, width;
	enum disk_class disk_class;
	const struct config_fs *slots[CODE_WIDTH_MAX]; /* the newest volumes; NULL: it is empty */
	const struct config_fs *volumes[CODE_WIDTH_MAX * SLOT_VOLUMES_MAX]; /* all, oldest first */
	unsigned nr_volumes;
};

/* False: C has no such set. */
bool config_stripe_load(const struct config *c, uint32_t id, struct stripe *ret_stripe);
/* Replaces S with the set that has the next higher id. S->id is 0 at first. False at the end. */
bool config_stripe_next(const struct config *c, struct stripe *s);
bool config_stripe_was_destroyed(const struct config *c, uint32_t id);

/* Does the slot have all its shards, on a node that is up? VOLUME may be NULL. */
bool config_shard_is_ready(const struct config *c, const struct config_fs *volume);
/* The same, but it may be unchecked. */
bool config_shard_is_usable(const struct config *c, const struct config_fs *volume);
/* Has a newer volume taken over the slot of VOLUME? */
bool config_shard_is_former(const struct config *c, const struct config_fs *volume);
/*
 * How many more nodes may fail before objects cannot be read. -1: that is so already. Unchecked
 * volumes count only for the difference between that and 0.
 */
int config_stripe_faults(const struct config *c, const struct stripe *s);
/* Is VOLUME a shard volume whose shards the usable volumes on other nodes can give again? */
bool config_shard_is_spare(const struct config *c, const struct config_fs *volume);

/* Has NODE a replica of FS, or another slot of the same set? */
bool config_fs_occupies(const struct config *c, const struct config_fs *fs, uint32_t node);
/* The next volume behind AFTER, which may be NULL, that is another slot of the set of FS. */
const struct config_fs *config_next_sibling(const struct config *c, const struct config_fs *fs,
					    const struct config_fs *after);

/* The code that FS gives to its quiet objects; 0: none. */
uint32_t config_fs_code(const struct config *c, const struct config_fs *fs);
/* May the objects of FS stay in that set? With code=auto they do if the nodes can hold it. */
bool config_fs_keeps_stripe(const struct config *c, const struct config_fs *fs,
			    const struct stripe *s);
bool config_stripe_is_used(const struct config *c, const struct stripe *s);
/* The number of shard volumes with that code and class. */
size_t config_nr_shard_volumes(const struct config *c, uint32_t code, enum disk_class disk_class);

/* As the setting is typed. Returns TEXT. */
const char *code_name(uint32_t code, char text[CODE_TEXT_LEN]);

#endif
