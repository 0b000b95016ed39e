/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of refill.h that concerns maps and the catalog. */
#ifndef CFS_CFSD_MAP_REFILL_H
#define CFS_CFSD_MAP_REFILL_H

#include "cfsd/repair/refill_source.h"

/* Call it once the inodes have been taken. */
int map_refill_from(struct meta *m, const struct refill_source *source);
/* 1: something is missing. */
int map_refill_is_needed(const struct fs_view *view);

#endif
