/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Streams between two filesystems, and rollbacks, against digests of the trees. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/stream/apply.h"
#include "fs/stream/send.h"
#include "tests/lib/snapshot_world.h"

static struct client *near, *far;

static void up(void)
{
	near = snapshot_world_new(1);
	far = snapshot_world_new(1);
}

static void down(void)
{
	world_free(near->w);
	world_free(far->w);
}

TestSuite(stream, .init = up, .fini = down);

struct bytes {
	char *p;
	size_t len;
};

static struct bytes send_bytes(uint32_t base, uint32_t target)
{
	const struct stream_record begin = { .kind = STREAM_begin, .name = "s", .base_name = "" };
	const struct fs_calls calls = calls_of(near);
	struct bytes b = { 0 };
	struct stream out = { .file = open_memstream(&b.p, &b.len) };

	cr_assert_eq(stream_write(&out, &begin), 0);
	cr_assert_eq(stream_send(&calls, base, target, 0,
				 &(struct stream_sink){ stream_write, &out }),
		     0);
	fclose(out.file);
	stream_release(&out);
	return b;
}

/* With C NULL it only reads. */
static int receive(struct client *c, struct bytes b)
{
	const struct fs_calls calls = calls_of(c);
	struct stream in = { .file = fmemopen(b.p, b.len, "r") };
	struct applier a = { .calls = &calls, .nonce = 7 };
	struct stream_record rec;
	int r = stream_read(&in, &rec);

	while (!r && rec.kind != STREAM_end)
		r = stream_read(&in, &rec) ?: c ? applier_put(&a, &rec) : 0;
	fclose(in.file);
	stream_release(&in);
	applier_release(&a);
	return r;
}

static size_t transfer(uint32_t base, uint32_t target)
{
	struct bytes b = send_bytes(base, target);

	cr_assert_eq(receive(far, b), 0);
	free(b.p);
	cr_assert_eq(tree_digest(far, LIVE), tree_digest(near, target), "%u to %u", base, target);
	return b.len;
}

static uint32_t change_and_take(uint64_t *seed, unsigned nr_changes)
{
	char name[24];

	while (nr_changes--)
		change_at_random(near, seed);
	snprintf(name, sizeof(name), "s%llx", (unsigned long long)*seed);
	return take_snapshot(near, name);
}

static void send_at_random(uint64_t seed)
{
	uint32_t ids[20], at = SNAPSHOT_EMPTY;

	for (size_t i = 0; i < 20; i++)
		ids[i] = change_and_take(&seed, i % 4 ? 10 : 80);
	/* Forwards and backwards, by one snapshot and by many. */
	for (size_t i = 0; i < 40; i++) {
		uint32_t next_id = ids[i < 20 ? i : i * 7 % 20];

		transfer(at, next_id);
		at = next_id;
	}
}

Test(stream, any_snapshot_becomes_any_other)
{
	for (uint64_t seed = 1; seed <= (getenv("CFS_SEEDS") ? 200u : 3u); seed++) {
		send_at_random(seed);
		down();
		up();
	}
}

static void roll_back(uint32_t now, uint32_t target)
{
	const struct fs_calls calls = calls_of(near);
	struct applier a = { .calls = &calls, .nonce = now };

	cr_assert_eq(stream_send(&calls, now, target, SEND_KEEPS_JUNCTIONS,
				 &(struct stream_sink){ applier_put, &a }),
		     0);
	applier_release(&a);
}

Test(stream, a_rollback_keeps_later_snapshots_and_can_be_sent)
{
	uint64_t seed = 5, digest;
	uint32_t first = change_and_take(&seed, 200), second = change_and_take(&seed, 200), third;

	digest = tree_digest(near, second);
	transfer(SNAPSHOT_EMPTY, second);
	roll_back(second, first);
	cr_assert_eq(tree_digest(near, LIVE), tree_digest(near, first));
	cr_assert_eq(tree_digest(near, second), digest);
	third = take_snapshot(near, "third");
	transfer(second, third);
	roll_back(third, SNAPSHOT_EMPTY);
	cr_assert_eq(lookup(near, "a", &(struct msg_lookup_rep){ 0 }), 0);
}

Test(stream, has_little_more_than_the_changed_bytes)
{
	uint64_t ino = make_file(near, INODE_ROOT, "table");
	uint32_t first, second;

	for (unsigned i = 0; i < 4; i++)
		cr_assert_eq(write_filled(near, ino, i * FILE_IO_MAX, FILE_IO_MAX, 1), 0);
	first = take_snapshot(near, "first");
	/* Two in a row make the server save ahead. */
	for (unsigned i = 0; i < 40; i++)
		cr_assert_eq(write_filled(near, ino, (i / 2 * 50 + i % 2) * 4096, 4096, 200), 0);
	second = take_snapshot(near, "second");
	transfer(SNAPSHOT_EMPTY, first);
	cr_assert_lt(transfer(first, second), 40 * 4096 * 102 / 100);
}

Test(stream, any_cut_or_flipped_bit_is_noticed)
{
	uint64_t ino = make_file(near, INODE_ROOT, "small");
	struct bytes b;

	cr_assert_eq(write_filled(near, ino, 0, 100, 1), 0);
	b = send_bytes(SNAPSHOT_EMPTY, take_snapshot(near, "s"));
	cr_assert_eq(receive(NULL, b), 0);
	for (size_t at = 0; at < b.len; at++) {
		cr_assert(!at || receive(NULL, (struct bytes){ b.p, at }) == -EBADMSG);
		b.p[at] ^= (char)(1 << at % 8);
		cr_assert_lt(receive(NULL, b), 0, "at %zu", at);
		b.p[at] ^= (char)(1 << at % 8);
	}
	free(b.p);
}
