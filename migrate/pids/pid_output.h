/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Follows the pid of a new process through a shell script's variables to its output. Pure. */
#ifndef CFS_MIGRATE_PIDS_PID_OUTPUT_H
#define CFS_MIGRATE_PIDS_PID_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>

enum { PID_VARIABLES_MAX = 64, PID_VARIABLE_LEN = 64 };

/* Starts zeroed. */
struct pid_output {
	char variables[PID_VARIABLES_MAX][PID_VARIABLE_LEN];
	size_t nr_variables;
	char here_end[PID_VARIABLE_LEN]; /* of a here-document that is redirected; "": not in one */
	unsigned depth; /* of compound commands */
	unsigned printed_depth; /* of the innermost open one that has printed a pid; 0: none */
};

/* Notes the variables to which LINE assigns such a pid. A use may precede that, in a function. */
void pid_output_learn(struct pid_output *o, const char *line);
/* Takes the script's lines in order. Does LINE send such a pid to a file or a pipe? */
bool pid_output_escapes(struct pid_output *o, const char *line);

#endif
