/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The standby's side of a term: keeps the last complete epoch, and takes over after a silence. */
#ifndef CFS_MIGRATE_PAIR_STANDBY_H
#define CFS_MIGRATE_PAIR_STANDBY_H

#include "migrate/guest/context.h"

void pair_standby_handlers(struct service *svc);
bool pair_standby_exists(const struct service *svc, uint64_t term);

#endif
