/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs drain: a node serves nothing and has no copies, until it is brought back. */
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/fs/drain.h"
#include "cli/fs/fs.h"
#include "cli/lib/quantity.h"
#include "common/clock.h"
#include "common/escape.h"

/* Later rounds take the processes that have started meanwhile, or whose obstacle was brief. */
#define ROUNDS 3

struct args {
	const char *node;
	uint64_t deadline_s;
	bool undo, no_wait, processes, detached, force, dry_run, json;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'd':
		a->deadline_s = quantity_time(state, "--deadline", arg, !a->node);
		return 0;
	case ARGP_KEY_ARG:
		if (a->node)
			usage_error(state, "unexpected argument %s: name one node at a time", arg);
		a->node = arg;
		return 0;
	case ARGP_KEY_END:
		if (!a->node)
			argp_error(state, "the node is missing");
		a->processes |= a->detached;
		if (a->force && !a->processes)
			argp_error(state, "--force applies to processes: add --processes");
		if (a->no_wait && a->deadline_s)
			argp_error(state, "--deadline limits the wait, so it cannot be combined with --no-wait");
		if (a->no_wait && a->processes)
			argp_error(state, "this command moves the processes itself, so --processes cannot be combined with --no-wait");
		if (a->undo && (a->processes || a->dry_run || a->json))
			argp_error(state, "--undo cannot be combined with --processes, --dry-run or --json");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

static void handle_processes(struct drain *d)
{
	drain_survey_others(d);
	for (int round = 0; round < ROUNDS; round++) {
		const size_t nr_movable = drain_survey_node(d);

		drain_show_dependents(d, round == 0);
		if (d->is_dry || !d->takes_processes || (!nr_movable && !drain_count(d, "failed")))
			break;
		if (nr_movable)
			drain_move(d);
		else
			fs_pause();
		if (drain_is_overdue(d))
			break;
	}
	if (drain_count(d, "moved")) {
		drain_survey_moved(d);
		drain_show_new_risks(d);
	}
	drain_show_result(d);
}

/* 0: no limit. */
static uint64_t seconds_left(const struct drain *d)
{
	const uint64_t now = monotonic_ms();

	return !d->deadline_ms ? 0 : now < d->deadline_ms ? (d->deadline_ms - now + 999) / 1000 : 1;
}

/* Says why the node must not be rebooted yet. False: it may be. */
static bool show_objections(const struct drain *d, size_t nr_at_risk, const char *prefix)
{
	const char *name = d->node.name;
	const json_t *process;
	size_t i;

	fflush(stdout);
	if (d->lacks_list)
		print_error("%s%s may still run processes: repeat the command when it answers, or leave out --processes if the machine is off\n",
			    prefix, name);
	if (d->lacks_dependents)
		print_error("%sjobs on the nodes that were not checked may depend on %s: repeat the command when those answer\n", prefix, name);
	if (drain_count(d, "failed"))
		print_error("%snot all processes %s %s: see the reasons above, and repeat the command\n", prefix,
			    d->is_dry ? "can leave" : "have left", name);
	if (d->nr_declared_left)
		print_error("%sa reboot of %s would interrupt the declared jobs that stay there: give them another node, or stop them\n", prefix, name);
	if (nr_at_risk)
		print_error("%sthese jobs may not outlive a reboot of %s, for the reasons above:\n", prefix, name);
	json_array_foreach(d->processes, i, process)
		if (json_is_true(json_object_get(process, "at_risk")))
			fprintf(stderr, "  %u (%s)\n", drain_number(process, "pid"), field_text(process, "command"));
	return d->lacks_list || d->lacks_dependents || d->nr_declared_left || nr_at_risk;
}

/* Whether the jobs make the drain fail. It says why. */
static bool fails_for_jobs(const struct drain *d, const struct args *a, size_t nr_at_risk)
{
	return a->processes && show_objections(d, nr_at_risk, a->force ? "cfs node drain: warning: " : "cfs node drain: ") && !a->force;
}

static int preview(struct drain *d, const struct args *a)
{
	char why[FS_LINE_MAX];
	size_t nr_at_risk;
	bool fails;

	if (fs_refuses_drain(d->cli, &d->node, why)) {
		snprintf(d->verdict, sizeof(d->verdict), "A drain is not possible, because %s.", why);
		print_error("%s\n", d->verdict);
		return 1;
	}
	printf("%s: this is a dry run, so nothing is changed\n", d->node.name);
	drain_declared_jobs(d, true);
	handle_processes(d);
	nr_at_risk = drain_assess(d);
	fails = fails_for_jobs(d, a, nr_at_risk);
	if (fails)
		print_error("cfs node drain: to accept the loss, add --force\n");
	drain_judge(d, fails);
	fprintf(fails ? stderr : stdout, "%s\n", d->verdict);
	return fails;
}

static int drain(struct drain *d, const struct args *a)
{
	int r = fs_use_node("node drain", d->cli, a->node, NODE_DRAINED, true, 0);
	size_t nr_at_risk;

	if (r)
		return r;
	drain_declared_jobs(d, !a->no_wait);
	handle_processes(d);
	nr_at_risk = drain_assess(d);
	if (!a->no_wait)
		r = fs_wait_drained(d->cli, &d->node, seconds_left(d));
	if (!fails_for_jobs(d, a, nr_at_risk))
		return r;
	print_error("cfs node drain: do not reboot %s yet; to accept the loss, add --force\n", d->node.name);
	return 1;
}

static int drain_and_report(struct cli_node *n, const struct args *a)
{
	const struct config_node *node = cli_node_find("node drain", n, a->node);
	json_auto_t *processes = json_array(), *unchecked = json_array(), *warned = json_array(), *declared = json_array();
	struct drain d = { .cli = n, .takes_processes = a->processes, .is_dry = a->dry_run, .processes = processes, .unchecked = unchecked };
	int (*run)(struct drain *d, const struct args *a) = a->dry_run ? preview : drain;
	int out, r;

	if (!node)
		return 1;
	d.node = *node;
	d.warned = warned;
	d.declared = declared;
	d.takes_detached = a->detached;
	d.deadline_ms = a->deadline_s ? monotonic_ms() + a->deadline_s * 1000 : 0;
	if (!a->json)
		return run(&d, a);
	/* The progress goes to standard error. */
	out = dup(STDOUT_FILENO);
	dup2(STDERR_FILENO, STDOUT_FILENO);
	r = run(&d, a);
	fflush(stdout);
	dup2(out, STDOUT_FILENO);
	close(out);
	cli_print_json(json_pack("{ss sb sb sO sO sO ss?}", "node", d.node.name, "dry_run", a->dry_run, "ok", !r, "processes", processes,
				"unchecked", unchecked, "declared", declared, "verdict", a->dry_run ? d.verdict : NULL));
	return r;
}

int cmd_drain(int argc, char **argv)
{
	struct args a = { 0 };
	const struct cli_option options[] = {
		{ "processes", 'p', NULL, 0, "Also move the node's jobs, and the processes that are marked for balancing; fail unless all jobs will outlive a reboot", .flag = &a.processes },
		{ "detached", 'D', NULL, 0, "As --processes, and also move what users started with nohup, setsid, tmux or screen", .flag = &a.detached },
		{ "force", 'f', NULL, 0, "Succeed even if jobs may not outlive a reboot", .flag = &a.force },
		{ "dry-run", 'n', NULL, 0, "Change nothing; show what would move, stay and depend on the node, and a verdict", .flag = &a.dry_run },
		{ "json", 'j', NULL, 0, "Print the result as JSON, and the progress on standard error", .flag = &a.json },
		{ "deadline", 'd', "TIME", 0, "Fail if the drain takes longer than TIME; replicas continue to leave, processes do not", 0 },
		{ "undo", 'u', NULL, 0, "Let the node store replicas again", .flag = &a.undo },
		{ "no-wait", 'W', NULL, 0, "Return at once; the drain continues in the background", .flag = &a.no_wait },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	cli_parse(argc, argv, options, parse,
		  "Moves all servers, replicas and declared jobs off a node, while the filesystems stay in use.\v"
		  "A replica is removed only when its replacement is in sync, or when no other "
		  "node can take it. The node keeps its vote and its mounts, and without "
		  "--processes its processes. The command lists the processes that stay, and the "
		  "jobs elsewhere that depend on the node. "
		  "It also waits for memory that lazy moves have left on the node, and "
		  "until its connections of services have ended.",
		  &a);
	if (cli_connect("node drain", &n, FS_ASK_MS) < 0)
		return 1;
	return a.undo ? fs_use_node("node drain", &n, a.node, NODE_STORES, a.no_wait, a.deadline_s) : drain_and_report(&n, &a);
}
