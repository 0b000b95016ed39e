/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/leveldb/ldb_waste.h"

#include <string.h>
#include <sys/param.h>

struct ldb_waste_key ldb_waste_key(const void *key, size_t len)
{
	struct ldb_waste_key k = { 0 };

	if (key)
		memcpy(k.b, key, MIN(len, sizeof(k.b)));
	else
		memset(k.b, UINT8_MAX, sizeof(k.b));
	return k;
}

static bool is_before(const struct ldb_waste_key *a, const struct ldb_waste_key *b)
{
	return memcmp(a->b, b->b, sizeof(a->b)) < 0;
}

/* Ranges that only touch stay apart, or a scan of everything would make them one. */
static bool overlap(const struct ldb_waste_range *a, const struct ldb_waste_range *b)
{
	return (is_before(&a->from, &b->to) && is_before(&b->from, &a->to)) ||
	       !memcmp(&a->from, &b->from, sizeof(a->from));
}

void ldb_waste_add(struct ldb_waste *w, struct ldb_waste_range step)
{
	struct ldb_waste_range *least = w->ranges;

	for (struct ldb_waste_range *r = w->ranges; r < w->ranges + LDB_WASTE_RANGES; r++) {
		if (r->nr_comparisons && overlap(r, &step)) {
			r->from = is_before(&step.from, &r->from) ? step.from : r->from;
			r->to = is_before(&r->to, &step.to) ? step.to : r->to;
			r->nr_comparisons += step.nr_comparisons;
			return;
		}
		if (r->nr_comparisons < least->nr_comparisons)
			least = r;
	}
	*least = step;
}

struct ldb_waste_range *ldb_waste_worst(struct ldb_waste *w)
{
	struct ldb_waste_range *worst = w->ranges;

	for (struct ldb_waste_range *r = w->ranges; r < w->ranges + LDB_WASTE_RANGES; r++)
		if (r->nr_comparisons > worst->nr_comparisons)
			worst = r;
	return worst->nr_comparisons >= LDB_WASTE_WORTH ? worst : NULL;
}
