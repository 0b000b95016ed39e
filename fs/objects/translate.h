/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Operations make extents as if every byte were in its backing file. This adds what those extents
 * do to maps. It never needs an object's bytes, so no change waits for another node or a tier.
 */
#ifndef CFS_FS_OBJECTS_TRANSLATE_H
#define CFS_FS_OBJECTS_TRANSLATE_H

#include "fs/kv/txn.h"
#include "fs/kv/view.h"

/* Afterwards TXN can be applied to the store of VIEW. NOW_S: seconds since 1970. */
int map_translate(const struct fs_view *view, uint64_t now_s, struct txn *txn);

#endif
