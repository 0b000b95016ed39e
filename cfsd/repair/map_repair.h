/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes maps and the catalog usable when no replica has the rest (map_refill.h). It never makes
 * garbage of an object. See docs/design/spreading.md#damaged-metadata. Any thread, with nobody else
 * at the store.
 */
#ifndef CFS_CFSD_MAP_REPAIR_H
#define CFS_CFSD_MAP_REPAIR_H

#include "cfsd/store/store.h"

/*
 * Logs each file that has lost bytes; the repair is then not exact (store_repair.h). SPREADS: by
 * the configuration, which may be the only sign that there were maps. Reload the store afterwards.
 */
int map_repair(struct store *s, const char *fs_name, bool spreads);
/* For whole keys with backing files of another moment, as in a backup. 1: bytes are missing. */
int map_repair_copied(struct store *s, const char *fs_name, bool spreads);

/*
 * Checks what holds after each record, and after a repair. -EBADMSG: *RET_PROBLEM says what is
 * wrong, and *RET_INO where; 0 is the catalog.
 */
int map_repair_check(const struct fs_view *view, const char **ret_problem, uint64_t *ret_ino);

#endif
