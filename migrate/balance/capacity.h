/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What this node offers to processes. The functions block briefly: call them in a worker. */
#ifndef CFS_MIGRATE_BALANCE_CAPACITY_H
#define CFS_MIGRATE_BALANCE_CAPACITY_H

#include "migrate/balance/policy.h"

/* Sets `millicpus`, `free_bytes` and `total_bytes`, within the limits of the node's cgroups. */
void capacity_read(struct node_load *n);
/* Rounds of a fixed computation in a millisecond of processor time. Takes about 2 ms. */
uint32_t capacity_measure_speed(void);
/* Lowers N to the limits of the cgroup DIR, of version 1 or 2, and of its ancestors up to TOP. */
void capacity_apply_cgroup(struct node_load *n, const char *top, const char *dir);

#endif
