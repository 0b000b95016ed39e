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
	HABIT_PROBES =
		1 << 3, /* waits, and tests a pid that is neither a child's nor an argument */
	HABIT_ASKS_SESSION = 1 << 4,
	HABIT_ASKS_GROUP = 1 << 5,
	HABIT_TIMES = 1 << 6, /* reads processor times that the clock hook does not correct */
	HABIT_FORKS = 1 << 7, /* a compiled program that starts processes (program.h) */
	HABIT_SIGNALS = 1 << 8, /* sends a real signal to a pid like that of HABIT_PROBES */
	HABIT_KILLALL = 1 << 9, /* signals through /proc/PID, which a copy covers (proc_copy.h) */
	HABIT_INSPECTS = 1 << 10, /* reads the open files, maps or environment of another process */
	HABIT_TUNES = 1 << 11, /* reads or sets another's priority, processors or limits */
	/* Only the imports of a program show these (program.h). */
	HABIT_COUNTS = 1 << 12, /* reads counters that no move keeps, such as its page faults */
	HABIT_DEADLINES = 1 << 13, /* can set an absolute deadline on a CPU clock */
	HABIT_THREAD_TIMES = 1 << 14, /* can read times of threads that the clock hook leaves out */
	HABIT_INTERRUPTED = 1 << 15, /* makes calls that every stop ends with EINTR */
	HABIT_LATER_FILTER = 1 << 16, /* can install a seccomp filter, and read a thread's clock */
	HABIT_THREAD_CLOCKS = 1 << 17, /* starts threads, and reads their CPU clocks by id */
	/* Scripts show this one, too. */
	HABIT_SENDERS = 1 << 18, /* can read who has sent a signal */
	HABITS = 19,
};

enum habits_text {
	HABITS_ARGUMENTS /* with a NUL after each */,
	HABITS_SCRIPT,
	HABITS_SHELL_SCRIPT
};

/* Returns HABIT_* bits. */
unsigned habits_find(const char *text, size_t len, enum habits_text kind);
/* Is "pid" a word or the start of one in TEXT, which may be binary? */
bool habits_mention_pids(const char *text, size_t len);
/* If CMDLINE, as in /proc, is that of an interpreter with a script: the script's name; else NULL.
 */
const char *habits_script(const char *cmdline, size_t len);
enum habits_text habits_script_kind(const char *cmdline);

#endif
