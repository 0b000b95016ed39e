/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Objects never change, so no disk can set blocks aside for them. A file whose fallocate(2) has got
 * no blocks is *listed*, and is *owed* those that it counts and does not have yet. All other
 * writers leave that much space free. Pure.
 */
#ifndef CFS_FS_OBJECTS_RESERVED_H
#define CFS_FS_OBJECTS_RESERVED_H

#include "fs/kv/view.h"

struct meta_key reserved_key(uint64_t ino);
bool reserved_is_listed(const struct fs_view *view, uint64_t ino);
/* The first listed file behind AFTER, which may be 0. -ENOENT: there is none. */
int reserved_next(const struct fs_view *view, uint64_t after, uint64_t *ret_ino);
/*
 * OWN_BYTES are what its backing file takes. Returns 1 if the figure is final, 0 if it is too low
 * until cut rows have gone, or -errno.
 */
int reserved_owed(const struct fs_view *view, uint64_t ino, uint64_t own_bytes,
		  uint64_t *ret_bytes);

#endif
