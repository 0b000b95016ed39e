/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/file_tree.h"
#include "migrate/resume/output.h"

static char path[] = "/tmp/cfs-test-XXXXXX";
static int dir, spool, stream;
static struct output output;

static void append(int fd, const char *text)
{
	cr_assert_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
}

static void job_prints(const char *text)
{
	int r;

	append(spool, text);
	while ((r = output_copy(&output, false)) > 0)
		;
	cr_assert_eq(r, 0);
}

static void run_from(off_t saved_size)
{
	cr_assert_eq(output_open(&output, dir, "spool", stream, false), 0);
	cr_assert_eq(ftruncate(spool, saved_size), 0);
}

static void expect(const char *text)
{
	char has[256] = "";

	cr_assert_geq(pread(stream, has, sizeof(has) - 1, 0), 0);
	cr_assert_str_eq(has, text);
}

static void first_run(void)
{
	dir = open(mkdtemp(path), O_RDONLY | O_CLOEXEC);
	spool = openat(dir, "spool", O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	stream = openat(dir, "stream", O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	run_from(0);
	job_prints("one\n");
	job_prints("two at 10\n");
}

static void remove_files(void)
{
	file_remove_tree(path);
}

TestSuite(output, .init = first_run, .fini = remove_files);

Test(output, repeated_lines_are_left_out_and_foreign_ones_stay)
{
	append(stream, "foreign\n");
	run_from(4);
	job_prints("two a");
	run_from(0);
	job_prints("one\ntwo at 10\nthree\n");
	expect("one\ntwo at 10\nforeign\nthree\n");
}

Test(output, a_line_that_differs_is_sent_whole)
{
	run_from(4);
	job_prints("two at ");
	job_prints("11\n");
	expect("one\ntwo at 10\ntwo at 11\n");
}

Test(output, an_emptied_file_gets_all_again)
{
	cr_assert_eq(ftruncate(stream, 0), 0);
	append(stream, "a header that is longer\n");
	run_from(14);
	job_prints("three\n");
	expect("a header that is longer\none\ntwo at 10\nthree\n");
}

Test(output, an_end_that_a_crash_has_lost_is_sent_again)
{
	cr_assert_eq(ftruncate(stream, 6), 0);
	run_from(14);
	job_prints("three\n");
	expect("one\ntwo at 10\nthree\n");
}
