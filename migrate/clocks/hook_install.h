/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The target's part of the clock hook. */
#ifndef CFS_MIGRATE_CLOCKS_HOOK_INSTALL_H
#define CFS_MIGRATE_CLOCKS_HOOK_INSTALL_H

#include "migrate/clocks/offsets.h"

/*
 * Fills the hook of a restored, suspended process, and leads its calls there. Returns 0 or -errno.
 * After an error the process can run, but some of its clocks go back. Blocking.
 */
int hook_install(const struct clock_move *move);
/* Explains such an error. */
const char *hook_strerror(int error);

#endif
