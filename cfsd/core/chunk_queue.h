/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Chunks of files that may have to become objects, in the order of their last writes. Pure. */
#ifndef CFS_CFSD_CORE_CHUNK_QUEUE_H
#define CFS_CFSD_CORE_CHUNK_QUEUE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/table.h"

/* Those of 1 TiB, in 15 MB. */
enum { CHUNK_QUEUE_MAX = 1 << 18 };

/* All zero at first. */
struct chunk_queue {
	struct table by_chunk;
	struct queued_chunk {
		struct table_link link;
		uint64_t ino, index;
		uint64_t written_ms; /* 0: long ago */
		struct queued_chunk *prev, *next;
	} *first;
	bool has_dropped; /* one did not fit */
};

void chunk_queue_release(struct chunk_queue *q);
/* WRITTEN_MS is the present, or 0, which leaves a queued chunk as it is. */
void chunk_queue_add(struct chunk_queue *q, uint64_t ino, uint64_t index, uint64_t written_ms);
/* Takes the first chunk if it has been quiet for QUIET_MS. */
bool chunk_queue_take(struct chunk_queue *q, uint64_t quiet_ms, uint64_t now_ms, uint64_t *ret_ino,
		      uint64_t *ret_index);

#endif
