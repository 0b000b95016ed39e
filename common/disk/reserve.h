/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What CFS keeps free on a disk of SIZE bytes. */
#ifndef CFS_COMMON_DISK_RESERVE_H
#define CFS_COMMON_DISK_RESERVE_H

#include <stdint.h>
#include <sys/param.h>

/* It keeps LevelDB going when the disk is full: merging tables takes room before it gives any. */
static inline uint64_t disk_store_reserve(uint64_t size)
{
	return MIN(MAX(size / 20, UINT64_C(16) << 20), UINT64_C(1) << 30);
}

/* What a replica that comes from another disk of the node leaves: more than the reserve. */
static inline uint64_t disk_move_margin(uint64_t size)
{
	return MIN(MAX(size / 10, UINT64_C(48) << 20), UINT64_C(2) << 30);
}

#endif
