/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/guest/warnings.h"

#include <stdio.h>
#include <string.h>

#define SEPARATOR "; "
#define MORE_IN_LOG "the log of its node has more warnings"

static void append_once(char all[MOVE_WARNINGS_MAX], const char *warning)
{
	const size_t len = strlen(all);

	if (!strstr(all, warning))
		snprintf(all + len, MOVE_WARNINGS_MAX - len, "%s%s", len ? SEPARATOR : "", warning);
}

bool warnings_add(char all[MOVE_WARNINGS_MAX], const char *warning)
{
	const size_t size = strlen(all) + strlen(warning) + sizeof(SEPARATOR SEPARATOR MORE_IN_LOG);
	const bool fits = size <= MOVE_WARNINGS_MAX || strstr(all, warning);

	append_once(all, fits ? warning : MORE_IN_LOG);
	return fits;
}

static bool is_at_separator(const char *text)
{
	return !strncmp(text, SEPARATOR, strlen(SEPARATOR));
}

bool warnings_next_part(const char **rest, char ret_part[MOVE_WARNINGS_PART])
{
	const char *text = *rest;
	const size_t most = strnlen(text, MOVE_WARNINGS_PART - 1);
	size_t len = most;

	while (len && text[len] && !is_at_separator(text + len))
		len--;
	if (!len)
		len = most;
	snprintf(ret_part, MOVE_WARNINGS_PART, "%.*s", (int)len, text);
	*rest = text + len + (is_at_separator(text + len) ? strlen(SEPARATOR) : 0);
	return len > 0;
}
