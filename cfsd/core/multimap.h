/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A hash table in which thousands of records may share a key, each with its own owner. Adding,
 * removing and finding by key and owner take constant time. The records of a key form a list.
 *
 * Records belong to the caller. To save memory the map does not store owners, so the caller passes
 * a record's owner each time. A map is all zero at first.
 */
#ifndef CFS_CFSD_CORE_MULTIMAP_H
#define CFS_CFSD_CORE_MULTIMAP_H

#include "common/table.h"

/* The first member of a record. */
struct multimap_link {
	struct table_link link;
	struct multimap_link *prev, *next;
};

struct multimap {
	struct table firsts; /* by key */
	struct table others; /* by key and owner */
};

/* Empties the map without looking at the records. */
void multimap_release(struct multimap *m);
/* The same, after passing each record to FN, which may free it. */
void multimap_drain(struct multimap *m, void (*fn)(void *record));
size_t multimap_count(const struct multimap *m);

/* Appends to the list of KEY. Cannot fail. */
void multimap_add(struct multimap *m, struct multimap_link *l, uint64_t key, uint64_t owner);
void multimap_remove(struct multimap *m, struct multimap_link *l, uint64_t owner);
/* Moves L to the front of its list, whose first record has FIRST_OWNER. */
void multimap_move_to_front(struct multimap *m, struct multimap_link *l, uint64_t owner,
			    uint64_t first_owner);
uint64_t multimap_key(const struct multimap_link *l, uint64_t owner);

/* NULL: no record has KEY. */
void *multimap_first(const struct multimap *m, uint64_t key);
void *multimap_next_candidate(const struct multimap *m, const struct multimap_link *l,
			      uint64_t owner);

/* Visits the records of KEY in order. Their link is named `link`; the map must not change. */
#define MULTIMAP_EACH(m, key, type, var) \
	for (type *var = multimap_first(m, key); var; (var) = (void *)(var)->link.next)

/* Visits the records with KEY and OWNER, and a few of other owners, which the caller must skip. */
#define MULTIMAP_CANDIDATES(m, key, owner, type, var) \
	for (type *var = multimap_first(m, key); var; \
	     (var) = multimap_next_candidate(m, &(var)->link, owner))

#endif
