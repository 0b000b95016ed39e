/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lists processes for cfs drain. The drained node lists the roots of its jobs and the processes of
 * its users; any other node lists the jobs that may need the drained one.
 *
 * The answer is a JSON array of objects with these members:
 *   pid, parent   cluster pids; the parent of a job is 0
 *   uid, command
 *   kind          "job", "balanced" (its file `balance` reads 1) or "other"
 *   restart       "standby" or "tied" for a job of cfs run --restart, else "no"
 *   detached      true for the first process of a job of nohup, setsid, tmux or screen
 *   agent         true for a process that keeps keys or connections for its user's other processes
 *   child_start   when its oldest living child started, in clock ticks since boot; 0 without one
 *   busy_child    true if one of its living children computes
 *   home          its variable HOME; "" if that is not known
 */
#ifndef CFS_MIGRATE_INVENTORY_H
#define CFS_MIGRATE_INVENTORY_H

struct service;

void inventory_handlers(struct service *svc);

#endif
