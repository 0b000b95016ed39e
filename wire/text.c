/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/text.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/escape.h"

int text_put(struct wire_writer *w, const char *p, size_t len)
{
	uint8_t *to = wire_reserve(w, len);

	if (!to)
		return w->err;
	memcpy(to, p, len);
	return 0;
}

int text_printf(struct wire_writer *w, const char *fmt, ...)
{
	char line[1024];
	va_list ap;
	int n;

	va_start(ap, fmt);
	n = vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	if (n < 0 || (size_t)n >= sizeof(line))
		return w->err ? w->err : (w->err = -EMSGSIZE);
	return text_put(w, line, (size_t)n);
}

int text_put_escaped(struct wire_writer *w, const char *text, unsigned flags)
{
	size_t len = strlen(text), size = ESCAPE_SIZE(len);
	char *to = (char *)wire_reserve(w, size);

	if (!to)
		return w->err;
	w->len -= size - escape(text, len, flags, to, size);
	return 0;
}
