/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Maps, their catalog and the packing of objects, against plain bytes in memory. */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "fs/inode/inode.h"
#include "fs/objects/catalog.h"
#include "fs/objects/map_edit.h"
#include "fs/objects/packing.h"
#include "fs/objects/patches.h"
#include "fs/objects/read_parts.h"
#include "fs/objects/translate.h"
#include "tests/lib/fs_fixture.h"

enum {
	FIRST_INO = 10,
	FILES = 2,
	FILE_BYTES = 3 << 20,
	OBJECTS_MAX = 4096,
	KIB = 1024,
	MIB = 1 << 20
};

static struct fs_fixture f;
static struct fs_view view;
static uint8_t twins[FILES][FILE_BYTES], noise[2 * FILE_BYTES];
static uint8_t *objects[OBJECTS_MAX];
static uint64_t nr_objects, seed;

static uint64_t below(uint64_t limit)
{
	seed = object_hash(&seed, sizeof(seed));
	return seed % limit;
}

static int fetch(void *ctx, const struct wire_object_part *part, void *buf)
{
	(void)ctx;
	memcpy(buf, objects[part->object.number] + part->object_off, part->len);
	return 0;
}

static void set_up(void)
{
	fs_fixture_init(&f, 1 << 30);
	fs_fixture_store_only(&f);
	view = *store_view(f.store);
	view.fetch = fetch;
	for (size_t i = 0; i < sizeof(noise); i += sizeof(seed)) {
		below(1);
		memcpy(noise + i, &seed, sizeof(seed));
	}
}

static void tear_down(void)
{
	fs_fixture_release(&f);
}

TestSuite(map, .init = set_up, .fini = tear_down);

/* The store's own view cannot fetch, so this also shows that no change needs an object. */
static void commit(void)
{
	cr_assert_eq(map_translate(store_view(f.store), 0, &f.txn), 0);
	fs_fixture_apply(&f);
	txn_clear(&f.txn);
}

static struct wire_object store_object(const void *bytes, uint32_t len)
{
	cr_assert_lt(nr_objects, OBJECTS_MAX);
	objects[nr_objects] = memcpy(malloc(len), bytes, len);
	return (struct wire_object){ .writer = 1, .number = nr_objects++, .place = 7, .size = len };
}

static void add_object(size_t file, uint64_t off, uint32_t len)
{
	const uint8_t *bytes = memcpy(twins[file] + off, noise + below(FILE_BYTES), len);

	txn_punch(&f.txn, FIRST_INO + file, off, len);
	wire_put_object_part(&f.txn.parts,
			     &(struct wire_object_part){ FIRST_INO + file, off, len, 0,
							 store_object(bytes, len) });
}

static void add_write(size_t file, uint64_t off, size_t len)
{
	txn_write(&f.txn, FIRST_INO + file, off,
		  memcpy(twins[file] + off, noise + below(FILE_BYTES), len), len);
}

static void add_punch(size_t file, uint64_t off, size_t len)
{
	memset(twins[file] + off, 0, len);
	txn_punch(&f.txn, FIRST_INO + file, off, len);
}

static void add_truncation(size_t file, uint64_t size)
{
	memset(twins[file] + size, 0, FILE_BYTES - size);
	txn_truncate(&f.txn, FIRST_INO + file, size);
}

static void check_contents(size_t len)
{
	static uint8_t bytes[FILE_BYTES];

	for (size_t file = 0; file < FILES; file++) {
		cr_assert_eq(map_read(&view, FIRST_INO + file, bytes, len, 0), 0);
		cr_assert(!memcmp(bytes, twins[file], len));
	}
}

static size_t count_keys(uint8_t kind)
{
	VIEW_SCAN(s, &view, KEY_KIND(kind), VIEW_SAME_KIND);
	size_t nr = 0;

	while (view_next(&s))
		nr++;
	return nr;
}

static void drop_cut_rows(size_t file)
{
	MAP_EDIT(e, &view);

	cr_assert_eq(map_drop_cut_rows(&e, FIRST_INO + file), 0);
	cr_assert_eq(map_edit_finish(&e, &f.txn.meta), 0);
	commit();
}

static void check_that_all_goes(void)
{
	for (size_t file = 0; file < FILES; file++)
		txn_remove(&f.txn, FIRST_INO + file);
	commit();
	for (size_t i = 0; i < 100 && count_keys(META_MAP_CUT); i++)
		drop_cut_rows(i % FILES);
	for (const char *kind = "nmico"; *kind; kind++)
		cr_assert_eq(count_keys((uint8_t)*kind), 0, "keys %c are left", *kind);
	cr_assert_eq(count_keys(META_GARBAGE), nr_objects);
}

Test(map, random_changes_equal_a_twin)
{
	enum { SPAN = 40 * KIB };

	for (int step = 0; step < 1500; step++) {
		const size_t file = below(FILES), off = below(SPAN),
			     len = 1 + below(below(2) ? 300 : SPAN), from = below(SPAN);

		switch (below(8)) {
		case 0:
			add_truncation(file, off);
			add_write(file, from, len);
			break;
		case 1:
			add_write(file, from, len);
			add_punch(file, off, len);
			break;
		case 2:
			memcpy(twins[file] + off, twins[!file] + from, len);
			txn_copy(&f.txn, FIRST_INO + file, off, FIRST_INO + !file, from, len);
			break;
		case 3:
			add_write(file, off, len);
			add_write(file, from, len);
			break;
		default:
			add_object(file, off, (uint32_t)len);
		}
		commit();
		check_contents((size_t)2 * SPAN);
	}
	check_that_all_goes();
}

Test(map, a_large_cut_takes_effect_at_once_and_is_dropped_in_steps)
{
	enum { ROWS = 1200, ROW = 100, BYTES = ROWS * ROW };

	for (uint64_t i = 0; i < ROWS; i++)
		add_object(0, i * ROW, ROW);
	commit();
	add_punch(0, 150, BYTES - 300);
	commit();
	cr_assert_gt(count_keys(META_MAP_ROW), ROWS / 2);
	add_write(0, BYTES / 2 + 7, 333);
	add_object(0, BYTES - 5003, 333);
	commit();
	for (int step = 0; count_keys(META_MAP_CUT); step++) {
		cr_assert_lt(step, 10);
		check_contents(BYTES);
		drop_cut_rows(0);
	}
	check_contents(BYTES);
	cr_assert_eq(count_keys(META_MAP_ROW), 5);
	check_that_all_goes();
}

Test(map, a_write_into_an_object_survives_the_loss_of_its_extent)
{
	add_object(0, 0, MIB);
	commit();
	add_write(0, 5000, 100000);
	cr_assert_eq(map_translate(&view, 0, &f.txn), 0);
	f.txn.extents.len = 0;
	commit();
	check_contents(MIB);
}

Test(map, a_view_that_cannot_fetch_gives_no_zeros)
{
	uint8_t byte;

	add_object(0, 0, KIB);
	commit();
	cr_assert_eq(map_read(store_view(f.store), FIRST_INO, &byte, 1, 5), -EREMOTE);
}

Test(map, a_batch_keeps_its_order_when_writes_become_parts)
{
	for (int round = 0; round < 30; round++) {
		_cleanup_free_ struct packing p = { 0 };
		struct wire_writer bytes = { 0 };
		struct wire_blob object;
		struct txn rest = { 0 };

		for (int i = 0; i < 5; i++) {
			const size_t file = below(FILES),
				     off = MIB - (size_t)100 * KIB + below(MIB);

			if (!below(8))
				add_truncation(file, off);
			else
				add_write(file, off, 1 + below((uint64_t)400 * KIB));
		}
		if (packing_of_extents(wire_blob_of(&f.txn.extents), &p, &rest, &bytes, &object) >
		    0) {
			const struct wire_object o = store_object(object.p, object.len);

			packing_write_parts(&p, &o, &rest.parts);
			txn_release(&f.txn);
			f.txn = rest;
		}
		wire_writer_release(&bytes);
		commit();
		check_contents(FILE_BYTES);
	}
	cr_assert_gt(nr_objects, 10);
}

Test(map, the_rest_of_an_object_is_packed_anew_when_most_of_it_is_gone)
{
	_cleanup_free_ struct packing p = { 0 };

	add_object(0, MIB, MIB);
	commit();
	cr_assert_eq(packing_of_chunk(&view, FIRST_INO, MIB, FILE_BYTES, false, &p), 0);
	add_punch(0, MIB + KIB, MIB);
	commit();
	cr_assert_eq(packing_of_chunk(&view, FIRST_INO, MIB, FILE_BYTES, false, &p), 1);
	cr_assert_eq(p.size, KIB);
}

/* Reads as a mount does. Returns false if the primary would have to send the bytes. */
static bool read_by_parts(uint64_t off, uint32_t len, uint32_t flags)
{
	static uint8_t bytes[FILE_BYTES];
	__attribute__((cleanup(wire_writer_release))) struct wire_writer scratch = { 0 };
	const struct inode in = {
		.ino = FIRST_INO, .mode = S_IFREG, .size = FILE_BYTES, .layout = INODE_FILE
	};
	const struct msg_read_req req = { .off = off, .len = len, .flags = READ_PARTS | flags };
	struct wire_object_part part;
	struct msg_read_rep rep;
	const int r = read_parts_list(store_view(f.store), &scratch, &in, &req, len, &rep);

	cr_assert_geq(r, 0);
	if (!r)
		return false;
	for (size_t i = 0; i < FILE_BYTES; i++)
		bytes[i] = (uint8_t)~twins[0][i];
	while (object_parts_next(&rep.parts, &part) > 0)
		fetch(NULL, &part, bytes + part.off);
	cr_assert_leq(patches_apply(rep.data, 0, FILE_BYTES, NULL),
		      flags & READ_PATCHES ? 256 * KIB : 0);
	patches_apply(rep.data, off, off + len, bytes + off);
	cr_assert_arr_eq(bytes + off, twins[0] + off, len);
	return true;
}

Test(map, a_read_gets_overwritten_bytes_as_patches)
{
	add_object(0, 0, FILE_BYTES);
	commit();
	for (int i = 0; i < 20; i++) {
		add_write(0, below(FILE_BYTES - 5000), 1 + below(5000));
		add_punch(0, below(FILE_BYTES - 5000), 1 + below(5000));
		commit();
	}
	cr_assert_not(read_by_parts(0, FILE_BYTES, 0), "an older mount knows no patches");
	cr_assert(read_by_parts(0, FILE_BYTES, READ_PATCHES));
	for (int i = 0; i < 20; i++)
		cr_assert(read_by_parts(below(2 * MIB), 100 * KIB + (uint32_t)below(900 * KIB),
					READ_PATCHES | (i & 1 ? READ_AHEAD : 0)));
	add_write(0, 2 * MIB, 300 * KIB);
	commit();
	cr_assert_not(read_by_parts(0, FILE_BYTES, READ_PATCHES), "the patches are too large");
	cr_assert(read_by_parts(0, MIB, READ_PATCHES | READ_AHEAD));
}

Test(map, only_exact_names_are_those_of_objects)
{
	const struct wire_object o = { .writer = UINT64_MAX, .number = 2, .copy = 3 };
	struct object_name name = object_name(5, &o);
	struct wire_object parsed;
	uint32_t fs;

	cr_assert(object_name_parse(name.text, &fs, &parsed));
	cr_assert(fs == 5 && object_is_same(&parsed, &o) && parsed.copy == 3);
	name.text[0] = '+';
	cr_assert_not(object_name_parse(name.text, &fs, &parsed));
	cr_assert_not(object_name_parse("lost+found", &fs, &parsed));
}

Test(map, a_copy_that_stops_at_an_object_ends_with_a_block_of_the_target)
{
	struct msg_create_rep from, to;
	struct msg_copy_range_rep copy;
	struct msg_write_rep written;

	cr_assert_eq(FS_RUN(&f, create, &from, .parent = INODE_ROOT, .entry = "from"), 0);
	cr_assert_eq(FS_RUN(&f, create, &to, .parent = INODE_ROOT, .entry = "to"), 0);
	cr_assert_eq(FS_RUN(&f, write, &written, .ino = from.attr.ino, .data = { noise, MIB }), 0);
	txn_clear(&f.txn);
	wire_put_object_part(&f.txn.parts, &(struct wire_object_part){ from.attr.ino, 10000, KIB, 0,
								       store_object(noise, KIB) });
	commit();
	cr_assert_eq(FS_RUN(&f, copy_range, &copy, .from = from.attr.ino, .from_off = 7,
			    .ino = to.attr.ino, .len = MIB),
		     0);
	cr_assert_eq(copy.copied, 12288);
}
