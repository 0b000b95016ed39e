/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A repaired replica takes from another one what that is known to have unchanged. */
#include <criterion/criterion.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/repair/census.h"
#include "cfsd/repair/refill.h"
#include "cfsd/store/store_repair.h"
#include "fs/kv/store_keys.h"
#include "fs/kv/txn.h"
#include "fs/ops/content.h"
#include "tests/lib/mem.h"
#include "tests/lib/tmpdir.h"

enum { INO = 5, SIZE = 3 };

static struct meta *ours, *theirs;

static void set_up(void)
{
	cr_assert_eq(meta_mem_open(&ours), 0);
	cr_assert_eq(meta_mem_open(&theirs), 0);
}

static void tear_down(void)
{
	ours->ops->close(ours);
	theirs->ops->close(theirs);
}

TestSuite(refill, .init = set_up, .fini = tear_down);

static struct inode file_in_version(uint64_t version)
{
	return (struct inode){ .ino = INO,
			       .mode = S_IFREG,
			       .nlink = 1,
			       .size = SIZE,
			       .blocks = 1,
			       .layout = INODE_INLINE,
			       .change = version,
			       .stamp = { 1, version } };
}

static void put_file(struct meta *m, uint64_t version, const char *content)
{
	struct inode root = { .ino = INODE_ROOT, .mode = S_IFDIR, .nlink = 2, .size = 1 };
	struct inode file = file_in_version(version);
	struct txn t = { 0 };

	inode_save(&t, &root);
	inode_save(&t, &file);
	dentry_save(&t, INODE_ROOT, "file", INO, S_IFREG);
	if (content)
		batch_put_key(&t.meta, KEY_CONTENT(INO), content, SIZE);
	cr_assert_eq(meta_commit(m, &t.meta, false), 0);
	txn_release(&t);
}

static bool is_never_current(void *ctx, const struct meta_key *k)
{
	(void)ctx, (void)k;
	return false;
}

static void refill_with(enum key_quality quality, bool may_replace)
{
	const struct refill_source source = { .view = meta_view(theirs),
					      .quality = quality,
					      .may_replace = may_replace,
					      .is_current = is_never_current };

	cr_assert_eq(refill_from(ours, &source), 0);
}

static void refill(void)
{
	refill_with(KEYS_WHOLE, false);
}

/* The replay of the intent log leaves such an inode, after the repair has marked the lost ones. */
Test(refill, an_inode_without_its_contents_gets_them)
{
	const struct fs_view view = meta_view(ours);
	VIEW_VALUE(val);

	put_file(ours, 1, NULL);
	put_file(theirs, 1, "abc");
	refill();
	cr_assert_eq(view_get(&view, KEY_CONTENT(INO), &val), 0);
	cr_assert_eq(val.len, SIZE);
	cr_assert_arr_eq(val.p, "abc", SIZE);
	cr_assert_eq(refill_is_needed(ours), 0);
}

Test(refill, an_inode_without_its_contents_makes_the_replica_wait_for_others)
{
	put_file(ours, 1, NULL);
	cr_assert_eq(refill_is_needed(ours), 1);
}

Test(refill, contents_of_an_earlier_version_are_not_taken)
{
	const struct fs_view view = meta_view(ours);
	const struct inode file = file_in_version(2);

	put_file(ours, 2, NULL);
	put_file(theirs, 1, "abc");
	refill();
	cr_assert_eq(census_lacks_content(&view, &file), 1);
}

Test(refill, the_head_of_a_file_that_has_grown_since_is_taken_if_its_sum_matches)
{
	const struct fs_view view = meta_view(ours);
	struct inode file = file_in_version(2);
	struct txn t = { 0 };

	put_file(ours, 2, NULL);
	put_file(theirs, 1, "abc");
	file.layout = INODE_HEAD;
	file.size = 2 * CONTENT_HEAD;
	file.blocks = 2;
	file.head_sum = (struct inode_sum){ true, inode_part_hash("", 0, "abc", SIZE) };
	inode_save(&t, &file);
	cr_assert_eq(meta_commit(ours, &t.meta, false), 0);
	txn_release(&t);
	cr_assert_eq(refill_is_needed(ours), 1);
	refill();
	cr_assert_eq(census_content_length(&view, &file), SIZE);
}

static void put_old_name(const char *name, uint64_t number)
{
	const struct meta_key *key = KEY_DENTRY(INODE_ROOT, name);
	struct txn t = { 0 };

	dentry_save(&t, INODE_ROOT, name, INO, S_IFREG);
	batch_put_key(&t.meta, KEY_REPAIR_OLD_NAME(number), key->b, key->len);
	cr_assert_eq(meta_commit(ours, &t.meta, false), 0);
	txn_release(&t);
}

static int look_up(const char *name)
{
	const struct fs_view view = meta_view(ours);

	return dentry_load(&view, INODE_ROOT, name, &(struct dentry){ 0 });
}

Test(refill, of_two_names_for_one_link_the_one_goes_that_the_other_replica_lacks)
{
	put_file(ours, 2, "abd");
	put_file(theirs, 1, "abc");
	put_old_name("file", 0);
	put_old_name("renamed", 1);
	refill();
	cr_assert_eq(look_up("file"), 0);
	cr_assert_eq(look_up("renamed"), -ENOENT);
}

/* The other replica has seen the file removed. Its directory has this many entries, and has lost
 * all. */
static void refill_after_removal(uint64_t nr_lost_entries)
{
	struct inode root = {
		.ino = INODE_ROOT, .mode = S_IFDIR, .nlink = 2, .size = nr_lost_entries, .change = 2
	};
	struct txn t = { 0 };

	put_file(ours, 1, "abc");
	inode_save(&t, &root);
	cr_assert_eq(meta_commit(theirs, &t.meta, false), 0);
	txn_release(&t);
	refill_with(KEYS_EXACT, true);
}

Test(refill, a_removal_is_taken_from_a_repaired_replica_that_has_all_names)
{
	refill_after_removal(0);
	cr_assert_eq(look_up("file"), -ENOENT);
}

Test(refill, a_name_stays_if_the_other_replica_may_have_lost_it)
{
	refill_after_removal(1);
	cr_assert_eq(look_up("file"), 0);
}

static void put_empty_file(struct meta *m, const char *name, struct inode file)
{
	struct txn t = { 0 };

	file.mode = S_IFREG;
	file.nlink = 1;
	inode_save(&t, &file);
	dentry_save(&t, INODE_ROOT, name, file.ino, S_IFREG);
	store_keys_put_counters(&t.meta, &(struct fs_counters){ .next_ino = file.ino + 1 });
	cr_assert_eq(meta_commit(m, &t.meta, false), 0);
	txn_release(&t);
}

/* Under a primary whose clock is behind, the next inode has taken the name "file" from INO. */
static void check_later_file_stays(bool was_renamed)
{
	struct inode root = { .ino = INODE_ROOT, .mode = S_IFDIR, .nlink = 2, .size = 1 };
	const struct fs_view view = meta_view(ours);
	struct txn t = { 0 };
	struct dentry d;

	put_file(theirs, 1, NULL);
	put_empty_file(theirs, "file", (struct inode){ .ino = INO, .btime = 9, .ctime = 9 });
	if (was_renamed)
		put_empty_file(theirs, "temporary", (struct inode){ .ino = INO + 1 });
	put_empty_file(ours, "file", (struct inode){ .ino = INO + 1, .change = 1, .ctime = 2 });
	root.change = 2;
	inode_save(&t, &root);
	cr_assert_eq(meta_commit(ours, &t.meta, false), 0);
	txn_release(&t);
	refill_with(KEYS_WHOLE, true);
	cr_assert_eq(dentry_load(&view, INODE_ROOT, "file", &d), 0);
	cr_assert_eq(d.ino, INO + 1);
}

Test(refill, a_new_file_keeps_its_name_whatever_the_clocks_say)
{
	check_later_file_stays(false);
}

Test(refill, a_renamed_file_keeps_its_name_whatever_the_clocks_say)
{
	check_later_file_stays(true);
}

/* Each opening turns the changes of the one before into a table. */
static void put_file_in_table(const char *path, uint64_t version, const char *content)
{
	struct inode file = file_in_version(version);
	struct txn t = { 0 };
	struct meta *m;

	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	put_file(m, version, content);
	file.head_sum = (struct inode_sum){ true, inode_part_hash("", 0, "abc", SIZE) };
	inode_save(&t, &file);
	cr_assert_eq(meta_commit(m, &t.meta, true), 0);
	txn_release(&t);
	m->ops->close(m);
}

Test(refill, a_repair_keeps_contents_below_a_damaged_table_if_they_match_their_sum)
{
	const struct inode file = file_in_version(3);
	char path[256], pattern[300];
	struct fs_view view;
	struct tmpdir dir;
	struct meta *m;
	glob_t tables;

	tmpdir_make(&dir);
	snprintf(path, sizeof(path), "%s/meta", dir.path);
	snprintf(pattern, sizeof(pattern), "%s/*.ldb", path);
	put_file_in_table(path, 1, "abc");
	put_file_in_table(path, 2, NULL);
	put_file_in_table(path, 3, NULL);
	cr_assert(!glob(pattern, 0, NULL, &tables) && tables.gl_pathc == 2);
	cr_assert_eq(truncate(tables.gl_pathv[1], 10), 0);
	globfree(&tables);

	cr_assert_eq(store_repair_disk(dir.path), 0);
	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	view = meta_view(m);
	cr_expect_eq(census_content_length(&view, &file), SIZE);
	m->ops->close(m);
	tmpdir_remove(&dir);
}

Test(refill, a_removed_file_does_not_take_the_place_of_a_lost_one)
{
	struct inode root = {
		.ino = INODE_ROOT, .mode = S_IFDIR, .nlink = 2, .size = 1, .change = 1
	};
	struct inode removed = { .ino = INO + 1, .mode = S_IFIFO, .nlink = 1 };
	struct txn t = { 0 };

	inode_save(&t, &root);
	cr_assert_eq(meta_commit(ours, &t.meta, false), 0);
	txn_clear(&t);
	put_file(theirs, 1, "abc");
	root.size = 2;
	root.change = 0;
	inode_save(&t, &root);
	inode_save(&t, &removed);
	dentry_save(&t, INODE_ROOT, "earlier", removed.ino, S_IFIFO);
	cr_assert_eq(meta_commit(theirs, &t.meta, false), 0);
	txn_release(&t);
	refill();
	cr_assert_eq(look_up("file"), 0);
}

/* Our replica renames "file", loses the files that match PATTERNS, and is repaired. */
static int look_up_old_name(const char *patterns, uint64_t their_lsn)
{
	struct inode root = {
		.ino = INODE_ROOT, .mode = S_IFDIR, .nlink = 2, .size = 1, .change = 1
	};
	const struct refill_source source = { .view = meta_view(theirs),
					      .pos = { 1, their_lsn },
					      .quality = KEYS_MIXED,
					      .may_replace = true,
					      .is_current = is_never_current };
	char path[256], pattern[300];
	struct txn t = { 0 };
	struct fs_view view;
	struct tmpdir dir;
	struct meta *m;
	glob_t files;
	int r;

	tmpdir_make(&dir);
	snprintf(path, sizeof(path), "%s/meta", dir.path);
	put_file(theirs, 1, "abc");
	put_file_in_table(path, 1, "abc");
	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	put_file(m, 2, "abc");
	inode_save(&t, &root);
	batch_del_key(&t.meta, KEY_DENTRY(INODE_ROOT, "file"));
	dentry_save(&t, INODE_ROOT, "renamed", INO, S_IFREG);
	store_keys_put_position(&t.meta, (struct wire_logpos){ 1, 2 });
	cr_assert_eq(meta_commit(m, &t.meta, true), 0);
	txn_release(&t);
	m->ops->close(m);

	snprintf(pattern, sizeof(pattern), "%s/%s", path, patterns);
	cr_assert_eq(glob(pattern, GLOB_BRACE, NULL, &files), 0);
	for (size_t i = 0; i < files.gl_pathc; i++)
		cr_assert_eq(truncate(files.gl_pathv[i], 10), 0);
	globfree(&files);
	cr_assert_eq(store_repair_disk(dir.path), 0);
	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	cr_assert_eq(refill_from(m, &source), 0);
	view = meta_view(m);
	cr_assert_eq(dentry_load(&view, INODE_ROOT, "renamed", &(struct dentry){ 0 }), 0);
	r = dentry_load(&view, INODE_ROOT, "file", &(struct dentry){ 0 });
	m->ops->close(m);
	tmpdir_remove(&dir);
	return r;
}

Test(refill, a_lost_manifest_brings_no_old_name_back)
{
	cr_assert_eq(look_up_old_name("MANIFEST-*", 1), -ENOENT);
}

Test(refill, both_names_stay_if_either_may_be_the_later_one)
{
	cr_assert_eq(look_up_old_name("{MANIFEST-*,*.ldb}", 1), 0);
	cr_assert_eq(look_up_old_name("MANIFEST-*", 3), 0);
}
