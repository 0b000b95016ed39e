/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs drain says about the jobs that depend on the node. */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdio.h>

#include "cli/fs/drain.h"

#define JOB "  7 (solver, root)"
#define WARNING "node1: warning: these jobs still depend on it. If it stops:\n" JOB " on node2\n"

TestSuite(drain_show, .init = cr_redirect_stdout);

/* DEPENDS has pairs of a kind and a detail, and ends with NULL. */
static void show(const char *restart, const char *const *depends)
{
	json_t *list = json_array();
	struct drain d = { .node.name = "node1" };

	for (; *depends; depends += 2)
		json_array_append_new(list, json_pack("{ss ss}", "kind", depends[0], "detail",
						      depends[1]));
	d.processes = json_pack("[{si si ss ss ss ss so}]", "pid", 7, "uid", 0, "command", "solver",
				"state", "away", "node", "node2", "restart", restart, "depends",
				list);
	drain_show_dependents(&d, true);
	fflush(stdout);
	json_decref(d.processes);
}

Test(drain_show, a_job_with_nothing_open_gets_no_warning)
{
	show("no", (const char *[]){ "parent", "process 5", "directory", "/tmp", NULL });
	cr_expect_stdout_eq_str("node1: if it stops, these jobs continue, but cannot open its "
				"local files or report to a parent there:\n" JOB "\n");
}

Test(drain_show, an_input_pipe_ends_no_job)
{
	show("no", (const char *[]){ "pipe", "standard input", NULL });
	cr_expect_stdout_eq_str(WARNING "    pipe (standard input): its input ends\n");
}

Test(drain_show, each_effect_has_one_line)
{
	show("no", (const char *[]){ "pipe", "standard input", "pipe", "standard output", "parent",
				     "process 5", "pipe", "standard error", NULL });
	cr_expect_stdout_eq_str(
		WARNING
		"    pipe (standard input): its input ends\n"
		"    pipe (standard output, standard error): its next output ENDS it by SIGPIPE\n"
		"    parent (process 5): its exit status is lost\n");
}

Test(drain_show, a_job_that_dies_with_its_parent_gets_a_warning)
{
	show("tied", (const char *[]){ "parent", "process 5", NULL });
	cr_expect_stdout_eq_str(WARNING
				"    parent (process 5): it is KILLED, and not restarted\n");
}

Test(drain_show, a_kind_of_a_later_release_gets_a_warning)
{
	show("no", (const char *[]){ "device", "/dev/x", NULL });
	cr_expect_stdout_eq_str(WARNING "    device (/dev/x): it loses this\n");
}
