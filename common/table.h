/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A hash table for millions of records on a loop that must not stall. It grows and shrinks by one bucket at a time, and costs
 * 24 bytes a record, the key included. Records begin with a struct table_link and belong to the caller. Several may have the same
 * key; they are found in the order in which they were added. A table is all zero at first.
 */
#ifndef CFS_COMMON_TABLE_H
#define CFS_COMMON_TABLE_H

#include <stddef.h>
#include <stdint.h>

struct table_link {
	struct table_link *next;
	uint64_t key;
};

struct table {
	struct table_link *first;  /* bucket 0, so that adding needs no memory */
	struct table_link ***rows; /* row K has the 2^K buckets from 2^K on, so no bucket is ever copied */
	size_t nr, nr_others;	   /* of records, and of buckets in the rows */
};

/* Makes it empty without looking at the records. */
void table_release(struct table *t);
/* The same, after each record was given to FN, which may free it. */
void table_drain(struct table *t, void (*fn)(void *record));

/* Cannot fail: without memory the table only gets slower. */
void table_add(struct table *t, struct table_link *link, uint64_t key);
void table_remove(struct table *t, struct table_link *link);
/* The first record with KEY, and the next one with the key of LINK. NULL: there is none. */
void *table_find(const struct table *t, uint64_t key);
void *table_next(const struct table_link *link);

/* VAR goes through the records with KEY, whose link is named `link`. Nothing may be added or removed meanwhile. */
#define TABLE_EACH(t, key, type, var) for (type *var = table_find(t, key); var; var = table_next(&var->link))

#endif
