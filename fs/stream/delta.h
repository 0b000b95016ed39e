/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What differs between two snapshots, by inode. Either may be the later one. The work and the
 * memory are in proportion to the change; directories that only the target has are not looked into.
 */
#ifndef CFS_FS_STREAM_DELTA_H
#define CFS_FS_STREAM_DELTA_H

#include "common/hash.h"
#include "fs/stream/calls.h"

enum { SNAPSHOT_EMPTY = 0 }; /* in place of a snapshot's id: a filesystem without files */

struct block_range {
	uint64_t first, end;
};

/* An inode of the base that the stream has to name. */
struct delta_inode {
	uint64_t ino;
	struct wire_attr base,
		target; /* a mode of 0: the target lacks it, or it is only on a path */
	bool differs; /* in more than its names and its atime */
	struct block_range *ranges; /* of contents that may differ */
	size_t nr_ranges;

	uint32_t nr_lost;
	size_t last_lost; /* 1 + its index in the delta's `lost`; 0: none */
	uint64_t parent; /* with `name`, one of its places in the base (places.h) */
	char *name;
	bool is_introduced; /* to the receiver */
	UT_hash_handle hh;
};

struct delta_name {
	uint64_t dir;
	char *name;
	struct wire_attr attr;
	size_t earlier_lost; /* of the same inode, as `last_lost` */
};

struct delta {
	const struct fs_calls *calls;
	uint32_t base, target;
	struct delta_inode *inodes;
	/* A directory comes before the names in it. */
	struct delta_name *lost, *gained;
	size_t nr_lost, nr_gained;
};

/* D has its first three fields. Release it also after an error. */
int delta_find(struct delta *d);
void delta_release(struct delta *d);

struct delta_inode *delta_inode_of(const struct delta *d, uint64_t ino);
/* NULL: there is no memory. */
struct delta_inode *delta_add_inode(struct delta *d, uint64_t ino);
/* Does nothing if IN has a place, or if it loses this name and a diff should show another. */
int delta_set_place(const struct delta *d, struct delta_inode *in, uint64_t parent,
		    const char *name);
/* Do both snapshots have it? */
static inline bool delta_survives(const struct delta_inode *in)
{
	return in && in->base.mode && in->target.mode;
}

#endif
