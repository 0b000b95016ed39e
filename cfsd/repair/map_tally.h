/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Counts the rows that name each object, and fits the catalog to them. It takes memory for each. */
#ifndef CFS_CFSD_MAP_TALLY_H
#define CFS_CFSD_MAP_TALLY_H

#include "fs/objects/map.h"

struct map_tally {
	struct tallied_object *objects;
	uint64_t last_serial;
};

int map_tally_take(struct map_tally *t, const struct fs_view *view);
void map_tally_release(struct map_tally *t);
int map_tally_add(struct map_tally *t, const struct map_row *row);
uint64_t map_tally_bytes(const struct map_tally *t, const struct wire_object *id);

/*
 * Adds to B what makes the entries, the usage and the last serial number exact, which is nothing in
 * a healthy store. An object without rows is forgotten, and so is garbage that is in use, or all
 * garbage without KEEPS_GARBAGE. The sweep finds those objects.
 */
int map_tally_fit_catalog(const struct fs_view *view, bool keeps_garbage, struct batch *b);

#endif
