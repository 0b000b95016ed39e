/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Access times that are not stored yet. */
#include "fuse/cache/accesses.h"

#include <criterion/criterion.h>

#include "fs/inode/inode.h"
#include "wire/fileop.h"

enum { INO = 7 };

static struct accesses all;
static struct wire_attr attr = { .ino = INO, .atime = 100, .mtime = 100, .ctime = 100 };

static void end(void)
{
	accesses_release(&all);
}

TestSuite(accesses, .fini = end);

static bool read_at(uint64_t now_ns)
{
	return accesses_note(&all, INO, &attr, now_ns, 0);
}

static struct wire_access take(void)
{
	struct wire_access a;

	cr_assert(accesses_take(&all, &a));
	cr_assert(!accesses_take(&all, &a));
	return a;
}

Test(accesses, only_the_first_read_after_a_change_counts)
{
	struct wire_access sent;

	cr_assert(read_at(200) && !read_at(300));
	cr_assert_eq(accesses_atime(&all, &attr), 200u);
	attr.mtime = attr.ctime = 400;
	cr_assert_eq(accesses_atime(&all, &attr), 200u, "the change is still unread");
	cr_assert(read_at(500));
	sent = take();
	cr_assert(sent.was == 100 && sent.at == 500);
	accesses_answered(&all, &sent, false, 0);
	cr_assert_null(accesses_find(&all, INO));
}

Test(accesses, a_read_during_the_storing_is_stored_next)
{
	struct wire_access sent;

	read_at(200);
	sent = take();
	attr.ctime = 300;
	read_at(400);
	accesses_answered(&all, &sent, false, 0);
	sent = take();
	cr_assert(sent.was == 200 && sent.at == 400);
	accesses_answered(&all, &sent, true, 0);
	cr_assert_eq(take().at, 400u);
}

Test(accesses, a_time_that_was_set_after_the_read_stays)
{
	struct wire_access sent;

	read_at(200);
	attr.atime = 5;
	attr.ctime = 300;
	cr_assert_eq(accesses_atime(&all, &attr), 5u);
	sent = take();
	cr_assert(!inode_access_counts(&attr, sent.was, sent.at));
	accesses_drop(&all, INO);
	accesses_answered(&all, &sent, true, 0);
	cr_assert_null(all.waiting);
}

Test(accesses, without_attributes_the_server_decides)
{
	struct wire_access sent;

	cr_assert_not_null(accesses_note(&all, INO, NULL, 200, 0));
	sent = take();
	cr_assert(sent.was == ACCESS_UNKNOWN && inode_access_counts(&attr, sent.was, sent.at));
	attr.atime = 150;
	cr_assert(!inode_access_counts(&attr, sent.was, sent.at));
}
