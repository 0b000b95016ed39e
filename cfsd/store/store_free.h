/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Frees the data of what was removed, truncated or punched away, once that is durable: a loss of power may take anything
 * else back. A disk can need minutes for a file of many pieces, so all of it goes in steps that take a moment each, done
 * by a worker while the store's thread goes on.
 */
#ifndef CFS_CFSD_STORE_FREE_H
#define CFS_CFSD_STORE_FREE_H

#include <stdatomic.h>
#include <stdbool.h>

#include "cfsd/store/store_rewrite.h"

struct freeing {
	struct trims trims;
	struct rewrites rewrites;
	atomic_bool removed; /* there may be Z keys */
	enum { FREE_NOTHING, FREE_REMOVED, FREE_TRIMMED, FREE_SYNC } what;
	struct file_removal removal;
	bool more; /* of the removed that it began with */
};

/* Reads what there is. */
int freeing_load(struct freeing *f, const struct fs_view *view);
/* Is anything left, or being freed? */
bool freeing_any(const struct freeing *f);
/* Store's thread, while no worker frees: 1 there is a step to do, 0 all is freed that was there when it began, -errno. */
int freeing_next(struct freeing *f, struct meta *m);
/* A worker's: that step. */
int freeing_step(struct freeing *f, struct meta *m, struct data *d);

#endif
