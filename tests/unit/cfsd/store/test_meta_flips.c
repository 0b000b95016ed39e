/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Damage anywhere in LevelDB's files gives the right keys or an error, never fewer keys. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/store/meta.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/leveldb/ldb_log.h"
#include "common/log.h"
#include "fs/kv/batch.h"
#include "tests/lib/tmpdir.h"

enum { KEYS = 200, VALUE = 100, FOOTER = 48, OTHER_BOOT = 1 };

static struct tmpdir dir;
static char path[256];

static void set_up(void)
{
	tmpdir_make(&dir);
	snprintf(path, sizeof(path), "%s/meta", dir.path);
	log_set_level(LOG_LEVEL_NONE);
}

static void tear_down(void)
{
	tmpdir_remove(&dir);
}

TestSuite(meta_flips, .init = set_up, .fini = tear_down);

static void run(const char *command)
{
	char line[512];

	snprintf(line, sizeof(line), "cd %s && %s", dir.path, command);
	cr_assert_eq(system(line), 0, "%s", line);
}

static void make_key(int i, char ret_key[16], char ret_val[VALUE])
{
	uint32_t x = (uint32_t)i + 1;

	snprintf(ret_key, 16, "k%03d", i);
	for (int k = 0; k < VALUE; k++) {
		x = x * 1664525 + 1013904223;
		ret_val[k] = (char)(x >> 24);
	}
}

/* Opening turns the log of the last time into a table, so these keys are in the log. */
static void write_keys(int first, int end)
{
	struct meta *m;

	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	for (int i = first; i < end; i++) {
		char key[16], val[VALUE];
		BATCH_SCOPE(b);

		make_key(i, key, val);
		batch_put(&b, key, strlen(key), val, sizeof(val));
		cr_assert_eq(meta_commit(m, &b, i == end - 1), 0);
	}
	m->ops->close(m);
}

/* Opens the last file that matches PATTERN. */
static int open_file(const char *pattern, off_t *ret_size)
{
	char all[300];
	struct stat st;
	glob_t found;
	int fd;

	snprintf(all, sizeof(all), "%s/%s", path, pattern);
	cr_assert_eq(glob(all, 0, NULL, &found), 0, "%s", all);
	fd = open(found.gl_pathv[found.gl_pathc - 1], O_RDWR);
	cr_assert_eq(fstat(fd, &st), 0);
	globfree(&found);
	*ret_size = st.st_size;
	return fd;
}

static void flip(int fd, off_t bit)
{
	uint8_t c;

	cr_assert_eq(pread(fd, &c, 1, bit / 8), 1);
	c ^= (uint8_t)(1 << bit % 8);
	cr_assert_eq(pwrite(fd, &c, 1, bit / 8), 1);
}

/* Scans from key FIRST on and stops at the last key, as a listing does. 0 or the scan's error. */
static int scan(struct meta *m, int first)
{
	char key[16], val[VALUE];
	struct batch_item at;
	struct meta_iter *it;
	int r = 1;

	make_key(first, key, val);
	cr_assert_eq(m->ops->iter_new(m, key, strlen(key), &it), 0);
	for (int i = first; i < KEYS; i++) {
		r = m->ops->iter_next(it, &at.key, &at.klen, &at.val, &at.vlen);
		if (r < 0)
			break;
		make_key(i, key, val);
		cr_assert(r && at.klen == 4 && !memcmp(at.key, key, 4), "%s is left out", key);
		cr_assert(at.vlen == VALUE && !memcmp(at.val, val, VALUE), "%s is wrong", key);
	}
	m->ops->iter_free(it);
	cr_assert(r > 0 || (r == -EIO && m->unreadable));
	return r < 0 ? r : 0;
}

static void check_gets(struct meta *m)
{
	for (int i = 0; i < KEYS; i++) {
		_cleanup_free_ void *got = NULL;
		char key[16], val[VALUE];
		size_t len;
		int r;

		make_key(i, key, val);
		r = m->ops->get(m, key, strlen(key), &got, &len);
		cr_assert(r ? r == -EIO : len == VALUE && !memcmp(got, val, len), "%s: %d", key, r);
	}
}

/* Every part of a table: data blocks, filter, index, and each byte of the footer. */
Test(meta_flips, a_scan_never_passes_a_damaged_block)
{
	int noticed = 0;
	off_t size;

	write_keys(0, KEYS);
	write_keys(0, 0);
	_cleanup_close_ int fd = open_file("*.ldb", &size);

	for (off_t back = 1; back <= size; back += back < FOOTER ? 1 : back < 700 ? 41 : 1999) {
		off_t bit = 8 * (size - back) + (back <= FOOTER ? 7 : back % 8);
		struct meta *m;

		flip(fd, bit);
		cr_assert_eq(meta_leveldb_open(path, &m), 0);
		noticed += scan(m, 0) < 0;
		scan(m, KEYS / 2);
		check_gets(m);
		m->ops->close(m);
		flip(fd, bit);
	}
	cr_assert_gt(noticed, 20);
}

/* Behind the end of a mapped file is SIGBUS, as on an unreadable sector. */
Test(meta_flips, a_table_that_shrinks_while_it_is_open_gives_an_error)
{
	struct meta *m;
	off_t size;

	write_keys(0, KEYS);
	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	cr_assert_eq(scan(m, KEYS - 1), 0);
	_cleanup_close_ int fd = open_file("*.ldb", &size);

	cr_assert_eq(ftruncate(fd, 4096), 0);
	cr_assert_eq(scan(m, 0), -EIO);
	m->ops->close(m);
}

Test(meta_flips, tables_are_read_with_few_descriptors)
{
	enum { TABLES = 40, LIMIT = 40 };
	struct rlimit limit;
	struct meta *m;

	for (int i = 0; i < TABLES; i++)
		write_keys(i * KEYS / TABLES, (i + 1) * KEYS / TABLES);
	getrlimit(RLIMIT_NOFILE, &limit);
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ LIMIT, limit.rlim_max }), 0);
	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	cr_assert_eq(scan(m, 0), 0);
	m->ops->close(m);
	setrlimit(RLIMIT_NOFILE, &limit);
}

Test(meta_flips, a_compaction_does_not_drop_a_damaged_block)
{
	struct meta *m;
	off_t size;

	write_keys(0, KEYS);
	write_keys(0, 1);
	_cleanup_close_ int fd = open_file("*.ldb", &size);

	flip(fd, 8 * size / 2);
	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	m->ops->merge(m);
	cr_assert_eq(m->ops->apply(m, NULL, 0, false), -EIO);
	cr_assert(m->unreadable);
	m->ops->close(m);
	cr_assert_eq(meta_leveldb_open(path, &m), 0);
	cr_assert_eq(scan(m, 0), -EIO);
	m->ops->close(m);
}

/* In another boot, where a torn end is legitimate, and with no mark behind the last records. */
Test(meta_flips, every_flipped_bit_of_a_log_or_manifest_is_damage)
{
	static const char *const files[] = { "*.log", "MANIFEST-*", "CURRENT" };

	write_keys(0, 10);
	write_keys(10, 15);
	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		off_t size;
		_cleanup_close_ int fd = open_file(files[i], &size);

		cr_assert_gt(size, 0);
		for (off_t bit = 0; bit < 8 * size; bit++) {
			int r;

			flip(fd, bit);
			r = ldb_mend(path, OTHER_BOOT, LDB_SYNCED_MARKED);
			cr_assert(r == -EBADMSG || r == -EIO, "%s, bit %ld", files[i], (long)bit);
			flip(fd, bit);
		}
	}
	cr_assert_eq(ldb_mend(path, OTHER_BOOT, LDB_SYNCED_MARKED), 0);
}

Test(meta_flips, a_repair_keeps_no_flipped_value_of_a_log)
{
	enum { WRITTEN = 5 };
	off_t size;

	write_keys(0, WRITTEN);
	close(open_file("*.log", &size));
	run("cp -a meta kept");
	for (off_t at = 0; at < size; at += 37) {
		int fd = open_file("*.log", &size), found = 0;
		struct batch_item got;
		struct meta_iter *it;
		struct meta *m;

		flip(fd, 8 * at + at % 8);
		close(fd);
		cr_assert_eq(meta_leveldb_repair(path), 0);
		cr_assert_eq(meta_leveldb_open(path, &m), 0);
		cr_assert_eq(m->ops->iter_new(m, "", 0, &it), 0);
		for (; m->ops->iter_next(it, &got.key, &got.klen, &got.val, &got.vlen) > 0;
		     found++) {
			char key[16], val[VALUE];

			cr_assert_eq(got.klen, 4);
			make_key(((const char *)got.key)[3] - '0', key, val);
			cr_assert(!memcmp(got.key, key, 4) && got.vlen == VALUE &&
					  !memcmp(got.val, val, VALUE),
				  "byte %ld", (long)at);
		}
		cr_assert_eq(found, WRITTEN - 1, "byte %ld", (long)at);
		m->ops->iter_free(it);
		m->ops->close(m);
		run("rm -r meta && cp -a kept meta");
	}
}

Test(meta_flips, a_log_that_ends_anywhere_is_no_damage)
{
	off_t size;

	write_keys(0, 6);
	_cleanup_close_ int fd = open_file("*.log", &size);

	while (size--) {
		cr_assert_eq(ftruncate(fd, size), 0);
		cr_assert_eq(ldb_mend(path, OTHER_BOOT, LDB_SYNCED_ALL), 0, "at %ld", (long)size);
	}
}

/* Neither a mark nor SYNCED says that the last record was durable. */
Test(meta_flips, garbage_in_the_last_sector_is_damage)
{
	enum { SECTOR = 512 };

	for (int keys = 1; keys <= 24; keys++) {
		char key[16], garbage[VALUE];
		off_t size;

		run("rm -rf meta");
		write_keys(0, keys);
		_cleanup_close_ int fd = open_file("*.log", &size);

		for (off_t at = (size - 1) / SECTOR * SECTOR; at < size; at += VALUE) {
			make_key(keys + (int)at, key, garbage);
			cr_assert_gt(pwrite(fd, garbage, VALUE, at), 0);
		}
		cr_assert_eq(ftruncate(fd, size), 0);
		run("rm meta/SYNCED");
		cr_assert_eq(ldb_mend(path, OTHER_BOOT, LDB_SYNCED_MARKED), -EBADMSG, "%d keys",
			     keys);
		cr_assert_eq(ldb_mend(path, OTHER_BOOT, LDB_SYNCED_ALL), -EBADMSG, "%d keys", keys);
	}
}

/* The marks go with the end of the log. */
Test(meta_flips, a_synced_log_that_ends_early_is_damage)
{
	off_t size;

	write_keys(0, 6);
	_cleanup_close_ int fd = open_file("*.log", &size);

	for (off_t at = size - 1; at >= 0; at--) {
		cr_assert_eq(ftruncate(fd, at), 0);
		cr_assert_eq(ldb_mend(path, OTHER_BOOT, LDB_SYNCED_MARKED), -EBADMSG);
	}
	cr_assert_eq(ftruncate(fd, size), 0);
	cr_assert_eq(ldb_mend(path, OTHER_BOOT, LDB_SYNCED_MARKED), -EBADMSG, "zeros");
}

Test(meta_flips, a_flipped_note_of_the_synced_length_is_ignored)
{
	off_t size;

	write_keys(0, 6);
	_cleanup_close_ int fd = open_file("SYNCED", &size);

	cr_assert_gt(size, 0);
	for (off_t bit = 0; bit < 8 * size; bit++) {
		flip(fd, bit);
		cr_assert_eq(ldb_mend(path, OTHER_BOOT, LDB_SYNCED_MARKED), 0);
		flip(fd, bit);
	}
}

/* The record's last byte is 1 and begins a sector: the loss of that sector changes one bit. */
Test(meta_flips, a_lost_sector_that_held_one_bit_is_no_damage)
{
	enum { SECTOR = 512 };
	off_t size = 0;

	for (size_t len = 200; size != SECTOR + 1; len += (size_t)(SECTOR + 1 - size)) {
		char val[SECTOR];
		struct meta *m;
		BATCH_SCOPE(b);

		run("rm -rf meta");
		cr_assert_eq(meta_leveldb_open(path, &m), 0);
		memset(val, 1, sizeof(val));
		batch_put(&b, "k", 1, val, len);
		cr_assert_eq(meta_commit(m, &b, false), 0);
		m->ops->close(m);
		close(open_file("*.log", &size));
	}
	_cleanup_close_ int fd = open_file("*.log", &size);

	flip(fd, 8 * SECTOR);
	cr_assert_eq(ldb_mend(path, OTHER_BOOT, LDB_SYNCED_ALL), 0);
}

Test(meta_flips, a_file_that_is_gone_or_cut_short_is_damage)
{
	static const char *const faults[] = {
		"rm meta/CURRENT", "rm meta/*.log",   "rm meta/MANIFEST-*",
		"rm meta/*.ldb",   ": >meta/CURRENT", "truncate -s -1 meta/MANIFEST-*",
	};

	write_keys(0, 10);
	write_keys(10, 20);
	run("cp -a meta kept");
	for (size_t i = 0; i < ARRAY_LEN(faults); i++) {
		struct meta *m;
		int r;

		run(faults[i]);
		r = meta_leveldb_open(path, &m);
		cr_assert(r == -EBADMSG || r == -EIO, "%s: %d", faults[i], r);
		run("rm -r meta && cp -a kept meta");
	}
}
