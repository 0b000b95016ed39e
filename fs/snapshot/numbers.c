/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An inode number is sparse: its low 32 bits count inodes, and the bits above count how often the
 * filesystem has skipped numbers after a loss. Live files reach bit 43 only after 2,048 such skips,
 * so that bit marks the numbers of snapshots:
 *
 *   layout:2 slot:7 1:1 tag skips count
 *
 * The last three share 43 bits, by the first layout into which they fit.
 */
#include "fs/snapshot/numbers.h"

#include "cluster/config/junction.h"

enum { MARK_BIT = JUNCTION_INO_BITS - 1, SLOT_BITS = 7, LAYOUTS = 4 };

static const struct layout {
	unsigned skip_bits, count_bits;
} layouts[LAYOUTS] = { { 8, 32 }, { 6, 30 }, { 4, 27 }, { 10, 24 } };

uint64_t snapshot_wide_st_ino(uint32_t fs, uint8_t slot, uint64_t ino)
{
	const uint64_t above = slot ? slot : 1u << SLOT_BITS;

	return above << (JUNCTION_INO_BITS + JUNCTION_TAG_BITS) | junction_st_ino(fs, ino);
}

uint64_t snapshot_st_ino(uint32_t fs, uint8_t slot, uint64_t ino)
{
	const uint64_t tag = junction_tag(fs), skips = ino >> 32, count = (uint32_t)ino;

	for (uint64_t i = 0; i < LAYOUTS; i++) {
		const struct layout *l = &layouts[i];
		const uint64_t packed = (tag << l->skip_bits | skips) << l->count_bits | count;

		if (!(count >> l->count_bits) && !(skips >> l->skip_bits) && !(packed >> MARK_BIT))
			return (i << SLOT_BITS | slot) << JUNCTION_INO_BITS |
			       UINT64_C(1) << MARK_BIT | packed;
	}
	return snapshot_wide_st_ino(fs, slot, ino);
}
