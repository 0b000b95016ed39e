/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs doctor: options and output. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/monitor/doctor.h"
#include "cluster/config/tree_shape.h"
#include "common/escape.h"

static int count(const struct doctor *d, enum doctor_result result)
{
	json_t *finding;
	size_t i;
	int nr = 0;

	json_array_foreach(d->findings, i, finding)
		nr += field_is(finding, "result", doctor_result_name(result));
	return nr;
}

static void print_json(const struct doctor *d)
{
	cli_print_json(json_pack("{s:s, s:i, s:i, s:i, s:O}", "cluster", d->status->config->name,
				 "problems", count(d, DOCTOR_PROBLEM), "warnings",
				 count(d, DOCTOR_WARNING), "not_checked",
				 count(d, DOCTOR_UNCHECKED), "findings", d->findings));
}

/* Findings in a row that have the same remedy show it once, after the last of them. */
static void print_table(const struct doctor *d)
{
	const bool is_large = d->status->config->nr_nodes > TREE_SMALL_MAX;
	json_auto_t *shown = is_large ? doctor_summarize(d->findings) : json_incref(d->findings);
	json_t *finding;
	size_t i;

	printf("%-9s %-12s %s\n", "CHECK", "RESULT", "FINDING");
	json_array_foreach(shown, i, finding) {
		const char *remedy = field_text(finding, "remedy");
		const char *next = field_text(json_array_get(shown, i + 1), "remedy");

		printf("%-9s %-12s %s\n", field_text(finding, "check"),
		       field_text(finding, "result"), ESCAPED_PATH(field_text(finding, "text")));
		if (*remedy && strcmp(remedy, next) != 0)
			printf("%-22s Remedy: %s\n", "", remedy);
	}
	printf("\nproblems: %d, warnings: %d, not checked: %d\n", count(d, DOCTOR_PROBLEM),
	       count(d, DOCTOR_WARNING), count(d, DOCTOR_UNCHECKED));
}

/* Returns the exit status. */
static int examine(const struct cli_node *n, const struct status *s, bool json)
{
	struct doctor d = { s, calloc(s->config->nr_nodes, sizeof(*d.nodes)) };
	int r = d.nodes ? doctor_ask(&d, n) : -ENOMEM;

	if (r < 0) {
		print_error("cfs doctor: the nodes cannot be asked: %s\n", strerror(-r));
	} else {
		doctor_judge(&d);
		(json ? print_json : print_table)(&d);
		r = count(&d, DOCTOR_PROBLEM);
	}
	for (size_t i = 0; d.nodes && i < s->config->nr_nodes; i++)
		json_decref(d.nodes[i].facts);
	free(d.nodes);
	json_decref(d.findings);
	return r != 0;
}

int cmd_doctor(int argc, char **argv)
{
	_cleanup_node_ struct cli_node n = { 0 };
	_cleanup_status_ struct status *s = NULL;
	bool json = false;
	const struct cli_option options[] = { { "json", 'j', NULL, 0, "As JSON", .flag = &json },
					      { 0 } };

	cli_parse(argc, argv, options, NULL,
		  "Checks the links, RDMA devices, clocks, versions, kernels, disks and accounts "
		  "of all nodes, "
		  "and gives a remedy for each finding. Exits with 1 if it finds a problem. It "
		  "changes nothing.",
		  NULL);
	if (cli_node_load("doctor", &n) < 0)
		return 1;
	s = status_ask("doctor", &n, STATUS_ALL);
	if (!s)
		return 1;
	if (!cli_node_tell_wait("doctor", &n))
		cli_node_tell_move("doctor", &n.id, s->config);
	status_ask_transports(s, &n);
	return examine(&n, s, json);
}
