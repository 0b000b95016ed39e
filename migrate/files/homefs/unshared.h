/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds what a job that is away means to share with a process at home, and cannot: a mapping or a
 * FIFO in a data directory. FUSE is told of neither, so the poll of lock_mirror.h looks for them.
 */
#ifndef CFS_MIGRATE_UNSHARED_H
#define CFS_MIGRATE_UNSHARED_H

#include "migrate/files/lock_mirror.h"

/* A mirror_check_fn. */
void unshared_check(const struct mirror_check *check, pid_t pid);

#endif
