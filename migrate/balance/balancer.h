/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves balanced processes away from this node, one at a time, as policy.h decides. */
#ifndef CFS_MIGRATE_BALANCE_BALANCER_H
#define CFS_MIGRATE_BALANCE_BALANCER_H

#include "migrate/guest/context.h"

/* Starts all parts of this folder. 0 or -ENOMEM. */
int balancer_start(struct service *svc);
void balancer_tick(struct service *svc);
/* A process may have opted in. The balancer does nothing while it knows of none. */
void balancer_wake(struct service *svc);

#endif
