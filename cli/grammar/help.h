/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Prints help from the grammar. */
#ifndef CFS_CLI_HELP_H
#define CFS_CLI_HELP_H

#include <argp.h>
#include <stdio.h>

#include "cli/grammar/grammar.h"

enum { HELP_OPTIONS_MAX = 64 };

/* All commands by task. */
void help_print_overview(FILE *out);
/* The synopsis of a subcommand, or of a command with all its subcommands. */
void help_print_usage(const struct grammar_row *row);
/* ARGP has the options and the description of the command, or of a subcommand with a function. */
void help_print(const struct grammar_row *row, const struct argp *argp);
/* Each form of each command on one line, behind the name of its man page and a tab. */
void help_print_synopses(void);

#endif
