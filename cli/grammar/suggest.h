/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What to say about a command or subcommand that does not exist. Pure. */
#ifndef CFS_CLI_SUGGEST_H
#define CFS_CLI_SUGGEST_H

#include "cli/grammar/grammar.h"

/*
 * The remedy for WORD, which is no subcommand of COMMAND, or no command if that is NULL: the
 * nearest name, or where to look. Returns RET_TEXT.
 */
const char *suggest(const struct grammar_row *command, const char *word,
		    char ret_text[GRAMMAR_TEXT_MAX]);

#endif
