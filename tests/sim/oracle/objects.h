/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Every object that anybody has tried to store, with its bytes and its fate. */
#ifndef CFS_TESTS_SIM_ORACLE_OBJECTS_H
#define CFS_TESTS_SIM_ORACLE_OBJECTS_H

#include "cfsd/store/store.h"
#include "fs/objects/erasure.h"
#include "fs/objects/object.h"
#include "tests/sim/sim.h"

struct known_object {
	struct object_name name;
	uint32_t place, size;
	uint32_t code; /* of its stripe set, or 0 */
	uint8_t *shards;
	bool is_acknowledged; /* to its writer */
	bool is_in_tier;
	uint64_t deleted_epoch; /* of the first primary that has asked for that; 0: none has */
	unsigned holders,
		damaged; /* `crossed`: the nodes with a good copy, and those that were hit */
	struct known_object *next; /* by name */
	uint8_t bytes[];
};

struct known_object *objects_first(void);
/* NULL: nobody has tried to store it. */
struct known_object *objects_find(const char *name);
/* Fails the run if the name was used before. */
struct known_object *objects_add(struct sim *sim, const struct config *c,
				 const struct object_request *put);
/* What VOLUME has of O: all of it, a shard, or nothing. VOLUME may be NULL. */
struct wire_blob objects_stored(const struct known_object *o, const struct config_fs *volume);
/* The view of S, in which objects have the bytes that their writers sent. */
struct fs_view objects_view(const struct store *s);
/* S is a replica of VOLUME. It must have every object that was acknowledged and is not deleted. */
void objects_survey_volume(struct sim *sim, uint32_t node, const struct config_fs *volume,
			   struct store *s);

#endif
