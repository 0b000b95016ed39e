/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/undo/undo_store.h"

#include "fs/inode/dentry.h"

#define RECORD_FIELDS(F) \
	F(u64, mark) F(u64, file) F(u64, off) F(u64, len) F(blob, data) F(u8, nr_items)
#define ITEM_FIELDS(F) F(u8, kind) F(u64, ino) F(name, name) F(optional, before) F(optional, after)

#define PUT(type, field) wire_put_##type(w, &v->field);
#define GET(type, field) r = r ? r : wire_get_##type(rd, &v->field);

#define CODEC(what, FIELDS) \
	static void put_##what(struct wire_writer *w, const struct undo_##what *v) \
	{ \
		FIELDS(PUT) \
	} \
	static int get_##what(struct wire_reader *rd, struct undo_##what *v) \
	{ \
		int r = 0; \
		FIELDS(GET) \
		return r; \
	}

static void wire_put_optional(struct wire_writer *w, const struct wire_blob *v)
{
	wire_put_u8(w, &(uint8_t){ v->p != NULL });
	if (v->p)
		wire_put_blob(w, v);
}

static int wire_get_optional(struct wire_reader *rd, struct wire_blob *ret)
{
	uint8_t exists;
	int r = wire_get_u8(rd, &exists);

	*ret = (struct wire_blob){ 0 };
	return r < 0 || !exists ? r : wire_get_blob(rd, ret);
}

CODEC(header, UNDO_HEADER_FIELDS)
CODEC(claim, UNDO_CLAIM_FIELDS)
CODEC(record, RECORD_FIELDS)
CODEC(item, ITEM_FIELDS)

static int load(const struct fs_view *view, const struct meta_key *key, struct view_value *ret_val,
		struct wire_reader *ret_rd)
{
	int r = view_get(view, key, ret_val);

	if (r >= 0)
		*ret_rd = (struct wire_reader){ ret_val->p, (uint8_t *)ret_val->p + ret_val->len };
	return r;
}

/* Releases W. */
static int save(struct txn *txn, const struct meta_key *key, struct wire_writer *w)
{
	int r = w->err ? w->err : batch_put_key(&txn->meta, key, w->buf, w->len);

	wire_writer_release(w);
	return r;
}

int undo_header_load(const struct fs_view *view, uint64_t id, struct undo_header *ret_log)
{
	struct wire_reader rd;
	VIEW_VALUE(val);
	int r = load(view, KEY_UNDO(id, 0), &val, &rd);

	ret_log->id = id;
	return r < 0 ? r : get_header(&rd, ret_log);
}

int undo_header_save(struct txn *txn, const struct undo_header *log)
{
	struct wire_writer w = { 0 };

	put_header(&w, log);
	return save(txn, KEY_UNDO(log->id, 0), &w);
}

int undo_claim_load(const struct fs_view *view, uint64_t ino, struct undo_claim *ret_claim)
{
	struct wire_reader rd;
	VIEW_VALUE(val);
	int r = load(view, KEY_CLAIM(ino), &val, &rd);

	*ret_claim = (struct undo_claim){ 0 };
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	return get_claim(&rd, ret_claim);
}

int undo_claim_save(struct txn *txn, uint64_t ino, const struct undo_claim *claim)
{
	struct wire_writer w = { 0 };

	put_claim(&w, claim);
	return save(txn, KEY_CLAIM(ino), &w);
}

int undo_record_load(const struct fs_view *view, uint64_t id, uint64_t seq, struct undo_record *rec)
{
	struct wire_reader rd;
	int r = load(view, KEY_UNDO(id, seq), &rec->stored, &rd);

	if (r < 0)
		return r == -ENOENT ? -EBADMSG : r;
	rec->seq = seq;
	r = get_record(&rd, rec);
	if (rec->nr_items > UNDO_ITEMS_MAX)
		return -EBADMSG;
	for (size_t i = 0; !r && i < rec->nr_items; i++)
		r = get_item(&rd, &rec->items[i]);
	return r;
}

int undo_record_append(struct txn *txn, struct undo_header *log, const struct undo_record *rec)
{
	struct wire_writer w = { 0 };
	uint64_t seq = log->end;

	put_record(&w, rec);
	for (size_t i = 0; i < rec->nr_items; i++)
		put_item(&w, &rec->items[i]);
	log->bytes += w.len;
	log->top = log->end = seq + 1;
	return save(txn, KEY_UNDO(log->id, seq), &w);
}

bool undo_record_has_name_in(const struct undo_record *rec, uint64_t dir)
{
	for (size_t i = 0; i < rec->nr_items; i++)
		if (rec->items[i].kind == META_DENTRY && rec->items[i].ino == dir)
			return true;
	return false;
}

int undo_item_inode(const struct undo_item *item, struct wire_blob value, struct inode *ret_inode)
{
	*ret_inode = (struct inode){ .ino = item->ino };
	return value.p ? inode_decode(item->ino, value.p, value.len, ret_inode) : 0;
}

uint64_t undo_name_target(struct wire_blob value)
{
	struct dentry de;

	return value.p && !dentry_decode(value.p, value.len, &de) ? de.ino : 0;
}

bool undo_same_rights(const struct inode *a, const struct inode *b)
{
	const uint32_t flags = (ATTR_PROTECTED | ATTR_ACL) << INODE_ATTR_SHIFT;

	return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid &&
	       !((a->flags ^ b->flags) & flags) && a->project == b->project &&
	       !a->nlink == !b->nlink;
}
