/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Removes finished terms from the configuration, with their undo logs. */
#ifndef CFS_MIGRATE_PAIR_SWEEP_H
#define CFS_MIGRATE_PAIR_SWEEP_H

#include "migrate/guest/context.h"

/* Takes one step for one term that no primary or standby of this node uses. */
void pair_sweep(struct service *svc);

#endif
