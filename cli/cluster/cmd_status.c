/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs status: prints the model of cli/status/status.h, or for an ordinary user its published form.
 */
#include <stdio.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/published.h"
#include "cli/status/status.h"
#include "common/text_file.h"

struct options {
	bool json, check, all;
};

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
		{ 0 },
	};
	int verdict;

	cli_parse(argc, argv, options, NULL,
		  "Shows the state of the cluster's nodes and filesystems. Reports filesystems "
		  "that are not served, blocked connections, and nodes whose failure would stop "
		  "the cluster or a filesystem. Every user may run it.",
		  NULL);
	verdict = lacks_state() ? -1 : published_is_needed() ? print_published(&o) : print_own(&o);
	if (!o.check)
		return verdict < 0;
	if (verdict >= 0)
		return verdict;
	puts(o.json ? "{\"health\": \"down\"}" : "DOWN: the state of the cluster is unknown");
	return STATUS_DOWN;
}
