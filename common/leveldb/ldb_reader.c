/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * LevelDB's log format (doc/log_format.md there): blocks of 32 KiB; in them pieces of le32 masked CRC-32C of type and
 * bytes, le16 length, u8 type, bytes. A record is one piece or several; no piece goes over the end of a block.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/types.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/leveldb/ldb_log.h"

enum { BLOCK = 32768, HEADER = 7, SECTOR = 512 };
#define CRC_POLYNOMIAL 0x82f63b78
#define CRC_MASK_DELTA 0xa282ead8
enum piece { PIECE_BAD = -1, PIECE_END = 0, PIECE_FULL = 1, PIECE_FIRST = 2, PIECE_MIDDLE = 3, PIECE_LAST = 4 };

void ldb_reader_init(struct ldb_reader *r, const void *buf, size_t len)
{
	*r = (struct ldb_reader){ .p = buf, .len = len };
	for (uint32_t i = 0; i < 256; i++) {
		uint32_t c = i;

		for (int bit = 0; bit < 8; bit++)
			c = c & 1 ? c >> 1 ^ CRC_POLYNOMIAL : c >> 1;
		r->crc[i] = c;
	}
}

void ldb_reader_release(struct ldb_reader *r)
{
	free(r->buf);
}

static uint32_t crc_extend(const struct ldb_reader *r, uint32_t crc, const uint8_t *p, size_t len)
{
	uint32_t c = ~crc;

	for (size_t i = 0; i < len; i++)
		c = r->crc[(c ^ p[i]) & 0xff] ^ c >> 8;
	return ~c;
}

static uint32_t masked_crc(const struct ldb_reader *r, const uint8_t *p, size_t len)
{
	uint32_t c = crc_extend(r, 0, p, len);

	return (c >> 15 | c << 17) + CRC_MASK_DELTA;
}

bool ldb_ends_with_crc(const void *bytes, size_t len)
{
	struct ldb_reader r;

	ldb_reader_init(&r, bytes, len);
	return len >= 4 && get_le32(r.p + len - 4) == masked_crc(&r, r.p, len - 4);
}

static uint32_t stored_crc(const uint8_t *head)
{
	uint32_t c = get_le32(head) - CRC_MASK_DELTA;

	return c >> 17 | c << 15;
}

/* The piece at r->pos, which goes behind it; where there is none, it stays. */
static enum piece read_piece(struct ldb_reader *r, const uint8_t **ret_data, size_t *ret_len)
{
	size_t left = BLOCK - r->pos % BLOCK, len;
	const uint8_t *head = r->p + r->pos;

	if (r->len - r->pos < HEADER)
		return PIECE_END;
	len = get_le16(head + 4);
	if (HEADER + len <= left && HEADER + len > r->len - r->pos)
		return PIECE_END;
	if (HEADER + len > left || head[6] < PIECE_FULL || head[6] > PIECE_LAST ||
	    get_le32(head) != masked_crc(r, head + 6, len + 1))
		return PIECE_BAD;
	*ret_data = head + HEADER;
	*ret_len = len;
	r->pos += HEADER + len;
	return (enum piece)head[6];
}

/* ---- why the piece at r->pos cannot be read; its header is in the file ---- */

/* The most bytes that it can have, in its block and in the file. */
static size_t most_bytes(const struct ldb_reader *r)
{
	return MIN(BLOCK - r->pos % BLOCK, r->len - r->pos) - HEADER;
}

/* The piece is whole under another length than its header gives. */
static bool has_wrong_length(const struct ldb_reader *r)
{
	const uint8_t *head = r->p + r->pos;
	uint32_t crc = 0, stored = stored_crc(head);
	size_t most = most_bytes(r);

	if (head[6] < PIECE_FULL || head[6] > PIECE_LAST)
		return false;
	for (size_t len = 0; len <= most; len++) {
		crc = crc_extend(r, crc, head + 6 + len, 1);
		if (crc == stored)
			return true;
	}
	return false;
}

/* The one bit of a piece with LEN bytes that explains its checksum if it has flipped, or -1. */
static ssize_t find_flipped_bit(const struct ldb_reader *r, size_t len)
{
	const uint8_t *head = r->p + r->pos;
	uint32_t in_header = get_le32(head) ^ masked_crc(r, head + 6, len + 1);
	uint32_t syndrome = stored_crc(head) ^ crc_extend(r, 0, head + 6, len + 1), effect = 1;

	if (__builtin_popcount(in_header) == 1)
		return __builtin_ctz(in_header);
	/* A CRC is linear: what a bit does to it depends only on its distance from the end. */
	for (size_t bit = 8 * (len + 1); bit-- > 0;) {
		effect = effect & 1 ? effect >> 1 ^ CRC_POLYNOMIAL : effect >> 1;
		if (effect == syndrome)
			return (ssize_t)(6 * 8 + bit);
	}
	return -1;
}

/* A sector that has not reached the disk reads as zeros, from the end of some piece on. */
static bool may_be_lost(const struct ldb_reader *r, size_t sector)
{
	for (size_t at = MAX(sector * SECTOR, r->pos); at < MIN((sector + 1) * SECTOR, r->len); at++)
		if (r->p[at])
			return false;
	return true;
}

static bool has_lost_sector(const struct ldb_reader *r, size_t len)
{
	for (size_t sector = r->pos / SECTOR; sector * SECTOR < r->pos + len; sector++)
		if (may_be_lost(r, sector))
			return true;
	return false;
}

/* Can a loss of power have left this of a piece that LevelDB wrote? */
static bool may_be_torn(const struct ldb_reader *r)
{
	const size_t len = HEADER + get_le16(r->p + r->pos + 4), left = BLOCK - r->pos % BLOCK;
	const uint8_t type = r->p[r->pos + 6];
	const bool is_header = (type == PIECE_FULL && len <= left) ||
			       (type == PIECE_FIRST && len == left) ||
			       (type == PIECE_MIDDLE && len == BLOCK && left == BLOCK) ||
			       (type == PIECE_LAST && len <= BLOCK && left == BLOCK);

	if (!is_header)
		return has_lost_sector(r, HEADER);
	return len > r->len - r->pos || has_lost_sector(r, len);
}

static bool has_flipped_bit(const struct ldb_reader *r)
{
	size_t len = get_le16(r->p + r->pos + 4);
	ssize_t bit = len <= most_bytes(r) ? find_flipped_bit(r, len) : -1;

	/* The piece may have had a single bit set in a lost sector. */
	return bit >= 0 && !may_be_lost(r, (r->pos + (size_t)bit / 8) / SECTOR);
}

/*
 * A later piece ends where the file does, so the writer did not stop in this one. Just any good
 * piece behind it proves nothing: a record may hold a user's file that is a LevelDB log.
 */
static bool is_followed_to_the_end(const struct ldb_reader *r)
{
	for (size_t at = r->pos + HEADER; at + HEADER <= r->len; at++) {
		const uint8_t *head = r->p + at;
		size_t len = r->len - at - HEADER;

		if (get_le16(head + 4) == len && get_le32(head) == masked_crc(r, head + 6, len + 1))
			return true;
	}
	return false;
}

/* ---- records ---- */

/* LevelDB gives up the rest of the block. We want to know what was written behind a gap, and look for it. */
static void find_piece(struct ldb_reader *r)
{
	size_t end = r->pos + BLOCK - r->pos % BLOCK, len;
	const uint8_t *data;

	end = end < r->len ? end : r->len;
	while (++r->pos < end) {
		size_t at = r->pos;
		bool found = r->p[at + HEADER - 1 < r->len ? at + HEADER - 1 : at] && read_piece(r, &data, &len) > PIECE_END;

		r->pos = at;
		if (found)
			return;
	}
}

static enum piece next_piece(struct ldb_reader *r, const uint8_t **ret_data, size_t *ret_len,
			     bool *ret_damaged)
{
	enum piece piece = read_piece(r, ret_data, ret_len);

	*ret_damaged = false;
	if (piece > PIECE_END || r->len - r->pos < HEADER)
		return piece;
	*ret_damaged = !may_be_torn(r) || has_wrong_length(r) || has_flipped_bit(r);
	if (piece == PIECE_END && !*ret_damaged && !is_followed_to_the_end(r))
		return PIECE_END;
	find_piece(r);
	return PIECE_BAD;
}

static int keep(struct ldb_reader *r, const uint8_t *data, size_t len)
{
	if (ARRAY_RESERVE(r->buf, r->buf_len + len))
		return -ENOMEM;
	if (len)
		memcpy(r->buf + r->buf_len, data, len);
	r->buf_len += len;
	return 0;
}

/* The rest of a block that has no room for a header is not used. */
static void skip_trailer(struct ldb_reader *r)
{
	size_t left = BLOCK - r->pos % BLOCK;

	if (left < HEADER)
		r->pos = left < r->len - r->pos ? r->pos + left : r->len;
}

int ldb_reader_next(struct ldb_reader *r, struct ldb_record *ret_rec)
{
	bool begun = false;

	r->buf_len = 0;
	for (;;) {
		enum piece piece;
		const uint8_t *data;
		size_t len, at;

		skip_trailer(r);
		at = r->pos;
		if (!begun)
			ret_rec->start = at;
		piece = next_piece(r, &data, &len, &ret_rec->is_damaged);
		if (piece == PIECE_END)
			return LDB_END;
		if (piece == PIECE_BAD)
			return LDB_GAP;
		if (begun != (piece == PIECE_MIDDLE || piece == PIECE_LAST)) {
			/* One without its end: what interrupts it is a beginning. */
			if (begun)
				r->pos = at;
			return LDB_GAP;
		}
		begun = true;
		if (piece == PIECE_FULL) {
			ret_rec->data = data;
			ret_rec->len = len;
			return LDB_RECORD;
		}
		if (keep(r, data, len) < 0)
			return -ENOMEM;
		if (piece == PIECE_LAST) {
			ret_rec->data = r->buf;
			ret_rec->len = r->buf_len;
			return LDB_RECORD;
		}
	}
}

/* Goes from piece to piece by their lengths, as LevelDB does when it checks no checksums. */
bool ldb_reader_next_damaged(struct ldb_reader *r, size_t *ret_at)
{
	for (skip_trailer(r); r->len - r->pos >= HEADER; skip_trailer(r)) {
		const uint8_t *head = r->p + r->pos;
		size_t len = get_le16(head + 4), most = most_bytes(r);
		bool ends_block = len > most || (!len && !head[6]);

		*ret_at = r->pos + 6;
		r->pos += HEADER + (ends_block ? most : len);
		if (!ends_block && get_le32(head) != masked_crc(r, head + 6, len + 1))
			return true;
	}
	return false;
}

/* The same for the length in its header. */
static ssize_t find_flipped_length(const struct ldb_reader *r)
{
	const uint8_t *head = r->p + r->pos;

	for (unsigned bit = 0; bit < 16; bit++) {
		size_t len = get_le16(head + 4) ^ 1U << bit;

		if (len <= most_bytes(r) && get_le32(head) == masked_crc(r, head + 6, len + 1))
			return 4 * 8 + bit;
	}
	return -1;
}

bool ldb_reader_next_flipped(struct ldb_reader *r, size_t *ret_bit)
{
	const uint8_t *data;
	ssize_t bit;
	size_t len;

	for (skip_trailer(r); read_piece(r, &data, &len) > PIECE_END; skip_trailer(r))
		;
	if (r->len - r->pos < HEADER)
		return false;
	bit = find_flipped_length(r);
	if (bit < 0 && has_flipped_bit(r))
		bit = find_flipped_bit(r, get_le16(r->p + r->pos + 4));
	*ret_bit = 8 * r->pos + (size_t)bit;
	return bit >= 0;
}
