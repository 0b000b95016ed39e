/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the bytes of a snapshot's file that a copy need not read. */
#ifndef CFS_FS_SNAPSHOT_RANGES_H
#define CFS_FS_SNAPSHOT_RANGES_H

#include "fs/snapshot/snapshot_view.h"
#include "wire/snapshot.h"

struct snapshot_range {
	uint64_t off; /* in the file; where the search has stopped, if it has found nothing */
	struct snapshot_run run; /* Its length is 0 then. */
	enum snapshot_range_kind kind;
};

/* The first range of one of the KINDS from OFF up to END, as far as it is in one piece. */
int snapshot_find_range(const struct snapshot_view *sv, const struct inode *in, unsigned kinds,
			uint64_t off, uint64_t end, struct snapshot_range *ret_range);

#endif
