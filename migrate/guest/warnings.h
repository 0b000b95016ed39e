/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The warnings of a move travel as one string, in which "; " separates them, and are shown one to a
 * line. docs/design/warnings.md says what deserves one.
 */
#ifndef CFS_MIGRATE_WARNINGS_H
#define CFS_MIGRATE_WARNINGS_H

#include <stdbool.h>

enum {
	MOVE_WARNINGS_MAX = 3840, /* a string on the wire, less what the deputy may add */
	MOVE_WARNING_MAX = 900, /* fits into a log line, an event and a note in a job's output */
};

/* Adds WARNING unless ALL has it. False: it does not fit, and ALL now refers to the node's log. */
bool warnings_add(char all[MOVE_WARNINGS_MAX], const char *warning);
/* Takes the first warning off *REST, or as much of it as fits. False: there are none left. */
bool warnings_next(const char **rest, char ret_warning[MOVE_WARNING_MAX]);

#endif
