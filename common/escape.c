/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/escape.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/encoding/utf8.h"

enum { OCTAL_LEN = 4 };

/* A terminal that is not in UTF-8 mode takes the single bytes 0x80 to 0x9f for controls too. */
static bool is_control(uint32_t code)
{
	return code < ' ' || (code >= 0x7f && code < 0xa0);
}

static bool is_octal_escape(const char *p, size_t left)
{
	return left >= OCTAL_LEN && p[0] == '\\' && p[1] >= '0' && p[1] <= '3' && p[2] >= '0' &&
	       p[2] <= '7' && p[3] >= '0' && p[3] <= '7';
}

static bool must_escape(uint32_t code, const char *p, size_t left, unsigned flags)
{
	switch (code) {
	case '\n':
		return !(flags & ESCAPE_KEEP_LINES);
	case ' ':
		return flags & ESCAPE_BLANK;
	case '\\':
		return flags & ESCAPE_BACKSLASH ||
		       (flags & ESCAPE_REVERSIBLE && is_octal_escape(p, left));
	default:
		return is_control(code) || (code > 0x7f && flags & ESCAPE_NON_ASCII);
	}
}

size_t escape(const char *text, size_t len, unsigned flags, char *buf, size_t size)
{
	size_t used = 0;

	for (size_t at = 0; at < len;) {
		const unsigned char *p = (const unsigned char *)text + at;
		struct utf8_character c = utf8_next(text + at, len - at);
		bool as_octal = must_escape(c.code, text + at, len - at, flags);

		if (used + c.len * (as_octal ? OCTAL_LEN : 1) >= size)
			break;
		for (size_t i = 0; i < c.len; i++) {
			if (as_octal)
				used += (size_t)snprintf(buf + used, size - used, "\\%03o", p[i]);
			else
				buf[used++] = (char)p[i];
		}
		at += c.len;
	}
	buf[used] = '\0';
	return used;
}

const char *escape_name(const char *name, char *buf, size_t size)
{
	size_t len = strlen(name);

	for (size_t at = 0; at < len;) {
		struct utf8_character c = utf8_next(name + at, len - at);

		if (!c.is_utf8 || is_control(c.code)) {
			escape(name, len, ESCAPE_BACKSLASH | ESCAPE_NON_ASCII, buf, size);
			return buf;
		}
		at += c.len;
	}
	return name;
}

void unescape(char *text)
{
	const char *p = text, *end = text + strlen(text);

	while (p < end) {
		if (is_octal_escape(p, (size_t)(end - p))) {
			*text++ = (char)((p[1] - '0') << 6 | (p[2] - '0') << 3 | (p[3] - '0'));
			p += OCTAL_LEN;
		} else {
			*text++ = *p++;
		}
	}
	*text = '\0';
}

void vformat_line(char *buf, size_t size, const char *fmt, va_list ap)
{
	_cleanup_free_ char *raw = NULL;
	int len = vasprintf(&raw, fmt, ap);

	if (len < 0)
		raw = NULL;
	escape(raw ? raw : fmt, raw ? (size_t)len : strlen(fmt), 0, buf, size);
}

void format_line(char *buf, size_t size, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vformat_line(buf, size, fmt, ap);
	va_end(ap);
}

void print_error(const char *fmt, ...)
{
	static const char newline[] = "\\012";
	char line[2 * ESCAPE_SIZE(PATH_MAX)];
	bool ends_line = *fmt && fmt[strlen(fmt) - 1] == '\n';
	size_t len;
	va_list ap;

	va_start(ap, fmt);
	vformat_line(line, sizeof(line), fmt, ap);
	va_end(ap);
	len = strlen(line);
	if (ends_line && len >= OCTAL_LEN && !strcmp(line + len - OCTAL_LEN, newline))
		line[len - OCTAL_LEN] = '\0';
	fprintf(stderr, "%s%s", line, ends_line ? "\n" : "");
}

static ssize_t write_escaped(void *cookie, const char *text, size_t len)
{
	_cleanup_free_ char *buf = malloc(ESCAPE_SIZE(len));
	size_t total;

	(void)cookie;
	if (!buf)
		return 0;
	total = escape(text, len, ESCAPE_KEEP_LINES, buf, ESCAPE_SIZE(len));
	for (size_t done = 0; done < total;) {
		ssize_t n = TEMP_FAILURE_RETRY(write(STDERR_FILENO, buf + done, total - done));

		if (n <= 0)
			return 0;
		done += (size_t)n;
	}
	return (ssize_t)len;
}

/* One filter for the stream also covers argp, getopt and the messages that are added later. */
void escape_stderr(void)
{
	FILE *filter = fopencookie(NULL, "w", (cookie_io_functions_t){ .write = write_escaped });

	if (filter && setvbuf(filter, NULL, _IONBF, 0) == 0)
		stderr = filter;
}
