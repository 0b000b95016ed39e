/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Warns of a tree whose commands or scripts use pids in a way that a move breaks (habits.h). */
#ifndef CFS_MIGRATE_PIDS_DAEMON_HABITS_H
#define CFS_MIGRATE_PIDS_DAEMON_HABITS_H

struct source;

/* Holds the source's stage meanwhile. */
void pids_habits_check(struct source *s);

#endif
