/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How a restart takes the answer to its question for the name of a missing file. */
#include <criterion/criterion.h>
#include <sys/xattr.h>

#include "cluster/local/authors.h"
#include "migrate/move/load_files.h"

static int answer;

/* Stands in for the mount. */
ssize_t getxattr(const char *path, const char *name, void *value, size_t size)
{
	(void)path;
	(void)name;
	(void)value;
	(void)size;
	errno = answer;
	return -1;
}

static int follow_after(int error)
{
	const struct load_files all = { .author = AUTHOR_FIRST };
	const struct load_file f = { "/proc/missing", .ino = 7, .hint = RESET_BY_RULE };
	char name[PATH_MAX];

	answer = error;
	return load_files_follow(&all, &f, name);
}

Test(load_files, a_file_without_a_name_is_made_again)
{
	cr_assert_eq(follow_after(ENOENT), 0);
	cr_assert_eq(follow_after(EOPNOTSUPP), 0);
}

Test(load_files, an_error_of_the_server_stops_the_restart)
{
	cr_assert_eq(follow_after(EIO), -EIO);
	cr_assert_eq(follow_after(ETIMEDOUT), -ETIMEDOUT);
}
