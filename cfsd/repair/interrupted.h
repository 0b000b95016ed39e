/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A resync overwrites its target in place. If the source is lost meanwhile, the target has at least
 * its former state of each file, and may be the best replica that is left. See
 * docs/design/server.md#an-interrupted-resync. The store's thread, with nobody else at the store.
 */
#ifndef CFS_CFSD_INTERRUPTED_H
#define CFS_CFSD_INTERRUPTED_H

#include "cfsd/store/store.h"

/*
 * Gives plain stamps to the files that a resync has marked (salvage.h); those that it had yet to
 * fetch get EPOCH. A primary needs that, or a backup's marked stamps would equal its own. Any
 * thread.
 */
int interrupted_restore_stamps(struct meta *m, uint64_t epoch);
/* Turns the store into one that was repaired inexactly, and ends at POS. */
int interrupted_make_repaired(struct store *s, struct wire_logpos pos, const char *fs_name);

#endif
