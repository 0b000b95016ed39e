/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/ops/content.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "fs/inode/blocks.h"
#include "fs/objects/map.h"

/* Of a key F that says that what was there is lost. */
enum { LOST_LEN = CONTENT_HEAD + 1 };

/* Has a key F. */
static bool has_head(const struct inode *in)
{
	return in->layout != INODE_FILE;
}

/* Has a backing file. */
static bool has_file(const struct inode *in)
{
	return in->layout != INODE_INLINE;
}

/* How many of LEN bytes at OFF are in the head. */
static size_t in_head(const struct inode *in, uint64_t off, uint64_t len)
{
	return has_head(in) && off < CONTENT_HEAD ? (size_t)MIN(len, CONTENT_HEAD - off) : 0;
}

/* What the key F holds, with room up to CONTENT_HEAD, zeros behind. *ret_len 0: there is no key. */
static int load(const struct op_env *env, const struct inode *in, uint8_t ret_bytes[CONTENT_HEAD], size_t *ret_len)
{
	VIEW_VALUE(val);
	int r = in->size ? view_get(env->view, KEY_CONTENT(in->ino), &val) : 0;
	size_t len = val.len;

	if (r < 0 && r != -ENOENT)
		return r;
	if (len == LOST_LEN)
		return -EIO;
	if (len > CONTENT_HEAD || len > in->size)
		return -EBADMSG;
	if (len)
		memcpy(ret_bytes, val.p, len);
	memset(ret_bytes + len, 0, CONTENT_HEAD - len);
	*ret_len = len;
	return 0;
}

/* LEN 0: no key. */
static int save(struct txn *txn, struct inode *in, const void *bytes, size_t len)
{
	in->head_sum = (struct inode_sum){ true, len ? inode_part_hash("", 0, bytes, len) : 0 };
	return len ? batch_put_key(&txn->meta, KEY_CONTENT(in->ino), bytes, len) : batch_del_key(&txn->meta, KEY_CONTENT(in->ino));
}

static int read_head(struct op_env *env, const struct inode *in, void *buf, size_t len, uint64_t off)
{
	uint8_t bytes[CONTENT_HEAD];
	size_t have;
	int r = load(env, in, bytes, &have);

	if (!r)
		memcpy(buf, bytes + off, len);
	return r;
}

int content_read(struct op_env *env, const struct inode *in, void *buf, size_t len, uint64_t off)
{
	size_t done = in_head(in, off, len);
	int r = done ? read_head(env, in, buf, done, off) : 0;

	if (r < 0 || done == len)
		return r;
	if (has_file(in))
		return map_read(env->view, in->ino, (uint8_t *)buf + done, len - done, off + done);
	memset((uint8_t *)buf + done, 0, len - done);
	return 0;
}

static int write_head(struct op_env *env, struct inode *in, const void *buf, size_t len, size_t off, struct txn *txn)
{
	uint8_t bytes[CONTENT_HEAD];
	size_t have;
	int r;

	/* Nothing is left of what was there. */
	if (!off && (len >= in->size || len == CONTENT_HEAD))
		return save(txn, in, buf, len);
	r = load(env, in, bytes, &have);
	if (r < 0)
		return r;
	memcpy(bytes + off, buf, len);
	return save(txn, in, bytes, have > off + len ? have : off + len);
}

/* The first write beyond the head gives it a backing file: for everything, if nothing is in the head yet. */
static int begin_file(struct op_env *env, struct inode *in)
{
	uint8_t bytes[CONTENT_HEAD];
	size_t have;
	int r = load(env, in, bytes, &have);

	if (r < 0)
		return r;
	in->layout = have ? INODE_HEAD : INODE_FILE;
	in->head_sum = (struct inode_sum){ have, inode_part_hash("", 0, bytes, have) };
	return 0;
}

/* LEN bytes go to OFF: the first HAVE, all of the head among them, are at BUF, and the caller brings the rest. */
static int put(struct op_env *env, struct inode *in, const void *buf, size_t have, uint64_t len, uint64_t off, struct txn *txn)
{
	uint64_t end = off + len;
	bool fresh = !has_file(in) && end > CONTENT_HEAD;
	size_t head;
	int r = blocks_fill(env->view, in, off, len, txn);

	if (!r && fresh)
		r = begin_file(env, in);
	head = in_head(in, off, have);
	if (!r && head)
		r = write_head(env, in, buf, head, (size_t)off, txn);
	buf = (const uint8_t *)buf + head;
	off += head;
	have -= head;
	/* Nobody sees what is beyond the end before the record is applied, or in a backing file that is not used yet. */
	if (!r && have && (fresh || off >= in->size))
		r = txn_append(txn, in->ino, off, buf, have);
	else if (!r && have)
		r = txn_write(txn, in->ino, off, buf, have);
	if (end > in->size)
		in->size = end;
	in->stamp = env->pos;
	return r;
}

int content_write(struct op_env *env, struct inode *in, const void *buf, size_t len, uint64_t off, struct txn *txn)
{
	return put(env, in, buf, len, len, off, txn);
}

int content_copy(struct op_env *env, const struct inode *from, uint64_t from_off, struct inode *in, uint64_t off, uint64_t len,
		 struct txn *txn)
{
	size_t theirs = in_head(from, from_off, len), ours = in_head(in, off, len), have = theirs > ours ? theirs : ours;
	uint8_t bytes[CONTENT_HEAD];
	int r = content_read(env, from, bytes, have, from_off);

	/* To be found out before the record is made: a copy that cannot apply it is lost. */
	if (!r && have < len && env->view->disk)
		r = map_check(env->view, from->ino, from_off + have, len - have);
	if (!r)
		r = put(env, in, bytes, have, len, off, txn);
	return r < 0 || have == len ? r : txn_copy(txn, in->ino, off + have, from->ino, from_off + have, len - have);
}

static int shrink_head(struct op_env *env, struct inode *in, uint64_t size, struct txn *txn)
{
	uint8_t bytes[CONTENT_HEAD];
	size_t have;
	int r = size ? load(env, in, bytes, &have) : save(txn, in, NULL, 0);

	if (!size)
		return r;
	return r < 0 || have <= size ? r : save(txn, in, bytes, (size_t)size);
}

int content_set_size(struct op_env *env, struct inode *in, uint64_t size, struct txn *txn)
{
	int r = blocks_resize(env->view, in, size, txn);

	if (!size)
		in->flags &= ~(uint32_t)INODE_SHARES;
	/* What is kept is never longer than the inode says, so a file that grows has zeros there. */
	if (size < in->size || (size == in->size && in->reserved_end)) {
		in->reserved_end = 0;
		if (!r && has_head(in) && size < CONTENT_HEAD)
			r = shrink_head(env, in, size, txn);
		if (!r && has_file(in))
			r = txn_truncate(txn, in->ino, size);
		in->stamp = env->pos;
	}
	in->size = size;
	return r;
}

int content_reserve(struct op_env *env, struct inode *in, uint64_t off, uint64_t len, struct txn *txn)
{
	uint64_t end = off + len;
	int r = blocks_fill(env->view, in, off, len, txn);

	if (!r && !has_file(in) && end > CONTENT_HEAD)
		r = begin_file(env, in);
	if (has_head(in) && off < CONTENT_HEAD)
		off = CONTENT_HEAD;
	if (!r && off < end && !env->reserves_nothing)
		r = txn_reserve(txn, in->ino, off, end - off);
	if (end > in->size)
		in->size = end;
	return r;
}

int content_reserve_beyond(struct op_env *env, struct inode *in, uint64_t end, struct txn *txn)
{
	uint64_t off = MAX(blocks_of(in->size), in->reserved_end) * BLOCK_SIZE;
	int r;

	if (end <= off)
		return 0;
	in->reserved_end = blocks_of(end);
	end = in->reserved_end * BLOCK_SIZE;
	r = !has_file(in) && end > CONTENT_HEAD ? begin_file(env, in) : 0;
	off += in_head(in, off, end - off);
	return !r && off < end && !env->reserves_nothing ? txn_reserve(txn, in->ino, off, end - off) : r;
}

static int punch_head(struct op_env *env, struct inode *in, size_t off, size_t len, struct txn *txn)
{
	uint8_t bytes[CONTENT_HEAD];
	size_t have;
	int r = load(env, in, bytes, &have);

	if (r < 0 || off >= have)
		return r;
	memset(bytes + off, 0, MIN(len, have - off));
	return save(txn, in, bytes, have);
}

/* Changes the bytes only. The caller says which blocks count. */
static int erase(struct op_env *env, struct inode *in, uint64_t off, uint64_t len, struct txn *txn)
{
	size_t head;
	int r = 0;

	if (off >= in->size)
		return 0;
	len = MIN(len, in->size - off);
	head = in_head(in, off, len);
	in->stamp = env->pos;
	if (head)
		r = punch_head(env, in, (size_t)off, head, txn);
	if (!r && has_file(in) && len > head)
		r = txn_punch(txn, in->ino, off + head, len - head);
	return r;
}

int content_punch(struct op_env *env, struct inode *in, uint64_t off, uint64_t len, struct txn *txn)
{
	int r = off < in->size ? blocks_punch(env->view, in, off, len, txn) : 0;

	return r < 0 ? r : erase(env, in, off, len, txn);
}

int content_zero(struct op_env *env, struct inode *in, uint64_t off, uint64_t len, struct txn *txn)
{
	int r = erase(env, in, off, len, txn);

	return r < 0 ? r : content_reserve(env, in, off, len, txn);
}

int content_free(struct op_env *env, struct inode *in, struct txn *txn)
{
	int r = blocks_resize(env->view, in, 0, txn);

	if (!r && has_head(in) && in->size)
		r = save(txn, in, NULL, 0);

	return r < 0 || !has_file(in) ? r : txn_remove(txn, in->ino);
}

/* What has something in it from block AT on, up to *ret_end, not included. -ENXIO: nothing. */
static int next_blocks(const struct fs_view *view, const struct inode *in, uint64_t at, uint64_t *ret_first, uint64_t *ret_end)
{
	uint64_t off = at * BLOCK_SIZE, hole;
	VIEW_VALUE(head);
	int r;

	if (!at && has_head(in)) {
		r = view_get(view, KEY_CONTENT(in->ino), &head);
		*ret_first = 0;
		*ret_end = 1;
		if (r != -ENOENT)
			return r;
		off = CONTENT_HEAD;
	}
	/* The backing file has holes where the objects are. */
	if (map_overlaps(view, in->ino, off, in->size)) {
		*ret_first = off / BLOCK_SIZE;
		*ret_end = blocks_of(in->size);
		return 0;
	}
	r = has_file(in) ? view->disk->seek(view->files, in->ino, off, false, &off) : -ENXIO;
	if (!r)
		r = view->disk->seek(view->files, in->ino, off, true, &hole);
	if (r < 0)
		return r;
	*ret_first = off / BLOCK_SIZE;
	*ret_end = blocks_of(hole);
	return 0;
}

int content_measure(const struct fs_view *view, struct inode *in, struct txn *txn)
{
	uint64_t at = 0, first = 0, end = 0, all = blocks_of(in->size);
	int r = blocks_forget_holes(view, in, txn);

	while (!r && view->disk && at < all) {
		MAP_ROWS(rows);

		r = next_blocks(view, in, at, &first, &end);
		if (r == -ENXIO || (!r && first > all)) {
			first = end = all;
			r = 0;
		}
		if (!r)
			r = map_list_all(view, in->ino, at * BLOCK_SIZE, first * BLOCK_SIZE, 1, &rows);
		if (rows.nr) {
			first = rows.v->off / BLOCK_SIZE;
			end = blocks_of(rows.v->end);
		}
		if (!r && first > at)
			blocks_note_hole(in, at, first, txn);
		at = end;
	}
	return r;
}

int content_lose_head(struct inode *in, struct txn *txn)
{
	static const uint8_t nothing[LOST_LEN];

	return save(txn, in, nothing, sizeof(nothing));
}

/* A file that begins with a hole has lost nothing. After blocks_repair() its holes can be believed. */
int content_mark_lost(const struct fs_view *view, struct txn *txn)
{
	VIEW_SCAN(s, view, KEY_INODE(0), VIEW_SAME_KIND);
	struct inode in;

	while (view_next(&s)) {
		uint64_t hole = 1;
		VIEW_VALUE(head);

		if (inode_decode(s.number, s.at.val, s.at.vlen, &in) < 0 || !S_ISREG(in.mode) || !has_head(&in) || !in.size)
			continue;
		if ((in.head_sum.is_known && !in.head_sum.value) || (!blocks_seek(view, &in, 0, true, &hole) && !hole))
			continue;
		s.err = view_get(view, KEY_CONTENT(in.ino), &head);
		if (s.err == -ENOENT)
			s.err = content_lose_head(&in, txn);
	}
	return s.err;
}
