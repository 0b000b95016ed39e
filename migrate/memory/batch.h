/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A batch of pages of one process, as it travels: le32 pid, le32 count, an le64 address for each
 * page, and then the contents of those pages that are not marked BATCH_ZERO.
 */
#ifndef CFS_MIGRATE_BATCH_H
#define CFS_MIGRATE_BATCH_H

#include <stddef.h>
#include <stdint.h>

#include "migrate/memory/ranges.h"

#define BATCH_PAGES 64u
#define BATCH_HEAD 8u
#define BATCH_BYTES(page) (BATCH_HEAD + BATCH_PAGES * (8 + (page)))
#define BATCH_MAX BATCH_BYTES(PAGE_BYTES)
#define BATCH_ZERO UINT64_C(1) /* in an address: the page holds only zeros */

struct page_list {
	uint32_t pid; /* in the process's own pid namespace */
	uint32_t nr;
	uint64_t address[BATCH_PAGES];
};

/* Adds the pages of SET from *AT on until the list is full, and moves *AT past them. */
void page_list_fill(struct page_list *list, const struct ranges *set, uint64_t *at);
/* A batch without the contents. Returns its length. */
size_t page_list_encode(const struct page_list *list, uint8_t *buf);
/* Returns the length of the list at the start of BUF, or -EBADMSG. */
int page_list_decode(const uint8_t *buf, size_t len, struct page_list *ret);
/* The length of the contents that follow LIST in a batch. */
size_t page_list_contents(const struct page_list *list);

/*
 * Reads the pages of LIST from MEM, an open /proc/PID/mem, into the BATCH_MAX bytes at BUF. Returns
 * the batch's length. A page that cannot be read is left out and added to UNREAD. Blocking.
 */
size_t batch_read(int mem, const struct page_list *list, uint8_t *buf, struct ranges *unread);

#endif
