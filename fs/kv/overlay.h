/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changed keys over a view, for a change that has to read its own records. */
#ifndef CFS_FS_KV_OVERLAY_H
#define CFS_FS_KV_OVERLAY_H

#include "fs/kv/batch.h"
#include "fs/kv/view.h"

/* No key may be changed while a scan of `view` runs. */
struct key_overlay {
	struct fs_view view; /* the base with the changes */
	const struct fs_view *base;
	struct batch_item *items; /* sorted; each has one allocation, which begins with its key */
	size_t nr_items;
};

void key_overlay_init(struct key_overlay *o, const struct fs_view *base);
void key_overlay_release(struct key_overlay *o);
/* VAL NULL deletes the key. 0 or -ENOMEM. */
int key_overlay_set(struct key_overlay *o, const struct meta_key *k, const void *val, size_t len);
/* Adds all changes to B. */
int key_overlay_write(const struct key_overlay *o, struct batch *b);

#endif
