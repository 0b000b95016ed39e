/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Copies the directory of a replica that is in use. Each step gives a range of the target the
 * present bytes of the source, so steps may be repeated in any order. Everything is read back from
 * the target's disk. Blocking; the functions return 0 or -errno.
 */
#ifndef CFS_CFSD_REPLICA_COPY_H
#define CFS_CFSD_REPLICA_COPY_H

#include "cfsd/disk/data_changes.h"

struct replica_copy {
	/* Before each write or allocation. An error ends the copy. */
	int (*pace)(void *ctx, uint64_t bytes);
	void *ctx;
	struct data_changes *changes; /* of the source, recorded since before the first step */

	int source, target;
	char *buffer;
};

/* What the files of the replica in DIR take on their disk. */
int replica_measure(const char *dir, uint64_t *ret_bytes);

/* Creates TARGET. Call replica_copy_end() in any case. */
int replica_copy_begin(struct replica_copy *c, const char *source, const char *target);
int replica_copy_all(struct replica_copy *c);
/* Copies what has changed, and syncs. If the source IS_CLOSED, the target then equals it. */
int replica_copy_changes(struct replica_copy *c, bool is_closed);
void replica_copy_end(struct replica_copy *c);

#endif
