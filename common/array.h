/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Growing arrays. An array is a pointer from malloc(), or NULL, and a count. The allocator knows
 * the capacity. Growing moves the elements; a failure leaves the array as it was.
 */
#ifndef CFS_COMMON_ARRAY_H
#define CFS_COMMON_ARRAY_H

#include <stddef.h>

/* ARRAY is the address of the pointer. Use the macros. */
int array_reserve(void *array, size_t nr, size_t size);

/* Makes room for NR elements in all. The new ones are not initialized. 0 or -ENOMEM. */
#define ARRAY_RESERVE(v, nr) array_reserve((void *)&(v), nr, sizeof(typeof(*(v))))

/* Appends a value, which is evaluated only if there is room, and counts it in NR. 0 or -ENOMEM. */
#define ARRAY_ADD(v, nr, ...) \
	(ARRAY_RESERVE(v, (size_t)(nr) + 1) ?: ((v)[nr] = (__VA_ARGS__), (nr)++, 0))

#endif
