/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the leader does about the classes of disks. The spreader asks here. Pure core. */
#ifndef CFS_CLUSTER_CLASS_PLAN_H
#define CFS_CLUSTER_CLASS_PLAN_H

#include "cluster/lease/balance.h"
#include "cluster/lease/placement.h"

/*
 * In a cluster with both classes, a filesystem that spreads gets SSDs for its own replicas if they
 * fit there, and hard disks for its objects if those have most of the space. Only CLASS_AUTO
 * changes.
 */
bool class_plan_choice(const struct placement *p, const struct usages *all,
		       struct cmd_fs_choose_class *ret_cmd);
/* A replica whose node has no disk of its class, and a node that has one. */
bool class_plan_move(const struct placement *p, const struct usages *all,
		     struct cmd_fs_place *ret_cmd);

#endif
