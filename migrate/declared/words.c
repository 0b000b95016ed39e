/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/words.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

#define ESCAPE_LETTERS "abfnrtvs\\\"';"
#define ESCAPE_BYTES "\a\b\f\n\r\t\v \\\"';"

/* Variables can make a short command long. */
enum { EXPANDED_MAX = 1 << 20 };

/* *P follows a backslash. Returns the byte, or 0 for an escape that does not exist. */
static char take_escape(const char **p)
{
	const char *letter = **p ? strchr(ESCAPE_LETTERS, **p) : NULL;
	const bool is_hex = **p == 'x';
	char digits[4] = "", *end;
	unsigned long byte;

	if (letter) {
		++*p;
		return ESCAPE_BYTES[letter - ESCAPE_LETTERS];
	}
	strncat(digits, *p + is_hex, is_hex ? 2 : 3);
	byte = strtoul(digits, &end, is_hex ? 16 : 8);
	if (!isxdigit((unsigned char)*digits) || end != digits + 3 - is_hex || byte > UINT8_MAX)
		return 0;
	*p += 3;
	return (char)byte;
}

const char *words_split(const char *text, struct wire_writer *list)
{
	while (*(text += strspn(text, " \t"))) {
		char quote = 0;

		while (*text && (quote || !isblank((unsigned char)*text))) {
			char c = *text++;

			if (quote ? c == quote : c == '"' || c == '\'') {
				quote = (char)(quote ? 0 : c);
				continue;
			}
			if (c == '\\' && !(c = take_escape(&text)))
				return "it has an unknown escape: write \\\\ for a backslash";
			text_put(list, &c, 1);
		}
		if (quote)
			return "a quotation mark is not closed";
		text_put(list, "", 1);
	}
	return NULL;
}

void words_quote(struct wire_writer *text, const char *word)
{
	const bool is_printable = escape_name(word, (char[8]){ 0 }, 8) == word;
	const char quote = strchr(word, '"') && !strchr(word, '\'') ? '\'' : '"';

	if (*word && is_printable && !strpbrk(word, " \"'\\;|&<>")) {
		text_put(text, word, strlen(word));
		return;
	}
	text_put(text, &quote, 1);
	for (const unsigned char *p = (const unsigned char *)word; *p; p++) {
		if (*p == '\n')
			text_printf(text, "\\n");
		else if (!is_printable && (*p < ' ' || *p > '~'))
			text_printf(text, "\\x%02x", *p);
		else
			text_printf(text, *p == '\\' || *p == quote ? "\\%c" : "%c", *p);
	}
	text_put(text, &quote, 1);
}

size_t words_name_length(const char *text)
{
	size_t len = 0;

	while (isalnum((unsigned char)text[len]) || text[len] == '_')
		len++;
	return isdigit((unsigned char)*text) ? 0 : len;
}

static bool is_whole_variable(const char *word)
{
	return word[0] == '$' && word[1] && !word[1 + words_name_length(word + 1)];
}

void words_add_literal(struct wire_writer *list, const char *word)
{
	const bool needs_escapes = is_whole_variable(word) || strstr(word, "$$") ||
				   strstr(word, "${");

	for (; *word; word++)
		text_put(list, needs_escapes && *word == '$' ? "$$" : word,
			 needs_escapes && *word == '$' ? 2 : 1);
	text_put(list, "", 1);
}

/* NULL if ENV does not set the variable. */
static const char *find_assignment(const struct wire_writer *env, const char *name, size_t len)
{
	WORDS_FOREACH(assignment, env)
	if (!strncmp(assignment, name, len) && assignment[len] == '=')
		return assignment;
	return NULL;
}

static const char *value_of(const struct wire_writer *env, const char *name, size_t len)
{
	const char *assignment = find_assignment(env, name, len);

	return assignment ? assignment + len + 1 : "";
}

static void expand_word(const char *word, const struct wire_writer *env, struct wire_writer *list)
{
	while (*word && list->len < EXPANDED_MAX) {
		const size_t len = word[0] == '$' && word[1] == '{' ? words_name_length(word + 2) :
								      0;

		if (len && word[2 + len] == '}') {
			text_printf(list, "%s", value_of(env, word + 2, len));
			word += len + 3;
		} else {
			text_put(list, word, 1);
			word += word[0] == '$' && word[1] == '$' ? 2 : 1;
		}
	}
	text_put(list, "", 1);
}

void words_expand(const struct wire_writer *words, const struct wire_writer *env,
		  struct wire_writer *list)
{
	WORDS_FOREACH(word, words)
	{
		struct text rest, part;

		if (list->len >= EXPANDED_MAX)
			break;
		if (!is_whole_variable(word)) {
			expand_word(word, env, list);
			continue;
		}
		rest = input_of(value_of(env, word + 1, strlen(word + 1)));
		while (text_word(&rest, &part)) {
			text_put(list, part.p, text_len(part));
			text_put(list, "", 1);
		}
	}
	if (list->len >= EXPANDED_MAX)
		list->err = -E2BIG;
}

void words_assign(struct wire_writer *env, const char *assignment)
{
	const size_t len = strcspn(assignment, "=");
	char *old = (char *)find_assignment(env, assignment, len);

	if (old) {
		const size_t size = strlen(old) + 1;

		env->len -= size;
		memmove(old, old + size, env->len - (size_t)(old - (char *)env->buf));
	}
	if (assignment[len])
		words_add(env, assignment);
}
