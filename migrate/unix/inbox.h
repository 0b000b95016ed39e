/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What has arrived for one descriptor of a relay. It stays here after it was written to the
 * descriptor, for as long as the reader may not have read it: if the reader moves to another node,
 * the unread part is written again there. Pure.
 *
 * Offsets count the bytes of a stream. A message counts INBOX_MESSAGE_COST more than its bytes, so
 * that empty messages use up the sender's window too.
 */
#ifndef CFS_MIGRATE_UNIX_INBOX_H
#define CFS_MIGRATE_UNIX_INBOX_H

#include "wire/codec.h"

enum { INBOX_MESSAGE_COST = 64 };

struct inbox_item;

/* Starts zeroed. */
struct inbox {
	bool messages; /* the boundaries between the items matter */
	struct inbox_item *first, *last;
	struct inbox_item *next; /* to be written; NULL: none */
	uint32_t skip; /* the bytes of `next` that are written */
	uint64_t written; /* an offset */
	uint64_t kept; /* the bytes before `written` that are still here */
};

/* Who has sent data, as SCM_CREDENTIALS shows it. */
struct sender {
	uint32_t uid, gid;
};

struct inbox_piece {
	struct wire_blob data;
	struct wire_blob passed; /* le32 ids of the channels whose descriptors go with the data */
	struct sender sender;
};

void inbox_release(struct inbox *b);
uint64_t inbox_cost(const struct inbox *b, size_t len);
/* Copies PIECE. Returns 0 or -ENOMEM. */
int inbox_put(struct inbox *b, const struct inbox_piece *piece);
/* False: everything is written. */
bool inbox_next(const struct inbox *b, struct inbox_piece *ret_piece);
/* LEN bytes of that piece were written; of a message, all. */
void inbox_advance(struct inbox *b, size_t len);
/* The reader has at most UNREAD bytes left to read. */
void inbox_trim(struct inbox *b, uint64_t unread);
/* The bytes that were written and are still here. */
uint64_t inbox_kept(const struct inbox *b);

/*
 * Saves all that the reader has not read, which is the last UNREAD written bytes and the rest.
 * Returns 0; -EBUSY if descriptors go with that; -EAGAIN if UNREAD does not tell what was read,
 * because of an empty message; -ERANGE if fewer bytes were written.
 */
int inbox_save(const struct inbox *b, uint64_t unread, struct wire_writer *w);
int inbox_load(struct inbox *b, struct wire_reader *rd);

#endif
