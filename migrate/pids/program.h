/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a compiled program may do with pids, by the functions that it imports. Blocking. */
#ifndef CFS_MIGRATE_PIDS_PROGRAM_H
#define CFS_MIGRATE_PIDS_PROGRAM_H

#include <stddef.h>
#include <sys/types.h>

/*
 * Returns the HABIT_* bits of the program that PID runs. If it signals or starts processes, at most
 * SIZE bytes of its constants are stored, and their number.
 */
unsigned program_habits(pid_t pid, size_t size, char *ret_constants, size_t *ret_len);

#endif
