/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Linked into every unit test. Criterion decides on a test's result before it runs `.fini`, so on
 * its own it passes a test whose teardown fails an assertion or exits. These hooks run in the
 * runner's process, and correct the result.
 */
#include <criterion/criterion.h>
#include <criterion/hooks.h>
#include <stdio.h>

static size_t nr_passed; /* including the teardown */

ReportHook(POST_FINI)(struct criterion_test_stats *stats)
{
	if (stats->test_status != CR_STATUS_PASSED)
		return;
	if (!stats->failed_asserts) {
		nr_passed++;
		return;
	}
	stats->test_status = CR_STATUS_FAILED;
	fprintf(stderr, "[FAIL] %s::%s: the teardown failed\n", stats->test->category,
		stats->test->name);
}

ReportHook(POST_ALL)(struct criterion_global_stats *stats)
{
	if (stats->tests_passed <= nr_passed)
		return;
	stats->tests_failed += stats->tests_passed - nr_passed;
	stats->tests_passed = nr_passed;
}
