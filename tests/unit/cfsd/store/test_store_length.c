/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A backing file that is gone or cut short gives EIO, whatever is done to it later. */
#include <errno.h>
#include <stdlib.h>

#include "cfsd/store/checksum.h"
#include "cfsd/store/store_length.h"
#include "common/log.h"
#include "fs/inode/blocks.h"
#include "fs/ops/content.h"
#include "fs/inode/inode.h"
#include "tests/lib/store_fixture.h"

enum { INO = 5, OTHER = 6, SIZE = 40000, CUT = 20000, EPOCH = 3 };

static struct store *s;
static char bytes[SIZE];

static void save_inode(struct txn *t, uint64_t ino, uint64_t size)
{
	inode_save(t, &(struct inode){ .ino = ino, .mode = S_IFREG, .nlink = 1, .size = size });
}

/* An append, or a write; the inode gets SIZE. */
static int put(uint64_t ino, uint64_t off, size_t len, bool appends, uint64_t size)
{
	struct txn t;

	txn_init(&t);
	save_inode(&t, ino, size);
	(appends ? txn_append : txn_write)(&t, ino, off, bytes, len);
	return apply(s, &t, EPOCH);
}

static void truncate_to(uint64_t size)
{
	struct txn t;

	txn_init(&t);
	save_inode(&t, INO, size);
	txn_truncate(&t, INO, size);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
}

static void set_up(void)
{
	log_set_level(LOG_LEVEL_NONE);
	memset(bytes, 'x', sizeof(bytes));
	s = formatted_store();
	cr_assert_eq(put(INO, 0, SIZE, true, SIZE), 0);
}

static void tear_down(void)
{
	store_close(s);
}

TestSuite(lengths, .init = set_up, .fini = tear_down);

/* Below the store, as fsck does. */
static void damage(uint64_t length)
{
	struct data *d = store_data(s);

	cr_assert_eq(length ? d->ops->truncate(d, INO, length) : d->ops->remove(d, INO), 0);
}

static ssize_t read_at(uint64_t ino, uint64_t off, size_t len)
{
	static char buf[SIZE];

	return store_view(s)->read(store_view(s)->files, ino, buf, len, off);
}

static bool knows_of_a_loss(void)
{
	cr_assert_not(store_is_unreadable(s), "that would give up the whole copy");
	return store_lengths(s)->missing;
}

static void restart(void)
{
	struct meta *m;
	struct data *d;

	store_detach(s, &m, &d);
	cr_assert_eq(store_open(m, d, &s), 0);
}

Test(lengths, a_read_fails_only_where_bytes_are_gone)
{
	damage(SIZE - 1);
	cr_assert_eq(read_at(INO, 0, SIZE - 1), SIZE - 1);
	cr_assert_not(knows_of_a_loss());
	cr_assert_eq(read_at(INO, 0, SIZE), -EIO);
	cr_assert(knows_of_a_loss());
	damage(0);
	cr_assert_eq(read_at(INO, 0, 1), -EIO);
	cr_assert_eq(store_view(s)->disk->check(s, INO, 5000, 100), -EIO);
}

Test(lengths, a_file_with_an_inline_part_is_whole_once_the_rest_is_written_again)
{
	struct inode in = {
		.ino = OTHER, .mode = S_IFREG, .nlink = 1, .size = SIZE, .layout = INODE_HEAD
	};

	for (int turn = 0; turn < 2; turn++) {
		struct txn t = { 0 };

		cr_assert_eq(store_data(s)->ops->remove(store_data(s), OTHER), 0);
		inode_save(&t, &in);
		txn_write(&t, OTHER, CONTENT_HEAD, bytes, SIZE - CONTENT_HEAD);
		cr_assert_eq(apply(s, &t, EPOCH), 0);
	}
	cr_assert_not(damage_is_known(s));
}

Test(lengths, a_write_into_a_lost_block_without_a_checksum_does_not_confirm_the_rest)
{
	struct block_check check;
	char block[BLOCK_SIZE];

	cr_assert_eq(checksums_delete_some(store_meta(s), INO, 0, UINT64_MAX), 0);
	damage(0);
	for (uint64_t off = 1000; off <= 2000; off += 1000) {
		cr_assert_eq(put(INO, off, 100, false, SIZE), 0);
		cr_assert_eq(store_read_blocks(s, INO, 0, 1, block, &check), 0);
		cr_assert_eq(check.state, BLOCK_CUT);
	}
}

Test(lengths, holes_and_truncations_are_no_damage)
{
	cr_assert_eq(read_at(INO, SIZE - 10, 100), 10);
	cr_assert_eq(read_at(OTHER, 0, 100), 0);
	truncate_to(CUT);
	cr_assert_eq(store_settle(s), 0);
	cr_assert_eq(read_at(INO, 0, SIZE), CUT);
	cr_assert_not(knows_of_a_loss());
}

Test(lengths, a_punch_that_joins_a_truncation_is_no_damage)
{
	struct txn t;

	truncate_to(SIZE - 1000);
	txn_init(&t);
	txn_punch(&t, INO, CUT, SIZE - 1000 - CUT);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	cr_assert_eq(store_settle(s), 0);
	cr_assert_eq(read_at(INO, 0, SIZE), CUT);
}

Test(lengths, a_write_behind_the_lost_bytes_does_not_make_them_a_hole)
{
	damage(CUT);
	cr_assert_eq(put(INO, SIZE, 100, true, SIZE + 100), 0);
	cr_assert(knows_of_a_loss());
	restart();
	cr_assert_eq(read_at(INO, 0, CUT), CUT);
	cr_assert_eq(read_at(INO, CUT, 1), -EIO);
	cr_assert_eq(read_at(INO, SIZE - 1, 1), -EIO);
	cr_assert_eq(read_at(INO, SIZE, 100), 100);
	cr_assert_eq(store_recover(s, EPOCH + 1), 0);
	cr_assert_eq(read_at(INO, CUT, 1), -EIO);
}

Test(lengths, a_reservation_or_a_truncation_hides_no_damage)
{
	struct txn t;

	truncate_to(SIZE - 1000);
	damage(CUT);
	cr_assert_eq(store_settle(s), 0);
	cr_assert_eq(read_at(INO, CUT, 1), -EIO);
	txn_init(&t);
	txn_reserve(&t, INO, 0, SIZE);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	cr_assert_eq(read_at(INO, CUT, 1), -EIO);
}

Test(lengths, the_redo_of_the_last_record_hides_no_damage)
{
	cr_assert_eq(put(INO, SIZE - 50, 100, false, SIZE + 50), 0);
	damage(0);
	restart();
	cr_assert_eq(read_at(INO, 0, 1), -EIO);
}

/* A fault is armed before the first record, and strikes at the third. */
Test(lengths_killed, an_interrupted_append_hides_no_damage, .fini = tear_down)
{
	setenv("CFS_FAULT", "store_after_appends:fail=5:3", 1);
	set_up();
	damage(CUT);
	cr_assert_eq(put(INO, SIZE, 100, true, SIZE + 100), -EIO);
	restart();
	cr_assert_eq(read_at(INO, CUT, 1), -EIO);
}

Test(lengths_killed, an_interrupted_append_keeps_the_space_beyond_the_end, .fini = tear_down)
{
	struct inode in = {
		.ino = INO, .mode = S_IFREG, .nlink = 1, .size = SIZE, .reserved_end = 20
	};
	uint64_t end = in.reserved_end * BLOCK_SIZE;
	struct txn t;

	setenv("CFS_FAULT", "store_after_appends:fail=5:5", 1);
	set_up();
	txn_init(&t);
	inode_save(&t, &in);
	txn_reserve(&t, INO, SIZE, end - SIZE);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	cr_assert_eq(put(OTHER, 0, 1, true, 1),
		     0); /* or the restart would repeat the reservation */
	cr_assert_eq(put(INO, SIZE, 100, true, SIZE + 100), -EIO);
	restart();
	cr_assert_eq(lengths_verify(store_lengths(s), INO), 0);
	cr_assert_eq(read_at(INO, SIZE, 100), 100);
	cr_assert_not(knows_of_a_loss());
}

Test(lengths_killed, an_interrupted_write_is_no_damage, .fini = tear_down)
{
	setenv("CFS_FAULT", "store_after_batch:fail=5:3", 1);
	set_up();
	cr_assert_eq(put(INO, SIZE - 50, 100, false, SIZE + 50), -EIO);
	restart();
	cr_assert_eq(read_at(INO, SIZE, 100), 50);
	cr_assert_not(knows_of_a_loss());
}

Test(lengths, a_copy_of_lost_bytes_is_lost)
{
	struct txn t;

	damage(CUT);
	txn_init(&t);
	txn_copy(&t, OTHER, 0, INO, 0, SIZE);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	cr_assert(knows_of_a_loss());
	cr_assert_eq(read_at(OTHER, CUT, 1), -EIO);
}

Test(lengths, lost_bytes_can_be_written_again_or_cut_off)
{
	damage(CUT);
	cr_assert_eq(put(INO, CUT, 5000, false, SIZE), 0);
	cr_assert_eq(read_at(INO, 0, CUT + 5000), CUT + 5000);
	cr_assert_eq(read_at(INO, CUT + 5000, 1), -EIO);
	truncate_to(CUT + 5000);
	restart();
	cr_assert_eq(read_at(INO, 0, SIZE), CUT + 5000);
	cr_assert_not(knows_of_a_loss());
}

Test(lengths, only_a_change_of_the_watched_bytes_outdates_a_fetch)
{
	struct lengths *l = store_lengths(s);

	damage(CUT);
	cr_assert_eq(lengths_save_missing(l, INO), 0);
	l->watch = (struct watch){ .ino = INO, .off = CUT, .end = CUT + 1000 };
	cr_assert_eq(put(INO, SIZE, 100, true, SIZE + 100), 0);
	cr_assert_not(l->watch.is_outdated);
	cr_assert_eq(put(INO, CUT + 500, 10, false, SIZE + 100), 0);
	cr_assert(l->watch.is_outdated);
}

Test(lengths, lost_bytes_are_not_counted_as_a_hole)
{
	struct inode in = { .ino = INO, .mode = S_IFREG, .size = SIZE, .blocks = blocks_of(SIZE) };
	struct txn t;

	damage(CUT);
	txn_init(&t);
	cr_assert_eq(content_measure(store_view(s), &in, &t), 0);
	cr_assert_eq(in.nr_holes, 0);
	txn_release(&t);
}

Test(lengths, a_recovery_accepts_only_the_loss_of_what_was_not_synced)
{
	cr_assert_eq(store_sync(s, 0), 0);
	cr_assert_eq(put(OTHER, 0, SIZE, true, SIZE), 0);
	data_mem_forget(store_data(s), NULL, NULL);
	damage(CUT);
	restart();
	cr_assert_eq(store_recover(s, EPOCH + 1), 0);
	cr_assert_eq(read_at(OTHER, 0, SIZE), 0);
	cr_assert_not(knows_of_a_loss());
	cr_assert_eq(read_at(INO, 0, SIZE), -EIO);
}

/* As an older version does when it opens the store. */
static void forget_lengths(void)
{
	BATCH_SCOPE(b);

	view_delete_all(store_view(s), KEY_OF(META_REWRITTEN, LENGTHS_NUMBER), &b);
	cr_assert_eq(meta_commit(store_meta(s), &b, true), 0);
	restart();
}

Test(lengths, files_of_an_older_version_are_taken_as_they_are)
{
	struct txn t;

	/* OTHER is all zeros, which a resync left out. INO grew again after a truncation. */
	truncate_to(CUT);
	txn_init(&t);
	save_inode(&t, INO, SIZE);
	save_inode(&t, OTHER, SIZE);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	forget_lengths();
	while (store_lacks_lengths(s))
		cr_assert_eq(store_adopt_lengths(s), 0);
	cr_assert_eq(store_settle(s), 0);
	cr_assert_eq(read_at(OTHER, 0, SIZE), 0);
	cr_assert_eq(read_at(INO, 0, SIZE), CUT);
	restart();
	cr_assert_not(store_lacks_lengths(s));
	damage(CUT - 1);
	cr_assert_eq(read_at(INO, 0, SIZE), -EIO);
}
