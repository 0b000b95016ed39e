/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds the range of keys in which scans waste the most time. One step of a LevelDB iterator passes
 * all deleted keys and old values before it returns, and they stay until that range is compacted.
 * The caller serializes the calls.
 */
#ifndef CFS_COMMON_LDB_WASTE_H
#define CFS_COMMON_LDB_WASTE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	LDB_WASTE_KEY = 32,
	LDB_WASTE_RANGES = 8,
	/* A step without dead keys needs fewer comparisons, even a seek through all levels. */
	LDB_WASTE_STEP = 512,
	/* So many comparisons take about as long as a small compaction. */
	LDB_WASTE_WORTH = 1000000,
};

/* The beginning of a key, padded with zeros. */
struct ldb_waste_key {
	uint8_t b[LDB_WASTE_KEY];
};

struct ldb_waste_range {
	struct ldb_waste_key from, to; /* both included */
	uint64_t nr_comparisons;
};

/* Starts zeroed. */
struct ldb_waste {
	struct ldb_waste_range ranges[LDB_WASTE_RANGES];
};

/* KEY NULL: the end of the database. */
struct ldb_waste_key ldb_waste_key(const void *key, size_t len);
/* A single step has gone over this range. */
void ldb_waste_add(struct ldb_waste *w, struct ldb_waste_range step);
/* The range that is most worth a compaction, or NULL. Zero it to forget it. */
struct ldb_waste_range *ldb_waste_worst(struct ldb_waste *w);

#endif
