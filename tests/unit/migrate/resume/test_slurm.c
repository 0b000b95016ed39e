/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdio.h>

#include "migrate/resume/slurm.h"
#include "migrate/resume/timetable.h"

static struct slurm_state parse(const char *text)
{
	char line[256];

	snprintf(line, sizeof(line), "%s\n", text);
	return slurm_parse(line, 1);
}

Test(slurm, tells_why_a_job_ends)
{
	cr_assert_eq(parse("RUNNING|0:59|1|1|1|N/A|None|2:03|").phase, SLURM_RUNNING);
	cr_assert_eq(parse("COMPLETING|0:59|1|1|2|N/A|None|2:03|").phase, SLURM_REQUEUED);
	cr_assert_eq(parse("COMPLETING|INVALID|1|1|1|N/A|TimeLimit|2:03|").phase, SLURM_TIMED_OUT);
	cr_assert_eq(parse("COMPLETING|0:59|1|1|1|N/A|None|2:03|").phase, SLURM_CANCELLED);
	cr_assert_eq(parse("COMPLETING|0:59|1|1|1|2027-01-01T10:00:00|None|2:03|").phase,
		     SLURM_ENDING);
	cr_assert_eq(parse("COMPLETING|0:59|0|1|1|N/A|NodeDown|2:03|").phase, SLURM_ENDING);
	cr_assert_eq(parse("COMPLETING|0:59|1|1|1|N/A").phase, SLURM_UNKNOWN);
	cr_assert_eq(parse("").phase, SLURM_UNKNOWN);
}

Test(slurm, reads_the_limit_and_the_right_to_requeue)
{
	cr_assert_eq(parse("RUNNING|2-03:04:05|1|1|1|N/A|None|2:03|").left_s, 183845);
	cr_assert_eq(parse("RUNNING|1:00|1|1|1|N/A|None|2:03|").used_s, 123);
	cr_assert_eq(parse("RUNNING|UNLIMITED|1|1|1|N/A|None|2:03|").left_s, UINT64_MAX);
	cr_assert_eq(parse("RUNNING|INVALID|1|1|1|N/A|None|2:03|").left_s, UINT64_MAX);
	cr_assert(parse("RUNNING|1:00|1|2|1|N/A|None|2:03|").can_requeue);
	cr_assert_not(parse("RUNNING|1:00|0|1|1|N/A|None|2:03|").can_requeue);
	cr_assert_not(parse("RUNNING|1:00|1|0|1|N/A|None|2:03|").can_requeue);
}

Test(timetable, slow_saves_come_rarely_and_begin_early)
{
	struct timetable t = { .saved_ms = 7200000, .longest_ms = 1000 };

	cr_assert_eq(timetable_next_save(&t) - t.saved_ms, 1800000);
	cr_assert_eq(timetable_last_save(&t), UINT64_MAX);
	t.longest_ms = 300000;
	t.limit_ms = 14400000;
	cr_assert_eq(timetable_next_save(&t) - t.saved_ms, 20 * t.longest_ms);
	cr_assert_gt(t.limit_ms - timetable_last_save(&t), 3 * t.longest_ms);
	t.limit_ms = 600000;
	cr_assert_eq(timetable_last_save(&t), 300000);
}

Test(slurm, knows_output_files_by_their_pattern)
{
	cr_assert(slurm_name_matches("logs/%x-%4j.out", "/cluster/logs/wing-0012.out"));
	cr_assert(slurm_name_matches("a[1]%", "/cluster/a[1]%"));
	cr_assert_not(slurm_name_matches("%j.out", "/cluster/all.out"));
	cr_assert_not(slurm_name_matches("*", "/cluster/all.out"));
}

Test(slurm, knows_a_job_in_its_grace_time)
{
	cr_assert(parse("RUNNING|0:59|1|1|1|1798970000|None|2:03|").is_preempted);
	cr_assert_not(parse("RUNNING|0:59|1|1|1|N/A|None|2:03|").is_preempted);
}

Test(slurm, reads_when_the_script_wants_a_warning)
{
	cr_assert_eq(slurm_warning_seconds("#SBATCH --signal=B:USR1@120"), 120);
	cr_assert_eq(slurm_warning_seconds("#SBATCH -t 5 --signal RB:10 -n 1"), 60);
	cr_assert_eq(slurm_warning_seconds("#SBATCH --signal=\"B:SIGUSR2@0\"\n"), 0);
	cr_assert_eq(slurm_warning_seconds("#SBATCH --signal=USR1@120"), 120);
	cr_assert_eq(slurm_warning_seconds("#SBATCH --signal=R:BUS@120"), 120);
	cr_assert_eq(slurm_warning_seconds("##SBATCH --signal=B:USR1"), -1);
	cr_assert_eq(slurm_warning_seconds("#SBATCH -t 5 # --signal=B:USR1"), -1);
}
