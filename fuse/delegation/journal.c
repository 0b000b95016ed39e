/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/delegation/journal.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "fs/inode/blocks.h"
#include "fs/reapply/guard.h"

static_assert(sizeof(struct journal_entry) == 92, "the next daemon reads it");
static_assert(offsetof(struct journal_entry, extents_end) == 88,
	      "cargo_add() fills the last four bytes");

static int put(struct txn *txn, const void *value, size_t len)
{
	return batch_put_key(&txn->meta, KEY_KIND(META_JOURNAL), value, len);
}

int journal_add_blank(struct txn *txn)
{
	return put(txn, &(struct journal_entry){ 0 }, sizeof(struct journal_entry));
}

static int note_subject(struct journal_entry *e, const struct fs_view *view)
{
	struct inode in;
	int r = inode_load(view, e->subject, &in);

	if (r < 0)
		return r;
	/* A directory can be replaced whenever it is empty. */
	if (e->new_named && inode_is_dir(&in))
		e->subject = 0;
	e->change = in.change;
	e->parent = in.parent;
	e->rights = reapply_rights(&in);
	e->flags |= in.nlink || in.flags & INODE_LINKABLE ? 0 : JOURNAL_NAMELESS;
	return 0;
}

/* An append, a merged page and a copy are all repeated as the plain write that they came to. */
static struct msg_write_req as_write(struct journal_entry *e, const struct txn *txn,
				     const struct journal_call *call, const struct op_reapply *row)
{
	const struct op_outcome out = op_outcome(call->type, call->req, call->rep);
	const bool kills_priv = row->write ? row->write->flags & WRITE_KILL_PRIV : row->cred->uid;
	struct extent last;

	for (size_t at = 0; extent_next(txn->extents.buf, txn->extents.len, &at, &last) > 0;)
		e->rest_len = (uint32_t)last.len;
	/* A page's bytes beyond the end of the file count as written. */
	e->head_len = (uint32_t)MIN(out.bytes.len, out.file->size - out.bytes.off) - e->rest_len;
	e->type = MSG_write;
	return (struct msg_write_req){ .cred = *row->cred,
				       .ino = out.bytes.ino,
				       .off = out.bytes.off,
				       .flags = kills_priv ? WRITE_KILL_PRIV : 0 };
}

/* The copy of a hole has punched the file, or grown it. 1: it was one, and *RET_REQ is that; 0; or
 * -errno. */
static int as_hole(struct journal_entry *e, const struct fs_view *view,
		   const struct journal_call *call, union op_request *ret_req)
{
	const struct msg_copy_range_req *q = &call->req->copy_range;
	const uint64_t len = call->rep->copy_range.copied;
	struct inode from, to = { 0 };
	uint64_t data = 0;
	int r = inode_load(view, q->from, &from) ?: inode_load(view, q->ino, &to);

	r = r ?: blocks_seek(view, &from, q->from_off, false, &data);
	if (r != -ENXIO && (r < 0 || data == q->from_off))
		return r;
	e->type = q->off < to.size ? MSG_fallocate : MSG_setattr;
	if (q->off < to.size)
		ret_req->fallocate = (struct msg_fallocate_req){ .cred = q->cred,
								 .ino = q->ino,
								 .off = q->off,
								 .len = len,
								 .mode = FALLOC_FL_PUNCH_HOLE |
									 FALLOC_FL_KEEP_SIZE };
	else
		ret_req->setattr = (struct msg_setattr_req){
			.cred = q->cred,
			.ino = q->ino,
			.size = q->off + len,
			.valid = SETATTR_SIZE | (q->cred.uid ? SETATTR_KILL_PRIV : 0)
		};
	return 1;
}

static struct journal_entry entry_for(const struct journal_call *call, const struct op_reapply *row)
{
	return (struct journal_entry){ .type = (uint16_t)call->type,
				       .uid = row->cred->uid,
				       .job = call->job,
				       .made = row->made,
				       .named = row->named,
				       .new_named = row->new_named,
				       .subject = row->ino ? *row->ino : row->loses_name };
}

int journal_add(struct txn *txn, const struct fs_view *view, const struct journal_call *call,
		struct wire_writer *buffer)
{
	const struct op_reapply row = op_reapply(call->type, call->req, call->rep);
	const union op_request *req = call->req;
	struct journal_entry e;
	union op_request plain;
	int r;

	if (!row.kind) {
		assert(op_needs(call->type, req).expendable);
		return journal_add_blank(txn);
	}
	e = entry_for(call, &row);
	r = row.copy ? as_hole(&e, view, call, &plain) : 0;
	if (r < 0)
		return r;
	if (!r && (row.write || row.copy))
		plain.write = as_write(&e, txn, call, &row);
	if (row.write || row.copy)
		req = &plain;
	r = e.subject ? note_subject(&e, view) : 0;
	*buffer = (struct wire_writer){ buffer->buf, .cap = buffer->cap,
					.level = FILEOP_LEVEL_REAPPLY };
	r = r ?: msg_info(e.type)->encode_req(buffer, req);
	r = r ?: wire_put_bytes(buffer, &e, sizeof(e));
	return r ?: put(txn, buffer->buf, buffer->len);
}

bool journal_next(struct cargo *c, size_t *pos, struct journal_item *ret_item)
{
	const struct wire_blob keys = cargo_keys(c);
	struct journal_item item = { 0 };
	struct batch_item it;

	while (batch_next(keys.p, keys.len, pos, &it) > 0) {
		if (*(const char *)it.key == META_CONTENT)
			item.head = it.val;
		if (*(const char *)it.key != META_JOURNAL)
			continue;
		item.request = (struct wire_blob){ it.val,
						   (uint32_t)(it.vlen - sizeof(*item.entry)) };
		item.entry = (struct journal_entry *)((const uint8_t *)it.val + item.request.len);
		item.rest = cargo_extents(c) + item.entry->extents_end - item.entry->rest_len;
		*ret_item = item;
		return true;
	}
	return false;
}

static size_t each_inode(struct wire_blob keys, size_t at, size_t end, journal_inode_fn fn,
			 void *ctx)
{
	struct batch_item it;
	size_t nr = 0;

	for (; at < end && batch_next(keys.p, keys.len, &at, &it) > 0; nr++)
		if (*(const char *)it.key == META_INODE)
			fn(ctx, meta_key_inode(it.key, it.klen));
	return nr;
}

/* An entry follows the keys of its change. Below FILEOP_LEVEL_REAPPLY a cargo has none. */
bool journal_each_changed(struct cargo *c, journal_inode_fn fn, void *ctx)
{
	const struct wire_blob keys = cargo_keys(c);
	struct journal_item item;
	size_t from = 0, nr = 0;

	for (size_t at = 0; journal_next(c, &at, &item); from = at)
		if (item.entry->type)
			nr += each_inode(keys, from, at, fn, ctx);
	return nr + each_inode(keys, from, keys.len, fn, ctx);
}

struct op_reapply journal_decode(const struct journal_item *item, union op_request *ret_req)
{
	struct wire_reader rd = wire_reader_of(&item->request);

	if (!item->entry->type)
		return (struct op_reapply){ 0 };
	if (msg_info(item->entry->type)->decode_req(&rd, ret_req) < 0)
		abort(); /* This program has encoded it. */
	return op_reapply(item->entry->type, ret_req, NULL);
}
