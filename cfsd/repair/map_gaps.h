/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A *gap* is a range of a file that has data by its inode, and no row. Its bytes are in the backing
 * file, unless a row was lost. This tells the two apart.
 */
#ifndef CFS_CFSD_MAP_GAPS_H
#define CFS_CFSD_MAP_GAPS_H

#include "cfsd/repair/hidden_use.h"
#include "cfsd/repair/map_survey.h"
#include "cfsd/store/store.h"

/* Ranges in order. Free `v`. */
struct map_ranges {
	struct map_range {
		uint64_t off, end;
	} *v;
	size_t nr;
	uint64_t bytes;
};

#define MAP_RANGES(name) _cleanup_free_ struct map_ranges name = { 0 }

/*
 * Adds to LOST the ranges that may have had rows. The rows of SV must be apart. Blocks that the
 * backing file lacks in spite of a checksum are marked as damaged instead, because another replica
 * may have them. Returns 1 if there are such blocks, 0 or -errno. A hidden inode can lose only
 * the bytes in USE.
 */
int map_gaps_find_lost(struct store *store, const struct inode *in, const struct map_survey *sv,
		       const struct hidden_use *use, struct map_ranges *lost);

#endif
