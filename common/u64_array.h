/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A growing array of 64-bit numbers. All zero is an empty array; free(v) releases it. */
#ifndef CFS_COMMON_U64_ARRAY_H
#define CFS_COMMON_U64_ARRAY_H

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>

struct u64_array {
	uint64_t *v;
	size_t n, cap;
};

/* Appends NUMBER. Returns 0, or -ENOMEM and leaves the array as it was. */
static inline int u64_array_add(struct u64_array *a, uint64_t number)
{
	if (a->n == a->cap) {
		size_t cap = a->cap ? 2 * a->cap : 16;
		uint64_t *more = reallocarray(a->v, cap, sizeof(*more));

		if (!more)
			return -ENOMEM;
		a->v = more;
		a->cap = cap;
	}
	a->v[a->n++] = number;
	return 0;
}

#endif
