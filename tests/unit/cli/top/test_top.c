/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/cluster_proc.h"
#include "cli/top/rates.h"
#include "cli/top/view.h"

static json_t *process(int pid, double cpu_s, double age_s)
{
	return json_pack("{si sf sf si}", "pid", pid, "cpu_seconds", cpu_s, "age_seconds", age_s,
			 "threads", 2);
}

static json_t *node(int id, int cpus, int busy, int total)
{
	return json_pack("{si so sb si si si}", "id", id, "name", json_sprintf("n%d", id), "ok",
			 cpus > 0, "cpus", cpus, "busy_ticks", busy, "total_ticks", total);
}

static void expect_column(const json_t *sample, struct query q, const char *title,
			  const char *expected)
{
	const struct column *c = &lists[q.list].column[list_find_column(q.list, title)];
	json_auto_t *rows = list_select(sample, &q);
	char got[256] = "", buf[LIST_CELL_LEN];

	for (size_t i = 0; i < json_array_size(rows); i++)
		sprintf(got + strlen(got), "%s%s", i ? " " : "",
			list_cell(json_array_get(rows, i), c, buf));
	cr_expect_str_eq(got, expected);
}

/* 1 goes on, 2 has a reused pid, 3 is new, and 4 is old but was on a node that did not answer. */
Test(top, rates_of_processes)
{
	json_auto_t *before = json_pack("{si s[oo]}", "monotonic_ms", 1000, "processes",
					process(1, 10, 50), process(2, 10, 50));
	json_auto_t *now = json_pack("{si s[oooo]}", "monotonic_ms", 3000, "processes",
				     process(1, 13, 52), process(2, 0, 1), process(3, 1, 1),
				     process(4, 100, 1000));

	rates_add(now, before);
	expect_column(now, (struct query){ 0 }, "cpu", "150.0 - 50.0 10.0");
	expect_column(now, (struct query){ .sort = list_find_column(LIST_PROCESSES, "CPU%") },
		      "pid", "1 3 4 2");
}

/* 3 has rebooted, and 4 has come back. */
Test(top, the_total_weighs_nodes_by_their_processors)
{
	json_auto_t *before = json_pack("{s[oooo]}", "nodes", node(1, 1, 0, 100),
					node(2, 3, 0, 100), node(3, 8, 900, 900), node(4, 0, 0, 0));
	json_auto_t *now = json_pack("{s[oooo]}", "nodes", node(1, 1, 100, 200), node(2, 3, 0, 400),
				     node(3, 8, 5, 10), node(4, 8, 5, 10));

	rates_add(now, before);
	expect_column(now, (struct query){ .list = LIST_NODES }, "cpu", "100.0 0.0 - -");
	cr_expect_eq(field_number(json_object_get(now, "totals"), "cpu_percent"), 25);
}

Test(top, problems_come_first_in_every_order)
{
	json_auto_t *s = json_pack("{s[ooo]}", "nodes", node(10, 1, 0, 0), node(5, 0, 0, 0),
				   node(2, 1, 0, 0));

	expect_column(s, (struct query){ .list = LIST_NODES }, "node", "n5 n2 n10");
	expect_column(s, (struct query){ .list = LIST_NODES, .is_reversed = true }, "node",
		      "n5 n10 n2");
	expect_column(s, (struct query){ .list = LIST_NODES, .words = " N  10" }, "node", "n10");
}

Test(top, the_cursor_follows_its_process)
{
	json_auto_t *s = json_pack("{s[oo]}", "processes", process(5, 0, 0), process(6, 0, 0));
	struct view v = { .sample = s };

	view_update(&v);
	view_choose(&v, 1);
	json_array_append_new(json_object_get(s, "processes"), process(1, 0, 0));
	view_update(&v);
	cr_expect_eq(v.cursor, 2);
	json_array_clear(json_object_get(s, "processes"));
	view_update(&v);
	cr_expect_eq(v.cursor, 0);
	json_decref(v.rows);
	json_decref(v.followed);
}
