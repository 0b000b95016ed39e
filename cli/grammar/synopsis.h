/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the synopses of commands.def. Pure. */
#ifndef CFS_CLI_SYNOPSIS_H
#define CFS_CLI_SYNOPSIS_H

#include "cli/grammar/grammar.h"

/* Copies form NR of ROW's synopsis. False if there is no such form. */
bool synopsis_form(const struct grammar_row *row, unsigned nr, char ret_form[GRAMMAR_TEXT_MAX]);
/* Whether TEXT, a synopsis or one of its forms, names the option with this long name. */
bool synopsis_names(const char *text, const char *option);
/* Whether WORD stands for the options that no synopsis names. */
bool synopsis_is_wildcard(const char *word);
/* Whether an option of the command applies to TEXT, which is ROW's synopsis or a form of it. */
bool synopsis_takes(const struct grammar_row *row, const char *text, const char *option);

#endif
