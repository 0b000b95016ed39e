/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/process/balance_show.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/cluster_proc.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/encoding/json.h"
#include "common/escape.h"
#include "common/proc.h"

/* Reads a file that may be empty, which proc_load() takes for a process that has ended. */
static int load(int proc, const char *path, char **ret_content)
{
	int r = proc_load(proc, path, ret_content);

	if (r != -ESRCH)
		return r;
	if (faccessat(proc, path, F_OK, 0))
		return -ENOSYS;
	*ret_content = NULL;
	return 0;
}

static int fail(const char *what, int error)
{
	print_error("cfs balance: cannot read the %s: %s\n", what, cluster_proc_strerror(error));
	return 1;
}

/* Cuts the next line off *REST; NULL at the end. */
static char *next_line(char **rest)
{
	return *rest && **rest ? strsep(rest, "\n") : NULL;
}

static void print_json(json_t *all)
{
	cli_print_json_as(all, JSON_INDENT(2) | JSON_REAL_PRECISION(10));
	json_decref(all);
}

static void status_json(json_t *loads, char *programs)
{
	json_t *nodes = json_array(), *list = json_array(), *node;
	const char *name;

	json_object_foreach(loads, name, node)
		json_array_append(nodes, node);
	while ((name = next_line(&programs)))
		json_array_append_new(list, json_string(ESCAPED_PATH(name)));
	print_json(json_pack("{so so}", "nodes", nodes, "programs", list));
}

static void status_text(json_t *loads, char *programs)
{
	const char *name;
	json_t *n;

	puts("NODE                LOAD  RUNNING    CPUS  SPEED%  FREE-MIB  BALANCING");
	json_object_foreach(loads, name, n) {
		printf("%-16s ", ESCAPED_PATH(name));
		if (json_is_number(json_object_get(n, "load")))
			printf("%7.2f %8.0f %7.2f %7.0f %9.0f", field_number(n, "load"),
			       field_number(n, "running"), field_number(n, "cpus"),
			       field_number(n, "speed"), field_number(n, "free_mib"));
		else
			printf("%7s %8s %7s %7s %9s", "-", "-", "-", "-", "-");
		printf("  %s\n", field_text(n, "state"));
	}
	if (programs)
		puts("\nPrograms that are always balanced:");
	while ((name = next_line(&programs)))
		printf("  %s\n", ESCAPED_PATH(name));
}

int balance_show_status(bool json)
{
	_cleanup_close_ int proc = cluster_proc_open();
	_cleanup_free_ char *programs = NULL;
	json_auto_t *loads = NULL;
	int r = proc < 0 ? proc : cluster_proc_loads(proc, &loads);

	if (!r)
		r = load(proc, "cluster/loadlevellist", &programs);
	if (r)
		return fail("loads", r);
	(json ? status_json : status_text)(loads, programs);
	return 0;
}

int balance_show_decisions(bool json)
{
	_cleanup_close_ int proc = cluster_proc_open();
	_cleanup_free_ char *content = NULL;
	int r = proc < 0 ? proc : load(proc, "cluster/decisions", &content);
	char *rest = content, *line, date[UNITS_LEN];
	json_t *all;

	if (r)
		return fail("decisions", r);
	all = json ? json_array() : NULL;
	if (!json && !content)
		puts("The balancer has moved no process yet.");
	while ((line = next_line(&rest))) {
		const json_int_t when = strtoll(line, &line, 10);

		line += *line == ' ';
		if (json)
			json_array_append_new(all, json_pack("{sI ss}", "time", when, "text",
							     ESCAPED_PATH(line)));
		else
			printf("%s %s\n", units_date((time_t)when, true, date), line);
	}
	if (json)
		print_json(all);
	return 0;
}
