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

bool warnings_next(const char **rest, char ret_warning[MOVE_WARNING_MAX])
{
	const char *text = *rest, *end = strstr(text, SEPARATOR);
	size_t len = strnlen(text, MOVE_WARNING_MAX - 1);

	if (end && end < text + len)
		len = (size_t)(end - text);
	snprintf(ret_warning, MOVE_WARNING_MAX, "%.*s", (int)len, text);
	*rest = text + len == end ? end + strlen(SEPARATOR) : text + len;
	return *text;
}
