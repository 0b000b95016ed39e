/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Building a change. Extent: u8 kind, le64 ino, le64 off, le64 len, then the bytes when it is a WRITE or APPEND, or le64 inode and le64
 * offset of where they come from when it is a COPY.
 */
#include "fs/kv/txn.h"

#include <errno.h>
#include <stdlib.h>

#include "common/bytes.h"

void txn_init(struct txn *t)
{
	*t = (struct txn){ 0 };
}

void txn_release(struct txn *t)
{
	batch_release(&t->meta);
	free(t->charges.of);
	wire_writer_release(&t->extents);
	wire_writer_release(&t->parts);
	txn_init(t);
}

void txn_clear(struct txn *t)
{
	t->meta.len = 0;
	t->meta.err = 0;
	quota_charges_clear(&t->charges);
	t->extents.len = 0;
	t->extents.err = 0;
	t->parts.len = 0;
	t->parts.err = 0;
	t->nr_made = t->nr_freed = 0;
}

int txn_error(const struct txn *t)
{
	return t->meta.err ? t->meta.err : t->extents.err ? t->extents.err : t->parts.err;
}

bool txn_is_empty(const struct txn *t)
{
	return !t->meta.len && !t->extents.len;
}

static int put_extent(struct txn *t, enum extent_kind kind, uint64_t ino, uint64_t off, const void *buf, uint64_t len)
{
	size_t room = EXTENT_HEADER + (buf ? (size_t)len : 0);
	uint8_t *p = wire_reserve(&t->extents, room);

	if (!p)
		return t->extents.err;
	p[0] = (uint8_t)kind;
	put_le64(p + 1, ino);
	put_le64(p + 9, off);
	put_le64(p + 17, len);
	if (buf)
		memcpy(p + EXTENT_HEADER, buf, len);
	return 0;
}

int txn_write(struct txn *t, uint64_t ino, uint64_t off, const void *buf, size_t len)
{
	return put_extent(t, EXTENT_WRITE, ino, off, buf, len);
}

int txn_append(struct txn *t, uint64_t ino, uint64_t off, const void *buf, size_t len)
{
	return put_extent(t, EXTENT_APPEND, ino, off, buf, len);
}

int txn_truncate(struct txn *t, uint64_t ino, uint64_t size)
{
	return put_extent(t, EXTENT_TRUNCATE, ino, size, NULL, 0);
}

int txn_punch(struct txn *t, uint64_t ino, uint64_t off, uint64_t len)
{
	return put_extent(t, EXTENT_PUNCH, ino, off, NULL, len);
}

int txn_reserve(struct txn *t, uint64_t ino, uint64_t off, uint64_t len)
{
	return put_extent(t, EXTENT_RESERVE, ino, off, NULL, len);
}

int txn_remove(struct txn *t, uint64_t ino)
{
	return put_extent(t, EXTENT_REMOVE, ino, 0, NULL, 0);
}

void txn_remove_to_truncate(struct txn *t, size_t at, uint64_t size)
{
	t->extents.buf[at] = EXTENT_TRUNCATE;
	put_le64(t->extents.buf + at + 9, size);
}

int txn_copy(struct txn *t, uint64_t ino, uint64_t off, uint64_t from, uint64_t from_off, uint64_t len)
{
	int r = put_extent(t, EXTENT_COPY, ino, off, NULL, len);
	uint8_t *p = r < 0 ? NULL : wire_reserve(&t->extents, EXTENT_SOURCE);

	if (!p)
		return t->extents.err;
	put_le64(p, from);
	put_le64(p + 8, from_off);
	return 0;
}

int txn_add_extent(struct txn *t, const struct extent *e)
{
	return put_extent(t, e->kind, e->ino, e->off, e->bytes, e->len);
}

void extent_set_end(uint8_t *extents, size_t at, size_t end)
{
	put_le64(extents + at + 17, end - at - EXTENT_HEADER);
}

int txn_extend(struct txn *t, size_t at, const void *buf, size_t len)
{
	int r = wire_put_bytes(&t->extents, buf, len);

	if (!r)
		extent_set_end(t->extents.buf, at, t->extents.len);
	return r;
}

/* What follows the header of E, with LEFT bytes to the end. */
static int take_rest(struct extent *e, const uint8_t *p, size_t left, size_t *pos)
{
	uint64_t end;

	switch (e->kind) {
	case EXTENT_WRITE:
	case EXTENT_APPEND:
		if (e->len > left)
			return -EBADMSG;
		e->bytes = p;
		*pos += e->len;
		return 0;
	case EXTENT_COPY:
		if (left < EXTENT_SOURCE)
			return -EBADMSG;
		e->from = get_le64(p);
		e->from_off = get_le64(p + 8);
		*pos += EXTENT_SOURCE;
		return !e->from || add_overflows(e->from_off, e->len, &end) || end > INT64_MAX ? -EBADMSG : 0;
	default:
		return 0;
	}
}

int extent_next(const void *buf, size_t len, size_t *pos, struct extent *ret_extent)
{
	if (*pos == len)
		return 0;
	if (*pos > len || len - *pos < EXTENT_HEADER)
		return -EBADMSG;
	const uint8_t *p = (const uint8_t *)buf + *pos;
	struct extent e = {
		.kind = p[0], .ino = get_le64(p + 1), .off = get_le64(p + 9), .len = get_le64(p + 17)
	};
	size_t left = len - *pos - EXTENT_HEADER;
	uint64_t end;
	int r;

	if (e.kind < EXTENT_WRITE || e.kind > EXTENT_COPY || !e.ino || add_overflows(e.off, e.len, &end) ||
	    end > INT64_MAX)
		return -EBADMSG;
	*pos += EXTENT_HEADER;
	r = take_rest(&e, p + EXTENT_HEADER, left, pos);
	if (r < 0)
		return r;
	*ret_extent = e;
	return 1;
}
