/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/json.h"

#include <string.h>
#include <sys/param.h>

bool cli_print_json_as(const json_t *value, size_t flags)
{
	int r = json_dumpf(value, stdout, flags);

	return putchar('\n') != EOF && r == 0;
}

void cli_print_json(json_t *value)
{
	cli_print_json_as(value, JSON_INDENT(1));
	json_decref(value);
}

const char *field_text(const json_t *object, const char *name)
{
	return json_string_value(json_object_get(object, name)) ?: "";
}

double field_number(const json_t *object, const char *name)
{
	return json_number_value(json_object_get(object, name));
}

json_int_t field_integer(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

uint64_t field_count(const json_t *object, const char *name)
{
	return (uint64_t)field_integer(object, name);
}

bool field_is(const json_t *object, const char *name, const char *text)
{
	return !strcmp(field_text(object, name), text);
}

int field_width(const json_t *rows, const char *name, const char *heading)
{
	size_t width = strlen(heading), i;
	const json_t *row;

	json_array_foreach(rows, i, row)
		width = MAX(width, strlen(field_text(row, name)));
	return (int)width;
}

void field_append(json_t *object, const char *name, json_t *value)
{
	if (!json_object_get(object, name))
		json_object_set_new(object, name, json_array());
	json_array_append(json_object_get(object, name), value);
}
