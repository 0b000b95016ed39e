/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Adds up the space that the removal of a snapshot would free. The primary does it in short steps,
 * and keeps nothing between them. Copies may share an object, so for such an object a step only
 * lists the rows that would go, and the command combines those lists.
 */
#ifndef CFS_FS_SNAPSHOT_FREED_SPACE_H
#define CFS_FS_SNAPSHOT_FREED_SPACE_H

#include "fs/snapshot/saved_blocks.h"

/* One step, at the primary. */
struct freed_space {
	const struct fs_view *live;
	struct batch *shared; /* the items of SNAPSHOT_SPACE in wire/snapshot.h */
	uint64_t bytes; /* apart from those */
	size_t nr_rows; /* of maps, that it has looked at */
	uint64_t file, off; /* Unless `file` is 0, freed_space_continue() must go on there. */
};

/* The blocks of ROW under BITS go. */
int freed_space_add_blocks(struct freed_space *f, const struct block_row *row, uint64_t bits);
/* The removed file INO goes, which has so many BYTES in its backing file and its map together. */
int freed_space_add_file(struct freed_space *f, uint64_t ino, uint64_t bytes);
int freed_space_continue(struct freed_space *f);
bool freed_space_is_step_over(const struct freed_space *f);

/* False: the snapshots from ID on certainly keep less than BYTES. It reads BYTES / 4096 keys. */
bool freed_space_may_reach(const struct fs_view *live, uint32_t id, uint64_t bytes);

/* In the command. NULL at first. */
struct shared_object;
/* A callback of fs_call_query(). OBJECTS is a struct shared_object **. */
int shared_objects_add(void *objects, const struct batch_item *item);
/* Returns the bytes that they would free, and releases them. */
uint64_t shared_objects_end(struct shared_object *objects);

#endif
