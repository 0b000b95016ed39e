/* SPDX-License-Identifier: GPL-2.0-or-later */
/* After a power loss, only a block that may have had an unsynced write escapes its checksum. */
#include <errno.h>

#include "cfsd/store/boot_note.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/store/dirty.h"
#include "cfsd/store/intent_log.h"
#include "common/boot.h"
#include "common/log.h"
#include "fs/inode/inode.h"
#include "tests/lib/store_fixture.h"

enum { INO = 5, OTHER = 6, MANY = 100, EPOCH = 3 };

static struct store *s;
static struct meta *meta;
static struct data *data;
static struct meta_ops counting_meta;
static const struct meta_ops *real_meta;
static unsigned nr_syncs;
static uint64_t boot = 1;

static int counting_apply(struct meta *m, const void *batch, size_t len, bool sync)
{
	nr_syncs += sync;
	return real_meta->apply(m, batch, len, sync);
}

static void open_store(void)
{
	cr_assert_eq(store_open_in(boot, meta, data, &s), 0);
	/* As on a slow disk. */
	store_dirty(s)->sync_budget_ns = 0;
}

static void set_up_without_marks(void)
{
	log_set_level(LOG_LEVEL_NONE);
	cr_assert_eq(meta_mem_open(&meta), 0);
	cr_assert_eq(data_mem_open(64 * MIB, &data), 0);
	counting_meta = *(real_meta = meta->ops);
	counting_meta.apply = counting_apply;
	meta->ops = &counting_meta;
	open_store();
	cr_assert_eq(store_format(s, EPOCH, 1000), 0);
	cr_assert_eq(copy_state_note_opened(s), 0);
}

static void next_period(void)
{
	cr_assert_geq(dirty_next_period(store_dirty(s)), 0);
	cr_assert_eq(store_sync_in_background(s), 0);
}

static void set_up(void)
{
	set_up_without_marks();
	cr_assert(dirty_enable(store_dirty(s)));
	next_period();
}

static void tear_down(void)
{
	store_close(s);
}

TestSuite(dirty, .init = set_up, .fini = tear_down);
TestSuite(dirty_off, .init = set_up_without_marks, .fini = tear_down);

static void save_inode(struct txn *t, uint64_t ino, uint64_t size)
{
	inode_save(t, &(struct inode){ .ino = ino,
				       .mode = S_IFREG,
				       .nlink = 1,
				       .size = size,
				       .blocks = blocks_of(size) });
}

/* Fills a block with LETTER. Returns how many syncs that took. */
static unsigned put(uint64_t ino, uint64_t block, char letter)
{
	uint64_t off = block * BLOCK_SIZE;
	struct inode in = { 0 };
	char bytes[BLOCK_SIZE];
	struct txn t = { 0 };

	inode_load(store_view(s), ino, &in);
	memset(bytes, letter, sizeof(bytes));
	save_inode(&t, ino, off < in.size ? in.size : off + BLOCK_SIZE);
	(off < in.size ? txn_write : txn_append)(&t, ino, off, bytes, sizeof(bytes));
	nr_syncs = 0;
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	return nr_syncs;
}

static void put_synced(uint64_t ino, char letter)
{
	put(ino, 0, letter);
	put(ino, 1, letter);
	cr_assert_eq(store_sync(s, ino), 0);
}

static void damage(uint64_t ino, const char *bytes)
{
	cr_assert_eq(data->ops->write(data, ino, bytes, strlen(bytes), 0), 0);
	cr_assert_eq(data->ops->sync(data, ino), 0);
}

static void sync_metadata(void)
{
	cr_assert_eq(meta->ops->apply(meta, NULL, 0, true), 0);
}

static bool keep_all(void *ctx, uint64_t ino)
{
	(void)ctx, (void)ino;
	return true;
}

static void lose_power(bool keeps_data)
{
	store_detach(s, &meta, &data);
	meta_mem_forget(meta);
	data_mem_forget(data, keeps_data ? keep_all : NULL, NULL);
	boot++;
	open_store();
	/* Nothing that comes before the recovery may end a mark. */
	cr_assert_eq(store_sync(s, INO), 0);
	cr_assert_eq(dirty_clear(store_dirty(s), dirty_moment(store_dirty(s), false)), 0);
	cr_assert_eq(store_recover(s, EPOCH), 0);
	cr_assert_eq(copy_state_note_opened(s), 0);
}

static int first_byte(uint64_t ino, uint64_t block)
{
	char byte = 0;
	ssize_t n = store_read_checked(s, ino, &byte, 1, block * BLOCK_SIZE);

	return n < 0 ? (int)n : byte;
}

static void append_and_fsync(uint64_t off, const char *text)
{
	struct txn t = { 0 };

	save_inode(&t, INO, off + strlen(text));
	txn_append(&t, INO, off, text, strlen(text));
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	nr_syncs = 0;
	cr_assert_eq(store_sync(s, INO), 0);
}

Test(dirty, a_replay_does_not_hide_that_a_file_is_gone)
{
	cr_assert(intent_log_begin(store_intent_log(s), true));
	cr_assert_eq(intent_log_prepare(store_intent_log(s)), 0);
	append_and_fsync(0, "old");
	next_period();
	next_period();
	append_and_fsync(3, "new");
	cr_assert_eq(nr_syncs, 0, "the append is only in the intent log");
	cr_assert_eq(data->ops->remove(data, INO), 0);
	cr_assert_eq(data->ops->sync(data, 0), 0);
	lose_power(false);
	cr_assert_eq(lengths_check(store_lengths(s), INO, 0, 3), -EIO);
	cr_assert_eq(lengths_check(store_lengths(s), INO, 3, 6), 0);
}

Test(dirty, damage_in_a_synced_file_stays_damage)
{
	put_synced(INO, 'a');
	put(OTHER, 0, 'b');
	sync_metadata();
	damage(INO, "xx");
	lose_power(false);
	cr_assert_eq(first_byte(INO, 0), -EIO);
	cr_assert_eq(first_byte(INO, 1), 'a');
	cr_assert_eq(first_byte(OTHER, 0), 0);
}

static void reboot(void)
{
	char other_boot[BOOT_ID_LEN];
	BATCH_SCOPE(b);

	store_detach(s, &meta, &data);
	meta_mem_forget(meta);
	data_mem_forget(data, NULL, NULL);
	memset(other_boot, '7', sizeof(other_boot));
	batch_put_key(&b, KEY_SYSTEM(BOOT_NOTE_KEY), other_boot, sizeof(other_boot));
	cr_assert_eq(meta_commit(meta, &b, true), 0);
	boot++;
	open_store();
}

static void recover_with_doubt(bool knows_files)
{
	cr_assert_eq(damage_begin_doubt(store_damage(s), meta, false), 0);
	cr_assert_eq(store_has_only_lost_power(s), knows_files);
	cr_assert_eq(store_recover(s, EPOCH), 0);
	cr_assert_eq(copy_state_note_opened(s), 0);
}

Test(dirty, the_marks_are_incomplete_until_the_last_recovery_has_decided_its_blocks)
{
	put(INO, 0, 'a');
	sync_metadata();
	reboot();
	cr_assert(store_has_only_lost_power(s));
	recover_with_doubt(true);

	reboot();
	cr_assert_not(store_has_only_lost_power(s), "the lost block has no mark any more");
	recover_with_doubt(false);
	cr_assert_eq(damage_end_doubt(store_damage(s), meta), 0);

	reboot();
	cr_assert(store_has_only_lost_power(s));
}

Test(dirty, an_append_excuses_only_its_own_blocks_and_takes_no_sync)
{
	put_synced(INO, 'a');
	damage(INO, "xx");
	cr_assert_eq(put(INO, 2, 'b'), 0);
	cr_assert_eq(put(INO, 2, 'c'), 0, "nor does an overwrite of it");
	sync_metadata();
	lose_power(false);
	cr_assert_eq(first_byte(INO, 0), -EIO);
	cr_assert_eq(first_byte(INO, 2), 0);
}

Test(dirty, an_overwrite_whose_record_is_lost_is_no_damage)
{
	put_synced(INO, 'a');
	cr_assert_eq(put(INO, 1, 'b'), 1);
	cr_assert_eq(put(INO, 0, 'b'), 0);
	lose_power(true);
	cr_assert_eq(first_byte(INO, 0), 'b');
	cr_assert_eq(first_byte(INO, 1), 'b');
}

Test(dirty, a_write_after_a_lost_truncation_is_no_damage)
{
	struct txn t = { 0 };

	put_synced(INO, 'a');
	save_inode(&t, INO, 0);
	txn_truncate(&t, INO, 0);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	put(INO, 0, 'b');
	lose_power(true);
	cr_assert_geq(first_byte(INO, 0), 0);
}

Test(dirty, a_file_in_use_keeps_its_mark_and_an_idle_one_loses_it)
{
	put_synced(INO, 'a');
	cr_assert_eq(put(INO, 0, 'b'), 1);
	for (int i = 0; i < 5; i++) {
		cr_assert_eq(store_sync(s, INO), 0);
		next_period();
		cr_assert_eq(put(INO, 0, 'c'), 0);
	}
	next_period();
	next_period();
	cr_assert_eq(dirty_next_period(store_dirty(s)), 0, "nothing is left to do");
	damage(INO, "xx");
	lose_power(false);
	cr_assert_eq(first_byte(INO, 0), -EIO);
}

static unsigned overwrite_many(void)
{
	unsigned nr = 0;

	for (uint64_t ino = INO; ino <= MANY; ino++)
		put_synced(ino, 'a');
	for (uint64_t ino = OTHER; ino <= MANY; ino++)
		nr += put(ino, 0, 'b');
	return nr;
}

Test(dirty, overwrites_in_many_files_take_few_syncs)
{
	cr_assert_eq(overwrite_many(), DIRTY_SYNCS_MAX + 1);
	lose_power(true);
	cr_assert_eq(first_byte(MANY, 0), 'b');
}

Test(dirty, a_fast_disk_marks_each_of_many_files)
{
	store_dirty(s)->sync_budget_ns = UINT64_MAX;
	cr_assert_eq(overwrite_many(), MANY - OTHER + 1);
	damage(INO, "xx");
	lose_power(true);
	cr_assert_eq(first_byte(INO, 0), -EIO);
	cr_assert_eq(first_byte(MANY, 0), 'b');
}

Test(dirty, the_mark_for_all_files_ends)
{
	overwrite_many();
	next_period();
	put(MANY, 0, 'c');
	next_period();
	put(MANY, 0, 'd');
	damage(INO, "xx");
	lose_power(true);
	cr_assert_eq(first_byte(INO, 0), -EIO);
	cr_assert_eq(first_byte(MANY, 0), 'd');
}

Test(dirty, a_synced_file_that_shrinks_is_damaged)
{
	put_synced(INO, 'a');
	put(INO, 2, 'b');
	sync_metadata();
	cr_assert_eq(data->ops->truncate(data, INO, BLOCK_SIZE), 0);
	cr_assert_eq(data->ops->sync(data, INO), 0);
	lose_power(false);
	cr_assert_eq(first_byte(INO, 0), 'a');
	cr_assert_eq(first_byte(INO, 1), -EIO);
	cr_assert(lengths_has_missing(store_lengths(s), INO));
	cr_assert_eq(first_byte(INO, 2), 0);
}

Test(dirty, marks_outlast_a_kill)
{
	put_synced(INO, 'a');
	put(INO, 0, 'b');
	sync_metadata();
	store_detach(s, &meta, &data);
	open_store();
	cr_assert_eq(copy_state_note_opened(s), 0);
	lose_power(false);
	cr_assert_eq(first_byte(INO, 0), 'a');
}

Test(dirty, a_sync_after_a_failed_one_ends_no_mark)
{
	put_synced(INO, 'a');
	put(INO, 0, 'b');
	data->has_failed_sync = true;
	data_mem_forget(data, NULL, NULL);
	cr_assert_eq(store_sync(s, 0), 0);
	lose_power(false);
	cr_assert_eq(first_byte(INO, 0), 'a');
}

Test(dirty, one_wrong_bit_in_a_marked_block_is_corrected)
{
	put_synced(INO, 'b');
	put(INO, 1, 'x');
	damage(INO, "c");
	lose_power(false);
	cr_assert_eq(first_byte(INO, 0), 'b');
	lose_power(false);
	cr_assert_eq(first_byte(INO, 0), 'b');
}

Test(dirty_off, below_the_level_every_block_is_excused)
{
	put_synced(INO, 'a');
	cr_assert_eq(put(INO, 0, 'b'), 0);
	cr_assert(dirty_enable(store_dirty(s)));
	lose_power(true);
	cr_assert_eq(first_byte(INO, 0), 'b');
}
