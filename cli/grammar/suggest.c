/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/grammar/suggest.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"

enum { NAME_LEN_MAX = 24 };

struct nearest {
	const char *word, *name;
	size_t name_len, distance;
};

/* What other programs call our subcommands. */
static const char *const synonyms[][2] = {
	{ "ls", "list" },	{ "rm", "remove" },    { "del", "remove" },
	{ "delete", "remove" }, { "drop", "remove" },  { "destroy", "remove" },
	{ "new", "create" },	{ "get", "show" },     { "info", "show" },
	{ "status", "show" },	{ "inspect", "show" }, { "edit", "set" },
};

/* How many letters must be added, dropped, replaced or swapped to turn WORD into NAME. */
static size_t distance(const char *word, size_t m, const char *name, size_t n)
{
	size_t d[NAME_LEN_MAX + 1][NAME_LEN_MAX + 1] = { 0 };

	for (size_t i = 0; i <= NAME_LEN_MAX; i++)
		d[i][0] = d[0][i] = i;
	for (size_t i = 1; i <= m; i++) {
		for (size_t k = 1; k <= n; k++) {
			const bool differs = tolower((unsigned char)word[i - 1]) != name[k - 1];

			d[i][k] = MIN(d[i - 1][k], d[i][k - 1]) + 1;
			d[i][k] = MIN(d[i][k], d[i - 1][k - 1] + differs);
			if (i > 1 && k > 1 && word[i - 1] == name[k - 2] &&
			    word[i - 2] == name[k - 1])
				d[i][k] = MIN(d[i][k], d[i - 2][k - 2] + 1);
		}
	}
	return d[m][n];
}

/* NAMES are separated by |. */
static void consider(struct nearest *best, const char *names)
{
	const size_t word_len = strnlen(best->word, NAME_LEN_MAX);

	for (const char *name = names; *name;) {
		const size_t len = strcspn(name, "|");
		size_t d = distance(best->word, word_len, name, MIN(len, NAME_LEN_MAX));

		if (word_len >= 3 && !strncmp(name, best->word, word_len))
			d = 0;
		if (d <= 1 + (word_len > 4) && d < word_len && (!best->name || d < best->distance))
			*best = (struct nearest){ best->word, name, len, d };
		name += len + (name[len] == '|');
	}
}

static void find_command(struct nearest *best)
{
	for (const struct grammar_row *row = grammar; row->kind; row++)
		if (row->kind == ROW_COMMAND)
			consider(best, row->name);
	consider(best, "help|version");
}

static void find_subcommand(struct nearest *best, const struct grammar_row *command)
{
	for (size_t i = 0; i < ARRAY_LEN(synonyms); i++)
		if (!strcmp(best->word, synonyms[i][0]) &&
		    grammar_find_sub(command, synonyms[i][1]))
			best->word = synonyms[i][1];
	FOR_EACH_SUB(sub, command) {
		consider(best, sub->name);
		consider(best, sub->aliases ?: "");
	}
}

static void list_subcommands(const struct grammar_row *command, char text[GRAMMAR_TEXT_MAX])
{
	const char *separator = "give ";

	*text = 0;
	FOR_EACH_SUB(sub, command) {
		const size_t len = strlen(text);

		snprintf(text + len, GRAMMAR_TEXT_MAX - len, "%s%s",
			 grammar_next_sub(sub) ? separator : " or ", sub->name);
		separator = ", ";
	}
}

const char *suggest(const struct grammar_row *command, const char *word,
		    char ret_text[GRAMMAR_TEXT_MAX])
{
	struct nearest best = { word };

	if (command)
		find_subcommand(&best, command);
	else
		find_command(&best);
	if (best.name)
		snprintf(ret_text, GRAMMAR_TEXT_MAX, "did you mean cfs %s%s%.*s?",
			 command ? command->name : "", command ? " " : "", (int)best.name_len,
			 best.name);
	else if (command)
		list_subcommands(command, ret_text);
	else
		snprintf(ret_text, GRAMMAR_TEXT_MAX, "see cfs --help");
	return ret_text;
}
