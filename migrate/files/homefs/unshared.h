/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds what a job that is away means to share with a process at home, and cannot: a mapping or a
 * FIFO in a data directory, or a new Unix socket outside of them. FUSE is told of none of these, so
 * the poll of lock_mirror.h looks for them.
 */
#ifndef CFS_MIGRATE_UNSHARED_H
#define CFS_MIGRATE_UNSHARED_H

#include "migrate/files/lock_mirror.h"

extern const struct mirror_checks unshared_checks;

#endif
