/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/unix/inbox.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct inbox_item {
	struct inbox_item *next;
	uint32_t len, passed_len;
	struct sender sender;
	uint8_t bytes[]; /* the data, then the ids */
};

static void drop_first(struct inbox *b)
{
	struct inbox_item *item = b->first;

	b->first = item->next;
	if (!b->first)
		b->last = NULL;
	free(item);
}

void inbox_release(struct inbox *b)
{
	while (b->first)
		drop_first(b);
	b->next = NULL;
	b->skip = 0;
	b->kept = 0;
}

uint64_t inbox_cost(const struct inbox *b, size_t len)
{
	return len + (b->messages ? INBOX_MESSAGE_COST : 0);
}

int inbox_put(struct inbox *b, const struct inbox_piece *piece)
{
	struct inbox_item *item = malloc(sizeof(*item) + piece->data.len + piece->passed.len);

	if (!item)
		return -ENOMEM;
	*item = (struct inbox_item){ .len = piece->data.len,
				     .passed_len = piece->passed.len,
				     .sender = piece->sender };
	if (item->len)
		memcpy(item->bytes, piece->data.p, item->len);
	if (item->passed_len)
		memcpy(item->bytes + item->len, piece->passed.p, item->passed_len);
	*(b->last ? &b->last->next : &b->first) = item;
	b->last = item;
	if (!b->next)
		b->next = item;
	return 0;
}

bool inbox_next(const struct inbox *b, struct inbox_piece *ret_piece)
{
	const struct inbox_item *item = b->next;

	if (!item)
		return false;
	ret_piece->data = (struct wire_blob){ item->bytes + b->skip, item->len - b->skip };
	ret_piece->sender = item->sender;
	/* Descriptors go with the first byte. */
	ret_piece->passed = (struct wire_blob){ item->bytes + item->len,
						b->skip ? 0 : item->passed_len };
	return true;
}

void inbox_advance(struct inbox *b, size_t len)
{
	b->written += inbox_cost(b, len);
	b->kept += len;
	b->skip += (uint32_t)len;
	if (b->skip == b->next->len) {
		b->next = b->next->next;
		b->skip = 0;
	}
}

void inbox_trim(struct inbox *b, uint64_t unread)
{
	while (b->first != b->next && b->kept - b->first->len >= unread) {
		b->kept -= b->first->len;
		drop_first(b);
	}
}

uint64_t inbox_kept(const struct inbox *b)
{
	return b->kept;
}

/* Finds the first unread byte. Returns 0 or an error of inbox_save(). */
static int find_unread(const struct inbox *b, uint64_t unread, const struct inbox_item **ret_item,
		       uint32_t *ret_skip)
{
	const struct inbox_item *item = b->first;
	uint64_t read = b->kept - unread;

	if (unread > b->kept)
		return -ERANGE;
	for (; item != b->next && read && read >= item->len; item = item->next)
		read -= item->len;
	if (item != b->next && !item->len)
		return -EAGAIN;
	if (b->messages && read)
		return -ERANGE;
	*ret_item = item;
	*ret_skip = (uint32_t)read;
	return 0;
}

int inbox_save(const struct inbox *b, uint64_t unread, struct wire_writer *w)
{
	const struct inbox_item *from;
	uint64_t offset = b->written - unread;
	uint32_t skip, nr = 0;
	int r = find_unread(b, unread, &from, &skip);

	if (r)
		return r;
	for (const struct inbox_item *item = from; item != b->next; item = item->next)
		offset -= inbox_cost(b, 0);
	for (const struct inbox_item *item = from; item; item = item->next, nr++)
		if (item->passed_len && (item != from || !skip))
			return -EBUSY;
	wire_put_u64(w, &offset);
	wire_put_u32(w, &nr);
	for (const struct inbox_item *item = from; item; item = item->next, skip = 0) {
		wire_put_u32(w, &item->sender.uid);
		wire_put_u32(w, &item->sender.gid);
		wire_put_blob(w, &(struct wire_blob){ item->bytes + skip, item->len - skip });
	}
	return 0;
}

int inbox_load(struct inbox *b, struct wire_reader *rd)
{
	struct inbox_piece piece = { 0 };
	uint32_t nr;
	int r = 0;

	if (wire_get_u64(rd, &b->written) || wire_get_u32(rd, &nr))
		return -EBADMSG;
	while (!r && nr--) {
		if (wire_get_u32(rd, &piece.sender.uid) || wire_get_u32(rd, &piece.sender.gid) ||
		    wire_get_blob(rd, &piece.data))
			return -EBADMSG;
		r = inbox_put(b, &piece);
	}
	return r;
}
