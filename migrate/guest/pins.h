/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Root's pins of other users' processes. A user can change the settings of mobility.h, which are in
 * a limit of the process. So the node also has a record of each such pin, in its run directory.
 */
#ifndef CFS_MIGRATE_GUEST_PINS_H
#define CFS_MIGRATE_GUEST_PINS_H

#include "migrate/process/tree.h"

/* Once, before any thread is started. Without it, no process has a pin. */
void pins_init(const char *run_dir);

bool pins_have(const struct tree_proc *p);
/* 0 or -errno. */
int pins_set(const struct tree_proc *p, bool is_pinned);
/* Removes the records of processes that have ended. */
void pins_sweep(void);

#endif
