/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which of a node's disks should have a replica. Pure. */
#ifndef CFS_CFSD_DISK_CHOICE_H
#define CFS_CFSD_DISK_CHOICE_H

#include "cluster/config/config_storage.h"
#include "cluster/identity/disk_table.h"

struct disk_space {
	uint64_t size, free;
	unsigned nr_replicas;
	bool takes_replicas;
	unsigned nr_volumes; /* the replicas of data volumes among them */
	enum disk_class disk_class;
};

/* If a disk of that class has space for BYTES, the other classes take no replicas. Returns that. */
bool disk_choice_narrow(struct disk_space disks[DISKS_MAX], enum disk_class disk_class,
			uint64_t bytes);
/* Of the disks with nearly the most free space, that with the fewest replicas; or DISK_NONE. */
uint32_t disk_choose(const struct disk_space disks[DISKS_MAX], uint64_t bytes);
/* Where a replica should go because disk FROM is much fuller; DISK_NONE: it stays. */
uint32_t disk_choose_emptier(const struct disk_space disks[DISKS_MAX], uint32_t from,
			     uint64_t bytes);
/*
 * For a data volume, which grows until its disk is full: the disk with the most free space for each
 * volume. FROM is its present disk, or DISK_NONE. The result is DISK_NONE unless one is clearly
 * better.
 */
uint32_t disk_choose_for_volume(const struct disk_space disks[DISKS_MAX], uint32_t from,
				uint64_t bytes);

#endif
