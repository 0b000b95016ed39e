/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a daemon leaves to the next one. */
#include "fuse/restart/kept.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "fuse/ops/dirh.h"
#include "fuse/cache/vnode.h"
#include "fuse/restart/cargo.h"

static int memory(void)
{
	int fd = memfd_create("test", MFD_CLOEXEC);

	cr_assert_geq(fd, 0);
	return fd;
}

/* The records do not end at page boundaries, whatever the page size. */
Test(kept, shrinking_spares_the_next_record)
{
	void *records[32];
	struct kept *k;

	cr_assert_eq(kept_new(memory(), &k), 0);
	for (int i = 0; i < 32; i++)
		cr_assert(records[i] = kept_add(k, KEPT_CARGO, 1));
	for (int i = 0; i < 31; i++) {
		kept_drop(k, KEPT_CARGO, records[i]);
		kept_shrink(k, KEPT_CARGO);
		cr_assert_eq(kept_fs(records[i + 1]), 1u);
	}
	kept_free(k);
}

Test(kept, records_are_there_for_the_next)
{
	struct kept_inode *a, *b, *c;
	struct kept *k;
	int fd = memory();

	cr_assert_eq(kept_new(fd, &k), 0);
	kept_head(k)->alone = 7;
	a = kept_add(k, KEPT_INODE, 1);
	b = kept_add(k, KEPT_INODE, 1);
	c = kept_add(k, KEPT_INODE, 1);
	a->ino = 1;
	b->ino = 2;
	c->ino = 3;
	kept_drop(k, KEPT_INODE, b);
	cr_assert_null(kept_next(k, KEPT_LOCK, 1, NULL), "kinds do not mix");
	kept_free(k);

	cr_assert_eq(kept_new(fd, &k), 0);
	cr_assert_eq(kept_head(k)->alone, 7u);
	a = kept_next(k, KEPT_INODE, 1, NULL);
	cr_assert_eq(a->ino, 1u);
	c = kept_next(k, KEPT_INODE, 1, a);
	cr_assert_eq(c->ino, 3u);
	cr_assert_null(kept_next(k, KEPT_INODE, 1, c));
	cr_assert_eq(kept_by_number(k, KEPT_INODE, kept_number(k, KEPT_INODE, c)), c);
	cr_assert_null(kept_by_number(k, KEPT_INODE, 2), "dropped");
	cr_assert_null(kept_by_number(k, KEPT_INODE, 0));
	cr_assert_null(kept_by_number(k, KEPT_INODE, 4));
	b = kept_add(k, KEPT_INODE, 1);
	cr_assert_eq(kept_number(k, KEPT_INODE, b), 2u, "its place is used again");
	cr_assert_eq(b->ino, 0u);
	kept_free(k);
	close(fd);
}

Test(kept, each_filesystem_finds_its_own)
{
	struct kept *k;
	void *a, *b;

	cr_assert_eq(kept_new(-1, &k), 0);
	a = kept_add(k, KEPT_INODE, 1);
	b = kept_add(k, KEPT_INODE, 1000);
	cr_assert_null(kept_next(k, KEPT_INODE, 1, a));
	cr_assert_eq(kept_next(k, KEPT_INODE, 1000, NULL), b);
	cr_assert_eq(kept_next(k, KEPT_INODE, 0, a), b);
	cr_assert_eq(kept_fs(b), 1000u);
	kept_free(k);
}

Test(kept, another_version_is_refused)
{
	struct kept *k;
	int fd = memory();

	cr_assert_eq(kept_new(fd, &k), 0);
	kept_head(k)->format++;
	kept_free(k);
	cr_assert_eq(kept_new(fd, &k), -EPROTO);
	cr_assert_eq(ftruncate(fd, 4096), 0);
	cr_assert_eq(kept_new(fd, &k), -EPROTO);
	close(fd);
}

Test(kept, has_the_size_of_19acdda_until_a_view_and_tolerates_more)
{
	int fd = memfd_create("kept", 0);
	struct kept *k;
	off_t size;

	cr_assert_eq(kept_new(fd, &k), 0);
	kept_head(k)->alone = 5;
	kept_free(k);
	size = lseek(fd, 0, SEEK_END);
	cr_assert(sizeof(void *) != 8 || size == 377995264, "%lld", (long long)size);
	cr_assert_eq(ftruncate(fd, size - 1), 0);
	cr_assert_eq(kept_new(fd, &k), -EPROTO);
	cr_assert_eq(ftruncate(fd, size), 0);
	cr_assert_eq(kept_new(fd, &k), 0);
	cr_assert_null(kept_next(k, KEPT_VIEW, 0, NULL));
	cr_assert_eq(lseek(fd, 0, SEEK_END), size, "19acdda could not take over again");
	cr_assert_not_null(kept_add(k, KEPT_VIEW, 1));
	kept_free(k);
	size = lseek(fd, 0, SEEK_END);
	cr_assert_eq(ftruncate(fd, size + 4096), 0);
	cr_assert_eq(kept_new(fd, &k), 0, "a newer daemon has added state");
	cr_assert_not_null(kept_next(k, KEPT_VIEW, 0, NULL));
	cr_assert_eq(kept_head(k)->alone, 5u);
	kept_free(k);
	close(fd);
}

Test(kept, finds_the_views_of_a_version_without_large_cargoes)
{
	const size_t large_cargoes = 4096 + (32 * (8 + (LARGE_CARGO_SIZE + 7ul) / 8 * 8) + 4095) / 4096 * 4096;
	int fd = memory();
	struct kept *k;

	cr_assert_eq(kept_new(fd, &k), 0);
	cr_assert_not_null(kept_add(k, KEPT_VIEW, 1));
	kept_free(k);
	cr_assert_eq(ftruncate(fd, lseek(fd, 0, SEEK_END) - (off_t)large_cargoes), 0);
	cr_assert_eq(kept_new(fd, &k), 0);
	cr_assert_not_null(kept_next(k, KEPT_VIEW, 0, NULL));
	cr_assert_null(kept_next(k, KEPT_LARGE_CARGO, 0, NULL));
	cr_assert_not_null(kept_add(k, KEPT_LARGE_CARGO, 1));
	cr_assert_not_null(kept_next(k, KEPT_VIEW, 0, NULL));
	kept_free(k);
	close(fd);
}

Test(kept, there_is_an_end)
{
	struct kept *k;
	size_t n = 0;

	cr_assert_eq(kept_new(-1, &k), 0);
	while (kept_add(k, KEPT_DIR, 1))
		n++;
	cr_assert_gt(n, 10000u);
	kept_drop(k, KEPT_DIR, kept_by_number(k, KEPT_DIR, 5));
	cr_assert_eq(kept_number(k, KEPT_DIR, kept_add(k, KEPT_DIR, 1)), 5u);
	kept_free(k);
}

Test(kept, a_user_has_one_share_of_all_filesystems)
{
	struct vnodes *t[2];
	struct kept *k;

	cr_assert_eq(kept_new(-1, &k), 0);
	kept_shares(k, KEPT_INODE)->max = 100;
	for (uint32_t i = 0; i < 2; i++) {
		cr_assert_eq(vnodes_new(&t[i]), 0);
		cr_assert_eq(vnodes_keep(t[i], k, 1 + i), 0);
	}
	for (uint64_t ino = 1; ino <= 50; ino++)
		vnode_hold(t[0], vnode_find_or_add(t[0], ino), 1000);
	cr_expect_not(vnodes_may_hold(t[1], 1000));
	cr_expect(vnodes_may_hold(t[1], 1001));
	vnode_unhold(t[0], vnode_find(t[0], 1));
	cr_expect(vnodes_may_hold(t[1], 1000));
	vnodes_free(t[0]);
	vnodes_free(t[1]);
	kept_free(k);
}

Test(kept, open_files_stay_open_and_held)
{
	struct wire_writer holds;
	struct vnodes *t;
	struct vnode *in;
	struct kept *k;
	int fd = memory();

	cr_assert_eq(kept_new(fd, &k), 0);
	cr_assert_eq(vnodes_new(&t), 0);
	cr_assert_eq(vnodes_keep(t, k, 1), 0);
	for (uint64_t ino = 10; ino < 13; ino++) {
		in = vnode_find_or_add(t, ino);
		cr_assert(vnode_file_opened(t, in));
		cr_assert(vnode_file_opened(t, in));
	}
	vnode_file_closed(in); /* 12: one is left */
	in = vnode_find(t, 11);
	vnode_file_closed(in);
	vnode_file_closed(in);
	vnode_changed(in, 4); /* 11: closed, and not synced */
	in = vnode_find_or_add(t, 20);
	vnode_changed(in, 4);
	vnode_settle(t, in); /* 20: forgotten, too */
	vnodes_free(t);
	kept_free(k);

	cr_assert_eq(kept_new(fd, &k), 0);
	cr_assert_eq(vnodes_new(&t), 0);
	cr_assert_eq(vnodes_keep(t, k, 1), 0);
	cr_assert_eq(vnode_find(t, 10)->nr_opens, 2u);
	cr_assert_eq(vnode_find(t, 12)->nr_opens, 1u);
	in = vnode_find(t, 11);
	cr_assert_eq(in->nr_opens, 0u);
	cr_assert_eq(vnode_synced(in, in->changes, 5), -EIO, "a loss since is told");
	cr_assert_eq(vnode_synced(vnode_find_or_add(t, 20), 0, 5), -EIO);
	wire_writer_init(&holds);
	vnodes_encode_holds(t, &holds);
	cr_assert_eq(holds.len, 16u, "one hold for each that is open");
	wire_writer_release(&holds);
	vnode_forget(t, 11, 100);
	cr_assert_null(vnode_find(t, 11));
	vnodes_free(t);
	kept_free(k);
	close(fd);
}

Test(kept, a_listing_goes_on_behind_a_name)
{
	struct dirh d;

	dirh_init(&d, 1);
	cr_assert_eq(dirh_resume(&d, 77, "seventy-seven"), 0);
	cr_assert_str_eq(dirh_last_name(&d), "seventy-seven");
	cr_assert_eq(dirh_add(&d, "next", 5, 0), 0);
	cr_assert_eq(d.first + 1, 77u, "the next entry is at the place that was asked for");
	cr_assert_str_eq(dirh_name(&d, 77 - d.first), "next");
	dirh_rewind(&d);
	cr_assert_eq(d.first, 0u);
	dirh_release(&d);
}
