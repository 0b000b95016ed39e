/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a script does with pids that needs care in a moved tree. Linux reports neither a search
 * through /proc nor where a pid ends up, so this looks at the script's words. Pure.
 */
#ifndef CFS_MIGRATE_PIDS_HABITS_H
#define CFS_MIGRATE_PIDS_HABITS_H

#include <stdbool.h>
#include <stddef.h>

enum {
	HABIT_SEARCHES = 1 << 0, /* looks for processes by name */
	HABIT_PUBLISHES = 1 << 1, /* puts the pid of a new process into a file */
	HABIT_WAITS = 1 << 2, /* tests or signals a pid that it may learn later */
};

/* TEXT is a script, or arguments with a NUL after each. Returns HABIT_* bits. */
unsigned habits_find(const char *text, size_t len, bool is_script);
/* If CMDLINE, as in /proc, is that of an interpreter with a script: the script's name; else NULL.
 */
const char *habits_script(const char *cmdline, size_t len);

#endif
