/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a mount has changed of its own and the server does not have: the records of one ship, in memory that outlives the daemon
 * (kept.h). They are added one operation at a time, before its caller is answered, and one store makes them count. What goes out
 * is only the state that they lead to. Pure.
 */
#ifndef CFS_FUSE_CARGO_H
#define CFS_FUSE_CARGO_H

#include "fs/ops/own.h"

enum { CARGO_KEYS_MAX = OWN_SHIP_BYTES + (256 << 10), CARGO_EXTENTS_MAX = OWN_SHIP_BYTES + FILE_IO_MAX + 4096 };

/* Empty when all before `keys` is zero. A large cargo has room for more extents behind this. */
struct cargo {
	uint64_t number;    /* of its ship */
	uint64_t first_ino; /* inodes from this one on may have been made in it */
	uint64_t end_ino;   /* and before this one */
	uint64_t lengths;   /* of keys, and in the upper half of extents */
	uint32_t weight;    /* what it may take of a disk */
	/* These two were the upper half of `weight`, and are zero in a cargo of an older version. */
	uint32_t is_large : 1;
	uint32_t last_at : 31; /* where the last extent begins */
	uint8_t keys[CARGO_KEYS_MAX], extents[CARGO_EXTENTS_MAX];
};

/* A large cargo fills a whole object. It joins writes as they come, so that packing copies nothing. */
enum {
	LARGE_CARGO_LEVEL = 10,
	LARGE_CARGO_EXTENTS_MAX = OWN_LARGE_SHIP_BYTES + EXTENT_HEADER,
	LARGE_CARGO_SIZE = offsetof(struct cargo, extents) + LARGE_CARGO_EXTENTS_MAX,
};

/* The lengths with TXN in it; 0: it does not fit. C NULL: an empty one. */
uint64_t cargo_with(const struct cargo *c, const struct txn *txn);
/*
 * It fits. Keys that belong to no inode are left out: the server works them out. A journal entry (fuse/delegation/journal.h) stays, and
 * its last four bytes get the length of the cargo's extents.
 */
void cargo_add(struct cargo *c, const struct txn *txn);
static inline bool cargo_is_full(const struct cargo *c)
{
	return c->weight >= (c->is_large ? OWN_LARGE_SHIP_BYTES : OWN_SHIP_BYTES);
}
/* For a cargo of an earlier daemon, which may have been killed in cargo_add(). */
void cargo_recover(struct cargo *c);

/* All its records as they were added, and the extents that go with them. */
struct wire_blob cargo_keys(const struct cargo *c);
const uint8_t *cargo_extents(const struct cargo *c);

/* What is sent. Its blobs borrow from the cargo and from `own`. */
struct cargo_packed {
	struct wire_blob keys, extents;
	struct txn own;
};

/* The last record of each key, and nothing of inodes that were made and freed within it. 0 or -ENOMEM; txn_release() `own` either way. */
int cargo_pack(const struct cargo *c, struct cargo_packed *ret_p);

#endif
