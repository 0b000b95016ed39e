/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/top/list.h"

#include <stdio.h>
#include <sys/param.h>

#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/input.h"

static const struct column process_columns[] = {
	{ "PID", "pid", CELL_ID, 8 },
	{ "NODE", "node", CELL_TEXT, 6 },
	{ "USER", "user", CELL_TEXT, 8 },
	{ "S", "state", CELL_TEXT, 1 },
	{ "CPU%", "cpu_percent", CELL_PERCENT, 5 },
	{ "MEM", "memory_bytes", CELL_SIZE, 8 },
	{ "TIME", "cpu_seconds", CELL_TIME, 7 },
	{ "COMMAND", "command", CELL_TEXT, 7 },
};

static const struct column node_columns[] = {
	{ "NODE", "name", CELL_TEXT, 6 },	 { "STATE", "state", CELL_TEXT, 9 },
	{ "CPUS", "cpus", CELL_INTEGER, 4 },	 { "CPU%", "cpu_percent", CELL_BAR, 5 },
	{ "RAM", "memory_bytes", CELL_SIZE, 7 }, { "MEM%", "memory_percent", CELL_BAR, 5 },
	{ "LOAD", "load", CELL_LOAD, 5 },	 { "PROCS", "processes", CELL_INTEGER, 5 },
};

static const struct column filesystem_columns[] = {
	{ "FILESYSTEM", "name", CELL_TEXT, 12 },
	{ "STATE", "state", CELL_TEXT, 9 },
	{ "SERVER", "server", CELL_TEXT, 6 },
	{ "COPIES", "copies", CELL_INTEGER, 6 },
	{ "IN-SYNC", "copies_in_sync", CELL_INTEGER, 7 },
	{ "USED", "bytes", CELL_SIZE, 8 },
	{ "FILES", "files", CELL_INTEGER, 8 },
	{ "REQ/S", "requests_per_second", CELL_INTEGER, 6 },
};

static const struct column job_columns[] = {
	{ "JOB", "name", CELL_TEXT, 8 },
	{ "STATE", "state", CELL_TEXT, 10 },
	{ "RUNNING", "running", CELL_INTEGER, 7 },
	{ "COUNT", "count", CELL_INTEGER, 5 },
	{ "RESTARTS", "restarts", CELL_INTEGER, 8 },
	{ "NODES", "nodes", CELL_TEXT, 6 },
	{ "WHY", "reason", CELL_TEXT, 3 },
};

const struct list lists[NR_LISTS] = {
	{ "Processes", "processes", "pid", process_columns, ARRAY_LEN(process_columns) },
	{ "Nodes", "nodes", "name", node_columns, ARRAY_LEN(node_columns) },
	{ "Filesystems", "filesystems", "name", filesystem_columns, ARRAY_LEN(filesystem_columns) },
	{ "Jobs", "jobs", "name", job_columns, ARRAY_LEN(job_columns) },
};

int list_find_column(enum list_id list, const char *title)
{
	for (int i = 0; i < lists[list].nr_columns; i++) {
		const char *own = lists[list].column[i].title;

		if (!strcasecmp(own, title) || input_is(text_of(own, strcspn(own, "%")), title))
			return i;
	}
	return -1;
}

const char *list_cell(const json_t *row, const struct column *c, char buf[LIST_CELL_LEN])
{
	const json_t *value = json_object_get(row, c->field);
	const double n = json_number_value(value);
	const int decimals = c->kind == CELL_LOAD ? 2 : json_is_real(value);

	if (json_is_string(value))
		return json_string_value(value);
	if (!json_is_number(value))
		return "-";
	if (c->kind == CELL_SIZE)
		return units_size((uint64_t)n, buf);
	if (c->kind == CELL_TIME)
		return units_time((uint64_t)n, buf);
	snprintf(buf, LIST_CELL_LEN, "%.*f", decimals, n);
	return buf;
}

int list_column_width(const json_t *rows, size_t first, size_t nr, const struct column *c)
{
	char buf[LIST_CELL_LEN];
	int width = c->min_width;

	for (size_t i = first; i < json_array_size(rows) && i - first < nr; i++) {
		const int len = (int)strlen(list_cell(json_array_get(rows, i), c, buf));

		width = MAX(width, len);
	}
	return width;
}

bool list_has_problem(const json_t *row)
{
	return json_is_false(json_object_get(row, "ok"));
}

json_t *list_total_row(const json_t *sample)
{
	json_t *row = json_copy(json_object_get(sample, "totals"));

	json_object_set_new(row, "name", json_string("total"));
	json_object_set_new(row, "state",
			    json_sprintf("%.0f/%.0f up", field_number(row, "nodes_up"),
					 field_number(row, "nodes")));
	return row;
}

/* ---- filter ---- */

static bool has_word(const struct list *l, const json_t *row, const char *word)
{
	char buf[LIST_CELL_LEN];

	for (int i = 0; i < l->nr_columns; i++)
		if (l->column[i].kind <= CELL_ID &&
		    strcasestr(list_cell(row, &l->column[i], buf), word))
			return true;
	return false;
}

static bool is_of_user(const json_t *row, const char *user)
{
	uint64_t uid;

	if (input_number(input_of(user), 0, UINT32_MAX, &uid) == 0)
		return (uint64_t)field_number(row, "uid") == uid;
	return field_is(row, "user", user);
}

static bool is_selected(const json_t *row, const struct query *q)
{
	char words[LIST_FILTER_LEN], *rest = words;
	const char *word;

	if (*q->node && strcmp(field_text(row, "node"), q->node))
		return false;
	if (*q->user && !is_of_user(row, q->user))
		return false;
	memcpy(words, q->words, sizeof(words));
	while ((word = strsep(&rest, " ")))
		if (*word && !has_word(&lists[q->list], row, word))
			return false;
	return true;
}

/* ---- order ---- */

struct entry {
	json_t *row;
	const json_t *value, *key;
	bool has_problem;
};

bool list_is_descending(const struct query *q)
{
	return (lists[q->list].column[q->sort].kind > CELL_ID) != q->is_reversed;
}

/* node2 comes before node10, and an unknown value before all others. */
static int compare_values(const json_t *a, const json_t *b)
{
	const double x = json_number_value(a), y = json_number_value(b);

	if (json_is_null(a) || json_is_null(b))
		return json_is_null(b) - json_is_null(a);
	if (json_is_string(a) && json_is_string(b))
		return strverscmp(json_string_value(a), json_string_value(b));
	return (x > y) - (x < y);
}

static int compare_entries(const void *left, const void *right, void *is_descending)
{
	const struct entry *a = left, *b = right;
	const int order = compare_values(a->value, b->value);

	if (a->has_problem != b->has_problem)
		return b->has_problem - a->has_problem;
	if (!order)
		return compare_values(a->key, b->key);
	return *(bool *)is_descending ? -order : order;
}

json_t *list_select(const json_t *sample, const struct query *q)
{
	const struct list *l = &lists[q->list];
	const json_t *all = json_object_get(sample, l->field);
	_cleanup_free_ struct entry *entries = calloc(json_array_size(all) + 1, sizeof(*entries));
	json_auto_t *rows = json_array();
	bool is_descending = list_is_descending(q);
	size_t i, nr = 0;
	json_t *row;

	if (!entries)
		return NULL;
	json_array_foreach(all, i, row) {
		if (is_selected(row, q))
			entries[nr++] = (struct entry){
				.row = row,
				.value = json_object_get(row, l->column[q->sort].field),
				.key = json_object_get(row, l->key),
				.has_problem = list_has_problem(row),
			};
	}
	qsort_r(entries, nr, sizeof(*entries), compare_entries, &is_descending);
	for (i = 0; i < nr; i++)
		if (json_array_append(rows, entries[i].row) < 0)
			return NULL;
	return TAKE_PTR(rows);
}
