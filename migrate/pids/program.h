/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a compiled program may do with pids and clocks, by the functions that it imports. Blocking.
 */
#ifndef CFS_MIGRATE_PIDS_PROGRAM_H
#define CFS_MIGRATE_PIDS_PROGRAM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "migrate/pids/habits.h"

/* Beside the HABIT_* bits: it is static or uses dlopen, so it may both signal and start processes.
 */
enum { PROGRAM_HIDES_CALLS = 1 << HABITS };

/*
 * Returns the HABIT_* bits of the program that PID runs. If it deals with other processes, at most
 * SIZE bytes of its constants are stored, and their number.
 */
unsigned program_habits(pid_t pid, size_t size, char *ret_constants, size_t *ret_len);
/* False only if neither the program of PID nor its libraries can fork or execute a program. */
bool program_may_spawn(pid_t pid);
/* The HABIT_* bits for what the program of PID and its libraries read of their own process, and for
 * how they wait. */
unsigned program_own_habits(pid_t pid);
/* Is ADDRESS of PID in a file that is not the distribution's, a known runtime or a Go program? */
bool program_has_unknown_code_at(pid_t pid, uint64_t address);

#endif
