/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <sched.h>
#include <unistd.h>

#include "fuse/kernel/giveway.h"

enum { LONG_MS = 600000, PATIENCE_MS = 60000 };

static struct giveway *g;

static void setup(void)
{
	/* The tests under sanitizers may be started with another policy. */
	sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){ 0 });
	g = giveway_new();
	if (!g && geteuid())
		cr_skip_test("needs CAP_SYS_NICE");
	cr_assert_not_null(g);
}

static void teardown(void)
{
	giveway_free(g);
}

TestSuite(giveway, .init = setup, .fini = teardown, .timeout = 240);

Test(giveway, lasts_until_it_is_ended)
{
	giveway_for(g, LONG_MS);
	cr_assert_eq(sched_getscheduler(0), SCHED_IDLE);
	giveway_end(g);
	cr_assert_eq(sched_getscheduler(0), SCHED_OTHER);
}

Test(giveway, ends_without_the_threads_help)
{
	giveway_for(g, LONG_MS);
	cr_assert_eq(sched_getscheduler(0), SCHED_IDLE);
	giveway_for(g, 1);
	for (int ms = 0; ms < PATIENCE_MS && sched_getscheduler(0) == SCHED_IDLE; ms++)
		usleep(1000);
	cr_assert_eq(sched_getscheduler(0), SCHED_OTHER);
}

Test(giveway, an_administrators_policy_stays)
{
	cr_assert_eq(sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){ 0 }), 0);
	giveway_for(g, LONG_MS);
	cr_assert_eq(sched_getscheduler(0), SCHED_BATCH);
	cr_assert_eq(sched_setscheduler(0, SCHED_IDLE, &(struct sched_param){ 0 }), 0);
	giveway_for(g, LONG_MS);
	giveway_end(g);
	cr_assert_eq(sched_getscheduler(0), SCHED_IDLE);
}
