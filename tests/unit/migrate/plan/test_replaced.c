/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which files travel as copies, and the stand-in for a cache of nscd. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "migrate/plan/nscd.h"
#include "migrate/plan/replaced.h"

Test(replaced, only_what_is_read_travels)
{
	static const struct {
		const char *link;
		enum held_kind kind;
		int flags;
		bool shared, is_unlinked, may_be_copied, is_cache;
	} cases[] = {
		{ "/srv/program", HELD_EXE, O_PATH, false, false, true, false },
		{ "/srv/lib.so (deleted)", HELD_MAP, O_RDWR, false, true, true, false },
		{ "/usr/lib/modules", HELD_MAP, O_RDONLY, true, false, true, false },
		{ "/usr/share/a.jar (deleted)", HELD_FD, O_RDONLY, false, true, true, false },
		{ "/run/table", HELD_MAP, O_RDONLY, true, false, false, false },
		{ "/run/log", HELD_FD, O_RDONLY, false, false, false, false },
		{ "/usr/table (deleted)", HELD_MAP, O_RDWR, true, false, false, false },
		{ "/usr/log (deleted)", HELD_FD, O_WRONLY, false, false, false, false },
		{ "/usr/secret (deleted)", HELD_FD, O_PATH, false, false, false, false },
		{ "/var/cache/nscd/group", HELD_MAP, O_RDONLY, true, false, false, true },
		{ "/var/cache/nscd/group", HELD_MAP, O_RDWR, true, false, false, false },
		{ "/var/cache/nscd/group", HELD_FD, O_RDONLY, false, false, false, false },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct held h = { .kind = cases[i].kind,
				  .flags = cases[i].flags,
				  .shared = cases[i].shared,
				  .mode = S_IFREG,
				  .nlink = 1 };

		(void)snprintf(h.link, sizeof(h.link), "%s", cases[i].link);
		cr_expect_eq(replaced_is_unlinked(&h), cases[i].is_unlinked, "case %zu", i);
		cr_expect_eq(replaced_may_be_copied(&h), cases[i].may_be_copied, "case %zu", i);
		cr_expect_eq(nscd_is_cache(&h), cases[i].is_cache, "case %zu", i);
	}
}

Test(replaced, a_stand_in_is_abandoned_and_has_no_entries)
{
	int32_t words[NSCD_HEAD_LEN / 4] = { 2, 120, 6, 1, 1800000000, 0 };

	words[10] = 211; /* the size of the hash table, by which glibc divides */
	words[30] = 4711; /* its first entry */
	cr_assert(nscd_abandon((uint8_t *)words));
	cr_expect_eq(words[2] % 2, 1);
	cr_expect_eq(words[3] | words[4] | words[5] | words[30], 0);
	cr_expect_eq(words[10], 211);
	words[1] = NSCD_HEAD_LEN + 8;
	cr_expect_not(nscd_abandon((uint8_t *)words));
	words[1] = 120;
	words[0] = 3;
	cr_expect_not(nscd_abandon((uint8_t *)words));
}

Test(replaced, a_file_without_links_is_unlinked_whatever_its_name)
{
	const struct held h = { .kind = HELD_EXE, .mode = S_IFREG, .link = "/srv/program" };

	cr_expect(replaced_is_unlinked(&h));
}
