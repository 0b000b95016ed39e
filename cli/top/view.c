/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/top/view.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

static json_t *key_at(const struct view *v, size_t row)
{
	return json_object_get(json_array_get(v->rows, row), lists[v->list].key);
}

static int nearest_row(const struct view *v, int row)
{
	const int last = (int)json_array_size(v->rows) - 1;

	return MAX(0, MIN(row, last));
}

void view_update(struct view *v)
{
	json_decref(v->rows);
	v->rows = list_select(v->sample, &v->queries[v->list]);
	if (!v->rows)
		view_say(v, true, "There is not enough memory to show the list");
	for (size_t i = 0; v->followed && i < json_array_size(v->rows); i++)
		if (json_equal(key_at(v, i), v->followed))
			v->cursor = (int)i;
	v->cursor = nearest_row(v, v->cursor);
}

void view_choose(struct view *v, int row)
{
	v->cursor = nearest_row(v, row);
	json_decref(v->followed);
	v->followed = json_incref(key_at(v, (size_t)v->cursor));
}

void view_show(struct view *v, enum list_id list)
{
	json_decref(v->followed);
	v->followed = NULL;
	v->list = list;
	v->cursor = 0;
	view_update(v);
}

void view_say(struct view *v, bool is_error, const char *text)
{
	const size_t len = strlen(v->message);

	if (!*text)
		return;
	v->is_error = is_error || (len && v->is_error);
	snprintf(v->message + len, sizeof(v->message) - len, "%s%s",
		 len && v->message[len - 1] != '\n' ? "\n" : "", text);
}
