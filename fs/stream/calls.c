/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/calls.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "fs/kv/batch.h"

enum { LISTING_BYTES = 128 << 10 };

static int decode(enum msg_type type, struct wire_blob bytes, void *rep)
{
	struct wire_reader rd = wire_reader_of(&bytes);

	return msg_info((uint16_t)type)->decode_rep(&rd, rep) < 0 ? -EPROTO : 0;
}

static int call_live(const struct fs_calls *c, enum msg_type type, void *req, void *rep,
		     struct wire_writer *bytes)
{
	int r;

	bytes->len = 0;
	r = c->call(c->ctx, type, req, bytes);
	return r < 0 ? r : decode(type, wire_blob_of(bytes), rep);
}

int fs_call(const struct fs_calls *c, uint32_t id, enum msg_type type, void *req, void *rep,
	    struct wire_writer *bytes)
{
	struct msg_snapshot_read_req outer = { .id = id, .type = (uint16_t)type };
	struct msg_snapshot_read_rep answer;
	REPLY_SCOPE(inner);
	int r;

	if (id == SNAPSHOT_LIVE)
		return call_live(c, type, req, rep, bytes);
	r = msg_info((uint16_t)type)->encode_req(&inner, req);
	outer.request = wire_blob_of(&inner);
	if (!r)
		r = call_live(c, MSG_snapshot_read, &outer, &answer, bytes);
	return r < 0 ? r : decode(type, answer.reply, rep);
}

int fs_call_plain(const struct fs_calls *c, uint32_t id, enum msg_type type, void *req, void *rep)
{
	REPLY_SCOPE(bytes);

	return fs_call(c, id, type, req, rep, &bytes);
}

int fs_call_getattr(const struct fs_calls *c, uint32_t id, uint64_t ino, struct wire_attr *ret_attr)
{
	struct msg_getattr_rep rep = { 0 };
	int r = fs_call_plain(c, id, MSG_getattr, &(struct msg_getattr_req){ .ino = ino }, &rep);

	*ret_attr = !r && rep.attr.nlink ? rep.attr : (struct wire_attr){ 0 };
	return r == -ESTALE ? 0 : r;
}

int fs_call_lookup(const struct fs_calls *c, uint32_t id, uint64_t dir, const char *name,
		   struct wire_attr *ret_attr)
{
	struct msg_lookup_req req = { .parent = dir, .entry = name };
	struct msg_lookup_rep rep = { 0 };
	int r = fs_call_plain(c, id, MSG_lookup, &req, &rep);

	*ret_attr = rep.attr;
	return r;
}

int fs_call_range(const struct fs_calls *c, struct msg_snapshot_range_req req,
		  struct msg_snapshot_range_rep *ret_range)
{
	const uint64_t off = req.off, end = off + req.len;
	int r = fs_call_plain(c, SNAPSHOT_LIVE, MSG_snapshot_range, &req, ret_range);

	if (r == -ENOSYS)
		*ret_range = (struct msg_snapshot_range_rep){ end, 0 };
	else if (r < 0)
		return r;
	return ret_range->off < off || ret_range->off > end ||
			       ret_range->len > end - ret_range->off ||
			       ret_range->off + ret_range->len == off ?
		       -EPROTO :
		       0;
}

int fs_call_list(const struct fs_calls *c, uint32_t id, uint64_t dir, fs_entry_fn fn, void *ctx)
{
	char last[WIRE_NAME_MAX + 1] = "";
	struct msg_readdir_req req = { .ino = dir, .after = last, .max_bytes = LISTING_BYTES };
	struct msg_readdir_rep rep = { 0 };
	REPLY_SCOPE(bytes);
	int r = 0;

	while (!r && !rep.eof) {
		struct wire_attr attr;
		const char *name;

		r = fs_call(c, id, MSG_readdir, &req, &rep, &bytes);
		while (!r && (r = fileop_next_entry(&rep.entries, &attr, &name)) > 0) {
			snprintf(last, sizeof(last), "%s", name);
			r = fn(ctx, dir, name, &attr);
		}
	}
	return r;
}

int fs_call_xattr_names(const struct fs_calls *c, uint32_t id, uint64_t ino,
			int (*fn)(void *ctx, const char *name), void *ctx)
{
	struct msg_listxattr_rep rep = { 0 };
	REPLY_SCOPE(bytes);
	int r = fs_call(c, id, MSG_listxattr, &(struct msg_listxattr_req){ .ino = ino }, &rep,
			&bytes);
	const char *names = rep.names.p;

	if (!r && rep.names.len && names[rep.names.len - 1])
		return -EPROTO;
	for (size_t at = 0; !r && at < rep.names.len; at += strlen(names + at) + 1)
		r = fn(ctx, names + at);
	return r;
}

int fs_call_query(const struct fs_calls *c, struct msg_snapshot_query_req req,
		  int (*fn)(void *ctx, const struct batch_item *item), void *ctx,
		  uint64_t *ret_bytes)
{
	struct msg_snapshot_query_rep rep;
	uint8_t cursor[META_KEY_MAX];
	uint64_t sum = 0;
	REPLY_SCOPE(bytes);
	int r;

	do {
		struct batch_item item;

		r = call_live(c, MSG_snapshot_query, &req, &rep, &bytes);
		if (r < 0 || rep.cursor.len > sizeof(cursor))
			return r < 0 ? r : -EPROTO;
		for (size_t at = 0;
		     fn && !r && (r = batch_next(rep.items.p, rep.items.len, &at, &item)) > 0;)
			r = fn(ctx, &item);
		sum += rep.bytes;
		if (rep.cursor.len)
			memcpy(cursor, rep.cursor.p, rep.cursor.len);
		req.cursor = (struct wire_blob){ cursor, rep.cursor.len };
	} while (!r && req.cursor.len);
	if (ret_bytes)
		*ret_bytes = sum;
	return r;
}
