/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Arrays of records that begin with a uint32_t id and are sorted by it, for tables that are searched often and change seldom.
 * An array is a pointer and a count, both zero at first; free() releases it. Adding or removing a record moves the others.
 */
#ifndef CFS_COMMON_BY_ID_H
#define CFS_COMMON_BY_ID_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The record of ID; NULL: there is none. */
#define BY_ID_FIND(v, nr, id) ((typeof(v))by_id_find(v, nr, sizeof(*(v)), id))
/* The same, but one that is missing is added, all zero except for its id; NULL: no memory. */
#define BY_ID_ADD(v, nr, id) ((typeof(v))by_id_add(&(v), &(nr), sizeof(*(v)), id))
#define BY_ID_REMOVE(v, nr, id) by_id_remove(v, &(nr), sizeof(*(v)), id)
/* For records that came in any order. False: an id is there twice. */
#define BY_ID_SORT(v, nr) by_id_sort(v, nr, sizeof(*(v)))

void *by_id_find(void *v, size_t nr, size_t size, uint32_t id);
void *by_id_add(void *pointer_to_v, size_t *nr, size_t size, uint32_t id);
void by_id_remove(void *v, size_t *nr, size_t size, uint32_t id);
bool by_id_sort(void *v, size_t nr, size_t size);

#endif
