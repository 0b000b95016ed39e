/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which entries of fstab and which mount units hold a node's state, and which do not. */
#include "cluster/identity/boot_needs.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/text_file.h"
#include "tests/lib/tmpdir.h"

static struct tmpdir top;
static struct missing_disk disk;

#define AT(name) PATH_JOIN(top.path, name)

static void set_up(void)
{
	tmpdir_make(&top);
	cr_assert_eq(mkdir(AT("lib"), 0700), 0);
}

static void tear_down(void)
{
	tmpdir_remove(&top);
}

TestSuite(boot_needs, .init = set_up, .fini = tear_down);

static void put(const char *name, const char *before, const char *dir, const char *after)
{
	FILE *f = fopen(AT(name), "w");

	cr_assert_not_null(f);
	fprintf(f, "%s%s/%s%s\n", before, top.path, dir, after);
	fclose(f);
}

static bool lacks(const char *dir, const char *rest)
{
	put("fstab", "/dev/sda / ext4 rw\n/dev/sdb none swap sw\n/dev/sdc ", dir, rest);
	return boot_lacks_disk_of(top.path, AT("lib/cfs"), &disk);
}

Test(boot_needs, without_a_node_each_disk_on_the_way_counts)
{
	cr_assert(lacks("lib/cfs/", " xfs nofail"));
	cr_assert_str_eq(disk.mount_point, AT("lib/cfs"));
	cr_assert(disk.is_automatic);
	cr_assert(lacks("lib", " xfs noauto"));
	cr_assert_not(disk.is_automatic);
	cr_assert(lacks("lib/cfs/fs", " xfs rw"));
	cr_assert_not(lacks("lib/cfs2", " xfs rw"));
	cr_assert_not(lacks("li", " xfs rw"));
}

Test(boot_needs, a_node_that_is_there_needs_only_its_own_disks)
{
	cr_assert_eq(mkdir(AT("lib/cfs"), 0700), 0);
	put("lib/cfs/node", "", "", "");
	cr_assert_not(lacks("lib", " xfs rw"));
	cr_assert_not(lacks("lib/cfs", " xfs noauto"));
	cr_assert(lacks("lib/cfs", " xfs rw"));
	cr_assert(lacks("lib/cfs/fs", " xfs noauto"));
}

Test(boot_needs, a_link_leads_to_the_disk)
{
	cr_assert_eq(symlink("../my disk/state", AT("lib/cfs")), 0);
	cr_assert(lacks("my\\040disk", " xfs rw"));
	cr_assert_str_eq(disk.mount_point, AT("my disk"));
	cr_assert(lacks("other", " xfs rw"));
	cr_assert_not_null(strstr(disk.text, "does not exist"), "%s", disk.text);
}

Test(boot_needs, a_mount_unit_counts)
{
	cr_assert_eq(mkdir(AT("systemd"), 0700) | mkdir(AT("systemd/system"), 0700), 0);
	put("systemd/system/a.mount", "[Mount]\nWhere=", "lib/cfs", "");
	cr_assert(lacks("other", " xfs rw"));
}

Test(boot_needs, a_mounted_disk_is_not_missing)
{
	FILE *f = fopen(AT("fstab"), "w");

	cr_assert_not_null(f);
	fputs("proc /proc proc rw\n", f);
	fclose(f);
	cr_assert_not(boot_lacks_disk_of(top.path, "/proc/cfs", &disk));
}

Test(boot_needs, an_address_of_another_machine_is_missing)
{
	cr_assert(boot_lacks_address("192.0.2.77"));
	cr_assert_not(boot_lacks_address("127.0.0.1"));
}
