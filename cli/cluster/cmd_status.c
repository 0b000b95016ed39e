/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs status: prints the model of cli/status/status.h, or for an ordinary user its published form.
 */
#include <stdio.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/published.h"
#include "cli/lib/units.h"
#include "cli/status/status.h"
#include "common/clock.h"
#include "common/text_file.h"

enum { OPT_WAIT = 0x200, LOOK_MS = 500 };

struct options {
	bool json, check, all;
	uint64_t wait_s; /* 0: not given; UINT64_MAX: without a limit */
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct options *o = state->input;

	if (key != OPT_WAIT)
		return ARGP_ERR_UNKNOWN;
	o->wait_s = UINT64_MAX;
	if (arg && units_parse_time(arg, &o->wait_s) < 0)
		usage_error(state, "--wait takes a time such as 90s, 30m or 2h, not '%s'", arg);
	return 0;
}

static bool lacks_service(const json_t *status)
{
	const json_t *problem;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, problem)
		if (field_is(problem, "kind", "no_quorum") ||
		    field_is(problem, "kind", "left_behind") ||
		    field_is(problem, "kind", "not_served"))
			return true;
	return false;
}

/* As cfs status --json prints it. NULL after saying why on stderr. */
static json_t *fetch(void)
{
	_cleanup_node_ struct cli_node n = { 0 };
	_cleanup_status_ struct status *s = NULL;

	if (published_is_needed()) {
		json_auto_t *report = published_fetch("status");

		return report ? json_loads(field_text(report, PUBLISHED_JSON), 0, NULL) : NULL;
	}
	s = cli_node_load("status", &n) < 0 ? NULL : status_ask("status", &n, STATUS_SUMMARY);
	return s ? json_pack("{sO}", "problems", s->problems) : NULL;
}

/* 1 when every filesystem is served, 0 when the time is over, or -1 after a message. */
static int await_service(uint64_t wait_s)
{
	const uint64_t start_ms = monotonic_ms();

	for (bool has_told = false;; has_told = true) {
		json_auto_t *status = fetch();

		if (!status || !lacks_service(status))
			return status ? 1 : -1;
		if ((monotonic_ms() - start_ms) / 1000 >= wait_s)
			break;
		if (!has_told)
			fputs("cfs status: waiting until every filesystem is served\n", stderr);
		uv_sleep(LOOK_MS);
	}
	fputs("cfs status: the time of --wait is over, and not every filesystem is served\n",
	      stderr);
	return 0;
}

/* Returns the verdict, or -1 after saying on stderr why there is none. */
static int print_own(const struct options *o)
{
	_cleanup_node_ struct cli_node n = { 0 };
	_cleanup_status_ struct status *s = NULL;

	if (cli_node_load("status", &n) < 0)
		return -1;
	s = status_ask("status", &n,
		       o->all  ? STATUS_ALL :
		       o->json ? STATUS_EXTERNAL :
				 STATUS_SUMMARY);
	if (!s)
		return -1;
	if (!cli_node_tell_wait("status", &n))
		cli_node_tell_move("status", &n.id, s->config);
	if (o->json || !o->check) {
		status_ask_usages(s, &n);
		status_ask_transports(s, &n);
	}
	if (o->json)
		status_print_json(s);
	else if (o->check)
		status_print_check(s);
	else
		status_print_table(s);
	return (int)s->verdict;
}

/* As print_own(). */
static int print_published(const struct options *o)
{
	const char *form = o->json ? PUBLISHED_JSON : o->check ? PUBLISHED_CHECK : PUBLISHED_TABLE;
	json_auto_t *report = published_fetch("status");

	if (!report)
		return -1;
	if (o->all && !o->json && !o->check && json_object_get(report, PUBLISHED_FULL_TABLE))
		form = PUBLISHED_FULL_TABLE;
	fputs(field_text(report, form), stdout);
	return (int)field_integer(report, PUBLISHED_VERDICT);
}

/* With a part of its state, the node can still ask the others. */
static bool lacks_state(void)
{
	return cli_check_disks("status") < 0 &&
	       access(PATH_JOIN(state_dir_choose(NULL), "node"), F_OK) < 0;
}

int cmd_status(int argc, char **argv)
{
	struct options o = { 0 };
	const struct cli_option options[] = {
		{ "all", 'a', NULL, 0,
		  "List every node of a cluster that has more than 32; as root, also ask each one",
		  .flag = &o.all },
		{ "check", 'c', NULL, 0,
		  "Print only the verdict and the problems; exit with 0 (healthy), 1 (degraded) or "
		  "2 (down)",
		  .flag = &o.check },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &o.json },
		{ "wait", OPT_WAIT, "TIME", OPTION_ARG_OPTIONAL,
		  "First wait until every filesystem is served; fail after TIME" },
		{ 0 },
	};
	int verdict = -1, waited;

	cli_parse(argc, argv, options, parse,
		  "Shows the state of the cluster's nodes and filesystems. Reports filesystems "
		  "that are not served, blocked connections, and nodes whose failure would stop "
		  "the cluster or a filesystem. Every user may run it.",
		  &o);
	waited = lacks_state() ? -1 : o.wait_s ? await_service(o.wait_s) : 1;
	if (waited >= 0)
		verdict = published_is_needed() ? print_published(&o) : print_own(&o);
	if (!o.check)
		return verdict < 0 || !waited;
	if (verdict >= 0)
		return verdict;
	puts(o.json ? "{\"health\": \"down\"}" : "DOWN: the state of the cluster is unknown");
	return STATUS_DOWN;
}
