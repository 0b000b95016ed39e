/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a declared job counts as down. */
#include <criterion/criterion.h>
#include <string.h>

#include "cli/lib/job_state.h"

#define ONESHOT "[Service]\nType=oneshot\nExecStart=a\n"

/* Of a job that runs on a node in NODE_STATE and is not ready. */
static bool is_down(const char *unit, uint32_t failures, uint8_t node_state)
{
	struct config_node node = { .id = 1, .state = node_state };
	struct config_copy copy = {
		.state = COPY_RUNNING, .holders = { 1 }, .node = 1, .failures = failures
	};
	const struct wire_job_definition def = { .count = 1,
						 .calendar = "",
						 .unit = { unit, (uint32_t)strlen(unit) } };
	const struct config_job job = { .def = &def, .copies = &copy, .nr_copies = 1 };
	const struct config c = { .nodes = &node, .nr_nodes = 1 };

	return job_summary(&c, &job, (struct wall_clock){ 0 }).is_down;
}

Test(job_state, a_running_oneshot_is_not_down)
{
	cr_expect_not(is_down(ONESHOT, 0, NODE_UP));
}

Test(job_state, a_oneshot_that_has_failed_or_lost_its_node_is_down)
{
	cr_expect(is_down(ONESHOT, 1, NODE_UP));
	cr_expect(is_down(ONESHOT, 0, NODE_DOWN));
}

Test(job_state, a_job_is_down_until_its_check_passes)
{
	cr_expect(is_down("[Service]\nExecStart=a\n[Cluster]\nCheck=b\n", 0, NODE_UP));
}
