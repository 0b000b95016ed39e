/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/grammar/synopsis.h"

#include <stdio.h>
#include <string.h>

bool synopsis_form(const struct grammar_row *row, unsigned nr, char ret_form[GRAMMAR_TEXT_MAX])
{
	const char *form = row->synopsis;

	for (; form && nr; nr--) {
		form = strchr(form, '\n');
		form = form ? form + 1 : NULL;
	}
	if (form)
		snprintf(ret_form, GRAMMAR_TEXT_MAX, "%.*s", (int)strcspn(form, "\n"), form);
	return form;
}

bool synopsis_names(const char *text, const char *option)
{
	const size_t len = strlen(option);

	for (const char *at = text; (at = strstr(at, "--")); at += 2)
		if (!strncmp(at + 2, option, len) && strchr(" \n[]", at[2 + len]))
			return true;
	return false;
}

bool synopsis_is_wildcard(const char *word)
{
	return strstr(word, "OPTION...") || strstr(word, "SUBJECT");
}

bool synopsis_takes(const struct grammar_row *row, const char *text, const char *option)
{
	const struct grammar_row *command = grammar_command_of(row);

	if (synopsis_names(text, option))
		return true;
	if (!synopsis_is_wildcard(text))
		return false;
	FOR_EACH_SUB(sub, command)
		if (synopsis_names(sub->synopsis, option))
			return false;
	return !synopsis_names(command->synopsis ?: "", option);
}
