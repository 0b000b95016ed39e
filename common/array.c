/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/array.h"

#include <errno.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"

int array_reserve(void *array, size_t nr, size_t size)
{
	size_t needed, capacity;
	void *v, *bigger;

	memcpy((void *)&v, array, sizeof(v));
	capacity = malloc_usable_size(v);
	if (mul_overflows(nr, size, &needed))
		return -ENOMEM;
	if (needed <= capacity)
		return 0;
	bigger = realloc(v, MAX(needed, 2 * capacity));
	if (!bigger)
		return -ENOMEM;
	memcpy(array, (void *)&bigger, sizeof(bigger));
	return 0;
}
