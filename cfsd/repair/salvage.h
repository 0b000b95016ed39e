/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Prepares a replica for a resync after writes were lost, here or at the primary. Its stamps,
 * lengths, checksums and page cache may then all disagree with its disk. Its blocks are kept
 * anyway: most need not be fetched again, and one may be the last good copy.
 *
 * The results are stored, so an interrupted resync continues like any other, also in 19acdda.
 */
#ifndef CFS_CFSD_SALVAGE_H
#define CFS_CFSD_SALVAGE_H

#include "cfsd/store/store.h"

/* This bit in a stamp's epoch makes it differ from that of any record. */
#define STAMP_DOUBTED (UINT64_C(1) << 63)
/* The epoch in the stamp of a file whose data a resync has yet to fetch. */
#define STAMP_NONE UINT64_MAX

struct doubted_files {
	uint64_t *inodes;
	size_t nr;
};

/* All zero at first. */
struct salvage {
	/*
	 * NULL: all files are doubted. Otherwise only these, whose checksums are unconfirmed where
	 * they have to be. The salvage adds those that have kept a write whose record is lost.
	 */
	struct doubted_files *only;
	size_t nr_done; /* of them */
	enum { SALVAGE_LIST, SALVAGE_FILES, SALVAGE_INODES } phase;
	struct data_item *files;
	size_t nr_files;
	struct file_removal removal;
	uint64_t next_ino;
	bool keeps_files; /* also those without an inode, which the resync may bring */
	bool has_failed; /* so that the next attempt must begin with nothing */
};

void salvage_release(struct salvage *sv);
/* In a worker, on a store that is marked as being copied. 1: call it again. */
int salvage_step(struct salvage *sv, struct store *s);
/* In a worker, once the resync has all inodes: removes the backing files that none uses. */
int salvage_sweep(struct store *s);
/* After the steps, on the store's thread: from now on the store belongs to this boot and to LOSS.
 */
int salvage_finish(const struct salvage *sv, struct store *s, struct wire_logpos loss);

#endif
