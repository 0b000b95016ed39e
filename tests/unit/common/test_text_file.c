/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lines and short values of text files, and what a missing file gives. */
#include "common/text_file.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <sys/mman.h>

#include "common/cleanup.h"

#define MISSING "/proc/self/no-such-file"

Test(text_file, lines_lose_their_delimiter)
{
	_cleanup_close_ int fd = memfd_create("text", MFD_CLOEXEC);
	char seen[64] = "", *end = seen;

	cr_assert_eq(text_file_write(FD_PATH(fd), "a b\n\nc"), 0);
	TEXT_FILE_FOREACH(FD_PATH(fd), '\n', f)
		end += sprintf(end, "<%s>", f.line);
	TEXT_FILE_FOREACH(FD_PATH(fd), ' ', f)
		end += sprintf(end, "[%s]", f.line);
	cr_assert_str_eq(seen, "<a b><><c>[a][b\n\nc]");
}

Test(text_file, short_values)
{
	_cleanup_close_ int fd = memfd_create("text", MFD_CLOEXEC);
	char text[5];

	cr_assert_eq(text_file_write(FD_PATH(fd), "42\nflags:\t0100\n"), 0);
	cr_assert_eq(text_file_read(FD_PATH(fd), text, sizeof(text)), 4);
	cr_assert_str_eq(text, "42\nf");
	cr_assert_eq(text_file_read_link(FD_PATH(fd), text, sizeof(text)), 4);
	cr_assert_str_eq(text, "/mem");
	cr_assert_eq(text_file_number(FD_PATH(fd), "", 10), 42);
	cr_assert_eq(text_file_number(FD_PATH(fd), "\nflags:", 8), 64);
	cr_assert_eq(text_file_number(FD_PATH(fd), "pos:", 10), 0);
}

Test(text_file, failures)
{
	_cleanup_text_file_ struct text_file missing = text_file_open(MISSING, '\n');
	_cleanup_text_file_ struct text_file dir = text_file_open(PATH_JOIN("/proc", "self"), '\n');
	char text[8] = "old", link[8] = "old";

	cr_assert(!text_file_next(&missing) && missing.err == -ENOENT);
	cr_assert(!text_file_next(&dir) && dir.err == -EISDIR);
	cr_assert(!text_file_read(MISSING, text, sizeof(text)) && !*text);
	cr_assert(!text_file_read_link(MISSING, link, sizeof(link)) && !*link);
	cr_assert_eq(text_file_number(MISSING, "", 10), 0);
	cr_assert_eq(text_file_write(MISSING, "1"), -ENOENT);
}
