/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/ops/undo_capture.h"

#include <string.h>
#include <sys/param.h>

#include "fs/inode/blocks.h"
#include "fs/ops/content.h"

enum { PIECE_MAX = 256 << 10, TRUNCATE_STEP = 1 << 20 };

struct capture {
	struct op_env *env;
	const struct wire_undo_tag *tag;
	struct txn out; /* apart from the change's own, from which `rec` borrows */
	struct undo_record rec;
	struct view_value old[UNDO_ITEMS_MAX];
	char names[UNDO_ITEMS_MAX][WIRE_NAME_MAX + 1];
	bool needs_record;
	struct op_bytes destroyed;
};

int undo_admit(const struct fs_view *view, uint64_t id, struct undo_header *ret_log)
{
	int r = undo_header_load(view, id, ret_log);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	return ret_log->is_fenced ? UNDO_FENCED : !ret_log->is_closed;
}

int undo_truncate(struct op_env *env, struct inode *in, uint64_t size, struct txn *txn)
{
	uint64_t all = in->size - size, most = MIN(all, in->blocks * BLOCK_SIZE);
	uint64_t step = most <= TRUNCATE_STEP ? all : TRUNCATE_STEP, data;
	int r;

	/* Refuse before the first step, and leave a margin for the records' own fields. */
	if (env->undo->bytes + most + most / 16 > UNDO_BYTES_MAX)
		return UNDO_FULL;
	r = room_settle(&(struct room){ env->room.space, env->room.ctx, most }, env->view, false);
	while (2 * step < all &&
	       blocks_seek(env->view, in, in->size - 2 * step, false, &data) == -ENXIO)
		step *= 2;
	return r < 0 ? r : content_set_size(env, in, in->size - step, txn);
}

/* Contents and holes are recorded as ranges, and all other keys follow from the inodes. */
static int add_item(struct capture *c, const struct batch_item *k)
{
	struct undo_item item = { .kind = *(const uint8_t *)k->key,
				  .ino = meta_key_inode(k->key, k->klen),
				  .after = { k->val, (uint32_t)k->vlen } };
	size_t n = c->rec.nr_items, len;
	const char *name;
	int r;

	if (item.kind != META_INODE && item.kind != META_DENTRY && item.kind != META_XATTR)
		return 0;
	if (n == UNDO_ITEMS_MAX)
		return UNDO_TOO_LARGE;
	name = meta_key_name(k->key, k->klen, &len);
	item.name = memcpy(c->names[n], name, len);
	r = view_get(c->env->view, meta_key_add_name(KEY_OF(item.kind, item.ino), item.name),
		     &c->old[n]);
	if (!r)
		item.before = (struct wire_blob){ c->old[n].len ? c->old[n].p : "",
						  (uint32_t)c->old[n].len };
	c->rec.items[c->rec.nr_items++] = item;
	c->needs_record |= item.kind != META_INODE;
	return r == -ENOENT ? 0 : r;
}

/*
 * The record of a file's first write since a mark restores its size and times. So later writes
 * need no record of the inode, and none of bytes beyond that size. A change of rights always gets
 * a record, or a rollback would show old contents under the new rights.
 */
static int claim_inode(struct capture *c, const struct inode *before, const struct inode *after)
{
	const struct undo_header *log = c->env->undo;
	bool is_of_contents = after->ino == c->destroyed.ino && S_ISREG(after->mode);
	struct undo_claim claim;
	int r = undo_claim_load(c->env->view, after->ino, &claim);

	if (r < 0)
		return r;
	if (claim.log != log->id || claim.change != before->change)
		claim = (struct undo_claim){ .log = log->id, .first = log->end };
	c->needs_record |= !is_of_contents || claim.mark != c->tag->mark ||
			   !undo_same_rights(before, after);
	if (c->needs_record) {
		claim.last = log->end;
		claim.mark = is_of_contents ? c->tag->mark : 0;
		claim.size = before->size;
	}
	if (c->tag->is_uncertain)
		claim.first = claim.last + 1;
	claim.change = after->change;
	if (is_of_contents) {
		struct op_bytes *d = &c->destroyed;
		uint64_t end = MIN(claim.size, before->size);

		c->rec.file = after->ino;
		d->off = after->size < before->size ? after->size : d->off;
		d->len = d->off < end ? MIN(d->len, end - d->off) : 0;
	}
	return undo_claim_save(&c->out, after->ino, &claim);
}

/* 1: the item belongs in the record. The source of a copy is saved without being changed. */
static int note_inode(struct capture *c, const struct undo_item *item)
{
	struct inode before, after;
	int r = undo_item_inode(item, item->before, &before);

	if (!r)
		r = undo_item_inode(item, item->after, &after);
	if (r || before.change == after.change)
		return r;
	r = undo_record_has_name_in(&c->rec, item->ino) ? 0 : claim_inode(c, &before, &after);
	return r < 0 ? r : 1;
}

static int record_items(struct capture *c)
{
	size_t nr_inodes = 0;

	for (size_t i = c->rec.nr_items; i-- > 0;) {
		struct undo_item *item = &c->rec.items[i];
		int r = item->kind == META_INODE ? note_inode(c, item) : 1;

		if (r < 0)
			return r;
		if (r)
			nr_inodes += item->kind == META_INODE;
		else
			*item = c->rec.items[--c->rec.nr_items];
	}
	if (nr_inodes > OP_CONFLICTS_MAX)
		return UNDO_TOO_LARGE;
	return c->needs_record ? undo_record_append(&c->out, c->env->undo, &c->rec) : 0;
}

/* Fills PIECE with the data or the hole at its offset, up to END. Holes are whole blocks. */
static int read_piece(struct op_env *env, const struct inode *in, uint64_t end,
		      struct undo_record *piece)
{
	uint64_t next = end;
	int r = blocks_seek(env->view, in, piece->off, false, &next);

	if (r == -ENXIO || (!r && next > piece->off)) {
		piece->off -= piece->off % BLOCK_SIZE;
		piece->len = blocks_of(MIN(next, end)) * BLOCK_SIZE - piece->off;
		return 0;
	}
	if (!r)
		r = blocks_seek(env->view, in, piece->off, true, &next);
	if (r < 0)
		return r;
	piece->len = MIN(MIN(next, end) - piece->off, PIECE_MAX);
	piece->stored.p = malloc(piece->len);
	piece->data = (struct wire_blob){ piece->stored.p, (uint32_t)piece->len };
	return piece->stored.p ? content_read(env, in, piece->stored.p, piece->len, piece->off) :
				 -ENOMEM;
}

static int record_contents(struct capture *c)
{
	uint64_t off = c->destroyed.off, end = off + c->destroyed.len, saved = 0;
	struct inode in;
	int r = inode_load(c->env->view, c->rec.file, &in);

	while (!r && off < end) {
		_cleanup_free_ struct undo_record piece = { .mark = c->rec.mark,
							    .file = in.ino,
							    .off = off };

		r = read_piece(c->env, &in, end, &piece);
		saved += piece.data.len;
		if (!r)
			r = saved > CHANGE_BYTES_MAX ?
				    UNDO_TOO_LARGE :
				    undo_record_append(&c->out, c->env->undo, &piece);
		off = piece.off + piece.len;
	}
	c->env->room.taken += saved;
	return r;
}

int undo_capture(struct op_env *env, const struct wire_undo_tag *tag, struct op_bytes bytes,
		 struct txn *txn)
{
	struct capture c = { .env = env, .tag = tag, .rec.mark = tag->mark, .destroyed = bytes };
	uint64_t end = env->undo->end;
	struct batch_item k;
	int r = txn_error(txn);

	for (size_t pos = 0; !r && batch_next(txn->meta.buf, txn->meta.len, &pos, &k) > 0;)
		r = add_item(&c, &k);
	if (!r)
		r = record_items(&c);
	if (!r && c.rec.file && c.destroyed.len)
		r = record_contents(&c);
	if (!r && env->undo->end != end)
		r = env->undo->bytes > UNDO_BYTES_MAX ? UNDO_FULL :
							undo_header_save(&c.out, env->undo);
	if (!r)
		r = batch_append(&txn->meta, c.out.meta.buf, c.out.meta.len);
	for (size_t i = 0; i < UNDO_ITEMS_MAX; i++)
		free(c.old[i].p);
	txn_release(&c.out);
	return r;
}
