/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs declared jobs on this node: the shell around migrate/declared/agent.h. */
#ifndef CFS_MIGRATE_DECLARED_DAEMON_DECLARED_H
#define CFS_MIGRATE_DECLARED_DAEMON_DECLARED_H

#include "migrate/guest/guest.h"

void declared_start(struct service *svc);
/* All guests of an earlier cfs-migrated are known. */
void declared_adopt(struct service *svc);
/* The configuration or a guest has changed. */
void declared_wake(struct service *svc);
void declared_tick(struct service *svc);
/* Has a run with MemoryMax ended unnoticed? Only its empty cgroup can then tell why. */
bool declared_needs_empty_cgroup(const struct service *svc);

/* These take any guest, source or target, and do nothing for other kinds of jobs. */
void declared_guest_spawned(struct guest *g);
void declared_guest_gone(struct guest *g);
/* Fails a move that the definition forbids. */
void declared_check_move(struct source *s);
/* Holds the stage until this node is a holder of the run. */
void declared_await_admission(struct target *t);

#endif
