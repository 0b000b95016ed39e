/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Gives repaired metadata back what it has lost, from the keys of another replica, which may be
 * behind. See docs/design/server.md#damaged-metadata. Any thread, with nobody else at the store.
 */
#ifndef CFS_CFSD_REFILL_H
#define CFS_CFSD_REFILL_H

#include "cfsd/repair/refill_source.h"

/* The metadata becomes KEYS_MIXED (store_repair.h) if it takes a key that may be outdated. */
int refill_from(struct meta *m, const struct refill_source *source);
/* 1: something is missing. */
int refill_is_needed(struct meta *m);

#endif
