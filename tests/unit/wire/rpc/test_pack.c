/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When packing pays, what is packed comes back, and what only looks packed does no harm. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "cluster/config/config.h"
#include "fs/kv/txn.h"
#include "wire/rpc/pack_parts.h"
#include "wire/tcp/tcp_pace.h"

enum { MB = 1000000, BODY = 256 << 10 };

Test(pack, pays_on_slow_links_only)
{
	struct pack_gauge g = { 0 };

	cr_expect(!pack_pays(&g, 0), "the link is not known");
	cr_expect(pack_pays(&g, 100 * MB), "not tried yet");
	/* 400 MB/s, to a half: as good as a link of 200 MB/s. */
	pack_measured(&g, 400 * MB, 200 * MB, 1000000000);
	cr_expect(pack_pays(&g, 199 * MB));
	cr_expect(!pack_pays(&g, 201 * MB));
}

Test(pack, is_tried_again_when_content_did_not_shrink)
{
	struct pack_gauge g = { 0 };
	unsigned tries = 0;

	pack_measured(&g, 400 * MB, 400 * MB, 1000000000);
	for (int i = 0; i < 640; i++)
		tries += pack_pays(&g, 200 * MB);
	cr_expect_eq(tries, 20u, "each takes half as long as a body on the link");
	for (int i = 0; i < 640; i++)
		cr_expect(pack_pays(&g, 5 * MB), "beside this link a try costs next to nothing");
	for (int i = 0; i < 640; i++)
		cr_expect(!pack_pays(&g, 500 * MB), "no content makes it worth it on this link");
}

Test(pack, a_fast_link_is_not_taken_for_slow_after_a_hiccup)
{
	uint64_t pace = tcp_pace_next(0, 1000 * MB, true);

	cr_expect_eq(pace, 1000u * MB);
	cr_expect_eq(tcp_pace_next(pace, MB, true), pace, "there was no more to send");
	for (int i = 0; i < 2; i++)
		pace = tcp_pace_next(pace, 10 * MB, false);
	cr_expect_gt(pace, 500u * MB);
	for (int i = 0; i < 15; i++)
		pace = tcp_pace_next(pace, 10 * MB, false);
	cr_expect_eq(pace, 10u * MB, "it has become slow");
}

static struct wire_writer w;
static struct packer *packer;

static void init(void)
{
	packer = packer_new();
	cr_assert(packer);
	wire_writer_init(&w);
}

static void release(void)
{
	packer_free(packer);
	wire_writer_release(&w);
}

TestSuite(body, .init = init, .fini = release);

/* A frame behind another one, as in a stream's buffer. Returns its start. */
static size_t write_frame(size_t len, bool random)
{
	size_t start;
	uint8_t *p;

	wire_reserve(&w, 100);
	start = frame_begin(&w);
	p = wire_reserve(&w, len);
	cr_assert(p);
	for (size_t i = 0; i < len; i++)
		p[i] = random ? (uint8_t)rand() : (uint8_t)(i / 100);
	return start;
}

static struct frame *as_received(size_t start)
{
	size_t len = w.len - start - FRAME_HEADER_LEN;
	struct frame *frame = calloc(1, sizeof(*frame) + len);

	cr_assert(frame);
	frame->h = (struct frame_header){ .length = (uint32_t)len, .packed = true, .id = 7 };
	memcpy(frame->body, w.buf + start + FRAME_HEADER_LEN, len);
	return frame;
}

Test(body, comes_back_as_it_was)
{
	size_t start = write_frame(BODY, false);
	struct frame *frame;

	cr_assert(pack_body(packer, &w, start));
	cr_expect_lt(w.len - start, (size_t)BODY / 10);
	cr_assert_eq(unpack_body(packer, as_received(start), BODY, &frame), 0);
	cr_expect(frame->h.length == BODY && !frame->h.packed && frame->h.id == 7);
	for (size_t i = 0; i < BODY; i++)
		cr_assert_eq(frame->body[i], (uint8_t)(i / 100));
	free(frame);
}

Test(body, that_does_not_shrink_stays)
{
	size_t start = write_frame(BODY, true), len = w.len;
	uint8_t *before = malloc(len);

	cr_assert(before);
	memcpy(before, w.buf, len);
	cr_expect(!pack_body(packer, &w, start));
	cr_assert_eq(w.len, len);
	cr_expect(!w.err && !memcmp(before, w.buf, len));
	free(before);
}

Test(body, whose_length_is_a_lie_is_refused)
{
	size_t start = write_frame(BODY, false);
	struct frame *frame;

	cr_assert(pack_body(packer, &w, start));
	cr_expect_eq(unpack_body(packer, as_received(start), BODY - 1, &frame), -EMSGSIZE);
	for (int delta = -1; delta <= 1; delta += 2) {
		put_le32(w.buf + start + FRAME_HEADER_LEN, (uint32_t)(BODY + delta));
		cr_expect_eq(unpack_body(packer, as_received(start), 2 * BODY, &frame), -EBADMSG);
	}
}

Test(body, that_is_torn_or_empty_is_refused)
{
	size_t start = write_frame(BODY, false), end;
	struct frame *frame;

	cr_assert(pack_body(packer, &w, start));
	end = w.len;
	for (w.len = start + FRAME_HEADER_LEN; w.len < end; w.len++)
		cr_expect_eq(unpack_body(packer, as_received(start), BODY, &frame), -EBADMSG);
}

enum { FILE_BYTES = 160 << 10 };

/* Text that shrinks a little by itself, and to nothing beside a copy. */
static void fill_text(uint8_t *bytes, unsigned seed)
{
	for (size_t i = 0; i < FILE_BYTES; i++)
		bytes[i] = (uint8_t)('a' + (rand_r(&seed) >> 8) % 16);
}

/* A body has a secret among its keys and in one file, and a guess in another file. Returns its packed length. */
static size_t packed_with_guess(const uint8_t *secret, const uint8_t *guess)
{
	struct pack_part parts[PACK_PARTS_MAX];
	struct packer *p = packer_new();
	struct wire_writer out = { 0 };
	struct txn txn = { 0 };
	struct frame *frame;
	uint8_t *body, *raw;
	size_t len, nr;

	txn_write(&txn, 5, 0, secret, FILE_BYTES);
	txn_truncate(&txn, 5, FILE_BYTES);
	txn_copy(&txn, 6, 0, 5, 0, 100);
	txn_append(&txn, 7, 0, guess, FILE_BYTES);
	txn_write(&txn, 8, 0, "short", 5);
	frame_begin(&out);
	wire_put_bytes(&out, secret, FILE_BYTES);
	wire_put_bytes(&out, txn.extents.buf, txn.extents.len);
	len = out.len - FRAME_HEADER_LEN;
	body = out.buf + FRAME_HEADER_LEN;
	raw = memcpy(malloc(len), body, len);
	nr = pack_extent_parts((struct wire_blob){ body + FILE_BYTES, (uint32_t)txn.extents.len }, body, parts);
	cr_assert_eq(nr, 2u);
	cr_assert(pack_body_parts(p, &out, 0, parts, nr));

	frame = malloc(sizeof(*frame) + out.len);
	frame->h.length = (uint32_t)(out.len - FRAME_HEADER_LEN);
	memcpy(frame->body, out.buf + FRAME_HEADER_LEN, frame->h.length);
	cr_assert_eq(unpack_body(p, frame, UINT32_MAX, &frame), 0);
	cr_assert(frame->h.length == len && !memcmp(frame->body, raw, len));
	len = out.len;
	free(frame);
	free(raw);
	wire_writer_release(&out);
	txn_release(&txn);
	packer_free(p);
	return len;
}

Test(pack, the_length_does_not_tell_whether_two_files_are_alike)
{
	static uint8_t one[FILE_BYTES], other[FILE_BYTES];

	fill_text(one, 1);
	fill_text(other, 2);
	cr_expect_eq(packed_with_guess(one, one) + packed_with_guess(other, other),
		     packed_with_guess(one, other) + packed_with_guess(other, one));
}

Test(pack, what_may_mix_users_is_not_compressed)
{
	const struct msg_repl_record_req of_volume = { .fs = CONFIG_VOLUME_BASE + 1, .extents = { "x", 1 } };
	const uint16_t mixed[] = { MSG_readdir, MSG_copy_keys, MSG_object_put, MSG_object_get, MSG_config_get, MSG_ship, MSG_repl_record };
	const uint32_t fs = 1;

	for (size_t i = 0; i < sizeof(mixed) / sizeof(mixed[0]); i++)
		cr_expect(!pack_is_one_part(mixed[i], &fs));
	cr_expect(pack_is_one_part(MSG_copy_blocks, &fs) && !pack_is_one_part(MSG_copy_blocks, &of_volume.fs));
	cr_expect_eq(pack_extents_of(MSG_repl_record, &of_volume).len, 0u);
}
