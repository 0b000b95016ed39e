/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The source changes in the middle of the copy's steps, and the target must equal it in the end. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/disks/replica_copy.h"
#include "cfsd/store/data.h"
#include "common/file.h"
#include "common/text_file.h"
#include "tests/lib/tmpdir.h"

static struct tmpdir dir;
static struct data *data;
static struct data_changes changes;
static struct replica_copy copy;
static unsigned seed, changes_left;
static int pace_error;

#define AT(name) PATH_JOIN(dir.path, name)

static uint64_t below(uint64_t end)
{
	return (uint64_t)rand_r(&seed) % end;
}

static void change_something(void)
{
	static char bytes[200000];
	const uint64_t ino = 2 + below(8), off = below(1 << 20), len = 1 + below(sizeof(bytes));

	memset(bytes, 1 + (int)below(255), len);
	switch (below(9)) {
	case 0:
		cr_assert_eq(data->ops->truncate(data, ino, off), 0);
		break;
	case 1:
		cr_assert_eq(data->ops->punch(data, ino, off, len), 0);
		break;
	case 2:
		cr_assert_eq(data->ops->reserve(data, ino, off, len), 0);
		break;
	case 3:
		cr_assert_eq(data->ops->remove(data, ino), 0);
		break;
	case 4:
		cr_assert_geq(data_copy(data, ino ^ 1, 0, ino, off, len), 0);
		break;
	default:
		cr_assert_eq(data->ops->write(data, ino, bytes, len, off), 0);
	}
}

static int pace(void *ctx, uint64_t bytes)
{
	(void)ctx, (void)bytes;
	for (int i = 0; i < 2 && changes_left; i++, changes_left--)
		change_something();
	return pace_error;
}

static void set_up(void)
{
	tmpdir_make(&dir);
	cr_assert(!mkdir(AT("a"), 0700) && !mkdir(AT("a/meta"), 0700));
	cr_assert_eq(data_file_open(AT("a/data"), &data), 0);
	changes = DATA_CHANGES_INIT;
	data_changes_reset(&changes, true);
	copy = (struct replica_copy){ .pace = pace, .changes = &changes };
	cr_assert_eq(replica_copy_begin(&copy, AT("a"), AT("b")), 0);
}

static void tear_down(void)
{
	replica_copy_end(&copy);
	data_changes_reset(&changes, false);
	data->ops->close(data);
	tmpdir_remove(&dir);
}

TestSuite(replica_copy, .init = set_up, .fini = tear_down);

static void finish_and_compare(void)
{
	changes_left = 0;
	cr_assert_eq(replica_copy_changes(&copy, true), 0);
	cr_assert_eq(chdir(dir.path), 0);
	/* NOLINTNEXTLINE(cert-env33-c): a fixed command */
	cr_assert_eq(system("sums() { (cd $1 && find . -type f | sort | xargs cksum); }; "
			    "test \"$(sums a)\" = \"$(sums b)\""),
		     0);
}

Test(replica_copy, follows_every_kind_of_change)
{
	for (int i = 0; i < 60; i++)
		change_something();
	data->changes = &changes;
	changes_left = 20;
	cr_assert_eq(replica_copy_all(&copy), 0);
	for (int round = 0; round < 6; round++) {
		for (int i = 0; i < 10; i++)
			change_something();
		changes_left = 10;
		cr_assert_eq(replica_copy_changes(&copy, false), 0);
		finish_and_compare();
	}
}

Test(replica_copy, takes_the_metadata_and_the_intent_log_as_they_are_at_the_end)
{
	cr_assert_eq(file_replace(AT("a/meta"), "1.ldb", "old", 3, 0600), 0);
	cr_assert_eq(file_replace(AT("a/meta"), "2.ldb", "half", 4, 0600), 0);
	cr_assert(!replica_copy_all(&copy) && !replica_copy_changes(&copy, false));
	cr_assert_eq(unlink(AT("a/meta/1.ldb")), 0);
	cr_assert_eq(file_replace(AT("a/meta"), "2.ldb", "half, more", 10, 0600), 0);
	cr_assert_eq(file_replace(AT("a/meta"), "CURRENT", "x", 1, 0600), 0);
	cr_assert_eq(data->ops->write(data, 1, "entry", 5, 0), 0);
	finish_and_compare();
}

Test(replica_copy, keeps_holes)
{
	uint64_t bytes;

	cr_assert_eq(data->ops->write(data, 2, "end", 3, 1 << 30), 0);
	cr_assert(!replica_copy_all(&copy) && !replica_measure(AT("b"), &bytes));
	cr_assert(bytes > 0 && bytes < 4 << 20);
}

Test(replica_copy, ends_at_an_error)
{
	cr_assert_eq(data->ops->write(data, 2, "x", 1, 0), 0);
	pace_error = -ENOSPC;
	cr_assert_eq(replica_copy_all(&copy), -ENOSPC);
}
