/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs status prints for 5,000 nodes. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/lib/json.h"
#include "cli/status/status.h"
#include "cluster/local/shared.h"

enum { NODES = 5000 };

static struct node_version versions[NODES];
static struct status status = { .quorum = true, .leader = 1, .is_summarized = true };
static char output[4 << 20];

static void make_troubled_cluster(void)
{
	struct config *c = config_new();

	for (uint32_t id = 1; id <= NODES; id++) {
		struct config_node *n = config_add_node(c, id);

		sprintf(n->name, "n%u", id);
		n->state = id > 1000 && id <= 2000 ? NODE_DOWN : NODE_UP;
		n->voter = id <= 5;
		n->disk_full = id > 4900;
		versions[id - 1].level = 8;
		sprintf(versions[id - 1].version, "1.%u", id % 2);
	}
	status.config = status.health.config = c;
	status.versions = (struct versions){ c, versions };
	status_judge(&status);
}

TestSuite(large_status, .init = make_troubled_cluster);

static size_t capture(void (*print)(const struct status *s))
{
	cr_assert_eq(dup2(memfd_create("output", 0), STDOUT_FILENO), STDOUT_FILENO);
	print(&status);
	fflush(stdout);
	return (size_t)pread(STDOUT_FILENO, output, sizeof(output) - 1, 0);
}

Test(large_status, is_short_and_begins_with_each_kind_of_problem)
{
	static const char *const in_order[] = {
		"health: degraded\n  node n1001 is not up\n",
		"and 992 more of this kind\n  the disk of n4901 is full",
		"5000 nodes: 4000 UP, 1000 DOWN",
		"\nn1001 ",
		"\nn5 ",
		"and 4987 more nodes",
		"n15 and 2492 more; 1.0 on n2",
		"n4908 and 92 more.",
		NULL,
	};
	const char *at = output;

	cr_expect_lt(capture(status_print_table), 3000);
	for (const char *const *text = in_order; *text; text++) {
		at = strstr(at, *text);
		cr_assert(at, "no \"%s\" in %s", *text, output);
	}
}

Test(large_status, the_full_table_omits_nothing)
{
	capture(status_print_full_table);
	cr_expect(strstr(output, "\nn5000 "));
	cr_expect_null(strstr(output, " more"));
}

Test(large_status, thousands_of_outdated_mounts_take_a_few_lines)
{
	status.upgrade.mounts = json_array();
	for (size_t i = 0; i < NODES; i++)
		json_array_append_new(status.upgrade.mounts,
				      json_pack("{s:s, s:s}", "node", status.config->nodes[i].name,
						"path", "/cluster"));
	capture(status_print_table);
	cr_expect(strstr(output, "  n8: /cluster\n  and 4992 more"), "%s", output);
}

/* Counts the problems of KIND with n3, if its ports are in STATE for n1 and n2. */
static size_t count_with_ports(enum port_state state, const char *kind)
{
	struct health_map *m = &status.health.map;
	const json_t *problem;
	size_t i, nr = 0;

	*m = (struct health_map){ { 1, 2, 3 }, 3, 3, { true, true } };
	for (size_t source = 0; source < 2; source++)
		memset(m->states[source][2], state, NODE_PORTS);
	status_judge(&status);
	json_array_foreach(status.problems, i, problem)
		nr += field_is(problem, "kind", kind) && field_is(problem, "node", "n3");
	return nr;
}

Test(large_status, a_node_is_down_as_soon_as_nothing_listens_there)
{
	cr_expect_eq(count_with_ports(PORT_REFUSED, "node_down"), 1);
	cr_expect_eq(count_with_ports(PORT_REFUSED, "unreachable"), 0);
	cr_expect_eq(count_with_ports(PORT_SILENT, "node_down"), 0);
	cr_expect_eq(count_with_ports(PORT_SILENT, "unreachable"), 2);
	cr_expect_eq(count_with_ports(PORT_UNKNOWN, "node_down"), 0);
}

Test(large_status, json_omits_nothing)
{
	json_auto_t *all = json_loadb(output, capture(status_print_json), 0, NULL);

	cr_expect_eq(json_array_size(json_object_get(all, "nodes")), NODES);
	cr_expect_eq(json_array_size(json_object_get(all, "problems")), 1100);
}

Test(large_status, each_problem_has_a_remedy)
{
	const json_t *problem;
	size_t i;

	cr_expect(strstr(field_text(json_array_get(status.problems, 0), "remedy"), "remove n1001"));
	json_array_foreach(status.problems, i, problem)
		cr_assert_str_not_empty(field_text(problem, "remedy"));
}

Test(large_status, only_the_jobs_of_root_are_problems_and_few_are_listed)
{
	enum { JOBS = 100 };
	static struct config_job jobs[JOBS];
	static struct job_summary summaries[JOBS];
	struct config *c = (struct config *)status.config;

	for (uint32_t i = 0; i < JOBS; i++) {
		jobs[i].owner = i < 30 ? 1000 : 0;
		sprintf(jobs[i].name, "j%u", i);
		summaries[i] = i < 90 ? (struct job_summary){ PHASE_WAITING, "why", 1, 2, true } :
					(struct job_summary){ PHASE_RUNNING, "", 1, 1, false };
	}
	c->jobs = jobs;
	c->nr_jobs = JOBS;
	status.jobs = summaries;
	status_judge(&status);
	cr_expect_eq(json_array_size(status.problems), 1100 + 60);
	capture(status_print_table);
	cr_expect(strstr(output,
			 "declared jobs: 10 running, 90 waiting; of ordinary users' jobs, 30 down\n"
			 "JOB DEGRADED: j30 (waiting, 1 of 2 copies run): why. Provide"),
		  "%s", output);
	cr_expect(strstr(output, "set j37 as root.\nand 52 more: see cfs job list"), "%s", output);
}

static uint32_t digest(const char *state, const char *options)
{
	json_auto_t *states = json_pack("{s:{s:s, s:s}}", "2", "state", state, "options", options);

	return shared_states_digest(states);
}

Test(digest, differs_only_for_nodes_that_drift)
{
	cr_expect_eq(digest("mounted", "clientaddr=a,rw"), digest("mounted", "clientaddr=b,rw"));
	cr_expect_neq(digest("mounted", "clientaddr=a,rw"), digest("mounted", "clientaddr=a,ro"));
	cr_expect_neq(digest("mounted", "rw"), digest("hangs", "rw"));
}

Test(health_show, the_remedy_of_a_risk_names_the_filesystem)
{
	struct config_fs fs = { .id = 2, .name = "home", .copies = 1 };
	const struct config one = { .fs = &fs, .nr_fs = 1 };
	json_auto_t *add =
		health_risk_remedy(&one, &(struct health_risk){ .fs = 2, .remedy = REMEDY_COPIES });
	json_auto_t *await =
		health_risk_remedy(&one, &(struct health_risk){ .fs = 2, .remedy = REMEDY_WAIT });

	cr_expect_str_eq(json_string_value(add), "Add a second replica: cfs fs set home copies=2.");
	cr_expect_not_null(strstr(json_string_value(await), "cfs fs show home "));
}
