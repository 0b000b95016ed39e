/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the command by the program's name, and parses its command line. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/args.h"
#include "cli/openssi/openssi.h"
#include "common/bytes.h"
#include "common/escape.h"
#include "common/process/crlf.h"

enum { OPT_VERSION = 0x100, OPT_NAMES, ANY = INT_MAX };

enum option_id { PIN, LOCAL, ALL, NODE, PID, VERBOSE, DETAILS, NAMES, JSON, NR_OPTIONS };
#define HAS(option) (1u << (option))

static const struct argp_option all_options[NR_OPTIONS] = {
	[PIN] = { "pin", 'p', NULL, 0, "Pin the command to its node", 0 },
	[LOCAL] = { "local", 'l', NULL, 0, "No effect: a job never has the cluster's /proc", 0 },
	[ALL] = { "all", 'a', NULL, 0, "All nodes", 0 },
	[NODE] = { "node", 'n', "NODE", 0, "Only this node", 0 },
	[PID] = { "pid", 'p', "PID", 0, "Only this process", 0 },
	[VERBOSE] = { "verbose", 'v', NULL, 0, "Print every node with its state", 0 },
	[DETAILS] = { "details", 'V', NULL, 0, "Print the name and the address too", 0 },
	[NAMES] = { "names", OPT_NAMES, NULL, 0, "Show nodes by name instead of by number", 0 },
	[JSON] = { "json", 'j', NULL, 0, "As JSON", 0 },
};

static const struct command {
	const char *name;
	int (*run)(const struct request *rq);
	unsigned options;
	int min_operands, max_operands; /* With ANY, the options end at the first operand. */
	const char *usage, *help;
} commands[] = {
	{ "onnode", openssi_onnode, HAS(PIN) | HAS(LOCAL), 2, ANY, "NODE COMMAND...",
	  "Runs a command on a node." },
	{ "onall", openssi_onall, HAS(PIN) | HAS(LOCAL) | HAS(NAMES), 1, ANY, "COMMAND...",
	  "Runs a command on each node that is up, one after the other." },
	{ "fast", openssi_fast, HAS(PIN), 1, ANY, "COMMAND...",
	  "Runs a command on the least loaded node." },
	{ "fastnode", openssi_fastnode, HAS(NAMES), 0, 0, NULL, "Prints the least loaded node." },
	{ "loads", openssi_loads, HAS(NODE) | HAS(NAMES) | HAS(JSON), 0, 0, NULL,
	  "Prints the load of each node: its runnable threads per processor." },
	{ "loadlevel", openssi_loadlevel, HAS(ALL) | HAS(NODE) | HAS(PID) | HAS(JSON), 0, ANY,
	  "[COMMAND...]\n{-a | -n NODE | -p PID} on|off",
	  "Shows the state of load balancing, runs a balanced command, or turns balancing on or "
	  "off." },
	{ "where_pid", openssi_where_pid, HAS(NAMES), 1, 1, "PID",
	  "Prints the node on which a process runs." },
	{ "migrate", openssi_migrate, 0, 2, ANY, "PID... NODE",
	  "Moves process trees to a node, to \"home\" or to \"best\"." },
	{ "cluster", openssi_cluster, HAS(VERBOSE) | HAS(DETAILS) | HAS(NAMES) | HAS(JSON), 0, 1,
	  "[NODE]", "Prints the nodes that are up." },
	{ "clusternode_num", openssi_clusternode_num, HAS(NAMES), 0, 0, NULL,
	  "Prints the number of this node." },
};

struct parser {
	const struct command *command;
	struct request rq;
};

static bool *flag_of(struct request *rq, int key)
{
	switch (key) {
	case 'a':
		return &rq->all;
	case 'j':
		return &rq->json;
	case 'p':
		return &rq->pin;
	case 'v':
		return &rq->verbose;
	case 'V':
		return &rq->details;
	case OPT_NAMES:
		return &rq->names;
	default:
		return NULL;
	}
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct parser *p = state->input;
	const struct command *c = p->command;
	struct request *rq = &p->rq;
	bool *flag = flag_of(rq, key);

	if (key == 'n' || (key == 'p' && arg)) {
		const char **value = key == 'n' ? &rq->node : &rq->pid;

		if (*value)
			usage_error(state, "-%c can be given only once", key);
		*value = arg;
	} else if (flag) {
		*flag = true;
	} else if (key == OPT_VERSION) {
		printf("%s (CFS) " PACKAGE_VERSION "\n", c->name);
		exit(0);
	} else if (key == ARGP_KEY_ARGS) {
		rq->operands = state->argv + state->next;
		rq->nr_operands = state->argc - state->next;
		state->next = state->argc;
	} else if (key == ARGP_KEY_END && rq->nr_operands < c->min_operands) {
		usage_error(state, "an argument is missing: give %s", c->usage);
	} else if (key == ARGP_KEY_END && rq->nr_operands > c->max_operands) {
		usage_error(state, "unexpected argument %s", rq->operands[c->max_operands]);
	} else if (key != 'l') {
		return ARGP_ERR_UNKNOWN;
	}
	return 0;
}

static int run(const struct command *c, int argc, char **argv)
{
	/* argp's own --version would take -V, which cluster needs. */
	struct argp_option options[NR_OPTIONS + 2] = {
		{ "version", OPT_VERSION, NULL, 0, "Print program version", 0 },
	};
	struct parser p = { c, { .name = c->name } };
	char help[256];
	const struct argp argp = { options, parse, c->usage, help, NULL, NULL, NULL };
	int status;

	for (int i = 0, nr = 1; i < NR_OPTIONS; i++)
		if (c->options & HAS(i))
			options[nr++] = all_options[i];
	snprintf(help, sizeof(help), "%s\vMore: cfs-openssi(1).", c->help);
	/* The words of a command are the user's text. */
	if (!c->usage || !strstr(c->usage, "COMMAND"))
		argc = crlf_strip_arguments(argc, argv);
	p.rq.operands = argv + argc;
	if (argp_parse(&argp, argc, argv, c->max_operands == ANY ? ARGP_IN_ORDER : 0, NULL, &p))
		return EXIT_USAGE;
	status = c->run(&p.rq);
	if (fflush(stdout) == 0 && !ferror(stdout))
		return status;
	print_error("%s: the output cannot be written: %s\n", c->name, strerror(errno));
	return 1;
}

int main(int argc, char **argv)
{
	escape_stderr();
	argp_err_exit_status = EXIT_USAGE;
	if (!strcmp(program_invocation_short_name, "spawndaemon"))
		return openssi_spawndaemon(argc, argv);
	if (!strcmp(program_invocation_short_name, "keepalive"))
		return openssi_keepalive(argc, argv);
	for (size_t i = 0; i < ARRAY_LEN(commands); i++)
		if (!strcmp(program_invocation_short_name, commands[i].name))
			return run(&commands[i], argc, argv);
	print_error("%s: start this program through one of its links, such as onnode; see "
		    "cfs-openssi(1)\n",
		    program_invocation_short_name);
	return EXIT_USAGE;
}
