/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Prints the values that an argument can have. */
#ifndef CFS_CLI_VALUES_H
#define CFS_CLI_VALUES_H

#include <stddef.h>

#include "cli/grammar/grammar.h"

/* The word at the cursor. The value begins behind its first SKIP bytes, as in --node=VALUE. */
struct partial {
	const char *word;
	size_t skip;
};

/* Prints the word with VALUE, if that continues what was typed. */
void values_offer(struct partial typed, const char *value);
/*
 * SPEC has literal words and placeholders, separated by |. One that ends in ",..." is an item of a
 * list. COMMAND's VALUES replace placeholders; it may be NULL.
 */
void values_offer_spec(struct partial typed, const struct grammar_row *command, const char *spec);
/* The names that cfs NOUN list shows. */
void values_offer_names(struct partial typed, const char *noun);

#endif
