/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whatever keys of a map are lost, a file gives its own bytes or EIO, and no object is deleted. */
#include <criterion/criterion.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "cfsd/repair/census.h"
#include "cfsd/repair/interrupted.h"
#include "cfsd/repair/map_repair.h"
#include "cfsd/repair/refill.h"
#include "cfsd/repair/remains.h"
#include "cfsd/repair/salvage.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/store/store_repair.h"
#include "common/text_file.h"
#include "fs/objects/catalog.h"
#include "fs/objects/map.h"
#include "fs/objects/translate.h"
#include "fs/ops/content.h"
#include "fs/snapshot/capture.h"
#include "fs/snapshot/overwrite.h"
#include "fs/snapshot/snapshot_view.h"
#include "tests/lib/fs_fixture.h"
#include "tests/lib/tmpdir.h"

/* The file has a piece in its backing file, two in objects, and another in its backing file. */
enum { PIECE = 4 * BLOCK_SIZE, SIZE = 4 * PIECE, WRITER = 7, INO = 2 };

static struct fs_fixture f;
static struct fs_view keys;
static uint8_t expected[SIZE];
static bool is_donor_current;

/* Each byte of an object is its number. */
static int fetch(void *ctx, const struct wire_object_part *part, void *buf)
{
	(void)ctx;
	memset(buf, (int)part->object.number, part->len);
	return 0;
}

static struct inode the_file(void)
{
	struct inode in;

	cr_assert_eq(inode_load(&keys, INO, &in), 0);
	return in;
}

static void commit(void)
{
	struct inode in = the_file();

	in.stamp.lsn = store_position(f.store).lsn + 1;
	inode_save(&f.txn, &in);
	cr_assert_eq(map_translate(&keys, 1, &f.txn), 0);
	fs_fixture_apply(&f);
	txn_clear(&f.txn);
	cr_assert_eq(store_settle(f.store), 0);
}

static void put_object(uint64_t number, uint32_t off, uint32_t len)
{
	const struct wire_object_part part = { INO, off, len, 0, { WRITER, number, 0, 9, len, 0 } };

	memset(expected + off, (int)number, len);
	txn_punch(&f.txn, INO, off, len);
	wire_put_object_part(&f.txn.parts, &part);
	commit();
}

static void overwrite(uint32_t off, uint32_t len)
{
	memset(expected + off, 'w', len);
	txn_write(&f.txn, INO, off, expected + off, len);
	commit();
}

static void set_up(void)
{
	struct msg_create_rep made;
	struct msg_write_rep written;

	fs_fixture_init(&f, 1 << 30);
	fs_fixture_store_only(&f);
	keys = meta_view(store_meta(f.store));
	memset(expected, 'b', SIZE);
	cr_assert_eq(FS_RUN(&f, create, &made, .parent = INODE_ROOT, .entry = "f", .mode = S_IFREG),
		     0);
	cr_assert_eq(FS_RUN(&f, write, &written, .ino = INO, .data = { expected, SIZE }), 0);
	txn_clear(&f.txn);
	put_object(1, PIECE, PIECE);
	put_object(2, 2 * PIECE, PIECE);
}

static void tear_down(void)
{
	fs_fixture_release(&f);
}

TestSuite(map_repair, .init = set_up, .fini = tear_down);

/* As an exact repair leaves it. */
static void lose(const struct meta_key *key)
{
	BATCH_SCOPE(b);

	batch_del_key(&b, key);
	store_repair_put_exact(&b, true);
	cr_assert_eq(meta_commit(store_meta(f.store), &b, false), 0);
}

static void lose_all(const char *kinds)
{
	for (; *kinds; kinds++) {
		VIEW_SCAN(s, &keys, KEY_KIND((uint8_t)*kinds), VIEW_SAME_KIND);

		while (view_next(&s)) {
			struct meta_key key = { .len = s.at.klen };

			memcpy(key.b, s.at.key, key.len);
			lose(&key);
		}
	}
}

static bool is_current(void *ctx, const struct meta_key *k)
{
	(void)ctx, (void)k;
	return is_donor_current;
}

static void refill(void)
{
	const struct refill_source source = { .view = meta_view(store_meta(f.standby)),
					      .is_current = is_current };

	cr_assert_eq(refill_from(store_meta(f.store), &source), 0);
}

static int check(void)
{
	const char *problem;
	uint64_t ino;

	return map_repair_check(&keys, &problem, &ino);
}

static void repair(void)
{
	cr_assert_eq(map_repair(f.store, "test", true), 0);
	cr_assert_eq(remains_make_usable(f.store, "test"), 0);
	cr_assert_eq(store_recover(f.store, 2), 0);
	cr_assert_eq(check(), 0);
	cr_assert_eq(census_count_keys(&keys, META_GARBAGE, WRITER), 0);
}

/* The bytes of the blocks that give EIO. All others must be right. */
static size_t count_unreadable(void)
{
	struct fs_view view = *store_view(f.store);
	const struct inode in = the_file();
	uint8_t block[BLOCK_SIZE];
	size_t bytes = 0;

	view.has_maps = true;
	view.fetch = fetch;
	for (size_t off = 0; off < SIZE; off += BLOCK_SIZE) {
		int r = content_read(&(struct op_env){ .view = &view }, &in, block, BLOCK_SIZE,
				     off);

		cr_assert(r == -EIO || (!r && !memcmp(block, expected + off, BLOCK_SIZE)), "at %zu",
			  off);
		bytes += r ? BLOCK_SIZE : 0;
	}
	return bytes;
}

static void lose_subset(unsigned subset, bool has_donor)
{
	tear_down();
	set_up();
	put_object(3, PIECE - 100, 200);
	overwrite(PIECE + 5000, 10);
	cr_assert_eq(check(), 0);
	for (size_t i = 0; i < 5; i++)
		if (subset >> i & 1)
			lose_all((char[]){ "nmiou"[i], 0 });
	if (subset >> 5)
		lose(KEY_MAP_SERIAL);
	if (has_donor)
		refill();
	repair();
}

Test(map_repair, no_loss_of_keys_gives_wrong_bytes_or_goes_unreported)
{
	for (unsigned subset = 1; subset < 64; subset++) {
		lose_subset(subset, false);
		cr_assert(!count_unreadable() || !store_repair_is_exact(&keys), "%u", subset);
	}
}

Test(map_repair, a_current_replica_makes_up_for_any_loss)
{
	is_donor_current = true;
	for (unsigned subset = 1; subset < 64; subset++) {
		lose_subset(subset, true);
		cr_assert(!count_unreadable() && store_repair_is_exact(&keys), "%u", subset);
	}
}

Test(map_repair, a_lost_row_costs_only_its_own_range)
{
	lose(KEY_MAP_ROW(INO, SIZE / 2));
	cr_assert_eq(check(), -EBADMSG);
	cr_assert_eq(refill_is_needed(store_meta(f.store)), 1);
	repair();
	cr_assert_eq(count_unreadable(), PIECE);
}

Test(map_repair, the_bytes_that_a_lost_row_hid_stay_hidden)
{
	struct data *d = store_data(f.store);

	cr_assert_eq(d->ops->write(d, INO, expected, PIECE, PIECE), 0);
	lose(KEY_MAP_ROW(INO, SIZE / 2));
	repair();
	cr_assert_eq(count_unreadable(), PIECE);
}

Test(map_repair, an_equal_stamp_proves_a_map)
{
	lose_all("nm");
	refill();
	cr_assert_eq(refill_is_needed(store_meta(f.store)), 0);
	repair();
	cr_assert(!count_unreadable() && store_repair_is_exact(&keys));
}

Test(map_repair, a_stale_replica_gives_only_the_rows_that_were_not_replaced)
{
	struct store *stale = TAKE_PTR(f.standby);

	put_object(3, PIECE, PIECE);
	f.standby = stale;
	lose_all("m");
	refill();
	repair();
	cr_assert_eq(count_unreadable(), PIECE);
}

Test(map_repair, rows_that_were_cut_do_not_come_back_without_the_head)
{
	for (uint32_t i = 0; i < 300; i++)
		put_object(3 + i, PIECE + 16 * i, 16);
	txn_punch(&f.txn, INO, PIECE, SIZE / 2);
	commit();
	overwrite(PIECE, SIZE / 2);
	cr_assert_eq(census_count_keys(&keys, META_MAP_CUT, INO), 1);
	cr_assert_eq(check(), 0);
	lose_all("n");
	repair();
	cr_assert_leq(count_unreadable(), SIZE / 2);
}

Test(map_repair, the_rows_of_a_lost_inode_go_without_making_garbage)
{
	lose(KEY_INODE(INO));
	repair();
	cr_assert_eq(census_count_keys(&keys, META_MAP_ROW, INO), 0);
}

Test(map_repair, garbage_that_is_in_use_is_not_deleted)
{
	const struct wire_object id = { .writer = WRITER, .number = 1 };
	BATCH_SCOPE(b);
	VIEW_VALUE(val);

	cr_assert_eq(view_get(&keys, KEY_OBJECT(&id), &val), 0);
	batch_put_key(&b, KEY_GARBAGE(&id), val.p, val.len);
	store_repair_put_exact(&b, true);
	cr_assert_eq(meta_commit(store_meta(f.store), &b, false), 0);
	cr_assert_eq(check(), -EBADMSG);
	repair();
}

Test(map_repair, a_backup_that_missed_a_move_gives_no_zeros)
{
	struct data *d = store_data(f.store);

	cr_assert_eq(map_repair_copied(f.store, "test", false), 0);
	cr_assert_eq(d->ops->punch(d, INO, SIZE - PIECE, PIECE), 0);
	cr_assert_eq(damage_begin_doubt(store_damage(f.store), store_meta(f.store), true), 0);
	cr_assert_eq(map_repair_copied(f.store, "test", false), 1);
	cr_assert_eq(store_recover(f.store, 2), 0);
	cr_assert_eq(count_unreadable(), PIECE);
}

static void interrupt_resync(void)
{
	struct inode in = the_file();

	in.stamp.epoch = STAMP_NONE;
	inode_save(&f.txn, &in);
	cr_assert_eq(meta_commit(store_meta(f.store), &f.txn.meta, false), 0);
	cr_assert_eq(checksums_remove_file_some(store_meta(f.store), store_data(f.store), INO,
						&(struct file_removal){ 0 }),
		     0);
	cr_assert_eq(interrupted_make_repaired(f.store, store_position(f.store), "test"), 0);
	repair();
}

Test(map_repair, an_interrupted_resync_keeps_the_rows_that_it_had)
{
	interrupt_resync();
	cr_assert_eq(count_unreadable(), SIZE / 2);
}

Test(map_repair, a_file_in_objects_needs_no_backing_file)
{
	put_object(3, 0, SIZE);
	interrupt_resync();
	cr_assert_eq(count_unreadable(), 0);
	cr_assert_eq(lengths_verify(store_lengths(f.store), INO), 0);
}

/* A repair has a file counted anew if it has lost holes. */
Test(map_repair, objects_are_not_counted_as_holes)
{
	struct fs_view view = *store_view(f.store);
	struct inode in = the_file();

	view.has_maps = true;
	cr_assert_eq(content_measure(&view, &in, &f.txn), 0);
	cr_assert_eq(in.nr_holes, 0);
}

/* Each opening turns the changes of the one before into a table. */
static bool has_whole_maps_without_table_of(const struct meta_key *key)
{
	struct fs_view view;
	struct tmpdir dir;
	struct meta *m;
	glob_t tables;
	bool is_whole;
	BATCH_SCOPE(b);

	tmpdir_make(&dir);
	batch_put_key(&b, key, "x", 1);
	for (int i = 0; i < 2; i++, b.len = 0) {
		cr_assert_eq(meta_leveldb_open(PATH_JOIN(dir.path, "meta"), &m), 0);
		cr_assert_eq(meta_commit(m, &b, true), 0);
		m->ops->close(m);
	}
	cr_assert_eq(store_repair_disk(dir.path), 0);
	cr_assert_eq(glob(PATH_JOIN(dir.path, "meta/*.ldb"), 0, NULL, &tables), 0);
	cr_assert_eq(truncate(tables.gl_pathv[0], 10), 0);
	globfree(&tables);
	cr_assert_eq(store_repair_disk(dir.path), 0);
	cr_assert_eq(meta_leveldb_open(PATH_JOIN(dir.path, "meta"), &m), 0);
	view = meta_view(m);
	is_whole = store_repair_has_whole_map(&view, INO);
	m->ops->close(m);
	tmpdir_remove(&dir);
	return is_whole;
}

Test(map_repair, a_damaged_table_ends_what_an_earlier_repair_has_proven)
{
	cr_assert_not(has_whole_maps_without_table_of(KEY_MAP_ROW(INO, SIZE)));
}

Test(map_repair, preallocated_space_stays_readable_if_the_map_is_proven)
{
	txn_punch(&f.txn, INO, PIECE, SIZE / 2);
	memset(expected + PIECE, 0, SIZE / 2);
	commit();
	lose_all("g");
	refill();
	repair();
	cr_assert(!count_unreadable() && store_repair_is_exact(&keys));
}

/* ---- hidden inodes ---- */

enum { TAIL = 100, SHORT_SIZE = 3 * PIECE - TAIL };

static struct snapshot_table table;
static struct fs_view live;
static const struct snapshots snapshots = { &live, &table };
static struct block_saver saver;

static void commit_with_versions(void)
{
	BATCH_SCOPE(versions);

	cr_assert_eq(capture_removed_files(&snapshots, store_position(f.store), &f.txn), 0);
	cr_assert_eq(capture_keys(&snapshots, &f.txn.meta, &(size_t){ 0 }, &versions), 0);
	cr_assert_eq(meta_commit(store_meta(f.store), &versions, false), 0);
	cr_assert_eq(map_translate(&live, 1, &f.txn), 0);
	fs_fixture_apply(&f);
	txn_clear(&f.txn);
	cr_assert_eq(store_settle(f.store), 0);
}

/* The snapshot reads two pieces from the removed file, and most of a third from a shadow. */
static void hide_file(void)
{
	struct unsaved_row third = { INO, SHORT_SIZE, row_bits(0, 8, 12), 0 };
	struct inode in = the_file();

	live = *store_view(f.store);
	live.has_maps = true;
	live.fetch = fetch;
	in.size = SHORT_SIZE;
	inode_save(&f.txn, &in);
	snapshot_table_add(&table, (struct snapshot){ .state = SNAPSHOT_READY,
						      .next_ino = INO + 1,
						      .name = "s" });
	snapshot_table_put(&table, &f.txn.meta);
	fs_fixture_apply(&f);
	txn_clear(&f.txn);
	cr_assert_eq(overwrite_save(&snapshots, &saver,
				    &(struct unsaved){ .rows = &third, .nr_rows = 1 }, false,
				    store_position(f.store), &f.txn),
		     0);
	commit_with_versions();
	txn_punch(&f.txn, INO, SIZE / 2, SIZE / 2);
	commit_with_versions();
	txn_remove(&f.txn, INO);
	commit_with_versions();
}

static uint64_t bytes_in_lost_rows(void)
{
	VIEW_SCAN(s, &keys, KEY_KIND(META_MAP_ROW), VIEW_SAME_KIND);
	struct map_row row;
	uint64_t bytes = 0;

	while (view_next(&s)) {
		cr_assert_eq(map_row_decode(&s.at, &row), 0);
		bytes += row.kind == MAP_LOST ? row.end - row.off : 0;
	}
	return bytes;
}

/* The snapshot gives EIO for so many bytes and has all others, and no other byte counts as lost. */
static void expect_repair_to_lose(uint64_t bytes)
{
	struct snapshot_view sv;
	uint8_t block[BLOCK_SIZE];
	uint64_t unreadable = 0;
	struct inode in;

	cr_assert_eq(map_repair(f.store, "test", true), 0);
	cr_assert_eq(check(), 0);
	snapshot_view_init(&sv, snapshots, snapshot_newest(&table));
	cr_assert_eq(inode_load(&sv.view, INO, &in), 0);
	for (size_t off = 0; off < SHORT_SIZE; off += BLOCK_SIZE) {
		const size_t len = MIN(BLOCK_SIZE, SHORT_SIZE - off);
		int r = content_read(&(struct op_env){ .view = &sv.view }, &in, block, len, off);

		cr_assert(r == -EIO || (!r && !memcmp(block, expected + off, len)), "at %zu", off);
		unreadable += r ? len : 0;
	}
	cr_assert_eq(unreadable, bytes);
	cr_assert_eq(bytes_in_lost_rows(), bytes);
}

Test(map_repair, bytes_that_no_snapshot_reads_are_not_lost)
{
	hide_file();
	expect_repair_to_lose(0);
}

Test(map_repair, a_snapshot_gives_no_zeros_for_lost_rows)
{
	hide_file();
	lose_all("m");
	expect_repair_to_lose(SHORT_SIZE - PIECE);
}

Test(map_repair, a_snapshot_gives_no_zeros_for_lost_maps)
{
	hide_file();
	lose_all("nm");
	expect_repair_to_lose(SHORT_SIZE - PIECE);
}
