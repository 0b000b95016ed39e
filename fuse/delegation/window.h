/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How many write-back batches a mount may have under way for one filesystem. Pure.
 *
 * An object passes two links and a disk in sequence, so it takes several of them to keep a link
 * busy. But many mounts must not queue more than the disks can store before the uploads time out.
 * So the window for large batches starts small, grows while their objects are stored quickly, and
 * shrinks otherwise. The server keeps room for OWN_SHIPS_MAX units, and for more while objects
 * come.
 */
#ifndef CFS_FUSE_DELEGATION_WINDOW_H
#define CFS_FUSE_DELEGATION_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

/* All zero at first. A small batch takes one unit. */
struct window {
	unsigned used, growth; /* in units */
	unsigned nr_large;
	uint64_t answered_ms; /* of the last large batch */
};

bool window_has_room(struct window *w, bool is_large, uint64_t now_ms);
void window_add(struct window *w, bool is_large);
void window_remove(struct window *w, bool is_large);
/* The server has answered a large batch. HAD_OBJECT: its data has gone to a data volume. */
void window_adapt(struct window *w, bool had_object, uint64_t sent_ms, uint64_t now_ms);

#endif
