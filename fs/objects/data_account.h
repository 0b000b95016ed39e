/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The account of a filesystem's bytes: where they lie, how many replicas each place has now, what
 * still has to move, and what is missing. The primary and the cfs command both derive it from the
 * configuration and the primary's counts. Data that only snapshots have is included. Pure.
 */
#ifndef CFS_FS_OBJECTS_DATA_ACCOUNT_H
#define CFS_FS_OBJECTS_DATA_ACCOUNT_H

#include "cluster/config/config.h"
#include "fs/objects/object.h"

/*
 * In a list of usages, this place counts the objects that their own place does not have. No tier
 * has the id 0, so version 0.3.0 ignores it.
 */
#define PLACE_MISSING PLACE_TIER

/* In bytes. */
struct data_sum {
	uint64_t bytes;
	uint64_t leaving; /* the part of `bytes` that the settings want somewhere else */
	uint64_t garbage; /* no longer needed, and not deleted yet */
};

struct data_account {
	unsigned own_replicas; /* of the filesystem itself, up and in sync */
	unsigned fewest_replicas; /* the same, of the worst protected byte in the cluster */
	struct data_sum volumes, tiers;
	uint64_t coded; /* the part of `volumes` that lies in stripe sets */
	uint64_t short_of_shards; /* the part of that whose sets have slots that are not ready */
	int coded_faults; /* The worst of those sets survives so many more; -1: it cannot be read.
			   */
	uint64_t unserved; /* bytes whose data volume has no primary, or whose set too few slots */
	uint64_t missing; /* bytes that no place has any more */
	uint64_t pools; /* the bit 1 << pool for each data volume that has some of the bytes */

	struct data_place {
		uint32_t id;
		enum { DATA_ON_VOLUME, DATA_CODED, DATA_IN_TIER, DATA_DESTROYED } kind;
		unsigned copies, replicas; /* of a data volume: as set; up and in sync */
		struct data_sum sum;
	} *places;
	size_t nr_places;
};

/* Replaces A, which is all zero at first. USAGES is a list of place_usage. 0 or -errno. */
int data_account_fill(struct data_account *a, const struct config *c, const struct config_fs *fs,
		      struct wire_blob usages);
void data_account_release(struct data_account *a);

static inline uint64_t data_account_leaving(const struct data_account *a)
{
	return a->volumes.leaving + a->tiers.leaving;
}

/* What the filesystem has at one place; zeros if it has nothing there. */
struct data_sum data_account_at(const struct data_account *a, uint32_t place);
/* The bytes on data volumes that have fewer than DUE replicas now. */
uint64_t data_account_below(const struct data_account *a, unsigned due);
/* Those, and the coded bytes that lack shards. */
static inline uint64_t data_account_lacking(const struct data_account *a, unsigned due)
{
	return data_account_below(a, due) + a->short_of_shards;
}
/* The bytes on data volumes that are set to fewer. They get their replicas only by moving. */
uint64_t data_account_set_below(const struct data_account *a, unsigned due);
/* The bytes on data volumes with a replica or a shard on NODE. */
uint64_t data_account_on_node(const struct data_account *a, const struct config *c, uint32_t node);

/* Do the settings of FS want its objects somewhere else than at PLACE? */
bool data_must_leave(const struct config *c, const struct config_fs *fs, uint32_t place);
/* For a message: "data volume", "stripe set" or "tier", and the number that follows. */
const char *data_place_noun(uint32_t place);
uint32_t data_place_number(uint32_t place);
/* Does an object that cannot be read there stay so? A data volume may yet repair its damage. */
bool data_place_damage_is_final(uint32_t place);
/* True if PLACE has existed, and was removed with whatever it had. */
bool data_place_is_destroyed(const struct config *c, uint32_t place);
/* The replicas that are in sync and up. The last ones stay in sync when their nodes die. */
size_t replicas_ready(const struct config *c, const struct config_fs *fs);

#endif
