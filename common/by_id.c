/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/by_id.h"

#include <stdlib.h>
#include <string.h>

#include "common/array.h"

static int compare_ids(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return x < y ? -1 : x > y;
}

void *by_id_find(void *v, size_t nr, size_t size, uint32_t id)
{
	return nr ? bsearch(&id, v, nr, size, compare_ids) : NULL;
}

void *by_id_add(void *pointer_to_v, size_t *nr, size_t size, uint32_t id)
{
	char *v, *at, *end;

	/* The caller's pointer is of another type, so it is read and written as bytes. */
	memcpy(&v, pointer_to_v, sizeof(v));
	at = by_id_find(v, *nr, size, id);
	if (at)
		return at;
	if (array_reserve(pointer_to_v, *nr + 1, size) < 0)
		return NULL;
	memcpy(&v, pointer_to_v, sizeof(v));
	at = end = v + (*nr)++ * size;
	while (at > v && compare_ids(at - size, &id) > 0)
		at -= size;
	memmove(at + size, at, (size_t)(end - at));
	memset(at, 0, size);
	return memcpy(at, &id, sizeof(id));
}

void by_id_remove(void *v, size_t *nr, size_t size, uint32_t id)
{
	char *at = by_id_find(v, *nr, size, id);

	if (!at)
		return;
	--*nr;
	memmove(at, at + size, *nr * size - (size_t)(at - (char *)v));
}

bool by_id_sort(void *v, size_t nr, size_t size)
{
	if (nr > 1)
		qsort(v, nr, size, compare_ids);
	for (size_t i = 1; i < nr; i++)
		if (!compare_ids((char *)v + (i - 1) * size, (char *)v + i * size))
			return false;
	return true;
}
