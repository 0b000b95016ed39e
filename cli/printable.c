/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/printable.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

const char *printable(const char *text, char *buf, size_t size)
{
	json_t *utf8 = json_string(text);
	bool is_plain = utf8;
	size_t len = 0;

	json_decref(utf8);
	for (const unsigned char *p = (const unsigned char *)text; *p && len + 5 <= size; p++) {
		is_plain &= *p >= ' ' && *p != 0x7f && (*p != 0xc2 || p[1] >= 0xa0);
		len += (size_t)sprintf(buf + len, *p < ' ' || *p >= 0x7f || *p == '\\' ? "\\%03o" : "%c", *p);
	}
	return is_plain ? text : buf;
}
