/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A read gives the bytes that were written or EIO, whatever happens to a file after its damage. */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cfsd/repair/block_transfer.h"
#include "cfsd/store/damage.h"
#include "common/log.h"
#include "fs/inode/inode.h"
#include "tests/lib/store_fixture.h"

enum { INO = 5, OTHER = 6, SIZE = 3 * CHUNK_SIZE + 1000, EPOCH = 3 };

static struct store *s;
static uint8_t model[2][SIZE]; /* of INO and OTHER */
static uint64_t random_state;

static uint64_t random_below(uint64_t limit)
{
	random_state = random_state * 6364136223846793005U + 1442695040888963407U;
	return (random_state >> 33) % limit;
}

static uint8_t *bytes_of(uint64_t ino)
{
	return model[ino - INO];
}

static void add_write(struct txn *t, uint64_t ino, uint64_t off, size_t len)
{
	for (size_t i = 0; i < len; i++)
		bytes_of(ino)[off + i] = (uint8_t)(1 + random_below(255));
	inode_save(t, &(struct inode){ .ino = ino, .mode = S_IFREG, .nlink = 1, .size = SIZE });
	txn_write(t, ino, off, bytes_of(ino) + off, len);
}

static void write_at(uint64_t ino, uint64_t off, size_t len)
{
	struct txn t = { 0 };

	add_write(&t, ino, off, len);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
}

static void copy(uint64_t to, uint64_t off, uint64_t from, uint64_t from_off, size_t len)
{
	struct txn t = { 0 };

	memmove(bytes_of(to) + off, bytes_of(from) + from_off, len);
	txn_copy(&t, to, off, from, from_off, len);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
}

static void set_up(void)
{
	log_set_level(LOG_LEVEL_NONE);
	s = formatted_store();
	write_at(INO, 0, SIZE);
}

static void tear_down(void)
{
	store_close(s);
}

TestSuite(checksums, .init = set_up, .fini = tear_down);

static void flip(uint64_t ino, uint64_t off)
{
	struct data *d = store_data(s);
	uint8_t byte = 0;

	cr_assert_geq(d->ops->read(d, ino, &byte, 1, off), 0);
	byte ^= 0x30; /* two bits: after lost writes, one would be corrected */
	cr_assert_eq(d->ops->write(d, ino, &byte, 1, off), 0);
}

/* 0: the store gives the model's bytes; or -errno. Other bytes fail the test. */
static int read_from(struct store *store, uint64_t ino, uint64_t off, size_t len)
{
	static uint8_t buf[SIZE];
	ssize_t n;

	memset(buf, 0, len);
	n = store_read_checked(store, ino, buf, len, off);
	if (n < 0)
		return (int)n;
	cr_assert(!memcmp(buf, bytes_of(ino) + off, len), "inode %lu at %lu", ino, off);
	return 0;
}

static int read_at(uint64_t ino, uint64_t off, size_t len)
{
	return read_from(s, ino, off, len);
}

static enum block_state state_of(struct store *store, uint64_t ino, uint64_t block)
{
	uint8_t buf[BLOCK_SIZE];
	struct block_check check;

	cr_assert_eq(store_read_blocks(store, ino, block, 1, buf, &check), 0);
	return check.state;
}

static size_t nr_rows(uint64_t ino)
{
	BATCH_SCOPE(b);
	struct batch_item item;
	size_t nr = 0;

	cr_assert_eq(checksums_delete(store_meta(s), ino, 0, UINT64_MAX, &b), 0);
	for (size_t pos = 0; batch_next(b.buf, b.len, &pos, &item) > 0;)
		nr++;
	return nr;
}

static void restart(void)
{
	struct meta *m;
	struct data *d;

	store_detach(s, &m, &d);
	cr_assert_eq(store_open(m, d, &s), 0);
}

/* Replicas on different processors compare their checksums. */
Test(checksums, a_checksum_is_xxh3_on_every_processor_and_at_every_alignment)
{
	for (const uint8_t *p = bytes_of(INO); p < bytes_of(INO) + 64; p++)
		cr_assert_eq(checksum_of(p), XXH3_64bits(p, BLOCK_SIZE));
}

Test(checksums, a_flipped_bit_fails_the_reads_of_its_block_only)
{
	flip(INO, 10000);
	cr_assert_eq(read_at(INO, 0, 8192), 0);
	cr_assert_eq(read_at(INO, 12288, SIZE - 12288), 0);
	cr_assert_eq(damage_nr_blocks(store_damage(s)), 0);
	cr_assert_eq(read_at(INO, 8192, 1), -EIO);
	cr_assert_eq(read_at(INO, 12287, 2), -EIO);
	cr_assert_eq(read_at(INO, 0, SIZE), -EIO);
	cr_assert_eq(store_view(s)->disk->check(s, INO, 5000, 5000), -EIO);
	cr_assert_eq(damage_nr_blocks(store_damage(s)), 1);
	cr_assert_not(store_is_unreadable(s), "that would give up the whole replica");
}

Test(checksums, a_partial_write_does_not_hide_damage_and_a_whole_one_ends_it)
{
	flip(INO, 10000);
	write_at(INO, 8192, 100);
	cr_assert_eq(damage_nr_blocks(store_damage(s)), 1);
	restart();
	cr_assert_eq(damage_nr_blocks(store_damage(s)), 1, "the restart has hidden the damage");
	cr_assert_eq(read_at(INO, 8192, 4096), -EIO);
	write_at(INO, 8192, 4096);
	cr_assert_eq(read_at(INO, 0, SIZE), 0);
}

/* The primary's bytes have no checksum, and their hash is the one that this replica has listed. */
Test(checksums, a_resync_takes_no_checksum_from_damage_that_it_has_not_read)
{
	const uint8_t kinds[] = { TRANSFER_SAME, TRANSFER_SAME }, sums[16] = { 0 };
	const struct transfer t = { INO, 1, { kinds, sizeof(kinds) }, { sums, sizeof(sums) } };

	flip(INO, 10000);
	cr_assert_eq(transfer_install(s, &t, SIZE, TRANSFER_BASE_OTHER, NULL, NULL), 0);
	cr_assert_eq(damage_nr_blocks(store_damage(s)), 1);
	cr_assert_eq(read_at(INO, 4096, 4096), 0);
	cr_assert_eq(read_at(INO, 8192, 4096), -EIO);
}

Test(checksums, the_last_block_is_whole_when_all_its_bytes_are_written)
{
	flip(INO, SIZE - 1);
	write_at(INO, SIZE - 1000, 1000);
	cr_assert_eq(read_at(INO, 0, SIZE), 0);
}

Test(checksums, a_copy_of_damage_is_damaged)
{
	flip(INO, 10000);
	copy(OTHER, 4096, INO, 8192, 8192);
	copy(OTHER, 100001, INO, 9000, 5000);
	cr_assert_eq(read_at(OTHER, 4096, 4096), -EIO);
	cr_assert_eq(read_at(OTHER, 8192, 4096), 0);
	cr_assert_eq(read_at(OTHER, 101001, 1), -EIO);
}

Test(checksums, old_data_gets_no_checksum_from_a_partial_write)
{
	cr_assert_eq(checksums_delete_some(store_meta(s), INO, 0, UINT64_MAX), 0);
	write_at(INO, 4000, 5000);
	cr_assert_eq(state_of(s, INO, 0), BLOCK_UNCHECKED);
	cr_assert_eq(state_of(s, INO, 1), BLOCK_GOOD);
	cr_assert_eq(state_of(s, INO, 2), BLOCK_UNCHECKED);
	cr_assert_eq(read_at(INO, 0, SIZE), 0);
}

static ssize_t failing_read(struct data *d, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	(void)d, (void)ino, (void)buf, (void)len, (void)off;
	return -EIO;
}

Test(checksums, a_read_error_that_passes_loses_no_block)
{
	struct data *d = store_data(s);
	const struct data_ops *good = d->ops;
	struct data_ops bad = *good;

	bad.read = failing_read;
	d->ops = &bad;
	write_at(INO, 5000, 10);
	d->ops = good;
	cr_assert_eq(state_of(s, INO, 1), BLOCK_UNCHECKED);
	cr_assert_eq(read_at(INO, 0, SIZE), 0);
}

/* One block of INO is on a bad sector, until it is punched or written whole. */
static const struct data_ops *good_disk;
static uint64_t bad_block;

static bool meets_bad_block(uint64_t ino, uint64_t off, uint64_t len)
{
	return ino == INO && off / BLOCK_SIZE <= bad_block && bad_block < blocks_of(off + len);
}

static ssize_t sector_read(struct data *d, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	return meets_bad_block(ino, off, len) ? -EIO : good_disk->read(d, ino, buf, len, off);
}

static int sector_write(struct data *d, uint64_t ino, const void *buf, size_t len, uint64_t off)
{
	return meets_bad_block(ino, off, len) ? -EIO : good_disk->write(d, ino, buf, len, off);
}

static int sector_punch(struct data *d, uint64_t ino, uint64_t off, uint64_t len)
{
	if (meets_bad_block(ino, off, len))
		bad_block = UINT64_MAX;
	return good_disk->punch(d, ino, off, len);
}

Test(checksums, a_write_into_a_bad_sector_costs_only_that_block)
{
	struct data *d = store_data(s);
	struct data_ops bad = *(good_disk = d->ops);
	struct txn t = { 0 };

	bad.read = sector_read;
	bad.write = sector_write;
	bad.punch = sector_punch;
	d->ops = &bad;
	d->unreadable = true;
	bad_block = 1;
	write_at(INO, BLOCK_SIZE + 900, 10);
	bad_block = 4;
	write_at(INO, 3 * BLOCK_SIZE, BLOCK_SIZE + 10);
	bad_block = SIZE / BLOCK_SIZE;
	txn_add_extent(&t, &(struct extent){ EXTENT_APPEND, INO, SIZE, 3, "end" });
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	d->ops = good_disk;
	for (uint64_t block = 0; block <= SIZE / BLOCK_SIZE; block++)
		cr_assert_eq(state_of(s, INO, block),
			     block == 1 || block == 4 || block == SIZE / BLOCK_SIZE ? BLOCK_BAD :
										      BLOCK_GOOD);
}

Test(checksums, rows_go_with_their_data)
{
	struct txn t = { 0 };

	cr_assert_eq(nr_rows(INO), 4);
	txn_truncate(&t, INO, CHUNK_SIZE + 1);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	cr_assert_eq(store_settle(s), 0);
	cr_assert_eq(nr_rows(INO), 2);
	txn_init(&t);
	txn_remove(&t, INO);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	cr_assert_eq(store_settle(s), 0);
	cr_assert_eq(nr_rows(INO), 0);
}

Test(checksums, a_write_that_the_power_took_is_no_damage)
{
	uint8_t synced[BLOCK_SIZE];

	cr_assert_eq(store_sync(s, 0), 0);
	memcpy(synced, bytes_of(INO), sizeof(synced));
	write_at(INO, 0, BLOCK_SIZE);
	cr_assert_eq(store_sync(s, OTHER), 0);
	data_mem_forget(store_data(s), NULL, NULL);
	memcpy(bytes_of(INO), synced, sizeof(synced));
	cr_assert_eq(store_recover(s, EPOCH + 1), 0);
	restart();
	cr_assert_eq(state_of(s, INO, 0), BLOCK_UNCERTAIN);
	cr_assert_eq(read_at(INO, 0, SIZE), 0);
}

Test(checksums, a_block_written_after_a_recovery_is_checked_again)
{
	struct txn t = { 0 };

	cr_assert_eq(store_recover(s, EPOCH + 1), 0);
	add_write(&t, INO, 4096, 4096);
	cr_assert_eq(apply(s, &t, EPOCH + 1), 0);
	flip(INO, 0);
	flip(INO, 4096);
	cr_assert_eq(state_of(s, INO, 0), BLOCK_UNCERTAIN);
	cr_assert_eq(state_of(s, INO, 1), BLOCK_BAD);
}

/* ---- random records ---- */

static uint64_t random_offset(void)
{
	static const uint64_t units[] = { 1, BLOCK_SIZE, CHUNK_SIZE };
	uint64_t unit = units[random_below(3)];

	return random_below(SIZE) / unit * unit;
}

static size_t random_length(uint64_t off)
{
	uint64_t end = random_below(2) ? off + 1 + random_below(10000) : random_offset();

	return end > off ? MIN(end, SIZE) - off : 1;
}

static void add_random_extent(struct txn *t)
{
	uint64_t ino = INO + random_below(2), off = random_offset(), kind = random_below(8);
	size_t len = kind == 0 ? SIZE - off : random_length(off);

	if (kind == 0)
		txn_truncate(t, ino, off);
	else if (kind == 1)
		txn_punch(t, ino, off, len);
	else if (kind == 2)
		txn_reserve(t, ino, off, len);
	else
		add_write(t, ino, off, len);
	if (kind < 2)
		memset(bytes_of(ino) + off, 0, len);
}

static void do_random_step(void)
{
	uint64_t what = random_below(12), off = random_offset(), from_off = random_offset();
	uint64_t to = INO + random_below(2), from = INO + random_below(2);
	size_t len = random_length(MAX(off, from_off));
	struct txn t = { 0 };

	if (what == 0) {
		cr_assert_eq(store_settle(s), 0);
	} else if (what == 1) {
		restart();
	} else if (what < 4) {
		if (to != from || off + len <= from_off || from_off + len <= off)
			copy(to, off, from, from_off, len);
	} else {
		for (uint64_t n = 1 + random_below(4); n; n--)
			add_random_extent(&t);
		cr_assert_eq(apply(s, &t, EPOCH), 0);
	}
}

Test(checksums, every_block_with_data_keeps_a_good_checksum)
{
	for (int step = 0; step < 1500; step++) {
		do_random_step();
		for (uint64_t ino = INO; ino <= OTHER; ino++) {
			static struct block_check checks[SIZE / BLOCK_SIZE + 1];
			static uint8_t buf[SIZE + BLOCK_SIZE];

			cr_assert_eq(store_read_blocks(s, ino, 0, blocks_of(SIZE), buf, checks), 0);
			cr_assert(!memcmp(buf, bytes_of(ino), SIZE), "step %d", step);
			for (uint64_t i = 0; i < blocks_of(SIZE); i++)
				if (checks[i].state > BLOCK_EMPTY)
					cr_assert_fail(
						"step %d: block %lu of inode %lu is in state %d",
						step, i, ino, checks[i].state);
		}
	}
}

Test(checksums, no_record_makes_damage_readable)
{
	size_t nr_refused = 0;

	for (int step = 0; step < 600; step++) {
		uint64_t ino = INO + random_below(2), off = random_below(SIZE);

		if (bytes_of(ino)[off] && state_of(s, ino, off / BLOCK_SIZE) == BLOCK_GOOD)
			flip(ino, off);
		do_random_step();
		for (off = 0; off < SIZE; off += BLOCK_SIZE)
			nr_refused += read_at(ino, off, MIN(BLOCK_SIZE, SIZE - off)) == -EIO;
	}
	cr_assert_gt(nr_refused, 100);
}

/* ---- between replicas ---- */

static int count_written(void *ctx, uint64_t off, const void *bytes, size_t len)
{
	(void)off, (void)bytes;
	*(size_t *)ctx += len;
	return 0;
}

/* Brings INO in TO up to date. Returns the number of bytes that had to be written. */
static size_t transfer_file(struct store *to)
{
	size_t written = 0;

	for (uint64_t first = 0; first < blocks_of(SIZE);) {
		struct transfer t = { .ino = INO, .first = first };
		struct wire_writer out = { 0 };
		struct known_sums known = { 0 };
		size_t nr = blocks_of(SIZE) - first;

		cr_assert_eq(transfer_list_known(to, INO, first, &known), 0);
		cr_assert_eq(transfer_build(s, nr,
					    (struct wire_blob){ known.sums.buf,
								(uint32_t)known.sums.len },
					    &out, &t),
			     0);
		cr_assert(transfer_is_valid(&t, nr));
		cr_assert_eq(transfer_install(to, &t, SIZE, TRANSFER_BASE_OTHER, count_written,
					      &written),
			     0);
		if (t.data.len) {
			((uint8_t *)t.data.p)[0] ^= 1;
			cr_assert(!transfer_is_valid(&t, nr) ||
				  state_of(s, INO, 0) == BLOCK_UNCHECKED);
		}
		first += t.kinds.len;
		wire_writer_release(&known.sums);
		wire_writer_release(&out);
	}
	return written;
}

Test(checksums, a_transfer_sends_only_what_differs)
{
	struct store *to = formatted_store();
	struct txn t = { 0 };

	cr_assert_eq(transfer_file(to), SIZE);
	write_at(INO, CHUNK_SIZE + 4000, 200);
	txn_punch(&t, INO, 8192, 8192);
	memset(bytes_of(INO) + 8192, 0, 8192);
	cr_assert_eq(apply(s, &t, EPOCH), 0);
	cr_assert_eq(transfer_file(to), 2 * BLOCK_SIZE);
	cr_assert_eq(read_from(to, INO, 0, SIZE), 0);
	store_close(to);
}

Test(checksums, a_transfer_gives_no_checksum_to_damaged_or_unchecked_bytes)
{
	struct store *to = formatted_store();

	cr_assert_eq(checksums_delete_some(store_meta(s), INO, 0, CHUNK_SIZE), 0);
	flip(INO, CHUNK_SIZE);
	transfer_file(to);
	cr_assert_eq(state_of(to, INO, 1), BLOCK_UNCHECKED);
	cr_assert_eq(state_of(to, INO, CHUNK_BLOCKS), BLOCK_BAD);
	cr_assert_eq(state_of(to, INO, CHUNK_BLOCKS + 1), BLOCK_GOOD);
	store_close(to);
}
