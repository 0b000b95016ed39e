/* SPDX-License-Identifier: GPL-2.0-or-later */
/* spawndaemon and keepalive, which turn into calls of cfs job. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/job_list.h"
#include "cli/lib/json.h"
#include "cli/openssi/need.h"
#include "cluster/config/config_job.h"
#include "common/bytes.h"
#include "common/escape.h"

enum { OPT_VERSION = 0x100, LIST_MS = 30000, NODES_LEN = 4096 };

/* ---- options that have no equivalent ---- */

struct refusal {
	const char *letters, *advice;
};

static const struct refusal spawndaemon_refusals[] = {
	{ "R", "a running process cannot be adopted; end it, and start it with -r" },
	{ "Z", "CFS chooses among the nodes of -F and -B by itself" },
	{ "n", "restarts have no limit, and cfs job add --count runs several copies" },
	{ "i", "a job has one copy in the whole cluster; for more, use cfs job add --count" },
	{ "o", "leave it out, and let the command stay in the foreground" },
	{ "c", "all exit statuses restart the job; see cfs job add --restart" },
	{ "ags", "a job is known by its name; give -k -d NAME" },
	{ "xDPS", "use cfs job restart NAME" },
	{ "qQXz", "there is no keepalive daemon and no table; see cfs job" },
	{ 0 },
};

static const struct refusal keepalive_refusals[] = {
	{ "i", "there is no table to set up; cfs job remove deletes jobs" },
	{ "t", "CFS sees the end of a job at once; see cfs job add --check-interval" },
	{ "PS", "every node watches the jobs" },
	{ 0 },
};

/* Puts them behind the last of OPTIONS, which has room. */
static void add_refusals(struct argp_option *options, const struct refusal *refusals)
{
	while (options->key)
		options++;
	for (; refusals->letters; refusals++)
		for (const char *letter = refusals->letters; *letter; letter++)
			*options++ = (struct argp_option){ NULL, *letter, "VALUE",
							   OPTION_HIDDEN | OPTION_ARG_OPTIONAL };
}

static error_t parse_rest(int key, struct argp_state *state, const struct refusal *refusals)
{
	if (key == OPT_VERSION) {
		printf("%s (CFS) " PACKAGE_VERSION "\n", state->name);
		exit(0);
	}
	for (; key > 0 && key <= 'z' && refusals->letters; refusals++)
		if (strchr(refusals->letters, key))
			usage_error(state, "-%c has no equivalent in CFS: %s", key,
				    refusals->advice);
	return ARGP_ERR_UNKNOWN;
}

/* ---- spawndaemon ---- */

struct wish {
	struct request rq;
	int action; /* the letter of its option */
	const char *subject, *format;
	char nodes[NODES_LEN]; /* with commas */
	bool has_first, is_anywhere, kills;
};

static void add_node(struct argp_state *state, const char *node, struct wish *w)
{
	const size_t len = strlen(w->nodes);

	if (!*node)
		usage_error(state, "-F and -B need the number or the name of a node");
	if (len + strlen(node) + 2 > sizeof(w->nodes))
		usage_error(state, "there are too many nodes: give fewer, or -U for all");
	snprintf(w->nodes + len, sizeof(w->nodes) - len, "%s%s", len ? "," : "", node);
}

static void check_wish(struct argp_state *state, const struct wish *w)
{
	const bool removes = w->action == 'd' || w->action == 'p';

	if (!w->action)
		usage_error(state, "give one of -r, -d, -p and -L");
	if (w->action == 'r' && !w->rq.nr_operands)
		usage_error(state,
			    "the command is missing: CFS does not read OpenSSI's configuration "
			    "files; give -r NAME COMMAND, or a unit file to cfs job apply");
	if (w->action == 'r' && !job_name_is_good(w->subject))
		usage_error(state, "-r %s: give a name of letters, digits, _, . and -", w->subject);
	if (w->action != 'r' && w->rq.nr_operands)
		usage_error(state, "unexpected argument %s", w->rq.operands[0]);
	if (w->action != 'r' && (*w->nodes || w->is_anywhere))
		usage_error(state, "-F, -B and -U are only for -r");
	if (*w->nodes && (w->is_anywhere || !w->has_first))
		usage_error(state, "give either -U, or -F NODE and any -B NODE");
	if (removes && !w->kills)
		usage_error(state, "a job cannot run on without its declaration: add -k to end it");
	if (w->kills && !removes)
		usage_error(state, "-k is only for -d and -p");
	if (w->format && (w->action != 'L' ||
			  (strcmp(w->format, "human") != 0 && strcmp(w->format, "machine") != 0)))
		usage_error(state, "give -L -v human or -L -v machine");
}

static error_t parse_spawndaemon(int key, char *arg, struct argp_state *state)
{
	struct wish *w = state->input;

	if (key == 'r' || key == 'd' || key == 'p' || key == 'L') {
		if (w->action)
			usage_error(state, "give only one of -r, -d, -p and -L");
		w->action = key;
		w->subject = arg;
	} else if (key == 'F' || key == 'B') {
		w->has_first |= key == 'F';
		add_node(state, arg, w);
	} else if (key == 'U') {
		w->is_anywhere = true;
	} else if (key == 'k') {
		w->kills = true;
	} else if (key == 'v') {
		w->format = arg;
	} else if (key == ARGP_KEY_ARGS) {
		w->rq.operands = state->argv + state->next;
		w->rq.nr_operands = state->argc - state->next;
		state->next = state->argc;
	} else if (key == ARGP_KEY_END) {
		check_wish(state, w);
	} else {
		return parse_rest(key, state, spawndaemon_refusals);
	}
	return 0;
}

/* JOB is of cfs job list --json. With PID 0, the subject is the path of its program. */
static bool is_meant(const json_t *job, const struct wish *w, uint32_t pid)
{
	const char *program = json_string_value(json_array_get(json_object_get(job, "command"), 0));
	const json_t *copy;
	size_t i;

	if (!pid)
		return field_count(job, "uid") == geteuid() && program &&
		       !strcmp(program, w->subject);
	json_array_foreach(json_object_get(job, "copies"), i, copy)
		if (field_count(copy, "pid") == pid)
			return true;
	return false;
}

static _Noreturn void exec_remove(const struct wish *w, const char *name)
{
	exec_cfs(&w->rq, (const char *[OWN_WORDS]){ "job", "remove", "--", name }, 0);
}

static int remove_by_process(const struct wish *w)
{
	const uint32_t pid = w->action == 'p' ? need_pid(&w->rq, w->subject) : 0;
	json_auto_t *jobs = job_list_ask(NULL, LIST_MS, false);
	const json_t *job, *found = NULL;
	char label[CONFIG_NAME_MAX + 24];
	size_t i, nr_copies = 0;

	json_array_foreach(jobs, i, job) {
		if (is_meant(job, w, pid)) {
			found = job;
			nr_copies += field_count(job, "count");
		}
	}
	if (nr_copies == 1) {
		snprintf(label, sizeof(label), "%lld/%s", field_integer(found, "uid"),
			 field_text(found, "name"));
		exec_remove(w, label);
	}
	print_error("spawndaemon: %s: %s\n", w->subject,
		    !jobs ? "the declared jobs are not known: see cfs job list" :
		    found ? "that would end several copies or jobs: give -d NAME" :
		    pid	  ? "no job's first process has this cluster pid: see cfs job show" :
			    "no job of yours runs this program: see spawndaemon -L");
	return 1;
}

int openssi_spawndaemon(int argc, char **argv)
{
	struct argp_option options[32] = {
		{ "register", 'r', "NAME", 0, "Declare the job NAME, which always runs COMMAND" },
		{ "first", 'F', "NODE", 0, "Run it only on this node and on those of -B" },
		{ "backup", 'B', "NODE", 0, "A further node for it" },
		{ "anywhere", 'U', NULL, 0, "Run it on any node; the default" },
		{ "delete", 'd', "NAME|PATH", 0, "Remove this job, or the job of this program" },
		{ "pid", 'p', "PID", 0, "Remove the job whose first process has this cluster pid" },
		{ "kill", 'k', NULL, 0, "End the job too; -d and -p need it" },
		{ "list", 'L', NULL, 0, "List the declared jobs" },
		{ "format", 'v', "human|machine", 0, "With -L: a table, or JSON" },
		{ "version", OPT_VERSION, NULL, 0, "Print program version" },
	};
	const struct argp argp = {
		options, parse_spawndaemon,
		"[-U | -F NODE [-B NODE]...] -r NAME COMMAND...\n-k {-d NAME | -d PATH | -p "
		"PID}\n-L",
		"Declares, removes and lists jobs that the cluster keeps running.\v"
		"More: cfs-openssi(1)."
	};
	struct wish w = { { .name = "spawndaemon" } };

	add_refusals(options, spawndaemon_refusals);
	if (argp_parse(&argp, argc, argv, ARGP_IN_ORDER, NULL, &w))
		return EXIT_USAGE;
	if (w.action == 'r')
		exec_cfs(&w.rq,
			 (const char *[OWN_WORDS]){ "job", "add", "--restart=always",
						    *w.nodes ? "--nodes" : NULL,
						    *w.nodes ? w.nodes : NULL, w.subject, "--" },
			 0);
	if (w.action == 'L')
		exec_cfs(&w.rq,
			 (const char *[OWN_WORDS]){
				 "job", "list",
				 w.format && !strcmp(w.format, "machine") ? "--json" : NULL },
			 0);
	if (w.action == 'd' && *w.subject != '/')
		exec_remove(&w, w.subject);
	return remove_by_process(&w);
}

/* ---- keepalive ---- */

/* NOLINTNEXTLINE(readability-non-const-parameter): argp sets the type */
static error_t parse_keepalive(int key, char *arg, struct argp_state *state)
{
	if (key == ARGP_KEY_ARG)
		usage_error(state, "unexpected argument %s", arg);
	return parse_rest(key, state, keepalive_refusals);
}

int openssi_keepalive(int argc, char **argv)
{
	struct argp_option options[8] = {
		{ "version", OPT_VERSION, NULL, 0, "Print program version" },
	};
	const struct argp argp = { options, parse_keepalive, NULL,
				   "Lists the jobs that the cluster keeps running. That needs no "
				   "daemon besides cfsd.\vMore: cfs-openssi(1)." };

	add_refusals(options, keepalive_refusals);
	if (argp_parse(&argp, argc, argv, 0, NULL, NULL))
		return EXIT_USAGE;
	exec_cfs(&(struct request){ .name = "keepalive" },
		 (const char *[OWN_WORDS]){ "job", "list" }, 0);
}
