/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which entries the loops over a directory see. */
#include "common/dir.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/bytes.h"

Test(dir, loops_skip_dots_and_what_is_no_number)
{
	static const char *const names[] = { "0", "42", "7x", "-1", ".hidden", "4294967297" };
	char path[] = "/tmp/cfs-dir-XXXXXX";
	_cleanup_dir_ DIR *dir = opendir(mkdtemp(path));
	size_t nr_names = 0, nr_numbers = 0;
	int sum = 0;

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		cr_assert_eq(symlinkat("x", dirfd(dir), names[i]), 0);
	DIR_FOREACH_NUMBER(dir, number) {
		nr_numbers++;
		sum += number;
	}
	rewinddir(dir);
	DIR_FOREACH(dir, e)
		nr_names += !unlinkat(dirfd(dir), e->d_name, 0);
	cr_assert_eq(rmdir(path), 0);
	cr_assert(nr_names == ARRAY_LEN(names) && nr_numbers == 2 && sum == 42);
}

Test(dir, a_failed_open_keeps_its_error_and_has_no_entries)
{
	int fd = open("/dev/null", O_RDONLY);

	cr_assert(!dir_from_fd(open("/no/such/directory", O_RDONLY)) && errno == ENOENT);
	cr_assert(!dir_from_fd(fd) && errno == ENOTDIR);
	cr_assert_eq(fcntl(fd, F_GETFD), -1);
	cr_assert(!dir_next(NULL) && dir_next_number(NULL) < 0);
}
