/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sets of addresses, and files that hold one such set for each process. */
#ifndef CFS_MIGRATE_RANGES_H
#define CFS_MIGRATE_RANGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

/* Memory moves in pages, and only between nodes with the same page size (process/cpu.h). */
#define PAGE_BYTES ((uint64_t)(unsigned)getpagesize())
#define ADDRESS_END (UINT64_C(1) << 57)

struct range {
	uint64_t start, end;
};

/* Sorted, and no two ranges touch. Starts zeroed. */
struct ranges {
	struct range *v;
	size_t nr;
	int err; /* sticky -ENOMEM; it passes on to every set that is computed from this one */
};

void ranges_release(struct ranges *r);
/* Fast in ascending order. */
void ranges_add(struct ranges *r, uint64_t start, uint64_t end);
void ranges_unite(struct ranges *r, const struct ranges *other);
void ranges_intersect(struct ranges *r, const struct ranges *other);
void ranges_subtract(struct ranges *r, const struct ranges *other);
uint64_t ranges_bytes(const struct ranges *r);
/* The index of the first range that ends after ADDRESS; r->nr if there is none. */
size_t ranges_find(const struct ranges *r, uint64_t address);
bool ranges_contain(const struct ranges *r, uint64_t address);

/* The files among CRIU's images. Patch 0012 describes those that CRIU reads or writes. */
#define OFFER_FILE ".external-offer" /* the areas that CRIU may leave out */
#define AREAS_FILE "external-areas" /* the areas that it has left out */
#define TIDS_FILE ".external-tids" /* the words that the kernel clears when a thread ends */
#define PAGES_FILE "external-pages" /* the pages that exist in the areas that were left out */
#define EXIT_FILE "external-exit-pages" /* those of them that the end of a thread changes */

struct range_row {
	uint32_t pid; /* in the process's own pid namespace */
	struct ranges ranges;
};

/* Starts zeroed. */
struct range_table {
	struct range_row *rows;
	size_t nr;
};

void range_table_release(struct range_table *t);
/* PID's set, which is empty if the table has none. Valid until the table changes. */
const struct ranges *range_table_get(const struct range_table *t, uint32_t pid);
/* These return 0 or -errno. */
int range_table_add(struct range_table *t, uint32_t pid, const struct ranges *r);
int range_table_read(struct range_table *t, const char *dir, const char *name);
int range_table_write(const struct range_table *t, const char *dir, const char *name);

#endif
