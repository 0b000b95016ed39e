/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/runner/env_file.h"

#define BLANKS " \t\r"

/* P follows the opening quote. Returns what follows the closing one. */
static const char *take_quoted(const char *p, char quote, struct wire_writer *value)
{
	for (; *p && *p != quote; p++) {
		const bool is_escaped = quote == '"' && *p == '\\' && p[1] &&
					strchr("\"\\`$\n", p[1]);

		p += is_escaped;
		if (!is_escaped || *p != '\n')
			text_put(value, p, 1);
	}
	return p + (*p != 0);
}

/* Quotes count only at the start of a value, or right after other quotes. */
static const char *take_value(const char *p, struct wire_writer *value)
{
	size_t kept;

	for (p += strspn(p, BLANKS); *p == '"' || *p == '\''; p += strspn(p, BLANKS))
		p = take_quoted(p + 1, *p, value);
	for (kept = value->len; *p && *p != '\n'; p++) {
		const bool is_escaped = *p == '\\' && p[1];

		p += is_escaped;
		if (*p == '\n')
			continue;
		text_put(value, p, 1);
		if (is_escaped || !strchr(BLANKS, *p))
			kept = value->len;
	}
	value->len = kept;
	return p;
}

void env_file_parse(const char *text, struct wire_writer *env)
{
	struct wire_writer assignment = { 0 };

	for (const char *p = text; *(p += strspn(p, BLANKS "\n")); p += strcspn(p, "\n")) {
		const size_t len = words_name_length(p);
		const char *sign = p + len + strspn(p + len, BLANKS);

		if (!len || *sign != '=')
			continue;
		assignment.len = 0;
		text_printf(&assignment, "%.*s=", (int)len, p);
		p = take_value(sign + 1, &assignment);
		if (!text_put(&assignment, "", 1))
			words_assign(env, (const char *)assignment.buf);
	}
	env->err = env->err ?: assignment.err;
	wire_writer_release(&assignment);
}
