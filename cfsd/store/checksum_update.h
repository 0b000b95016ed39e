/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Works out how one record changes the checksums, before any of it is applied, so that the rows go
 * into the record's own batch. A change to a part of a block first checks the rest of that block.
 * Damage there never fails the record: the block gets CHECKSUM_BAD and is repaired later.
 */
#ifndef CFS_CFSD_CHECKSUM_UPDATE_H
#define CFS_CFSD_CHECKSUM_UPDATE_H

#include "cfsd/store/damage.h"

struct checksum_update {
	const struct checksums *checksums;
	struct damage *damage;
	struct changed_row *rows;
	bool has_met_damage; /* a block has lost its checksum that way */
};

/* For each extent in turn, before the list of cuts hears of it. E's bytes stay borrowed. */
int checksum_update_extent(struct checksum_update *u, const struct extent *e);
/* After the last one: adds the changed rows to B. EXTENTS are the record's. */
int checksum_update_finish(struct checksum_update *u, const void *extents, size_t len,
			   struct batch *b);
/*
 * Writing E has failed with EIO. The kernel reads a block before it changes a part of it, so a bad
 * sector there would fail every attempt. True: such a block is given up, and E may succeed now.
 */
bool checksum_update_drop_bad_sectors(struct checksum_update *u, const struct extent *e);
void checksum_update_release(struct checksum_update *u);

#endif
