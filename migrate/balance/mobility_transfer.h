/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Enforces a tree's lists of allowed nodes, and carries them and the job's history of moves. */
#ifndef CFS_MIGRATE_BALANCE_MOBILITY_TRANSFER_H
#define CFS_MIGRATE_BALANCE_MOBILITY_TRANSFER_H

#include "migrate/guest/guest.h"

/* Appends the lines of the file mighist. G may be NULL. 0 or -errno. */
int mobility_put_history(const struct guest *g, struct wire_writer *out);

#endif
