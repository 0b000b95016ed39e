/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The pages that have arrived for one process, by the address that they had at the source. Their
 * memory goes back to the kernel as they are placed.
 */
#ifndef CFS_MIGRATE_STORE_H
#define CFS_MIGRATE_STORE_H

#include <stddef.h>
#include <stdint.h>

#include "migrate/memory/ranges.h"

enum page_state {
	PAGE_ABSENT,
	PAGE_ZERO, /* it needs no copying */
	PAGE_PLACED,
	PAGE_STORED,
};

/* Starts zeroed. */
struct store {
	struct store_index *indexes; /* a hash table */
	struct store_chunk *chunks;
	uint32_t nr_slots; /* that were ever given out */
};

void page_store_release(struct store *s);
enum page_state page_store_state(const struct store *s, uint64_t address);
/* Where the page's contents are to be written; NULL without memory. It counts as stored. */
uint8_t *page_store_put(struct store *s, uint64_t address);
/* STATE is PAGE_ZERO or PAGE_PLACED. Returns 0 or -ENOMEM. */
int page_store_settle(struct store *s, uint64_t address, enum page_state state);
/* The number of stored pages from ADDRESS on, at most MAX, that lie in a row at *RET_DATA. */
size_t page_store_run(const struct store *s, uint64_t address, size_t max,
		      const uint8_t **ret_data);
/* Forgets the pages that are not in WANTED. Returns the bytes of those that are not absent. */
uint64_t page_store_keep_only(struct store *s, const struct ranges *wanted);

#endif
