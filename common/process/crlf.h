/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Scripts that were saved with CRLF line ends or a byte order mark, and the words they pass on. */
#ifndef CFS_COMMON_CRLF_H
#define CFS_COMMON_CRLF_H

#include <stdbool.h>

#define CRLF_IN_ARGUMENT \
	"ends in a carriage return: if it comes from a file with CRLF line ends, convert that " \
	"with dos2unix"

bool crlf_ends_word(const char *word);

/*
 * Removes the carriage return from the end of each argument and CFS_ variable, in place, unless a
 * file has that very name. Drops a last argument that is nothing else. Returns the new ARGC.
 * Not for a command line that holds another program's arguments.
 */
int crlf_strip_arguments(int argc, char **argv);

struct script_fault {
	const char *text; /* cause and remedy; NULL: no fault, no script, or not readable */
	bool is_fatal; /* the interpreter cannot start; otherwise the script may still run */
};

struct script_fault crlf_check_script(const char *path);
/* The same, but a COMMAND without a slash is looked up in $PATH. */
struct script_fault crlf_check_command(const char *command);

#endif
