/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a disk is nearly full. The alert CfsDiskFilling has the same limit. */
#ifndef CFS_COMMON_DISK_FILLING_H
#define CFS_COMMON_DISK_FILLING_H

#include <stdbool.h>
#include <stdint.h>

enum { DISK_FILLING_PERCENT = 90 };

/* A size of 0 is no limit: btrfs reports that for inodes. */
static inline bool disk_use_exceeds(uint64_t used, uint64_t size, unsigned percent)
{
	return size && (double)used * 100 > (double)size * percent;
}

#endif
