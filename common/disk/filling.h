/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a disk is nearly full. The alert CfsDiskFilling has the same limit. */
#ifndef CFS_COMMON_DISK_FILLING_H
#define CFS_COMMON_DISK_FILLING_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/statvfs.h>

enum { DISK_FILLING_PERCENT = 90, DISK_RECOVERED_PERCENT = 85 };

/* A size of 0 is no limit: btrfs reports that for inodes. */
static inline bool disk_use_exceeds(uint64_t used, uint64_t size, unsigned percent)
{
	return size && (double)used * 100 > (double)size * percent;
}

/* The gap between the two limits keeps a disk near 90 % from giving an event at each look. */
static inline bool disk_is_filling(const struct statvfs *st, bool was_filling)
{
	const unsigned limit = was_filling ? DISK_RECOVERED_PERCENT : DISK_FILLING_PERCENT;

	return disk_use_exceeds(st->f_blocks - st->f_bavail, st->f_blocks, limit) ||
	       disk_use_exceeds(st->f_files - st->f_favail, st->f_files, limit);
}

#endif
