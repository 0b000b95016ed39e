/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <string.h>

#include "migrate/files/home_pids.h"

static uint32_t parse(const char *text)
{
	return home_pids_parse(text, strlen(text));
}

Test(home_pids, the_usual_pid_files_are_understood)
{
	cr_expect_eq(parse("412"), 412);
	cr_expect_eq(parse("       412\n"), 412);
	cr_expect_eq(parse("412\n/var/lib/postgresql\n5432\n"), 412);
	cr_expect_eq(parse("{\"port\": 80, \"pid\": 412}"), 412);
	cr_expect_eq(parse("SSH_AGENT_PID=412; export SSH_AGENT_PID"), 412);
	cr_expect_eq(home_pids_parse("4129", 3), 412);
}

Test(home_pids, other_text_has_no_pid)
{
	static const char *const texts[] = { "",	   "1\n", "-412",
					     "3.14",	   "12k", "2026-01-31",
					     "rapid test", "pid", "99999999999999999999" };

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		cr_expect_eq(parse(texts[i]), 0, "%s", texts[i]);
}
