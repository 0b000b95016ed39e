/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/inode/inode.h"

#include <errno.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/bytes.h"
#include "fs/inode/blocks.h"

enum { INODE_VERSION = 2 };

/*
 * Optional fields: u8 number of them, then of each u8 tag, u8 length and its bytes. What has a tag below MORE_NEEDED must be
 * understood by who changes the inode; others are kept as they are.
 */
enum { MORE_NEEDED = 128, MORE_OWNER = 128, MORE_RESERVED = 129, MORE_HEAD_SUM = 130, MORE_XATTR_SUM = 131,
       NUMBER_LEN = 2 + sizeof(uint64_t) };

/* The known fields come first, in the order of their tags. 0: the next one is not TAG. */
static uint64_t take_number(struct inode_more *m, uint8_t tag)
{
	uint64_t number;

	if (!m->nr || m->bytes[0] != tag || m->bytes[1] != sizeof(number))
		return 0;
	number = get_le64(m->bytes + 2);
	m->nr--;
	m->len -= NUMBER_LEN;
	memmove(m->bytes, m->bytes + NUMBER_LEN, m->len);
	return number;
}

static void put_number(struct wire_writer *w, uint8_t tag, uint64_t number)
{
	if (!number)
		return;
	wire_put_bytes(w, (uint8_t[]){ tag, sizeof(number) }, 2);
	wire_put_u64(w, &number);
}

uint32_t inode_part_hash(const void *name, size_t name_len, const void *value, size_t len)
{
	return (uint32_t)XXH3_64bits_withSeed(value, len, XXH3_64bits(name, name_len));
}

/* An older version keeps the field as it is, so the field says for which change of the inode it holds. */
static uint64_t encode_sum(const struct inode *in, struct inode_sum sum)
{
	return sum.is_known ? in->change << 32 | sum.value : 0;
}

static struct inode_sum take_sum(struct inode *in, uint8_t tag)
{
	uint64_t number = take_number(&in->more, tag);

	return (struct inode_sum){ number && number >> 32 == (uint32_t)in->change, (uint32_t)number };
}

static uint64_t blocks_beyond_end(const struct inode *in)
{
	return in->reserved_end > blocks_of(in->size) ? in->reserved_end - blocks_of(in->size) : 0;
}

static void put_more(struct wire_writer *w, const struct inode *in)
{
	const uint64_t reserved_end = in->reserved_end * BLOCK_SIZE > in->size ? in->reserved_end : 0;
	const uint64_t head_sum = encode_sum(in, in->head_sum), xattr_sum = encode_sum(in, in->xattr_sum);
	const uint8_t nr = (uint8_t)(in->more.nr + !!in->owner + !!reserved_end + !!head_sum + !!xattr_sum);

	wire_put_u8(w, &nr);
	put_number(w, MORE_OWNER, in->owner);
	put_number(w, MORE_RESERVED, reserved_end);
	put_number(w, MORE_HEAD_SUM, head_sum);
	put_number(w, MORE_XATTR_SUM, xattr_sum);
	wire_put_bytes(w, in->more.bytes, in->more.len);
}

static int get_more(struct wire_reader *r, struct inode_more *ret_more)
{
	struct inode_more more = { 0 };
	int err = wire_get_u8(r, &more.nr);
	size_t len = (size_t)(r->end - r->p), at = 0;

	for (unsigned i = 0; !err && i < more.nr; i++) {
		if (len - at < 2 || len - at - 2 < r->p[at + 1])
			return -EBADMSG;
		if (r->p[at] < MORE_NEEDED)
			return -EPROTONOSUPPORT;
		at += 2u + r->p[at + 1];
	}
	if (err < 0 || at > INODE_MORE_MAX)
		return err < 0 ? err : -EPROTONOSUPPORT;
	more.len = (uint8_t)at;
	memcpy(more.bytes, r->p, at);
	r->p += at;
	*ret_more = more;
	return 0;
}

/* What version 1 did not say. Its holes are found when it is counted. */
static void fill_version_1(struct inode *in)
{
	in->blocks = S_ISREG(in->mode) ? blocks_of(in->size) : 0;
}

/* ---- charges ---- */

uint64_t inode_blocks(const struct inode *in)
{
	uint64_t bytes = in->xattr_bytes + (S_ISLNK(in->mode) ? in->size : 0);
	uint32_t more_names = inode_is_dir(in) || !in->nlink ? 0 : in->nlink - 1;

	return in->blocks + blocks_beyond_end(in) + (bytes > INODE_FREE_BYTES ? blocks_of(bytes) : 0) + more_names / INODE_NAMES_PER_BLOCK;
}

static void note_charge(struct inode *in)
{
	in->was = (struct inode_charge){
		.counted = in->flags & INODE_COUNTED,
		.uid = in->uid,
		.gid = in->gid,
		.project = in->project,
		.blocks = inode_blocks(in),
	};
}

/* SIGN 1 or -1. */
static void charge(struct txn *txn, const struct inode_charge *c, int sign)
{
	int64_t blocks = sign * (int64_t)c->blocks;

	if (!c->counted)
		return;
	quota_charge(&txn->charges, QUOTA_USER, c->uid, blocks, sign);
	quota_charge(&txn->charges, QUOTA_GROUP, c->gid, blocks, sign);
	quota_charge(&txn->charges, QUOTA_TREE, c->project, blocks, sign);
}

void inode_uncharge(struct txn *txn, struct inode *in)
{
	charge(txn, &in->was, -1);
	in->was.counted = false;
}

/* ---- values ---- */

int inode_decode(uint64_t ino, const void *val, size_t vlen, struct inode *ret_inode)
{
	struct wire_reader r = { .p = val, .end = (const uint8_t *)val + vlen };
	struct inode in = { .ino = ino };
	uint8_t version;
	int err = wire_get_u8(&r, &version);

	if (err < 0)
		return err;
	if (version > INODE_VERSION)
		return -EPROTONOSUPPORT;
#define F(type, field) err = err ? err : wire_get_##type(&r, &in.field);
	INODE_FIELDS
	if (version == 1) {
		fill_version_1(&in);
	} else {
		INODE_FIELDS_2
		err = err ? err : get_more(&r, &in.more);
	}
#undef F
	if (err == -EPROTONOSUPPORT)
		return err;
	if (err < 0 || r.p != r.end || !version)
		return -EBADMSG;
	in.owner = take_number(&in.more, MORE_OWNER);
	in.reserved_end = take_number(&in.more, MORE_RESERVED);
	in.head_sum = take_sum(&in, MORE_HEAD_SUM);
	in.xattr_sum = take_sum(&in, MORE_XATTR_SUM);
	note_charge(&in);
	*ret_inode = in;
	return 0;
}

int inode_load_stored(const struct fs_view *view, uint64_t ino, struct inode *ret_inode)
{
	VIEW_VALUE(val);
	int r = view_get(view, KEY_INODE(ino), &val);

	if (r < 0)
		return r == -ENOENT ? -ESTALE : r;
	return inode_decode(ino, val.p, val.len, ret_inode);
}

int inode_load(const struct fs_view *view, uint64_t ino, struct inode *ret_inode)
{
	int r = inode_load_stored(view, ino, ret_inode);

	if (!r && ret_inode->flags & INODE_HIDDEN)
		return -ESTALE;
	return !r && ret_inode->owner && view->admit ? view->admit(view->owners, ret_inode) : r;
}

void inode_save(struct txn *txn, struct inode *in)
{
	const uint8_t version = INODE_VERSION;
	struct wire_writer w = { 0 };

	wire_put_u8(&w, &version);
#define F(type, field) wire_put_##type(&w, &in->field);
	INODE_FIELDS
	INODE_FIELDS_2
#undef F
	put_more(&w, in);
	if (w.err)
		txn->meta.err = w.err;
	batch_put_key(&txn->meta, KEY_INODE(in->ino), w.buf, w.len);
	wire_writer_release(&w);
	charge(txn, &in->was, -1);
	note_charge(in);
	charge(txn, &in->was, 1);
}

void inode_to_attr(const struct inode *in, struct wire_attr *ret_attr)
{
	*ret_attr = (struct wire_attr){
		.ino = in->ino,
		.mode = in->mode,
		.nlink = in->nlink,
		.uid = in->uid,
		.gid = in->gid,
		.rdev = in->rdev,
		.size = in->size,
		.blocks = inode_blocks(in) * (BLOCK_SIZE / 512),
		.atime = in->atime,
		.mtime = in->mtime,
		.ctime = in->ctime,
		.btime = in->btime,
		.change = in->change,
		.flags = (uint8_t)(in->flags >> INODE_ATTR_SHIFT | (in->nr_xattrs ? ATTR_XATTRS : 0)),
	};
}

static bool is_far_ahead(uint64_t time_ns, uint64_t of_ns)
{
	return (int64_t)time_ns > (int64_t)of_ns && time_ns - of_ns > INODE_CLOCK_SKEW_NS;
}

uint64_t inode_time_after(uint64_t ctime, uint64_t now_ns)
{
	return now_ns > ctime || is_far_ahead(ctime, now_ns) ? now_ns : ctime + 1;
}

uint64_t inode_next_time(const struct inode *in, uint64_t now_ns)
{
	return inode_time_after(in->ctime, now_ns);
}

void inode_touch(struct inode *in, uint64_t now_ns)
{
	in->ctime = inode_next_time(in, now_ns);
	in->change++;
}

void inode_touch_content(struct inode *in, uint64_t now_ns)
{
	inode_touch(in, now_ns);
	in->mtime = in->ctime;
}

/* Times before 1970 are negative. With an mtime in the future, every read would be due; so that counts only once it has come. */
bool inode_atime_is_due(const struct wire_attr *attr, uint64_t now_ns)
{
	const int64_t day_ns = INT64_C(86400000000000), now = (int64_t)now_ns;
	int64_t atime = (int64_t)attr->atime, mtime = (int64_t)attr->mtime;

	/* No atime can pass a ctime of the future, so it only follows the clock. */
	if (atime <= (int64_t)attr->ctime && is_far_ahead(attr->ctime, now_ns))
		return is_far_ahead(attr->atime, now_ns) || is_far_ahead(now_ns, attr->atime);
	return atime <= (int64_t)attr->ctime || (atime <= mtime && mtime <= now) || atime <= now - day_ns;
}

/* Another atime is that of another reader, or a program has set it. The ctime shows whether that can have been after this read. */
bool inode_access_counts(const struct wire_attr *attr, uint64_t was, uint64_t at)
{
	return attr->atime == was || (attr->ctime < at && inode_atime_is_due(attr, at));
}

bool inode_take_access(struct inode *in, uint64_t was, uint64_t at)
{
	struct wire_attr attr;

	inode_to_attr(in, &attr);
	if (!inode_access_counts(&attr, was, at))
		return false;
	in->atime = at;
	return true;
}

void inode_kill_priv(struct inode *in, bool member)
{
	if (inode_is_dir(in))
		return;
	in->mode &= ~(uint32_t)S_ISUID;
	/* Without group execution the bit once meant mandatory locking, and stays if who is in the group wants it. */
	if (in->mode & S_IXGRP || !member)
		in->mode &= ~(uint32_t)S_ISGID;
}
