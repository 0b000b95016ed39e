/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Each version of a removed snapshot goes to the snapshot before it, if that one reads it, and is
 * dropped otherwise. No data is copied.
 */
#ifndef CFS_FS_SNAPSHOT_REMOVAL_H
#define CFS_FS_SNAPSHOT_REMOVAL_H

#include "fs/snapshot/freed_space.h"

/* A walk through the index of one snapshot. */
struct removal {
	const struct snapshot *snapshot;
	struct meta_key after; /* the last index row that it has seen; empty at first */
	unsigned nr_rows; /* of one step */
	struct freed_space *freed; /* NULL if there is a transaction */
};

/*
 * Returns 1 if there are more rows, or 0. No older snapshot may be waiting for its removal. With
 * TXN NULL it only adds up what would be freed.
 */
int removal_step(const struct snapshots *all, struct removal *rm, struct wire_logpos pos,
		 struct txn *txn);

#endif
