/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The words of a command or of Environment= in a unit file, with the quotes, escapes and variables
 * of systemd.syntax(7) and systemd.service(5). A list of words has a NUL after each. Pure.
 */
#ifndef CFS_MIGRATE_DECLARED_WORDS_H
#define CFS_MIGRATE_DECLARED_WORDS_H

#include "wire/text.h"

#define WORDS_FOREACH(word, list) \
	for (const char *(word) = (const char *)(list)->buf; \
	     (word) && (word) < (const char *)(list)->buf + (list)->len; \
	     (word) += strlen(word) + 1)

static inline void words_add(struct wire_writer *list, const char *word)
{
	text_put(list, word, strlen(word) + 1);
}

/* Appends the words of TEXT to LIST. Returns what is wrong with it, or NULL. */
const char *words_split(const char *text, struct wire_writer *list);
/* Appends WORD to TEXT in a form that words_split() takes back, and that is safe to print. */
void words_quote(struct wire_writer *text, const char *word);
/* Appends WORD to LIST in a form that words_expand() takes back. */
void words_add_literal(struct wire_writer *list, const char *word);
/* Appends WORDS to LIST, with $$, ${NAME} and a whole word $NAME replaced from the list ENV. */
void words_expand(const struct wire_writer *words, const struct wire_writer *env,
		  struct wire_writer *list);
/* Appends ASSIGNMENT, NAME=VALUE, to the list ENV, in place of an earlier one. NAME alone removes.
 */
void words_assign(struct wire_writer *env, const char *assignment);
/* The length of the name of a variable with which TEXT begins. */
size_t words_name_length(const char *text);

#endif
