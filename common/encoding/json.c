/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/encoding/json.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/encoding/utf8.h"

/* ---- strings ---- */

json_t *lenient_stringn(const char *text, size_t len)
{
	json_t *string;
	char *escaped;

	if (!text || utf8_is_valid(text, len))
		return json_stringn_nocheck(text, len);
	escaped = utf8_escape_invalid(text, len);
	string = json_string_nocheck(escaped);
	free(escaped);
	return string;
}

json_t *lenient_string(const char *text)
{
	return text ? lenient_stringn(text, strlen(text)) : NULL;
}

json_t *lenient_vsprintf(const char *fmt, va_list ap)
{
	char *text;
	const int len = vasprintf(&text, fmt, ap);
	json_t *string;

	if (len < 0)
		return NULL;
	string = lenient_stringn(text, (size_t)len);
	free(text);
	return string;
}

json_t *lenient_sprintf(const char *fmt, ...)
{
	json_t *string;
	va_list ap;

	va_start(ap, fmt);
	string = lenient_vsprintf(fmt, ap);
	va_end(ap);
	return string;
}

/* ---- keys ---- */

/* KEY itself if it is valid. The caller frees *COPY. */
static const char *valid_key(const char *key, char **copy)
{
	if (!key || utf8_is_valid(key, strlen(key)))
		return key;
	*copy = utf8_escape_invalid(key, strlen(key));
	return *copy;
}

json_t *lenient_object_get(const json_t *object, const char *key)
{
	char *copy = NULL;
	/* The parentheses keep the macro out. */
	json_t *value = (json_object_get)(object, valid_key(key, &copy));

	free(copy);
	return value;
}

int lenient_object_set_new(json_t *object, const char *key, json_t *value)
{
	char *copy = NULL;
	const int r = json_object_set_new_nocheck(object, valid_key(key, &copy), value);

	free(copy);
	return r;
}

/* ---- json_pack(), whose arguments cannot be replaced on their way to the library ---- */

struct packer {
	const char *fmt;
	va_list ap;
	bool has_failed; /* it goes on, to release the values that it was given */
};

static bool take(struct packer *p, char c)
{
	p->fmt += strspn(p->fmt, " \t\n:,");
	if (*p->fmt != c)
		return false;
	p->fmt++;
	return true;
}

static json_t *pack_value(struct packer *p);

static json_t *pack_object(struct packer *p)
{
	json_t *object = json_object();

	while (take(p, 's')) {
		const char *key = va_arg(p->ap, const char *);
		json_t *value = pack_value(p);

		p->has_failed |= value && lenient_object_set_new(object, key, value) < 0;
	}
	if (!take(p, '}'))
		abort();
	return object;
}

static json_t *pack_array(struct packer *p)
{
	json_t *array = json_array();

	while (!take(p, ']')) {
		json_t *value = pack_value(p);

		p->has_failed |= value && json_array_append_new(array, value) < 0;
	}
	return array;
}

static json_t *pack_string(struct packer *p)
{
	const char *text = va_arg(p->ap, const char *);

	if (take(p, '#'))
		return lenient_stringn(text, (size_t)va_arg(p->ap, int));
	return take(p, '%') ? lenient_stringn(text, va_arg(p->ap, size_t)) : lenient_string(text);
}

static json_t *pack_plain(struct packer *p)
{
	if (take(p, '{'))
		return pack_object(p);
	if (take(p, '['))
		return pack_array(p);
	if (take(p, 's'))
		return pack_string(p);
	if (take(p, 'n'))
		return json_null();
	if (take(p, 'b'))
		return json_boolean(va_arg(p->ap, int));
	if (take(p, 'i'))
		return json_integer(va_arg(p->ap, int));
	if (take(p, 'I'))
		return json_integer(va_arg(p->ap, json_int_t));
	if (take(p, 'f'))
		return json_real(va_arg(p->ap, double));
	if (take(p, 'o'))
		return va_arg(p->ap, json_t *);
	if (take(p, 'O'))
		return json_incref(va_arg(p->ap, json_t *));
	abort();
}

/* NULL: it has failed, or is left out. */
static json_t *pack_value(struct packer *p)
{
	json_t *value = pack_plain(p);

	if (take(p, '?'))
		return value ?: json_null();
	p->has_failed |= !take(p, '*') && !value;
	return value;
}

json_t *lenient_pack(const char *fmt, ...)
{
	struct packer p = { .fmt = fmt };
	json_t *value;

	va_start(p.ap, fmt);
	value = pack_value(&p);
	va_end(p.ap);
	if (!p.has_failed)
		return value;
	json_decref(value);
	return NULL;
}
