/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cluster/identity/disk_table.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"
#include "tests/lib/tmpdir.h"

/* As version 0.3.0 stores it. */
static const char stored[] = "version 1\n"
			     "disk 0 0 1 .\n"
			     "disk 3 18446744073709551615 0 /mnt/second disk\n"
			     "replica 1 3 4096 1\n"
			     "replica 7 64 0 8\n"
			     "sum 8137635041926746519\n";

static struct tmpdir dir;

static void set_up(void)
{
	tmpdir_make(&dir);
}

static void tear_down(void)
{
	tmpdir_remove(&dir);
}

TestSuite(disk_table, .init = set_up, .fini = tear_down);

static int load_text(const char *text, size_t len, struct disk_table *t)
{
	FILE *f = fopen(PATH_JOIN(dir.path, DISK_TABLE_FILE), "we");

	cr_assert(f && fwrite(text, 1, len, f) == len && !fclose(f));
	return disk_table_load(dir.path, t);
}

Test(disk_table, is_stored_as_it_was_read)
{
	_cleanup_free_ char *text = NULL;
	DISK_TABLE_SCOPE(t);
	char path[PATH_MAX];
	size_t len;

	cr_assert_eq(load_text(stored, strlen(stored), &t), 1);
	disk_replica_dir(&t.disks[disk_table_disk_of(&t, 1)], 1, path);
	cr_assert_str_eq(path, "/mnt/second disk/fs/1");
	cr_assert_eq(disk_table_save(&t), 0);
	cr_assert_eq(file_load(dir.path, DISK_TABLE_FILE, 1000, &text, &len), 0);
	cr_assert_str_eq(text, stored);
}

Test(disk_table, a_damaged_or_cut_file_is_refused)
{
	for (size_t at = 0; at < strlen(stored) - 1; at++) {
		char text[sizeof(stored)];
		DISK_TABLE_SCOPE(flipped);
		DISK_TABLE_SCOPE(cut);

		memcpy(text, stored, sizeof(text));
		text[at] ^= 1;
		cr_assert_lt(load_text(text, strlen(stored), &flipped), 0, "%zu", at);
		cr_assert_lt(load_text(stored, at, &cut), 0, "%zu", at);
	}
}

Test(disk_table, a_deleted_file_is_not_a_node_without_disks)
{
	DISK_TABLE_SCOPE(t);

	cr_assert_eq(disk_table_load(dir.path, &t), 0);
	cr_assert(!disk_table_save(&t) && !unlink(PATH_JOIN(dir.path, DISK_TABLE_FILE)));
	cr_assert_eq(disk_table_load(dir.path, &t), -EBADMSG);
	cr_assert_eq(load_text("version 2\n", 10, &t), -EPROTONOSUPPORT);
}

Test(disk_table, a_label_tells_disks_apart)
{
	struct disk_entry disk = { .label = 5 };

	snprintf(disk.dir, sizeof(disk.dir), "%s", dir.path);
	cr_assert_eq(disk_label_check(&disk), -ENOMEDIUM);
	cr_assert(!disk_label_write(&disk) && !disk_label_check(&disk));
	disk.label = 7;
	cr_assert_eq(disk_label_check(&disk), -EMEDIUMTYPE);
}
