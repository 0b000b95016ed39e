/* SPDX-License-Identifier: GPL-2.0-or-later */
/* TCP and UDP sockets that cannot move, although such sockets can. */
#ifndef CFS_MIGRATE_PLAN_INET_H
#define CFS_MIGRATE_PLAN_INET_H

#include "migrate/plan/plan.h"

/* Adds a reason for each. Sockets that another process has open too are objects_check()'s. */
int plan_inet_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons);

#endif
