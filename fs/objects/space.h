/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What is known of the disks and nodes behind the data volumes, and which volume to use. Pure. */
#ifndef CFS_FS_OBJECTS_SPACE_H
#define CFS_FS_OBJECTS_SPACE_H

#include "cluster/config/config_stripe.h"

struct room_left;

/* All zero at first. The arrays are sorted by id. */
struct volume_space {
	struct space_node {
		uint32_t id;
		uint32_t load; /* calls under way, weighted by what the node has to send */
		uint64_t paused_until_ms; /* it has not answered */
		struct space_disk {
			uint32_t id;
			uint32_t nr_users; /* only while the capacity is worked out */
			uint64_t left, share; /* the same */
			uint64_t total, free, asked_ms;
		} *disks;
		size_t nr_disks;
		struct space_replica {
			uint32_t volume, disk;
			bool is_known;
			uint64_t asked_ms;
		} *replicas;
		size_t nr_replicas;
	} *nodes;
	size_t nr_nodes;
	struct space_volume {
		uint32_t id;
		uint64_t paused_until_ms; /* a put has failed */
	} *volumes;
	size_t nr_volumes;
	uint64_t random;
};

struct space_wish {
	const struct config_fs *fs;
	uint32_t size;
	bool frees_own; /* The filesystem's own replicas get as much smaller. */
	uint32_t primary; /* Its volumes come first, unless their disks are much fuller; 0: none. */
	/* Larger objects go when this one is stored, or a file has been promised the space. */
	bool may_use_reserve;
};

/* For an object that is to be coded. */
struct stripe_wish {
	const struct config_fs *fs;
	uint32_t size;
	uint32_t from; /* its place; 0: could any object be coded? */
};

/* Objects leave so much of a disk to the filesystems' own replicas. */
uint64_t space_reserve(uint64_t total);
/* What a filesystem can still take in all. Its OWN replicas share their disks with the volumes. */
uint64_t space_with_own(uint64_t volumes_free, const struct room_left *own, bool is_root);

/* The bytes on disks for each byte of an object: of a new one, of a quiet one, and at PLACE. */
double space_cost_of_replicas(const struct config *c, const struct config_fs *fs);
double space_cost(const struct config *c, const struct config_fs *fs);
double space_cost_at(const struct config *c, uint32_t place);
/* Does an object of FS free as much at PLACE as it then takes, at COST, on that class of disks? */
bool space_move_frees(const struct config *c, const struct config_fs *fs, uint32_t place,
		      double cost);

static inline bool space_is_volume_of(const struct config_fs *volume, const struct config_fs *fs)
{
	return volume->is_data && config_fs_pool(volume) == config_fs_pool(fs);
}

void volume_space_release(struct volume_space *s);
/* NULL: no memory. Other nodes may move. */
struct space_node *space_node_of(struct volume_space *s, uint32_t node);
bool space_node_is_usable(const struct volume_space *s, const struct config *c, uint32_t node,
			  uint64_t now_ms);
/* True: the replica is to be asked now, because its disk is unknown or was not asked for AGE_MS. */
bool space_take_question(struct volume_space *s, uint32_t volume, uint32_t node, uint64_t age_ms,
			 uint64_t now_ms);
void space_note_disk(struct volume_space *s, uint32_t volume, uint32_t node, uint32_t disk,
		     uint64_t total, uint64_t free_bytes);
void space_note_put(struct volume_space *s, const struct config_fs *volume, uint32_t size);
void space_pause_volume(struct volume_space *s, uint32_t volume, uint64_t until_ms);

/* The volume for a new object; 0: none can take it now. */
uint32_t space_choose_volume(struct volume_space *s, const struct config *c,
			     const struct space_wish *wish, uint64_t now_ms);
/* The stripe set for an object of FS; 0: none has all its slots ready, and room. */
uint32_t space_choose_stripe(struct volume_space *s, const struct config *c,
			     const struct stripe_wish *wish, uint64_t now_ms);
/* The member to read from, without those in the bits of TRIED. Returns its index, or -1. */
int space_choose_replica(struct volume_space *s, const struct config *c,
			 const struct config_fs *volume, uint32_t self, uint32_t tried,
			 uint64_t now_ms);
/*
 * How large the volumes of FS are together, and how much they can still take. With a CODE, the
 * objects get that as far as its stripe sets have room.
 */
void space_capacity(struct volume_space *s, const struct config *c, const struct config_fs *fs,
		    uint32_t code, uint64_t *ret_total, uint64_t *ret_free);

#endif
