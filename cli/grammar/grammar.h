/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The rows of commands.def, and how to find them. Pure. */
#ifndef CFS_CLI_GRAMMAR_H
#define CFS_CLI_GRAMMAR_H

#include <stdbool.h>

enum row_kind { ROW_END, ROW_GROUP, ROW_COMMAND, ROW_SUBCOMMAND, ROW_NO_SUB, ROW_VALUES };

struct grammar_row {
	enum row_kind kind;
	const char *name;
	const char *synopsis; /* of ROW_VALUES: the values; of ROW_NO_SUB: why */
	const char *summary, *example;
	const char *aliases; /* separated by | */
	const char *page;
	bool is_default, has_function;
};

enum { GRAMMAR_TEXT_MAX = 256 };

extern const struct grammar_row grammar[];

/* The row of a command, or of "COMMAND SUBCOMMAND". NULL if there is none. */
const struct grammar_row *grammar_find(const char *path);
/* ROW itself, or the command that it belongs to. */
const struct grammar_row *grammar_command_of(const struct grammar_row *row);
/* The next subcommand of ROW, or of the command that ROW belongs to; or NULL. */
const struct grammar_row *grammar_next_sub(const struct grammar_row *row);
#define FOR_EACH_SUB(sub, command) \
	for (const struct grammar_row *sub = grammar_next_sub(command); sub; \
	     (sub) = grammar_next_sub(sub))
/* By name or alias. */
const struct grammar_row *grammar_find_sub(const struct grammar_row *command, const char *word);
/* Why COMMAND lacks the usual verb WORD, and what to do instead; or NULL. */
const char *grammar_why_no_sub(const struct grammar_row *command, const char *word);
/* The VALUES of COMMAND for an option or a placeholder, or NULL. */
const char *grammar_values(const struct grammar_row *command, const char *what);
/*
 * The subcommand with a function of its own that WORDS, which follow COMMAND and end in NULL, begin
 * with after any options. Returns it and its index, or NULL.
 */
const struct grammar_row *grammar_find_own_sub(const struct grammar_row *command,
					       char *const *words, int *ret_index);
/* Whether WORD is --state-dir, which every command has, or an abbreviation of it. */
bool grammar_is_state_dir(const char *word);

#endif
