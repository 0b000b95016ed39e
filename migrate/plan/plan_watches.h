/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which of a tree's inotify watches are in data directories, and whether they can move. */
#ifndef CFS_MIGRATE_PLAN_WATCHES_H
#define CFS_MIGRATE_PLAN_WATCHES_H

#include "migrate/files/watch/watches.h"
#include "migrate/plan/plan.h"

/*
 * As watches_list(), with paths. -EOPNOTSUPP: the tree is away, and its cfs-home or its home node
 * is too old to forward events.
 */
int plan_watches_list(const struct plan_devs *devs, const struct tree *tree, struct watches *list);
/* Can W do without its earlier events? It then needs only one IN_MODIFY, as tail -f does. */
bool plan_watch_is_modest(const struct watch *w);
/* Adds the reasons against a move in which home's events are, or are not, forwarded. */
void plan_watches_check(const struct plan_devs *devs, const struct tree *tree, bool is_forwarded,
			struct reasons *reasons);

#endif
