/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A resync overwrites its target in place. If the source is lost meanwhile, the target has at least
 * its former state of each file, and may be the best replica that is left. See
 * docs/design/server.md#an-interrupted-resync. The store's thread, with nobody else at the store.
 */
#ifndef CFS_CFSD_INTERRUPTED_H
#define CFS_CFSD_INTERRUPTED_H

#include "cfsd/store/store.h"

/* Turns the store into one that was repaired inexactly, and ends at POS. */
int interrupted_make_repaired(struct store *s, struct wire_logpos pos, const char *fs_name);

#endif
