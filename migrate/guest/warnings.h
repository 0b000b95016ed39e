/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The warnings of a move, as one line in which "; " separates them. None is cut off unnoticed. */
#ifndef CFS_MIGRATE_WARNINGS_H
#define CFS_MIGRATE_WARNINGS_H

#include <stdbool.h>

enum {
	MOVE_WARNINGS_MAX = 3840, /* a string on the wire, less what the deputy may add */
	MOVE_WARNINGS_PART = 900, /* fits into a log line, an event and a note in a job's output */
};

/* Adds WARNING unless ALL has it. False: it does not fit, and ALL now refers to the node's log. */
bool warnings_add(char all[MOVE_WARNINGS_MAX], const char *warning);
/* Takes as many whole warnings off *REST as fit. False: there are none left. */
bool warnings_next_part(const char **rest, char ret_part[MOVE_WARNINGS_PART]);

#endif
