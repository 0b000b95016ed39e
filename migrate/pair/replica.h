/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The standby's copy of a job's tracked pages. One thread at a time; all functions block. */
#ifndef CFS_MIGRATE_PAIR_REPLICA_H
#define CFS_MIGRATE_PAIR_REPLICA_H

#include <sys/types.h>

#include "migrate/memory/ranges.h"
#include "wire/codec.h"

/* Starts zeroed. */
struct replica {
	struct replica_process *procs;
};

/* Stores the LEN bytes of BATCHES (batch.h). 0 or -errno; the replica is useless after an error. */
int replica_store(struct replica *r, const uint8_t *batches, size_t len);
/* Appends the pages of a process to a list for replica_keep_only(). */
void replica_list_add(struct wire_writer *list, uint32_t pid, const struct ranges *pages);
/* Drops the pages that LIST lacks. -ENODATA: it names one that was never stored. */
int replica_keep_only(struct replica *r, const struct wire_blob *list);
/* Moves the next batch into the BATCH_MAX bytes at BUF. Its length, 0 at the end, or -errno. */
ssize_t replica_take_batch(struct replica *r, uint8_t *buf);
void replica_release(struct replica *r);

#endif
