/* SPDX-License-Identifier: GPL-2.0-or-later */
/* After a move, an inbox holds exactly what its reader had not read, at the same offsets. */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "migrate/unix/inbox.h"

static struct inbox box, moved;

static void release_both(void)
{
	inbox_release(&box);
	inbox_release(&moved);
}

TestSuite(inbox, .fini = release_both);

static void put(const char *text, uint32_t nr_passed)
{
	static const uint32_t ids[] = { 7 };
	const struct inbox_piece piece = { { text, (uint32_t)strlen(text) },
					   { ids, 4 * nr_passed },
					   { (uint8_t)text[0], 5 } };

	cr_assert_eq(inbox_put(&box, &piece), 0);
}

/* Returns the error of inbox_save(). */
static int move(uint64_t unread)
{
	struct wire_writer w = { 0 };
	int r = inbox_save(&box, unread, &w);

	inbox_release(&moved);
	moved.messages = box.messages;
	if (!r)
		cr_assert_eq(inbox_load(&moved, &(struct wire_reader){ w.buf, w.buf + w.len }), 0);
	wire_writer_release(&w);
	return r;
}

/* Writes everything; messages end in a bar. */
static const char *rest(struct inbox *b)
{
	static char text[100];
	struct inbox_piece piece;
	size_t len = 0;

	for (; inbox_next(b, &piece); inbox_advance(b, piece.data.len)) {
		memcpy(text + len, piece.data.p, piece.data.len);
		len += piece.data.len;
		if (b->messages)
			text[len++] = '|';
	}
	text[len] = 0;
	return text;
}

Test(inbox, a_stream_continues_at_every_unread_byte)
{
	put("abc", 0);
	put("defg", 0);
	put("hi", 0);
	inbox_advance(&box, 3);
	inbox_advance(&box, 2);
	for (uint64_t unread = 0; unread <= 5; unread++) {
		cr_assert_eq(move(unread), 0);
		cr_expect_eq(moved.written, 5 - unread);
		cr_expect_str_eq(rest(&moved), &"abcdefghi"[5 - unread]);
		cr_expect_eq(moved.written, 9);
	}
	cr_expect_eq(move(6), -ERANGE);
	cr_expect_str_eq(rest(&box), "fghi", "saving changes nothing");
}

Test(inbox, each_piece_keeps_its_sender)
{
	struct inbox_piece piece;

	put("abc", 0);
	put("def", 0);
	rest(&box);
	cr_assert_eq(move(4), 0);
	for (const char *uid = "ad"; *uid; uid++) {
		cr_assert(inbox_next(&moved, &piece));
		cr_expect_eq(piece.sender.uid, (uint32_t)*uid);
		cr_expect_eq(piece.sender.gid, 5);
		inbox_advance(&moved, piece.data.len);
	}
}

Test(inbox, trimming_keeps_what_may_be_unread)
{
	put("abc", 0);
	put("def", 0);
	put("ghi", 0);
	rest(&box);
	inbox_trim(&box, 4);
	cr_expect_eq(inbox_kept(&box), 6);
	cr_assert_eq(move(4), 0);
	cr_expect_str_eq(rest(&moved), "fghi");
	inbox_trim(&box, 0);
	cr_expect_eq(inbox_kept(&box), 0);
	put("j", 0);
	cr_expect_str_eq(rest(&box), "j");
}

Test(inbox, messages_keep_their_boundaries_and_offsets)
{
	box.messages = true;
	put("one", 0);
	put("two", 0);
	put("", 0);
	put("four", 0);
	rest(&box);
	cr_assert_eq(move(7), 0);
	cr_expect_eq(moved.written, 3 + INBOX_MESSAGE_COST);
	cr_expect_str_eq(rest(&moved), "two||four|");
	cr_expect_eq(moved.written, box.written);
	cr_expect_eq(move(4), -EAGAIN, "the empty message may have been read or not");
	cr_expect_eq(move(6), -ERANGE);
}

Test(inbox, descriptors_go_with_the_first_byte)
{
	struct inbox_piece piece;

	put("ab", 1);
	cr_assert(inbox_next(&box, &piece));
	cr_expect_eq(piece.passed.len, 4);
	cr_expect_eq(move(0), -EBUSY);
	inbox_advance(&box, 1);
	cr_assert(inbox_next(&box, &piece));
	cr_expect_eq(piece.passed.len, 0);
	cr_expect_eq(move(1), -EBUSY);
	cr_assert_eq(move(0), 0);
	cr_expect_str_eq(rest(&moved), "b");
}
