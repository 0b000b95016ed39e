/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/crlf.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/file.h"
#include "tests/lib/tmpdir.h"

#define WORD(text) ((char[]){ text })

static struct tmpdir dir;

static void start(void)
{
	tmpdir_make(&dir);
	cr_assert_eq(chdir(dir.path), 0);
}

static void finish(void)
{
	tmpdir_remove(&dir);
}

TestSuite(crlf, .init = start, .fini = finish);

Test(crlf, arguments_lose_the_carriage_return_unless_a_file_has_it)
{
	char *argv[] = { WORD("cfs"), WORD("a\r"), WORD("f\r"), WORD("--at=f\r"),
			 WORD(""),    WORD("\r"),  NULL };
	static char own[] = "CFS_A=b\r", other[] = "OTHER=b\r";

	cr_assert_eq(file_replace(".", "f\r", "", 0, 0644), 0);
	cr_assert(!putenv(own) && !putenv(other));
	cr_assert_eq(crlf_strip_arguments(6, argv), 5);
	cr_expect_str_eq(argv[1], "a");
	cr_expect_str_eq(argv[2], "f\r");
	cr_expect_str_eq(argv[3], "--at=f\r");
	cr_expect_null(argv[5]);
	cr_expect_eq(crlf_strip_arguments(5, argv), 5, "an empty argument stays");
	cr_expect_str_eq(getenv("CFS_A"), "b");
	cr_expect_str_eq(getenv("OTHER"), "b\r");
	unsetenv("CFS_A");
	unsetenv("OTHER");
}

Test(crlf, scripts)
{
	static const struct {
		const char *text, *cause;
		bool is_fatal;
	} cases[] = {
		{ "#!/bin/sh\r\nexit 0\r\n", "CRLF", true },
		{ "#!/usr/bin/env python3\r\n", "CRLF", true },
		{ "#!/bin/sh -e\r\n", "CRLF" },
		{ "exit 0\r\n", "CRLF" },
		{ "\xef\xbb\xbf#!/bin/sh\n", "byte order mark" },
		{ "#!/usr/bin/perl -w\r\n" },
		{ "#!/bin/sh\necho '\r\n'" },
		{ "\n" },
		{ "" },
	};

	setenv("PATH", "/nowhere:.", 1);
	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		struct script_fault fault;

		cr_assert_eq(file_replace(".", "s", cases[i].text, strlen(cases[i].text), 0755), 0);
		fault = crlf_check_command("s");
		cr_expect(cases[i].cause ? fault.text && strstr(fault.text, cases[i].cause) :
					   !fault.text,
			  "%s", cases[i].text);
		cr_expect_eq(fault.is_fatal, cases[i].is_fatal, "%s", cases[i].text);
	}
	cr_expect_null(crlf_check_command("missing").text);
}
