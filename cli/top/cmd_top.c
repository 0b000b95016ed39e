/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs top: its options, and the choice between the screen and the batch form. */
#include <pwd.h>

#include "cli/lib/args.h"
#include "cli/lib/cluster_proc.h"
#include "cli/lib/cmd.h"
#include "cli/lib/quantity.h"
#include "cli/top/top.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { OPT_NODE = 0x200, OPT_NO_COLOR };
enum { DEFAULT_DELAY_MS = 2000, DELAY_MAX_S = 86400 };

struct args {
	struct top_options top;
	const char *node;
	bool batch;
};

static void copy_filter(struct argp_state *state, const char *option, const char *arg, char *ret)
{
	if (snprintf(ret, LIST_FILTER_LEN, "%s", arg) >= LIST_FILTER_LEN)
		usage_error(state, "%s: the text is too long; the limit is %d bytes", option,
			    LIST_FILTER_LEN - 1);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;
	struct query *q = &a->top.processes;
	uint64_t uid;

	switch (key) {
	case 'j':
		a->batch = a->top.json = true;
		return 0;
	case 'n':
		a->batch = true;
		a->top.iterations = quantity_number(state, "--iterations", arg, 0, UINT32_MAX);
		return 0;
	case 'd':
		a->top.delay_ms = 1000 * quantity_time(state, "--delay", arg, 0);
		if (a->top.delay_ms / 1000 > DELAY_MAX_S)
			usage_error(state, "--delay: the time is too long; the limit is one day");
		return 0;
	case 's':
		q->sort = list_find_column(LIST_PROCESSES, arg);
		if (q->sort < 0)
			usage_error(state,
				    "--sort %s: give pid, node, user, s, cpu, mem, time or command",
				    arg);
		return 0;
	case 'f':
		copy_filter(state, "--filter", arg, q->words);
		return 0;
	case 'u':
		copy_filter(state, "--user", arg, q->user);
		if (input_number(input_of(arg), 0, UINT32_MAX, &uid) < 0 && !getpwnam(arg))
			usage_error(state, "there is no user %s; give a name or a uid", arg);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* Reports a missing mount or node before the screen is cleared. */
static bool find_cluster(struct args *a)
{
	_cleanup_close_ int proc = cluster_proc_open();
	json_auto_t *members = NULL;
	const json_t *node;
	int r = proc < 0 ? proc : cluster_proc_members(proc, &members);

	if (r < 0)
		print_error("cfs top: cannot read /cluster/proc: %s\n", cluster_proc_strerror(r));
	if (r < 0 || !a->node)
		return r >= 0;
	node = cluster_proc_find_node("cfs top", members, a->node);
	snprintf(a->top.processes.node, LIST_FILTER_LEN, "%s", field_text(node, "name"));
	return node != NULL;
}

int cmd_top(int argc, char **argv)
{
	const char *no_color = getenv("NO_COLOR");
	struct args a = {
		.top.processes.sort = list_find_column(LIST_PROCESSES, "cpu"),
		.top.delay_ms = DEFAULT_DELAY_MS,
		.top.iterations = 1,
		.top.no_color = no_color && *no_color,
		.batch = !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO),
	};
	const struct cli_option options[] = {
		{ "all", 'a', NULL, 0,
		  "With more than 32 nodes, read the processes of all, not only of the busiest",
		  .flag = &a.top.processes.wants_all },
		{ "batch", 'b', NULL, 0, "Print plain tables; the default without a terminal",
		  .flag = &a.batch },
		{ "json", 'j', NULL, 0, "Print each sample as one line of JSON", 0 },
		{ "iterations", 'n', "N", 0, "Print N samples; 0 for no end [1]", 0 },
		{ "delay", 'd', "TIME", 0, "The time between samples [2s]", 0 },
		{ "sort", 's', "COLUMN", 0,
		  "Sort by pid, node, user, s, cpu, mem, time or command [cpu]", 0 },
		{ "reverse", 'r', NULL, 0, "Reverse the order",
		  .flag = &a.top.processes.is_reversed },
		{ "filter", 'f', "WORDS", 0, "Only the processes whose row has all WORDS", 0 },
		{ "user", 'u', "USER", 0, "Only the processes of USER", 0 },
		{ "node", OPT_NODE, "NODE", 0, "Only the processes on NODE", .text = &a.node },
		{ "no-color", OPT_NO_COLOR, NULL, 0, "Use no colors [NO_COLOR]",
		  .flag = &a.top.no_color },
		{ 0 },
	};

	cli_parse(argc, argv, options, parse,
		  "Shows the nodes, processes, filesystems and declared jobs of the cluster, and "
		  "moves and signals processes. Every user may run it.\vThe key ? lists the keys.",
		  &a);
	a.top.processes.wants_all |= a.top.json && !a.node;
	if (!find_cluster(&a))
		return 1;
	return a.batch ? top_batch(&a.top) : top_interactive(&a.top);
}
