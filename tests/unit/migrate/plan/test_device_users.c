/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which command lines a new device number harms. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "migrate/plan/device_users.h"

enum verdict { MOVES, REFUSED };

static enum verdict verdict_of(const char *command)
{
	char cmdline[256];
	const size_t len = (size_t)snprintf(cmdline, sizeof(cmdline), "%s", command) + 1;

	for (char *blank; (blank = memchr(cmdline, ' ', len));)
		*blank = 0;
	return device_user_find(cmdline, cmdline, len) ? REFUSED : MOVES;
}

static void expect_all(enum verdict verdict, const char *const *commands)
{
	for (; *commands; commands++)
		cr_expect_eq(verdict_of(*commands), verdict, "%s", *commands);
}

Test(device_users, certain_harm)
{
	expect_all(REFUSED, (const char *[]){ "tar --one-file-system -cf a.tar .", "find / -xdev",
					      "find . -name x -mount", "du -shx /", "cp -ax a b",
					      "rsync -avx a b", "rg --one-file-system x",
					      "tail -F log", "tail -n5 --follow=name log",
					      "xz -9e big", "unxz big.xz", NULL });
}

Test(device_users, walkers_that_cross_filesystems)
{
	expect_all(MOVES, (const char *[]){ "tar czf a.tgz .", "tar -C x -cf a.tar .", "du -sh",
					    "cp -a a b", "rsync -aH a b", "find .", "rm -rf x",
					    "chown -R ann x", NULL });
}

Test(device_users, no_harm)
{
	expect_all(MOVES, (const char *[]){ "tar xzf cur.tgz", "tar -xf curves.tar", "tail -f log",
					    "xz -2c big", "xz --keep big", "sh -x script",
					    "grep x file", NULL });
}

Test(device_users, no_known_harm)
{
	expect_all(MOVES, (const char *[]){ "cp a b", "cp -- -x b", "rsync -av x y",
					    "python3 -xdev", "rm file", "", NULL });
}
