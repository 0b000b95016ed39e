/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs top without a terminal: plain tables, or a line of JSON for each sample. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>

#include "cli/lib/cluster_proc.h"
#include "cli/lib/units.h"
#include "cli/top/rates.h"
#include "cli/top/sample.h"
#include "cli/top/top.h"
#include "common/escape.h"

/* Without ROW, prints the titles. */
static void print_row(const struct list *l, const int *widths, const json_t *row)
{
	for (int i = 0; i < l->nr_columns; i++) {
		const struct column *c = &l->column[i];
		const bool is_last = i == l->nr_columns - 1;
		const int width = c->kind != CELL_TEXT ? widths[i] : is_last ? 0 : -widths[i];
		char buf[LIST_CELL_LEN];

		printf("%*s%c", width, row ? list_cell(row, c, buf) : c->title,
		       is_last ? '\n' : ' ');
	}
}

static void print_list(const struct list *l, const json_t *rows)
{
	int widths[LIST_COLUMNS_MAX] = { 0 };

	for (int i = 0; i < l->nr_columns; i++)
		widths[i] = list_column_width(rows, 0, SIZE_MAX, &l->column[i]);
	print_row(l, widths, NULL);
	for (size_t i = 0; i < json_array_size(rows); i++)
		print_row(l, widths, json_array_get(rows, i));
	putchar('\n');
}

/* Keeps the first of NODES, which are those with a problem and the busiest. */
static void shorten(json_t *nodes, const json_t *scope)
{
	const size_t nr = json_array_size(nodes);

	for (size_t i = nr; i-- > SAMPLE_BUSIEST_NODES;)
		json_array_remove(nodes, i);
	printf("showing %zu of %zu nodes, and the processes of %zu; --all shows all\n",
	       json_array_size(nodes), nr, json_array_size(scope));
}

static int print_tables(const json_t *sample, const json_t *processes)
{
	const json_t *scope = sample_scope(sample);
	const int order = list_find_column(LIST_NODES, scope ? "cpu" : "node");
	json_auto_t *nodes = list_select(sample, &(struct query){ LIST_NODES, order });
	json_auto_t *filesystems = list_select(sample, &(struct query){ .list = LIST_FILESYSTEMS });
	json_auto_t *jobs = list_select(sample, &(struct query){ .list = LIST_JOBS });
	const time_t when = (time_t)field_number(sample, "time");
	char date[UNITS_LEN];

	printf("cluster %s at %s\n", field_text(sample, "cluster"), units_date(when, true, date));
	if (scope)
		shorten(nodes, scope);
	if (!filesystems || !jobs || json_array_insert_new(nodes, 0, list_total_row(sample)) < 0)
		return -ENOMEM;
	putchar('\n');
	print_list(&lists[LIST_NODES], nodes);
	print_list(&lists[LIST_FILESYSTEMS], filesystems);
	if (json_array_size(jobs))
		print_list(&lists[LIST_JOBS], jobs);
	print_list(&lists[LIST_PROCESSES], processes);
	return 0;
}

static int print_sample(const struct top_options *o, json_t *sample)
{
	json_auto_t *processes = list_select(sample, &o->processes), *shown = json_copy(sample);

	if (json_object_set(shown, "processes", processes) < 0)
		return -ENOMEM;
	if (!o->json)
		return print_tables(sample, processes);
	cli_print_json_as(shown, JSON_REAL_PRECISION(12));
	return 0;
}

int top_batch(const struct top_options *o)
{
	json_auto_t *previous = NULL;
	int r = sample_take(&o->processes, &previous);

	for (uint64_t i = 0; r >= 0 && (!o->iterations || i < o->iterations); i++) {
		json_t *sample;

		poll(NULL, 0, i ? (int)o->delay_ms : SAMPLE_FIRST_DELAY_MS);
		r = sample_take(&o->processes, &sample);
		if (r < 0)
			break;
		rates_add(sample, previous);
		json_decref(previous);
		previous = sample;
		r = print_sample(o, sample);
		/* The exit handler of cfs reports this error. */
		if (fflush(stdout) || ferror(stdout))
			return 1;
	}
	if (r < 0)
		print_error("cfs top: cannot read /cluster/proc: %s\n", cluster_proc_strerror(r));
	return r < 0;
}
