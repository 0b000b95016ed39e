/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/stand_in.h"

#include <criterion/criterion.h>
#include <errno.h>

Test(stand_in, the_name_holds_the_attributes)
{
	struct stand_in s = { .mode = S_IFSOCK | 0777, .protocol = "UNIX-STREAM" }, got;
	char name[STAND_IN_NAME_MAX];
	struct stat st;

	s.nlink = s.uid = s.gid = UINT32_MAX;
	s.ino = s.rdev = s.mtime = UINT64_MAX;
	s.size = INT64_MAX;
	stand_in_format(&s, name);
	cr_assert_eq(stand_in_parse(name, &got), 0);
	cr_assert_str_eq(got.protocol, "UNIX-STREAM");
	stand_in_stat(&got, &st);
	cr_assert(st.st_mode == s.mode && st.st_ino == s.ino && st.st_size == INT64_MAX);
}

Test(stand_in, an_inode_without_a_type_becomes_a_file)
{
	char name[STAND_IN_NAME_MAX];
	struct stand_in got;

	stand_in_format(&(struct stand_in){ .mode = 0600 }, name);
	cr_assert_eq(stand_in_parse(name, &got), 0);
	cr_assert_eq(got.mode, S_IFREG | 0600u);
}

Test(stand_in, other_names_are_refused)
{
	static const char *const bad[] = { "", "passwd", "81a4,1", "a1ff,1,0,0,1,0,0,0,",
					   "81a4,1,0,0,1,8000000000000000,0,0," };
	struct stand_in got;

	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		cr_expect_eq(stand_in_parse(bad[i], &got), -ENOENT, "%s", bad[i]);
}
