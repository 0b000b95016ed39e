/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An fsync takes one flush, and what it has covered is there after a loss of power. */
#include <errno.h>

#include "cfsd/store/copy_state.h"
#include "cfsd/store/intent_log.h"
#include "cfsd/store/store_length.h"
#include "common/log.h"
#include "fs/kv/store_keys.h"
#include "tests/lib/store_fixture.h"

enum { INO = 5, OTHER = 6, SIZE = 1 << 20, SMALL = 4096, EPOCH = 3 };

static struct store *s;
static struct meta *meta;
static struct data *data;
static struct meta_ops counting_meta;
static struct data_ops counting_data;
static const struct meta_ops *real_meta;
static const struct data_ops *real_data;
static unsigned nr_flushes;
static bool fails_syncs, has_sectors = true;
static uint64_t boot = 1;
static char bytes[SIZE];

static int counting_apply(struct meta *m, const void *batch, size_t len, bool sync)
{
	nr_flushes += sync;
	return real_meta->apply(m, batch, len, sync);
}

static int counting_sync(struct data *d, uint64_t ino)
{
	nr_flushes++;
	d->has_failed_sync |= fails_syncs;
	return fails_syncs ? -EIO : real_data->sync(d, ino);
}

static void put(uint64_t ino, char letter, size_t len)
{
	struct txn t = { 0 };

	memset(bytes, letter, len);
	inode_save(&t, &(struct inode){ .ino = ino, .mode = S_IFREG, .nlink = 1, .size = SIZE });
	txn_write(&t, ino, 0, bytes, len);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
}

static void truncate_to_zero(uint64_t ino)
{
	struct txn t = { 0 };

	txn_truncate(&t, ino, 0);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
}

/* Returns the number of flushes. */
static unsigned fsync_file(uint64_t ino)
{
	nr_flushes = 0;
	cr_assert_eq(store_sync(s, ino), 0);
	return nr_flushes;
}

static void start_log(void)
{
	cr_assert(intent_log_begin(store_intent_log(s), has_sectors));
	cr_assert_eq(intent_log_prepare(store_intent_log(s)), 0);
	fsync_file(INO);
}

static void set_up(void)
{
	log_set_level(LOG_LEVEL_NONE);
	cr_assert_eq(meta_mem_open(&meta), 0);
	cr_assert_eq(data_mem_open(64 * MIB, &data), 0);
	counting_meta = *(real_meta = meta->ops);
	counting_data = *(real_data = data->ops);
	counting_meta.apply = counting_apply;
	counting_data.sync = counting_sync;
	meta->ops = &counting_meta;
	data->ops = &counting_data;
	cr_assert_eq(store_open_in(boot, meta, data, &s), 0);
	cr_assert_eq(store_format(s, EPOCH, 1000), 0);
	start_log();
}

static void tear_down(void)
{
	store_close(s);
}

static void set_up_plain(void)
{
	has_sectors = false;
	set_up();
}

TestSuite(intent_log, .init = set_up, .fini = tear_down);
TestSuite(plain_intent_log, .init = set_up_plain, .fini = tear_down);

static void kill_and_restart(void)
{
	store_detach(s, &meta, &data);
	data->has_failed_sync = fails_syncs = false;
	cr_assert_eq(store_open_in(boot, meta, data, &s), 0);
}

static int lose_power(void)
{
	store_detach(s, &meta, &data);
	meta_mem_forget(meta);
	data_mem_forget(data, NULL, NULL);
	return store_open_in(++boot, meta, data, &s);
}

static char first_byte(uint64_t ino)
{
	char byte = 0;

	cr_assert_geq(store_read(s, ino, &byte, 1, 0), 0);
	return byte;
}

Test(intent_log, a_small_write_and_its_fsync_take_one_flush)
{
	uint64_t lsn;
	char byte;

	for (const char *letter = "abcde"; *letter; letter++) {
		put(INO, *letter, SMALL);
		cr_assert_eq(fsync_file(INO), 1);
	}
	cr_assert_eq(fsync_file(INO), 0, "nothing is new");
	lsn = store_position(s).lsn;
	put(INO, 'f', SMALL);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(store_position(s).lsn, lsn);
	cr_assert_eq(store_read_checked(s, INO, &byte, 1, 0), 1);
	cr_assert_eq(byte, 'e');
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'e', "the replay is durable");
}

Test(intent_log, a_replay_does_not_undo_a_later_large_write)
{
	put(INO, 'a', SMALL);
	fsync_file(INO);
	put(INO, 'b', SIZE);
	fsync_file(INO);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'b');
}

Test(intent_log, a_checkpoint_for_another_file_keeps_what_the_log_held)
{
	put(INO, 'a', SMALL);
	fsync_file(INO);
	put(OTHER, 'b', SIZE);
	fsync_file(OTHER);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'a');
}

Test(intent_log, a_checkpoint_does_not_sync_removed_files)
{
	struct txn t = { 0 };
	struct inode in;

	put(OTHER, 'a', SMALL);
	fsync_file(OTHER);
	batch_del_key(&t.meta, KEY_INODE(OTHER));
	txn_remove(&t, OTHER);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	put(INO, 'b', SIZE);
	cr_assert_eq(fsync_file(INO), 2, "the file and the metadata");
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(inode_load(store_view(s), OTHER, &in), -ESTALE);
}

Test(intent_log, a_file_with_writes_from_before_the_log_is_synced_itself)
{
	put(OTHER, 'b', SIZE);
	fsync_file(INO);
	put(INO, 'a', SMALL);
	cr_assert_eq(fsync_file(INO), 1, "the other file is not its business");
	cr_assert_gt(fsync_file(OTHER), 1);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(OTHER), 'b');
}

Test(intent_log, a_full_log_begins_again)
{
	unsigned nr = 0;

	for (int i = 0; i < 1000; i++) {
		put(INO, (char)('a' + i % 26), SMALL);
		nr += fsync_file(INO);
	}
	cr_assert(nr > 1000 && nr < 1050, "%u flushes", nr);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'a' + 999 % 26);
}

Test(intent_log, entries_of_a_killed_process_stay_until_their_files_are_synced)
{
	put(INO, 'a', SMALL);
	fsync_file(INO);
	put(OTHER, 'b', SMALL);
	fsync_file(OTHER);
	put(OTHER, 'c', SIZE);
	kill_and_restart();
	cr_assert_eq(first_byte(OTHER), 'c', "nothing is replayed");
	fsync_file(OTHER);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'a');
	cr_assert_eq(first_byte(OTHER), 'c');
}

Test(intent_log, a_replay_does_not_bring_back_what_was_cut)
{
	put(INO, 'a', SMALL);
	fsync_file(INO);
	truncate_to_zero(INO);
	cr_assert_eq(store_settle(s), 0);
	cr_assert_eq(meta->ops->apply(meta, NULL, 0, true), 0);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 0);
}

Test(intent_log, a_write_over_a_cut_is_not_emptied_after_its_fsync)
{
	put(INO, 'a', SMALL);
	fsync_file(INO);
	truncate_to_zero(INO);
	put(INO, 'b', SMALL);
	fsync_file(OTHER);
	fsync_file(INO);
	put(INO, 'c', SMALL);
	cr_assert_eq(fsync_file(INO), 1);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'c');
}

Test(intent_log, a_cut_that_is_freed_does_not_hide_a_later_write)
{
	put(INO, 'a', SMALL);
	truncate_to_zero(INO);
	cr_assert_eq(store_settle(s), 0);
	put(INO, 'b', SMALL);
	fsync_file(INO);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'b');
}

Test(intent_log, the_log_outlasts_a_failed_sync_and_is_replayed)
{
	put(INO, 'a', SMALL);
	fsync_file(INO);
	fails_syncs = true;
	cr_assert_eq(store_sync(s, 0), -EIO);
	fails_syncs = false;
	data_mem_forget(data, NULL, NULL);
	cr_assert_eq(store_sync(s, 0), -EIO, "the pages are clean now, and were never written");
	cr_assert_eq(copy_state_note_lost(s), 0);
	kill_and_restart();
	cr_assert_eq(first_byte(INO), 'a');
}

/* ---- lost writes without a reboot ---- */

static bool has_lost_writes(void)
{
	bool is_lost = false;

	cr_assert_eq(copy_state_power_lost(s, &is_lost), 0);
	return is_lost;
}

static int checked_byte(uint64_t ino, uint64_t off)
{
	char byte = 0;
	ssize_t n = store_read_checked(s, ino, &byte, 1, off);

	return n < 0 ? (int)n : byte;
}

static void sync_metadata(void)
{
	cr_assert_eq(meta->ops->apply(meta, NULL, 0, true), 0);
}

static void mount_again(void)
{
	store_detach(s, &meta, &data);
	meta_mem_forget(meta);
	data_mem_forget(data, NULL, NULL);
	cr_assert_eq(store_open_in(boot, meta, data, &s), 0);
}

static void sync_a_and_b(void)
{
	put(INO, 'a', SMALL);
	fsync_file(INO);
	put(INO, 'b', SMALL);
	fsync_file(INO);
}

static void check_entries_beyond_the_metadata(void)
{
	sync_a_and_b();
	mount_again();
	cr_assert_eq(checked_byte(INO, 0), 'b');
	cr_assert(has_lost_writes());
}

Test(intent_log, entries_beyond_the_metadata_prove_a_loss)
{
	check_entries_beyond_the_metadata();
}

Test(plain_intent_log, entries_beyond_the_metadata_prove_a_loss)
{
	check_entries_beyond_the_metadata();
}

Test(intent_log, a_logged_block_that_fails_its_checksum_proves_a_loss)
{
	sync_a_and_b();
	sync_metadata();
	mount_again();
	cr_assert_eq(checked_byte(INO, 0), 'b');
	cr_assert(has_lost_writes());
}

Test(intent_log, a_kill_within_a_record_is_no_loss)
{
	sync_a_and_b();
	put(INO, 'c', SMALL);
	cr_assert_eq(data->ops->write(data, INO, "b", 1, 0), 0);
	kill_and_restart();
	cr_assert_eq(checked_byte(INO, 0), 'c');
	cr_assert_not(has_lost_writes());
}

Test(intent_log, a_replay_keeps_newer_bytes_that_match_their_checksum)
{
	sync_a_and_b();
	put(INO, 'c', SMALL);
	sync_metadata();
	cr_assert_eq(data->ops->sync(data, INO), 0);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(checked_byte(INO, 0), 'c');
}

Test(intent_log, a_clean_close_ends_the_entries)
{
	sync_a_and_b();
	cr_assert_eq(copy_state_note_closed(s), 0);
	cr_assert_eq(data->ops->remove(data, INTENT_INO), 0);
	cr_assert_eq(data->ops->sync(data, INTENT_INO), 0);
	mount_again();
	cr_assert_eq(checked_byte(INO, 0), 'b');
	cr_assert_not(has_lost_writes());
}

/* ---- torn and damaged entries ---- */

enum { ENTRY = 2 * INTENT_PAGE }; /* of a small write */

static void write_log(uint64_t off, const void *buf, size_t len)
{
	cr_assert_eq(data->ops->write(data, INTENT_INO, buf, len, off), 0);
	cr_assert_eq(data->ops->sync(data, INTENT_INO), 0);
}

static void flip_in_log(uint64_t off)
{
	char byte;

	cr_assert_eq(data->ops->read(data, INTENT_INO, &byte, 1, off), 1);
	byte ^= 1;
	write_log(off, &byte, 1);
}

static void zero_in_log(uint64_t off, size_t len)
{
	write_log(off, memset(bytes, 0, len), len);
}

static void lose_power_and_recover(void)
{
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(store_recover(s, EPOCH), 0);
}

static void check_torn_entry(uint64_t off)
{
	char old[INTENT_SECTOR];

	cr_assert_eq(data->ops->read(data, INTENT_INO, old, sizeof(old), off), sizeof(old));
	sync_a_and_b();
	write_log(off, old, sizeof(old));
	lose_power_and_recover();
	cr_assert_eq(checked_byte(INO, 0), 'a');
	cr_assert_not(copy_state_is_repaired(s));
}

Test(intent_log, a_last_entry_without_its_first_sector_is_torn)
{
	check_torn_entry(ENTRY);
}

Test(intent_log, a_last_entry_without_a_later_sector_is_torn)
{
	check_torn_entry(ENTRY + INTENT_PAGE);
}

Test(plain_intent_log, a_torn_last_entry_is_left_out)
{
	check_torn_entry(ENTRY + INTENT_PAGE);
}

Test(intent_log, one_bad_sector_anywhere_loses_nothing)
{
	for (uint64_t off = 0; off <= 2 * ENTRY; off += INTENT_SECTOR) {
		sync_a_and_b();
		if (off % 3)
			flip_in_log(off + off / INTENT_SECTOR);
		else
			zero_in_log(off, INTENT_SECTOR);
		lose_power_and_recover();
		cr_assert_eq(checked_byte(INO, 0), 'b', "at %d", (int)off);
		cr_assert_not(copy_state_is_repaired(s));
		start_log();
		cr_assert_eq(intent_log_check(store_intent_log(s)), 0);
	}
}

Test(intent_log, lost_data_of_the_last_entry_gives_an_error)
{
	sync_a_and_b();
	zero_in_log(ENTRY + 3 * INTENT_SECTOR, 2 * INTENT_SECTOR);
	lose_power_and_recover();
	cr_assert_eq(checked_byte(INO, 0), -EIO);
	cr_assert_not(copy_state_is_repaired(s), "the metadata is complete");
}

Test(intent_log, a_lost_last_entry_is_reported)
{
	sync_a_and_b();
	zero_in_log(ENTRY, ENTRY);
	cr_assert_eq(lose_power(), 0);
	cr_assert(copy_state_is_repaired(s));
	cr_assert_eq(first_byte(INO), 'a');
}

Test(intent_log, a_small_entry_of_a_later_generation_proves_a_lost_checkpoint)
{
	const struct fs_view view = meta_view(meta);
	VIEW_VALUE(old);
	BATCH_SCOPE(b);

	sync_a_and_b();
	cr_assert_eq(view_get(&view, INTENT_KEY_GENERATION, &old), 0);
	cr_assert_eq(store_sync(s, 0), 0);
	put(INO, 'c', 1);
	cr_assert_eq(fsync_file(INO), 1);
	batch_put_key(&b, INTENT_KEY_GENERATION, old.p, old.len);
	cr_assert_eq(meta_commit(meta, &b, true), 0);
	cr_assert_eq(lose_power(), 0);
	cr_assert(copy_state_is_repaired(s));
}

static void check_replay_with_key(const void *old, size_t len)
{
	BATCH_SCOPE(b);

	cr_assert_eq(store_sync(s, 0), 0);
	put(INO, 'c', SMALL);
	cr_assert_eq(fsync_file(INO), 1);
	store_detach(s, &meta, &data);
	meta_mem_forget(meta);
	data_mem_forget(data, NULL, NULL);
	if (old)
		batch_put_key(&b, INTENT_KEY_GENERATION, old, len);
	else
		batch_del_key(&b, INTENT_KEY_GENERATION);
	cr_assert_eq(meta_commit(meta, &b, true), 0);
	cr_assert_eq(copy_state_note_repaired(meta), 0);
	cr_assert_eq(store_open_in(++boot, meta, data, &s), 0);
	cr_assert_eq(checked_byte(INO, 0), 'c');
}

Test(intent_log, entries_are_replayed_after_a_repair_has_lost_their_key)
{
	sync_a_and_b();
	check_replay_with_key(NULL, 0);
}

Test(intent_log, entries_are_replayed_after_a_repair_has_left_an_older_key)
{
	const struct fs_view view = meta_view(meta);
	VIEW_VALUE(old);

	sync_a_and_b();
	cr_assert_eq(view_get(&view, INTENT_KEY_GENERATION, &old), 0);
	check_replay_with_key(old.p, old.len);
}

static ssize_t read_bad_sector(struct data *d, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	return ino == INO && off < SMALL ? -EIO : real_data->read(d, ino, buf, len, off);
}

static int write_bad_sector(struct data *d, uint64_t ino, const void *buf, size_t len, uint64_t off)
{
	return ino == INO && off < SMALL ? -EIO : real_data->write(d, ino, buf, len, off);
}

Test(intent_log, a_replay_goes_past_a_bad_sector)
{
	put(INO, 'a', 100);
	fsync_file(INO);
	put(OTHER, 'b', SMALL);
	cr_assert_eq(fsync_file(OTHER), 1);
	counting_data.read = read_bad_sector;
	counting_data.write = write_bad_sector;
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(checked_byte(OTHER, 0), 'b');
	cr_assert_eq(checked_byte(INO, 0), -EIO);
}

Test(intent_log, a_missing_log_is_reported)
{
	sync_a_and_b();
	cr_assert_eq(data->ops->remove(data, INTENT_INO), 0);
	cr_assert_eq(data->ops->sync(data, INTENT_INO), 0);
	cr_assert_eq(lose_power(), 0);
	cr_assert(copy_state_is_repaired(s));
}

Test(intent_log, a_lost_entry_whose_keys_survived_leaves_no_old_bytes)
{
	sync_a_and_b();
	sync_metadata();
	zero_in_log(ENTRY, INTENT_PAGE);
	lose_power_and_recover();
	cr_assert_eq(checked_byte(INO, 0), -EIO);
	cr_assert_not(copy_state_is_repaired(s));
}

Test(intent_log, a_lost_entry_that_has_reached_the_files_is_no_loss)
{
	sync_a_and_b();
	sync_metadata();
	cr_assert_eq(data->ops->sync(data, INO), 0);
	zero_in_log(ENTRY, INTENT_PAGE);
	lose_power_and_recover();
	cr_assert_eq(checked_byte(INO, 0), 'b');
	cr_assert_not(copy_state_is_repaired(s));
}

static void check_replay_across_a_gap(void)
{
	sync_a_and_b();
	zero_in_log(0, ENTRY);
	cr_assert_eq(lose_power(), -EBADMSG);
	cr_assert_eq(store_open_in(boot, meta, data, &s), -EBADMSG, "until it is repaired");
	cr_assert_eq(store_mend(meta, intent_file_end_entries), 0);
	cr_assert_eq(store_open_in(boot, meta, data, &s), 0);
	cr_assert(copy_state_is_repaired(s));
	cr_assert_eq(checked_byte(INO, 0), 'b');
}

Test(intent_log, entries_behind_a_lost_one_are_replayed)
{
	check_replay_across_a_gap();
}

Test(plain_intent_log, entries_behind_a_lost_one_are_replayed)
{
	check_replay_across_a_gap();
}

static void check_the_check(void)
{
	sync_a_and_b();
	cr_assert_eq(intent_log_check(store_intent_log(s)), 0);
	zero_in_log(ENTRY, INTENT_PAGE);
	cr_assert_eq(intent_log_check(store_intent_log(s)), 1);
	cr_assert_eq(intent_log_check(store_intent_log(s)), 0);
	lose_power_and_recover();
	cr_assert_eq(checked_byte(INO, 0), 'b');
	cr_assert_not(copy_state_is_repaired(s));
}

Test(intent_log, a_check_makes_damage_harmless)
{
	check_the_check();
}

Test(plain_intent_log, a_check_makes_damage_harmless)
{
	check_the_check();
}

Test(plain_intent_log, a_new_level_changes_the_format)
{
	sync_a_and_b();
	has_sectors = true;
	start_log();
	put(INO, 'c', SMALL);
	cr_assert_eq(fsync_file(INO), 1);
	flip_in_log(2000);
	lose_power_and_recover();
	cr_assert_eq(checked_byte(INO, 0), 'c');
}

Test(intent_log, the_log_begins_again_after_a_recovery)
{
	put(INO, 'a', SMALL);
	fsync_file(INO);
	cr_assert_eq(store_recover(s, EPOCH), 0);
	start_log();
	put(INO, 'b', SMALL);
	cr_assert_eq(fsync_file(INO), 1);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'b');
}

Test(intent_log, a_store_in_a_resync_repeats_no_write_of_an_earlier_boot)
{
	BATCH_SCOPE(b);

	put(INO, 'a', SMALL);
	/* The resync has reset the position and fetched a block. The redo slot is still there. */
	store_keys_put_position(&b, (struct wire_logpos){ 0 });
	cr_assert_eq(meta_commit(meta, &b, true), 0);
	cr_assert_eq(data->ops->write(data, INO, "b", 1, 0), 0);
	cr_assert_eq(data->ops->sync(data, 0), 0);
	cr_assert_eq(lose_power(), 0);
	cr_assert_eq(first_byte(INO), 'b');
}
