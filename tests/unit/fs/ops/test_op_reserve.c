/* SPDX-License-Identifier: GPL-2.0-or-later */
/* fallocate(2) with FALLOC_FL_KEEP_SIZE beyond the end of a file. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "fs/inode/blocks.h"
#include "tests/lib/fs_fixture.h"

enum { OWNER = 1000 };
#define BLOCKS(n) ((uint64_t)(n) * BLOCK_SIZE)

static struct fs_fixture fx;
static uint64_t file;
static union op_reply rep;

#define RUN(name, ...) FS_RUN(&fx, name, &rep, .ino = file, __VA_ARGS__)

static void setup(void)
{
	fs_fixture_init(&fx, 64 << 20);
	fx.level = FILEOP_LEVEL_POSIX;
	cr_assert_eq(FS_RUN(&fx, mknod, &rep, .parent = INODE_ROOT, .entry = "f", .mode = 0644), 0);
	file = rep.mknod.attr.ino;
	cr_assert_eq(RUN(setattr, .valid = SETATTR_UID, .uid = OWNER), 0);
}

static void teardown(void)
{
	fs_fixture_check_standby(&fx);
	fs_fixture_check_keys(&fx);
	fs_fixture_release(&fx);
}

TestSuite(op_reserve, .init = setup, .fini = teardown);

static int reserve(uint64_t off, uint64_t len)
{
	return RUN(fallocate, .cred = { OWNER }, .mode = FALLOC_FL_KEEP_SIZE, .off = off,
		   .len = len);
}

static int write_at(uint64_t off)
{
	return RUN(write, .cred = { OWNER }, .off = off, .data = { "abc", 3 });
}

static void set_size(uint64_t size)
{
	cr_assert_eq(RUN(setattr, .valid = SETATTR_SIZE, .size = size), 0);
}

static void check(uint64_t size, uint64_t blocks)
{
	cr_assert_eq(FS_RUN(&fx, getattr, &rep, .ino = file), 0);
	cr_assert_eq(rep.getattr.attr.size, size);
	cr_assert_eq(rep.getattr.attr.blocks * 512, BLOCKS(blocks));
	fs_fixture_check_keys(&fx);
}

Test(op_reserve, counts_until_it_is_used_or_truncated)
{
	cr_assert_eq(write_at(0), 0);
	cr_assert_eq(reserve(0, BLOCKS(10)), 0);
	check(3, 10);
	cr_assert_eq(reserve(BLOCKS(2), 1), 0);
	check(3, 10);
	cr_assert_eq(write_at(BLOCKS(4)), 0);
	check(BLOCKS(4) + 3, 10);
	cr_assert_eq(RUN(read, .len = 5), 0);
	cr_assert(rep.read.data.len == 5 && memcmp(rep.read.data.p, "abc\0", 5) == 0);
	set_size(BLOCKS(4) + 3);
	check(BLOCKS(4) + 3, 5);
	cr_assert_eq(reserve(BLOCKS(7), 1), 0);
	check(BLOCKS(4) + 3, 8);
	set_size(0);
	check(0, 0);
}

/* The disk keeps those blocks, so they must not become a hole that no quota counts. */
Test(op_reserve, still_counts_when_the_file_grows_past_it)
{
	cr_assert_eq(reserve(0, BLOCKS(10)), 0);
	set_size(BLOCKS(5));
	check(BLOCKS(5), 10);
	set_size(BLOCKS(20));
	check(BLOCKS(20), 10);
	cr_assert_eq(reserve(BLOCKS(20), BLOCKS(2)), 0);
	cr_assert_eq(write_at(BLOCKS(30)), 0);
	check(BLOCKS(30) + 3, 13);
}

Test(op_reserve, takes_quota_at_once_and_not_again)
{
	fs_fixture_limit(&fx, QUOTA_USER, OWNER, 10, 0);
	cr_assert_eq(reserve(0, BLOCKS(11)), -EDQUOT);
	cr_assert_eq(reserve(0, BLOCKS(10)), 0);
	cr_assert_eq(write_at(BLOCKS(9)), 0);
	cr_assert_eq(write_at(BLOCKS(10)), -EDQUOT);
}

Test(op_reserve, goes_with_the_file)
{
	cr_assert_eq(reserve(0, BLOCKS(10)), 0);
	cr_assert_gt(store_data(fx.store)->ops->blocks(store_data(fx.store), file), 0);
	cr_assert_eq(FS_RUN(&fx, unlink, &rep, .parent = INODE_ROOT, .entry = "f"), 0);
}
