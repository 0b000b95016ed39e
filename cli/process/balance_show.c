/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/process/balance_show.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/lib/mounted.h"
#include "common/cleanup.h"
#include "common/escape.h"

enum { NAME, LOAD, RUNNING, CPUS, SPEED, FREE_MIB, STATE, COLUMNS };

/* The file has no size, and may be empty or long. */
static int read_all(const char *path, char **ret_content)
{
	_cleanup_free_ char *content = NULL;
	FILE *f = fopen(path, "re");
	size_t size = 0;
	ssize_t len;
	int r;

	if (!f)
		return -errno;
	len = getdelim(&content, &size, 0, f);
	r = feof(f) ? 0 : -errno;
	fclose(f);
	if (r)
		return r;
	*ret_content = len < 0 ? strdup("") : TAKE_PTR(content);
	return *ret_content ? 0 : -ENOMEM;
}

/* The content of cluster/NAME, to be freed; or NULL after a message. */
static char *load(const char *name)
{
	char dir[PATH_MAX], path[PATH_MAX + 32], *content = NULL;
	int r = mounted_control(dir);

	if (r) {
		print_error("cfs balance: the cluster is not mounted on this machine: see cfs "
			    "status\n");
		return NULL;
	}
	snprintf(path, sizeof(path), "%s/../%s", dir, name);
	r = read_all(path, &content);
	if (r == -ENOENT || r == -ESRCH)
		print_error("cfs balance: cfsd or the mount's daemon is of an earlier release: see "
			    "cfs upgrade --dry-run\n");
	else if (r)
		print_error("cfs balance: cannot read proc/cluster/%s: %s; see cfs status\n", name,
			    strerror(-r));
	return content;
}

/* Cuts the next line off *REST; NULL at the end. */
static char *next_line(char **rest)
{
	return *rest && **rest ? strsep(rest, "\n") : NULL;
}

static bool next_row(char **rest, const char *ret[COLUMNS])
{
	char *line = next_line(rest);

	for (int i = 0; i < COLUMNS; i++)
		ret[i] = strsep(&line, " ");
	return ret[STATE];
}

static void print_json(json_t *all)
{
	json_dumpf(all, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(10));
	putchar('\n');
	json_decref(all);
}

static json_t *number_or_null(const char *word)
{
	return json_loads(word, JSON_DECODE_ANY, NULL) ?: json_null();
}

static void status_json(char *loads, char *programs)
{
	json_t *nodes = json_array(), *list = json_array();
	const char *row[COLUMNS], *program;

	while (next_row(&loads, row))
		json_array_append_new(nodes, json_pack("{ss so so so so so ss}", "name",
						       ESCAPED_PATH(row[NAME]), "load",
						       number_or_null(row[LOAD]), "running",
						       number_or_null(row[RUNNING]), "cpus",
						       number_or_null(row[CPUS]), "speed",
						       number_or_null(row[SPEED]), "free_mib",
						       number_or_null(row[FREE_MIB]), "state",
						       row[STATE]));
	while ((program = next_line(&programs)))
		json_array_append_new(list, json_string(ESCAPED_PATH(program)));
	print_json(json_pack("{so so}", "nodes", nodes, "programs", list));
}

static void status_text(char *loads, char *programs)
{
	const char *row[COLUMNS] = { "NODE",   "LOAD",	   "RUNNING",  "CPUS",
				     "SPEED%", "FREE-MIB", "BALANCING" },
		   *program;

	do
		printf("%-16s %7s %8s %7s %7s %9s  %s\n", ESCAPED_PATH(row[NAME]), row[LOAD],
		       row[RUNNING], row[CPUS], row[SPEED], row[FREE_MIB], row[STATE]);
	while (next_row(&loads, row));
	if (*programs)
		puts("\nPrograms that are always balanced:");
	while ((program = next_line(&programs)))
		printf("  %s\n", ESCAPED_PATH(program));
}

int balance_show_status(bool json)
{
	_cleanup_free_ char *loads = load("loads");
	_cleanup_free_ char *programs = loads ? load("loadlevellist") : NULL;
	char *rows = loads;

	if (!programs)
		return 1;
	next_line(&rows);
	(json ? status_json : status_text)(rows, programs);
	return 0;
}

static void print_decision(time_t when, const char *sentence)
{
	char date[32] = "";
	struct tm tm;

	if (localtime_r(&when, &tm))
		strftime(date, sizeof(date), "%F %T", &tm);
	printf("%s %s\n", date, sentence);
}

int balance_show_decisions(bool json)
{
	_cleanup_free_ char *content = load("decisions");
	char *rest = content, *line;
	json_t *all;

	if (!content)
		return 1;
	all = json ? json_array() : NULL;
	if (!json && !*content)
		puts("The balancer has moved no process yet.");
	while ((line = next_line(&rest))) {
		const json_int_t when = strtoll(line, &line, 10);

		line += *line == ' ';
		if (json)
			json_array_append_new(all, json_pack("{sI ss}", "time", when, "text",
							     ESCAPED_PATH(line)));
		else
			print_decision((time_t)when, line);
	}
	if (json)
		print_json(all);
	return 0;
}
