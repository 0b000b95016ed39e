/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/grammar/grammar.h"

#include <string.h>

const struct grammar_row grammar[] = {
#define GROUP(heading) { ROW_GROUP, heading },
#define CMD(name, function, man_page, ...) { ROW_COMMAND, name, __VA_ARGS__, .page = (man_page) },
#define SUB(name, other_names, ...) { ROW_SUBCOMMAND, name, __VA_ARGS__, .aliases = (other_names) },
#define DEFAULT_SUB(name, other_names, ...) SUB(name, other_names, __VA_ARGS__, .is_default = true)
#define OWN_SUB(name, function, other_names, ...) \
	SUB(name, other_names, __VA_ARGS__, .has_function = true)
#define NO_SUB(name, other_names, why) { ROW_NO_SUB, name, why, .aliases = (other_names) },
#define VALUES(what, values) { ROW_VALUES, what, values },
#include "cli/grammar/commands.def"
	{ ROW_END },
};

const struct grammar_row *grammar_find(const char *path)
{
	const size_t len = strcspn(path, " ");

	for (const struct grammar_row *row = grammar; row->kind; row++)
		if (row->kind == ROW_COMMAND && !strncmp(row->name, path, len) && !row->name[len])
			return path[len] ? grammar_find_sub(row, path + len + 1) : row;
	return NULL;
}

const struct grammar_row *grammar_command_of(const struct grammar_row *row)
{
	while (row->kind != ROW_COMMAND)
		row--;
	return row;
}

const struct grammar_row *grammar_next_sub(const struct grammar_row *row)
{
	while ((++row)->kind > ROW_SUBCOMMAND)
		;
	return row->kind == ROW_SUBCOMMAND ? row : NULL;
}

static bool is_called(const struct grammar_row *sub, const char *word)
{
	for (const char *alias = sub->aliases ?: ""; *alias;) {
		const size_t len = strcspn(alias, "|");

		if (!strncmp(alias, word, len) && !word[len])
			return true;
		alias += len + (alias[len] == '|');
	}
	return !strcmp(sub->name, word);
}

const struct grammar_row *grammar_find_sub(const struct grammar_row *command, const char *word)
{
	FOR_EACH_SUB(sub, command)
		if (is_called(sub, word))
			return sub;
	return NULL;
}

const char *grammar_why_no_sub(const struct grammar_row *command, const char *word)
{
	for (const struct grammar_row *row = command + 1; row->kind >= ROW_SUBCOMMAND; row++)
		if (row->kind == ROW_NO_SUB && is_called(row, word))
			return row->synopsis;
	return NULL;
}

const char *grammar_values(const struct grammar_row *command, const char *what)
{
	for (const struct grammar_row *row = command + 1; row->kind >= ROW_SUBCOMMAND; row++)
		if (row->kind == ROW_VALUES && !strcmp(row->name, what))
			return row->synopsis;
	return NULL;
}

bool grammar_is_state_dir(const char *word)
{
	return strlen(word) > 2 && !strncmp(word, "--state-dir", strlen(word));
}

const struct grammar_row *grammar_find_own_sub(const struct grammar_row *command,
					       char *const *words, int *ret_index)
{
	const struct grammar_row *sub;
	int i = 0;

	while (words[i] && words[i][0] == '-')
		i += 1 + (grammar_is_state_dir(words[i]) && words[i + 1]);
	sub = words[i] ? grammar_find_sub(command, words[i]) : NULL;
	if (!sub || !sub->has_function)
		return NULL;
	*ret_index = i;
	return sub;
}
