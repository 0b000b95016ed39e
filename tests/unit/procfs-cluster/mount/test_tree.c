/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/tree.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/local/cpid.h"

Test(tree, inode_numbers_say_everything)
{
	struct tree_node root = { .id = TREE_ROOT };

	cr_assert_eq(tree_ino(&root), 1u, "FUSE_ROOT_ID");
	cr_assert_eq(tree_node_of(1, &root), 0);
	cr_assert_eq(root.id, TREE_ROOT);
	for (unsigned id = TREE_ROOT + 1; id < TREE_NR; id++)
		for (int plain = 0; plain < 2; plain++) {
			struct tree_node n = { id, plain, cpid_make(CPID_BITS_ALL, 511, 4194303), TREE_NUMBER_MAX }, got;
			uint64_t ino = tree_ino(&n);

			cr_assert(ino >> 63);
			cr_assert_eq(tree_node_of(ino, &got), 0);
			cr_assert(got.id == n.id && got.plain == n.plain && got.cpid == n.cpid && got.number == n.number);
			n = (struct tree_node){ id, plain, 0, 0 };
			cr_assert_eq(tree_node_of(tree_ino(&n), &got), 0);
			cr_assert(got.id == n.id && got.plain == n.plain && !got.cpid && !got.number);
		}
}

Test(tree, foreign_inode_numbers_are_stale)
{
	struct tree_node n = { TREE_PID, false, 5, 0 };

	cr_assert_eq(tree_node_of(2, &n), -ESTALE);
	cr_assert_eq(tree_node_of(UINT64_C(1) << 63 | UINT64_C(255) << 23, &n), -ESTALE);
	cr_assert_eq(n.cpid, 5u);
}

Test(tree, rows_are_sound)
{
	for (unsigned id = 0; id < TREE_NR; id++) {
		const struct tree_entry *e = tree_entry(id);

		cr_expect_eq(e->id, id);
		cr_expect(S_ISDIR(tree_entry(e->parent)->mode), "%s", e->name);
		cr_expect(S_ISDIR(e->mode) || e->show || !(e->mode & 0444), "%s has no content", e->name);
		cr_expect(S_ISDIR(e->mode) || S_ISREG(e->mode) || S_ISLNK(e->mode), "%s", e->name);
		if (id != TREE_ROOT && !tree_is_many(e))
			cr_expect_eq(tree_child(e->parent, e->name), e, "%s is there twice", e->name);
	}
}

Test(tree, names)
{
	cr_assert_eq(tree_child(TREE_ROOT, "stat")->id, TREE_C_stat);
	cr_assert_eq(tree_child(TREE_PID, "stat")->id, TREE_P_stat);
	cr_assert_eq(tree_child(TREE_PID, "fd")->mode, (mode_t)(S_IFDIR | 0500));
	cr_assert_eq(tree_child(TREE_PID, "exe")->mode, (mode_t)(S_IFLNK | 0777));
	cr_assert_eq(tree_child(TREE_PID, "environ")->mode, (mode_t)(S_IFREG | 0400));
	cr_assert_null(tree_child(TREE_PID, "#"));
	cr_assert_null(tree_child(TREE_PID, "ctty"));
	cr_assert_null(tree_child(TREE_ROOT, ""));
	cr_assert_eq(tree_child_of_many(TREE_ROOT)->id, TREE_PID);
	cr_assert_eq(tree_child_of_many(TREE_P_task)->id, TREE_TID);
	cr_assert_eq(tree_child_of_many(TREE_NODES)->id, TREE_NODE);
	cr_assert_eq(tree_child_of_many(TREE_FILESYSTEMS_DIR)->id, TREE_FS);
	cr_assert_null(tree_child_of_many(TREE_PID));
}

Test(tree, listing_has_every_fixed_name_once)
{
	size_t n = 0;
	bool goto_seen = false;

	for (const struct tree_entry *e; (e = tree_child_at(TREE_PID, n)); n++) {
		cr_assert_eq(e->parent, TREE_PID);
		goto_seen |= !strcmp(e->name, "goto");
	}
	cr_assert(goto_seen);
	cr_assert_eq(n, (size_t)PROC_FILE_NR + 17 + 14, "those of files.def, the control files, and extra.def");
	cr_assert_null(tree_child_at(TREE_P_fd, 0));
}

/* A mount keeps its inode numbers when its daemon is replaced by a newer one. */
Test(tree, added_control_files_come_after_the_released_rows)
{
	cr_assert_eq(TREE_CLUSTER_PID_BITS, TREE_NMIGS + 1);
	cr_assert_gt(TREE_PROGRESS, TREE_CLUSTER_ERRORS);
	cr_assert(tree_is_control(TREE_DEPENDS));
}

Test(tree, what_belongs_to_processes)
{
	cr_assert(tree_is_process(TREE_PID));
	cr_assert(tree_is_process(TREE_GOTO));
	cr_assert(tree_is_process(TREE_T_stat));
	cr_assert(tree_is_process(TREE_FD_LINK));
	cr_assert(!tree_is_process(TREE_ROOT));
	cr_assert(!tree_is_process(TREE_N_stat));
	cr_assert(!tree_is_process(TREE_SELF));
}

Test(tree, numbers)
{
	static const char *const bad[] = { "", "a", "1a", "-1", "+1", " 1", "01", "00", "4294967296", "99999999999999999999" };
	uint32_t n = 7;

	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		cr_expect_eq(tree_number(bad[i], &n), -ENOENT, "%s", bad[i]);
	cr_assert_eq(n, 7u);
	cr_assert(!tree_number("0", &n) && n == 0);
	cr_assert(!tree_number("4294967295", &n) && n == UINT32_MAX);
}

Test(tree, paths)
{
	char path[64];

	tree_path(TREE_CMDLINE, path, sizeof(path));
	cr_assert_str_eq(path, "cmdline");
	tree_path(TREE_TTY_DRIVERS, path, sizeof(path));
	cr_assert_str_eq(path, "tty/drivers");
	tree_path(TREE_OSRELEASE, path, sizeof(path));
	cr_assert_str_eq(path, "sys/kernel/osrelease");
}

Test(tree, every_name_is_in_the_manual)
{
	const char *src = getenv("CFS_SRCDIR");
	char path[4096], *page = NULL;
	size_t size = 0;
	FILE *f;

	if (!src)
		cr_skip_test("CFS_SRCDIR is not set");
	snprintf(path, sizeof(path), "%s/man/cfs-proc.5", src);
	f = fopen(path, "r");
	cr_assert(f, "%s", path);
	cr_assert(getdelim(&page, &size, 0, f) > 0 && feof(f), "%s is not read to its end", path);
	fclose(f);
	/* In a name the manual has "\-" for the character "-". */
	for (char *p = page; (p = strstr(p, "\\-"));)
		memmove(p, p + 1, strlen(p));
	for (unsigned id = 0; id < TREE_NR; id++) {
		const struct tree_entry *e = tree_entry(id);

		if (e->parent != TREE_SYS_KERNEL)
			cr_expect(strstr(page, tree_is_many(e) ? "" : e->name), "%s", e->name);
	}
	free(page);
}
