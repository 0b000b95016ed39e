/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which local files can travel as copies: programs, libraries and their data, which an upgrade
 * replaces or removes while they are in use (docs/design/libraries.md).
 */
#ifndef CFS_MIGRATE_REPLACED_H
#define CFS_MIGRATE_REPLACED_H

#include <stdbool.h>
#include <stddef.h>

#include "migrate/plan/plan.h"

#define REPLACED_MAX (2ull << 30) /* bytes of all copies of one move or checkpoint */

/* Is PATH where packages install their files? */
bool replaced_is_installed(const char *path);

/* These three are for a file of class FILE_COMPARED. */

/* The process only reads it, and it has lost the name by which it was opened. */
bool replaced_is_unlinked(const struct held *h);
/* A copy will do if the target has another version. */
bool replaced_may_be_copied(const struct held *h);
/* Adds a reason if an unlinked file, or one that is mapped shared, can neither stay nor travel. */
void replaced_check(const struct held *h, struct reasons *reasons);

#endif
