/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/changed.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "common/escape.h"

static const char *next_line(const char *line)
{
	line += strcspn(line, "\n");
	return line + strspn(line, "\n");
}

static bool has_line(const char *text, const char *line, size_t len)
{
	for (; *text; text = next_line(text))
		if (strcspn(text, "\n") == len && !memcmp(text, line, len))
			return true;
	return false;
}

static unsigned print_missing(const char *name, const char *when, const char *text,
			      const char *other)
{
	char escaped[ESCAPE_SIZE(PATH_MAX)];
	unsigned nr = 0;

	for (const char *line = text; *line; line = next_line(line)) {
		const size_t len = strcspn(line, "\n");

		if (!len || *line == '[' || has_line(other, line, len))
			continue;
		escape(line, len, 0, escaped, sizeof(escaped));
		printf("%s: %s %s\n", name, when, escaped);
		nr++;
	}
	return nr;
}

unsigned changed_print(const char *name, const char *before, const char *after)
{
	const unsigned nr = print_missing(name, "was", before, after);

	return nr + print_missing(name, "now", after, before);
}
