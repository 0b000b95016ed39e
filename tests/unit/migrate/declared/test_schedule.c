/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <time.h>

#include "common/bytes.h"
#include "migrate/declared/schedule.h"

#define FORMAT "%Y-%m-%d %H:%M:%S"

static uint64_t time_of(const char *text)
{
	struct tm tm = { 0 };

	cr_assert(strptime(text, FORMAT, &tm));
	return (uint64_t)timegm(&tm);
}

Test(schedule, the_next_time_of_a_calendar)
{
	/* After a Thursday. */
	static const char *const cases[][2] = {
		{ "minutely", "2026-12-31 10:21:00" },
		{ "hourly", "2026-12-31 11:00:00" },
		{ "Daily UTC", "2027-01-01 00:00:00" },
		{ "weekly", "2027-01-04 00:00:00" },
		{ "quarterly", "2027-01-01 00:00:00" },
		{ "10:20:30", "2027-01-01 10:20:30" },
		{ "*:0/15", "2026-12-31 10:30:00" },
		{ "*:*:0/20", "2026-12-31 10:20:40" },
		{ "Sat,Sunday 3:00", "2027-01-02 03:00:00" },
		{ "Mon..Fri 8..18/2:05", "2026-12-31 12:05:00" },
		{ "*-02-29", "2028-02-29 00:00:00" },
		{ "Fri *-*-13 04:00", "2027-08-13 04:00:00" },
		{ "2100-01-01 03:00", "2100-01-01 03:00:00" },
		{ "Mon 3:00 Europe/Berlin", "2027-01-04 03:00:00" },
		{ "*/15 * * * *", "2026-12-31 10:30:00" },
		{ "5 8-18/2 * * 1-5 Etc/GMT+5", "2026-12-31 12:05:00" },
		{ "0 3 * * 0", "2027-01-03 03:00:00" },
		{ "0 3 * * 7", "2027-01-03 03:00:00" },
		{ "0 3 * * sat-sun", "2027-01-02 03:00:00" },
		{ "0 0 1 feb,mar *", "2027-02-01 00:00:00" },
		{ "0 4 13 * fri", "2027-01-01 04:00:00" },
		{ "0 4 */13 * fri", "2027-01-01 04:00:00" },
		{ "0 4 */13 * mon", "2027-02-01 04:00:00" },
		{ "@weekly", "2027-01-03 00:00:00" },
	};
	const uint64_t after = time_of("2026-12-31 10:20:30");

	for (size_t i = 0; i < ARRAY_LEN(cases); i++)
		cr_expect_eq(calendar_next(cases[i][0], after), time_of(cases[i][1]), "%s",
			     cases[i][0]);
	cr_assert_eq(calendar_next("2020-01-01", after), SCHEDULE_NEVER);
}

Test(schedule, what_is_no_calendar)
{
	static const char *const cases[] = {
		"",	     "3",	"24:00",       "3:00 ../Berlin", "*-02-30",
		"Mo",	     "3:0/0",	"5..3:00",     "1:2:3:4",	 "0 3 * *",
		"0 3 * * 8", "@reboot", "0 3 * * * *", "3:00,",		 "*-*~1"
	};

	for (size_t i = 0; i < ARRAY_LEN(cases); i++)
		cr_expect_not(calendar_is_good(cases[i]), "%s", cases[i]);
}

Test(schedule, a_clock_that_is_behind_does_not_repeat_a_run)
{
	const struct wire_job_definition def = { .calendar = "02:30" };
	const struct config_job job = { .def = &def };
	struct config_copy copy = { .run = 1 };

	copy.occurrence = schedule_occurrence(&job, &copy, time_of("2026-10-25 02:30:01"));
	cr_assert_eq(schedule_next(&job, &copy, (struct wall_clock){ 0 }),
		     time_of("2026-10-26 02:30:00"));
}

/* The clocks have gone back from 03:00 to 02:00, at 01:00 UTC. */
static uint64_t next_in_winter(const char *calendar, const char *occurrence, const char *ended_utc)
{
	const struct wire_job_definition def = { .calendar = calendar };
	const struct config_copy copy = { 1, .since = time_of(ended_utc),
					  .occurrence = time_of(occurrence) };
	const uint64_t now_s = time_of("2026-10-25 01:00:30");

	return schedule_next(&(struct config_job){ .def = &def }, &copy,
			     (struct wall_clock){ now_s, now_s + 3600, 3600 });
}

Test(schedule, only_a_calendar_for_all_hours_runs_in_the_repeated_hour)
{
	cr_expect_eq(next_in_winter("*:0/10", "2026-10-25 02:50:00", "2026-10-25 00:50:05"),
		     time_of("2026-10-25 02:00:00"));
	cr_expect_eq(next_in_winter("hourly", "2026-10-25 02:00:00", "2026-10-25 00:00:05"),
		     time_of("2026-10-25 02:00:00"));
	cr_expect_eq(next_in_winter("hourly", "2026-10-25 02:00:00", "2026-10-25 01:00:05"),
		     time_of("2026-10-25 03:00:00"));
	cr_expect_eq(next_in_winter("02:30", "2026-10-25 02:30:00", "2026-10-25 00:30:05"),
		     time_of("2026-10-26 02:30:00"));
}

Test(schedule, a_calendar_goes_by_its_zone)
{
	const uint64_t now_s = time_of("2026-07-01 12:00:00");
	const struct wall_clock now = { now_s, now_s - 7200 };
	struct wire_job_definition def = { .calendar = "daily Europe/Rome" };

	if (!wall_clock_knows("Europe/Rome"))
		cr_skip_test("needs tzdata");
	cr_expect_eq(schedule_now(&def, now), now_s + 7200);
	def.calendar = "daily Mars/Olympus";
	cr_expect_eq(schedule_now(&def, now), 0);
	def.calendar = "daily";
	cr_expect_eq(schedule_now(&def, now), now.local_s);
}

Test(schedule, a_late_run_is_made_up_once_and_keeps_the_rhythm)
{
	const struct wire_job_definition def = { .every_s = 60, .calendar = "" };
	const struct config_job job = { .def = &def };
	struct config_copy copy = { .occurrence = 1000 };

	copy.occurrence = schedule_occurrence(&job, &copy, 1000 + 610);
	cr_assert_eq(schedule_next(&job, &copy, (struct wall_clock){ 0 }), 1000 + 660);
}
