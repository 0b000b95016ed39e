/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/encoding/utf8.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct utf8_character utf8_next(const char *text, size_t left)
{
	static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 };
	const unsigned char *p = (const unsigned char *)text;
	struct utf8_character byte = { *p, 1, *p < 0x80 };
	size_t len = *p >= 0xf8 ? 1 : *p >= 0xf0 ? 4 : *p >= 0xe0 ? 3 : *p >= 0xc0 ? 2 : 1;
	uint32_t code = *p & 0x7fu >> len;

	if (len == 1 || len > left)
		return byte;
	for (size_t i = 1; i < len; i++) {
		if ((p[i] & 0xc0) != 0x80)
			return byte;
		code = code << 6 | (p[i] & 0x3fu);
	}
	if (code < least[len] || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
		return byte;
	return (struct utf8_character){ code, len, true };
}

bool utf8_is_valid(const char *text, size_t len)
{
	for (size_t at = 0; at < len;) {
		const struct utf8_character c = utf8_next(text + at, len - at);

		if (!c.is_utf8)
			return false;
		at += c.len;
	}
	return true;
}

char *utf8_escape_invalid(const char *text, size_t len)
{
	char *copy = malloc(4 * len + 1), *to = copy;

	if (!copy)
		return NULL;
	for (size_t at = 0; at < len;) {
		const struct utf8_character c = utf8_next(text + at, len - at);

		if (c.is_utf8)
			to = mempcpy(to, text + at, c.len);
		else
			to += snprintf(to, 5, "\\%03o", (unsigned char)text[at]);
		at += c.len;
	}
	*to = 0;
	return copy;
}
