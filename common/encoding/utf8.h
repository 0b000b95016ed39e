/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names are bytes, but JSON, metrics and certificates need UTF-8. */
#ifndef CFS_COMMON_UTF8_H
#define CFS_COMMON_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* One UTF-8 character, or one byte that begins none. */
struct utf8_character {
	uint32_t code;
	size_t len;
	bool is_utf8;
};

/* LEFT is above 0. */
struct utf8_character utf8_next(const char *text, size_t left);
bool utf8_is_valid(const char *text, size_t len);
/* A malloc'ed copy with each invalid byte as a backslash and three octal digits, or NULL. */
char *utf8_escape_invalid(const char *text, size_t len);

#endif
