/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The decisions of cfs run --restart. */
#include <criterion/criterion.h>
#include <signal.h>
#include <sys/wait.h>

#include "migrate/deputy/restart.h"

Test(restart, only_supervised_ids_have_a_key)
{
	char id[JOB_ID_MAX];

	restart_id_format(UINT64_MAX - 1, RESTARTS_MAX, false, id);
	cr_expect(job_id_is_valid(id));
	cr_expect_eq(restart_id_key(id), UINT64_MAX - 1);
	cr_expect_not(restart_id_is_paired(id));
	restart_id_format(UINT64_MAX - 1, RESTARTS_MAX, true, id);
	cr_expect(job_id_is_valid(id));
	cr_expect(restart_id_is_paired(id));
	cr_expect_eq(restart_id_key(id), UINT64_MAX - 1);
	cr_expect_eq(restart_id_key("run-1-00000000000000ff"), 0);
}

Test(restart, requested_ends_are_no_failures)
{
	struct restart_policy p = { 0 };

	cr_expect(restart_is_failure(&p, W_EXITCODE(1, 0), 1));
	cr_expect(restart_is_failure(&p, W_EXITCODE(255, 0), 1));
	cr_expect(restart_is_failure(&p, SIGKILL, 1));
	cr_expect_not(restart_is_failure(&p, 0, 1));
	cr_expect_not(restart_is_failure(&p, SIGTERM, 1));
	cr_expect_not(restart_is_failure(&p, W_EXITCODE(128 + SIGINT, 0), 1));
	restart_note_signal(&p, SIGUSR1, 1);
	cr_expect_not(restart_is_failure(&p, SIGUSR1, 1));
	cr_expect(restart_is_failure(&p, SIGSEGV, 1));
	restart_note_signal(&p, SIGINT, 1);
	cr_expect_not(restart_is_failure(&p, SIGSEGV, UINT32_MAX));
}

Test(restart, a_reload_or_an_ignored_signal_leaves_restarts_on)
{
	struct restart_policy p = { .ignored = 1 << (SIGINT - 1) };

	restart_note_signal(&p, SIGINT, 1);
	restart_note_signal(&p, SIGHUP, 1);
	cr_expect_not(restart_is_failure(&p, W_EXITCODE(1, 0), 2));
	cr_expect(restart_is_failure(&p, W_EXITCODE(1, 0), 1 + RESTART_HANGUP_MS));
}

Test(restart, the_delay_doubles_until_a_run_lasts)
{
	static const uint32_t seconds[] = { 1, 2, 4, 8, 16, 32, 60, 60 };
	struct restart_policy p = { 0 };

	for (int i = 0; i < 8; i++)
		cr_expect_eq(restart_count(&p, 10), seconds[i] * 1000);
	cr_expect_eq(restart_count(&p, 60000), 1000);
	cr_expect_eq(p.count, 9);
}

Test(restart, nodes_that_are_down_or_drained_are_skipped)
{
	struct config_node nodes[] = {
		{ .id = 1, .state = NODE_UP },
		{ .id = 2, .state = NODE_DOWN },
		{ .id = 3, .state = NODE_UP, .use = NODE_DRAINED },
		{ .id = 5, .state = NODE_UP },
	};
	const struct config c = { .nodes = nodes, .nr_nodes = 4 };

	cr_expect_eq(restart_next_node(&c, 1, 0), 5);
	cr_expect_eq(restart_next_node(&c, 5, 0), 1);
	cr_expect_eq(restart_next_node(&c, 5, 1), 5);
	nodes[3].state = NODE_DOWN;
	cr_expect_eq(restart_next_node(&c, 5, 1), 0);
}

/* The link to the standby breaks at time 0. The supervisor's node is cut off from FROM to UNTIL. */
static bool is_taken_over(uint64_t from, uint64_t until)
{
	struct standby_view view = { .is_armed = true };
	struct standby_watch watch = { .is_armed = true };
	enum standby_verdict verdict = STANDBY_WAIT;

	for (uint64_t now = 0; now < 60000; now += 500) {
		if (now < from || now >= until) {
			standby_view_had_quorum(&view, now);
			watch.up_at = now;
		}
		if (verdict != STANDBY_TAKE_OVER && verdict != STANDBY_DROP)
			verdict = standby_watch_judge(&watch, now);
		if (verdict == STANDBY_TAKE_OVER)
			cr_assert(standby_view_is_in_doubt(&view, now));
		if (standby_view_has_expired(&view, now)) {
			cr_assert_eq(verdict, STANDBY_DROP);
			break;
		}
	}
	return verdict == STANDBY_TAKE_OVER;
}

Test(restart, two_supervisors_never_act_at_once)
{
	for (uint64_t from = 0; from < 20000; from += 500)
		for (uint64_t until = from; until < 40000; until += 500)
			is_taken_over(from, until);
	cr_expect(is_taken_over(0, 10000));
	cr_expect_not(is_taken_over(0, 3000));
}
