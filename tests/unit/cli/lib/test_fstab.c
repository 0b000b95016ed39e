/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The line for /cluster in fstab. */
#include "cli/lib/fstab.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"

static char dir[] = "/tmp/cfs-fstab-XXXXXX";

static void enter(void)
{
	cr_assert(mkdtemp(dir) && chdir(dir) == 0);
}

static void leave(void)
{
	unlink("fstab");
	unlink("link");
	rmdir(dir);
}

static void put(const char *text)
{
	cr_assert_eq(file_replace(".", "fstab", text, strlen(text), 0640), 0);
}

static void expect_text(const char *expected)
{
	_cleanup_free_ char *text = NULL;
	size_t len;

	cr_assert_eq(file_load(".", "fstab", 4096, &text, &len), 0);
	cr_assert_str_eq(text, expected);
}

static struct fstab_entry find_in(const char *text)
{
	struct fstab_entry e;

	put(text);
	cr_assert_eq(fstab_find("fstab", &e), 0);
	return e;
}

TestSuite(fstab, .init = enter, .fini = leave);

Test(fstab, only_a_line_for_the_mount_point_counts)
{
	cr_assert_eq(
		find_in("# cfs /cluster fuse.cfs\n  #cfs /cluster fuse.cfs\n\n"
			"cfs /cluster2 fuse.cfs\na:/b /cluster/b nfs\n/cluster /mnt none bind\n")
			.state,
		FSTAB_NO_LINE);
	cr_assert_eq(find_in("\tnone\t//cluster/  fuseblk.cfs defaults").state, FSTAB_CFS);
	cr_assert_eq(find_in("a:/b /cluster nfs defaults 0 0\n").state, FSTAB_OTHER);
}

Test(fstab, missing_options_are_named)
{
	struct fstab_entry e = find_in(FSTAB_LINE "\n");

	cr_assert(e.state == FSTAB_CFS && !e.is_noauto && !*e.missing);
	e = find_in("cfs /cluster fuse.cfs noauto 0 0\n");
	cr_assert(e.is_noauto);
	cr_assert_str_eq(e.missing, FSTAB_OPTIONS);
}

Test(fstab, a_missing_file_is_created)
{
	struct fstab_entry e;

	cr_assert(fstab_find("fstab", &e) == 0 && e.state == FSTAB_NO_LINE);
	cr_assert_eq(fstab_add("fstab"), 0);
	expect_text(FSTAB_LINE "\n");
}

Test(fstab, text_mode_and_link_are_kept)
{
	struct stat st;

	put("# comment\n/dev/sda1 / ext4 defaults 0 1");
	cr_assert_eq(symlink("fstab", "link"), 0);
	cr_assert_eq(fstab_add("link"), 0);
	expect_text("# comment\n/dev/sda1 / ext4 defaults 0 1\n" FSTAB_LINE "\n");
	cr_assert(lstat("link", &st) == 0 && S_ISLNK(st.st_mode));
	cr_assert(stat("fstab", &st) == 0 && (st.st_mode & ALLPERMS) == 0640);
}

Test(fstab, only_the_added_line_is_removed)
{
	bool removed;

	cr_assert(fstab_remove("fstab", &removed) == 0 && !removed);
	cr_assert_neq(access("fstab", F_OK), 0);
	put("a\n" FSTAB_LINE "\n#" FSTAB_LINE "\n\n" FSTAB_LINE " # mine\n" FSTAB_LINE);
	cr_assert(fstab_remove("fstab", &removed) == 0 && removed);
	expect_text("a\n#" FSTAB_LINE "\n\n" FSTAB_LINE " # mine\n");
	cr_assert(fstab_remove("fstab", &removed) == 0 && !removed);
	put(FSTAB_LINE "\n");
	cr_assert(fstab_remove("fstab", &removed) == 0 && removed);
	expect_text("");
}

Test(fstab, a_failed_write_leaves_the_old_file_and_no_other)
{
	struct rlimit saved;
	int r;

	put("# comment\n");
	signal(SIGXFSZ, SIG_IGN);
	cr_assert_eq(getrlimit(RLIMIT_FSIZE, &saved), 0);
	cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 20, saved.rlim_max }), 0);
	r = fstab_add("fstab");
	cr_assert_eq(setrlimit(RLIMIT_FSIZE, &saved), 0);
	cr_assert_eq(r, -EFBIG);
	expect_text("# comment\n");
	cr_assert(unlink("fstab") == 0 && rmdir(dir) == 0);
}
