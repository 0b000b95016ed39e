/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/process/balance_set.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/lib/ask.h"
#include "cluster/config/config_balance.h"
#include "common/escape.h"

enum { PROGRAM_MAX = 1024 };

static int refuse_level(const char *verb)
{
	print_error("cfs %s: this setting needs cluster level %u: run cfs upgrade once; older "
		    "versions of CFS cannot join after that\n",
		    verb, CONFIG_BALANCE_LEVEL);
	return 1;
}

static int order(const char *verb, const struct cli_node *n, enum config_cmd type, const void *cmd)
{
	int r = cli_order(n, type, cmd);

	if (r == -EMLINK)
		print_error("cfs balance: the list of programs is full at %zu bytes: remove one "
			    "first\n",
			    sizeof(n->config->balanced_programs));
	else if (r < 0)
		cli_explain(verb, n, r);
	return r < 0;
}

int balance_set_switch(const char *verb, const struct cli_node *n, bool on, char *const *nodes,
		       int nr_nodes)
{
	struct cmd_balance_switch cmd = { .on = on };

	/* Below that level, balancing is always on. */
	if (n->config->level < CONFIG_BALANCE_LEVEL)
		return on && !nr_nodes ? 0 : refuse_level(verb);
	for (int i = 0; i < nr_nodes; i++)
		if (!cli_node_find(verb, n, nodes[i]))
			return 1;
	for (int i = 0; i < nr_nodes; i++) {
		cmd.node = config_node_called(n->config, nodes[i])->id;
		if (order(verb, n, CMD_balance_switch, &cmd))
			return 1;
	}
	return nr_nodes ? 0 : order(verb, n, CMD_balance_switch, &cmd);
}

/* Why no process could ever have PATH as its executable; NULL if one can. */
static const char *path_problem(const char *path)
{
	char start[2] = "";
	struct stat st;
	FILE *f;

	if (stat(path, &st) || !S_ISREG(st.st_mode) || !(st.st_mode & 0111))
		return "this node has no such executable file: check the path, or give the "
		       "program's name alone";
	f = fopen(path, "re");
	if (f) {
		if (fread(start, sizeof(start), 1, f) != 1)
			start[0] = 0;
		fclose(f);
	}
	return memcmp(start, "#!", 2) ?
		       NULL :
		       "a script is recognized only by its name: leave out the directory";
}

int balance_set_program(const struct cli_node *n, const char *given, bool is_added)
{
	const char *list = n->config->balanced_programs, *program = given, *problem = NULL;
	char resolved[PATH_MAX];

	if (n->config->level < CONFIG_BALANCE_LEVEL)
		return refuse_level("balance");
	if (strchr(given, '/') && !balance_programs_find(list, given) && realpath(given, resolved))
		program = resolved;
	if (!is_added && !balance_programs_find(list, program))
		problem = "it is not listed: see cfs balance";
	else if (is_added && strchr(program, '/'))
		problem = path_problem(program);
	if (!problem && (!balance_program_is_valid(program) || strlen(program) > PROGRAM_MAX))
		problem = "give a name or a path of 1 to 1024 bytes, without control characters";
	if (problem) {
		print_error("cfs balance: \"%.200s\": %s\n", given, problem);
		return 1;
	}
	if (order("balance", n, CMD_balance_program,
		  &(struct cmd_balance_program){ program, is_added }))
		return 1;
	printf("%s is %s the list of balanced programs\n", ESCAPED_PATH(program),
	       is_added ? "on" : "off");
	return 0;
}
