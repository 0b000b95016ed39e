/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The source's part of the clock hook. It changes only the images, never the original. */
#ifndef CFS_MIGRATE_CLOCKS_HOOK_RESERVE_H
#define CFS_MIGRATE_CLOCKS_HOOK_RESERVE_H

#include "migrate/clocks/sample.h"

/*
 * Decides whether the dumped PROCESS gets the hook, and sets its flags. If so, adds the hook's
 * empty mappings to the images in DIR. The threads follow PROCESS. 0 or -errno. Blocking.
 */
int hook_reserve(const char *dir, struct sample *process, size_t nr_threads);

#endif
