/* SPDX-License-Identifier: GPL-2.0-or-later */
/* open, read, seek, write, fsync, fallocate, copy_file_range. Who has what open is the session part's business. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/cleanup.h"
#include "fs/inode/authorship.h"
#include "fs/inode/blocks.h"
#include "fs/inode/caller.h"
#include "fs/inode/xattr.h"
#include "fs/objects/map.h"
#include "fs/objects/read_parts.h"
#include "fs/objects/reserved.h"
#include "fs/objects/space.h"
#include "fs/ops/content.h"
#include "fs/ops/op_impl.h"
#include "fs/snapshot/ranges.h"

/* In one record: the loop stands still for that, here and at the members. */
enum { COPY_MAX = CHANGE_BYTES_MAX, SHARE_MAX = 256 << 20 };

/* What a read of anything but a regular file answers. */
static int load_file(struct op_env *env, uint64_t ino, struct inode *ret_inode)
{
	int r = inode_load(env->view, ino, ret_inode);

	if (r < 0)
		return r;
	if (inode_is_dir(ret_inode))
		return -EISDIR;
	return S_ISREG(ret_inode->mode) ? 0 : -EINVAL;
}

/* ADDS: the change only adds to the end of the file. */
static int check_flags(const struct inode *in, bool adds)
{
	return inode_has(in, adds ? ATTR_IMMUTABLE : ATTR_PROTECTED) ? -EPERM : 0;
}

int op_open(struct op_env *env, const struct msg_open_req *req, struct msg_open_rep *rep)
{
	struct inode in;
	int r = inode_load(env->view, req->ino, &in);

	if (!r && inode_is_dir(&in) && req->flags & OPEN_WRITE)
		r = -EISDIR;
	if (!r)
		inode_to_attr(&in, &rep->attr);
	return r;
}

int op_may_write(struct op_env *env, const struct msg_may_write_req *req, struct msg_may_write_rep *rep)
{
	struct inode in;
	int r = inode_load(env->view, req->ino, &in);

	(void)rep;
	return r < 0 || req->flags & MAY_WRITE_TO_RUN ? r : check_flags(&in, req->flags & WRITE_APPEND);
}

int op_read(struct op_env *env, const struct msg_read_req *req, struct msg_read_rep *rep)
{
	size_t len = req->len < WIRE_BLOB_MAX ? req->len : WIRE_BLOB_MAX;
	struct inode in;
	uint8_t *buf;
	int r = load_file(env, req->ino, &in);

	if (r < 0)
		return r;
	if (req->off >= in.size)
		return 0;
	if (len > in.size - req->off)
		len = (size_t)(in.size - req->off);
	r = len ? read_parts_list(env->view, env->scratch, &in, req, len, rep) : 0;
	if (r)
		return MIN(r, 0);
	buf = wire_reserve(env->scratch, len);
	if (!buf)
		return env->scratch->err;
	r = content_read(env, &in, buf, len, req->off);
	if (r < 0)
		return r;
	rep->data = (struct wire_blob){ .p = buf, .len = (uint32_t)len };
	return 0;
}

int op_seek(struct op_env *env, const struct msg_seek_req *req, struct msg_seek_rep *rep)
{
	struct inode in;
	int r = load_file(env, req->ino, &in);

	if (!r && req->off >= in.size)
		r = -ENXIO;
	if (r < 0)
		return r;
	if (!req->whole)
		return blocks_seek(env->view, &in, req->off, req->hole, &rep->off);
	rep->off = req->hole ? in.size : req->off;
	return 0;
}

/*
 * Overwriting what is there takes no room, so databases go on when the disk is full. But where an old file has something is not known, and
 * what is another's as well stays there.
 */
static void take_room(struct op_env *env, const struct inode *before, const struct inode *in, uint64_t len)
{
	bool grows = in->size > before->size && blocks_of(in->size) > before->reserved_end;
	bool takes = grows || inode_blocks(in) > inode_blocks(before) || !(in->flags & INODE_COUNTED) || in->flags & INODE_SHARES;

	env->room.debt.is_paid = env->room.debt.exists && inode_blocks(in) <= inode_blocks(before) && reserved_is_listed(env->view, in->ino);
	env->room.taken = takes || env->room.debt.is_paid ? len + ROOM_META : 0;
}

static void save_written(struct op_env *env, struct inode *in, const struct wire_cred *cred, bool kill_priv, struct authored_change change,
			 struct txn *txn)
{
	if (kill_priv)
		inode_kill_priv(in, caller_in_group(cred, in));
	inode_touch_content(in, env->now_ns);
	authorship_note(in, change);
	inode_save(txn, in);
}

/* So many of the LEN bytes at OFF are below the end. */
static uint64_t within(const struct inode *in, uint64_t off, uint64_t len)
{
	return off < in->size ? MIN(len, in->size - off) : 0;
}

/* Puts the first LEN bytes of a write-back into BUF: the stored ones from the request, the others from the file. */
static int merge(struct op_env *env, const struct inode *in, const struct msg_write_req *req, size_t len, uint8_t *buf)
{
	const uint8_t *data = req->data.p, *clean = req->clean.p;
	int r = content_read(env, in, buf, len, req->off);

	for (size_t i = 0; !r && i < len; i++) {
		if (data[i] == clean[i])
			continue;
		if (env->is_late && buf[i] != clean[i] && buf[i] != data[i])
			return -EIO;
		buf[i] = data[i];
	}
	return r;
}

static int write_data(struct op_env *env, struct inode *in, const struct msg_write_req *req, size_t len, uint64_t off, struct txn *txn)
{
	_cleanup_free_ uint8_t *merged = NULL;
	int r;

	if (!req->clean.len)
		return content_write(env, in, req->data.p, len, off, txn);
	if (req->clean.len != req->data.len || !(req->flags & WRITE_PAGES))
		return -EINVAL;
	merged = malloc(len);
	r = merged ? merge(env, in, req, len, merged) : -ENOMEM;
	return r < 0 ? r : content_write(env, in, merged, len, off, txn);
}

int op_write(struct op_env *env, const struct msg_write_req *req, struct msg_write_rep *rep, struct txn *txn)
{
	uint64_t len = req->data.len, off;
	struct inode in, before;
	int r = load_file(env, req->ino, &in);

	if (!r)
		r = check_flags(&in, req->flags & WRITE_APPEND);
	if (r < 0)
		return r;
	if (req->flags & WRITE_AT_END && req->off != in.size)
		return -ESPIPE;
	off = req->flags & WRITE_APPEND ? in.size : req->off;
	/* A kernel writes whole pages back, up to the end as it knows it. Since then another node may have cut the file. */
	if (req->flags & WRITE_PAGES)
		len = within(&in, off, len);
	if (len && off >= op_size_max(env, off))
		return -EFBIG;
	len = MIN(len, op_size_max(env, off + len) - off);
	before = in;
	rep->off = off;
	if (len) {
		r = write_data(env, &in, req, (size_t)len, off, txn);
		/* Pages may have been stored into before the capabilities were set. Linux keeps them, too. */
		if (!r && !(req->flags & WRITE_PAGES))
			r = xattr_drop_capability(env->view, &in, txn);
		if (r < 0)
			return r;
		take_room(env, &before, &in, len);
		/* Bytes that replace those of an object go into the map and into the backing file. */
		if (in.layout != INODE_INLINE && off < before.size && map_overlaps(env->view, in.ino, off, off + len)) {
			env->room.taken = 2 * len + ROOM_META;
			env->room.debt.is_paid &= !snapshot_newest(env->snapshots);
		}
		save_written(env, &in, &req->cred, req->flags & WRITE_KILL_PRIV,
			     (struct authored_change){ env->author, before.mtime, before.size, off }, txn);
	}
	rep->written = req->flags & WRITE_PAGES ? req->data.len : (uint32_t)len;
	inode_to_attr(&in, &rep->attr);
	return r;
}

int op_fsync(struct op_env *env, const struct msg_fsync_req *req, struct msg_fsync_rep *rep)
{
	struct inode in;

	(void)rep;
	return req->ino ? inode_load(env->view, req->ino, &in) : 0;
}

/* As much as df shows can be promised. Root's part is left for the error of that figure. */
static int check_debt(const struct op_env *env)
{
	struct room_left left;
	int r = room_on_disks(&env->room, env->view, &left);

	if (r < 0)
		return r;
	return env->owed > space_with_own(env->spread.free, &left, false) || (env->room.debt.exists && env->owed > env->room.debt.limit) ? -ENOSPC : 0;
}

/* A range gets no blocks if it would crowd the filesystem's own disks, or if a part of it is in objects. It is owed them instead. */
static bool is_owed(struct op_env *env, const struct msg_fallocate_req *req)
{
	struct room_left left;

	if (!env->spread.total)
		return false;
	if (map_overlaps(env->view, req->ino, req->off, req->off + req->len))
		return true;
	if (req->off + req->len <= object_sizes()->kept || room_on_disks(&env->room, env->view, &left) < 0)
		return false;
	if (env->spread.free <= left.users)
		return req->len + ROOM_LOW > left.users && env->spread.free;
	return req->len > left.users / 4 || left.free < req->len + space_reserve(room_size(&left));
}

/*
 * fallocate(2) without FALLOC_FL_PUNCH_HOLE: what is written there later finds room. All wait for it meanwhile, so where the file is in many pieces
 * the mount has to ask for smaller ranges. Beyond the end a file has one reserved range, which begins at the end.
 */
static int reserve(struct op_env *env, struct inode *in, const struct msg_fallocate_req *req, struct txn *txn)
{
	uint64_t off = req->off, len = req->mode & FALLOC_FL_KEEP_SIZE ? within(in, off, req->len) : req->len;
	bool beyond = req->mode & FALLOC_FL_KEEP_SIZE && blocks_of(off + req->len) > blocks_of(in->size);
	struct inode before = *in;
	int r = 0;

	/* Programs of a lower level would not count those blocks. */
	if (beyond && env->level < FILEOP_LEVEL_POSIX)
		return -EOPNOTSUPP;
	env->reserves_nothing = is_owed(env, req);
	if (len && !env->reserves_nothing && env->view->disk && env->view->disk->is_scattered(env->view->files, in->ino, off, off + len))
		return -EOPNOTSUPP;
	if (len)
		r = (req->mode & FALLOC_FL_ZERO_RANGE ? content_zero : content_reserve)(env, in, off, len, txn);
	if (!r && beyond)
		r = content_reserve_beyond(env, in, off + req->len, txn);
	if (len || beyond)
		take_room(env, &before, in, in->flags & INODE_COUNTED || beyond ? (inode_blocks(in) - inode_blocks(&before)) * BLOCK_SIZE : len);
	if (!r && env->reserves_nothing) {
		/* Blocks that FALLOC_FL_ZERO_RANGE frees are owed too, and bring their own space. */
		env->owed = (inode_blocks(in) - MIN(inode_blocks(in), inode_blocks(&before))) * BLOCK_SIZE;
		r = check_debt(env);
		env->room.taken = ROOM_META;
		in->flags |= INODE_SHARES; /* so that later writes ask for room */
	}
	return r;
}

int op_fallocate(struct op_env *env, const struct msg_fallocate_req *req, struct msg_fallocate_rep *rep, struct txn *txn)
{
	struct authored_change change;
	struct inode in;
	int r = inode_load(env->view, req->ino, &in);

	if (!r)
		r = check_flags(&in, !(req->mode & ~(uint32_t)FALLOC_FL_KEEP_SIZE));
	if (r < 0)
		return r;
	if (!S_ISREG(in.mode))
		return inode_is_dir(&in) ? -EISDIR : -ENODEV;
	if (req->mode & ~(uint32_t)(FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE) && req->mode != (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE))
		return -EOPNOTSUPP;
	if (!req->len)
		return -EINVAL;
	if (req->off > INODE_SIZE_MAX || req->len > INODE_SIZE_MAX || req->off + req->len > op_size_max(env, req->off + req->len))
		return -EFBIG;
	env->room.taken = 0;
	change = (struct authored_change){ env->author, in.mtime, in.size, req->off };
	if (req->mode & FALLOC_FL_PUNCH_HOLE)
		r = content_punch(env, &in, req->off, req->len, txn);
	else
		r = reserve(env, &in, req, txn);
	if (!r)
		r = xattr_drop_capability(env->view, &in, txn);
	if (r < 0)
		return r;
	/* Here the kernel does not say whether the caller may keep the set-id bits, so only root does. */
	save_written(env, &in, &req->cred, req->cred.uid, change, txn);
	inode_to_attr(&in, &rep->attr);
	return 0;
}

/* ---- copy_file_range(2): contents do not leave the servers, nor pass between them ---- */

/* From where to where, and the inodes. FROM and TO may be the same. */
struct copying {
	const struct snapshot_view *snapshot; /* that has FROM; NULL: it is a live file */
	struct inode from, to;
	uint64_t from_off, off, len;
	bool hole;
	bool is_shared; /* The source has all of it in objects, so the target only gets rows. */
};

static const struct fs_view *source_view(const struct op_env *env, const struct copying *c)
{
	return c->snapshot ? &c->snapshot->view : env->view;
}

/* Bytes in objects make it a copy from the backing file that has their rows now. The others stay a copy from the snapshot. */
static int cut_snapshot_piece(struct op_env *env, struct copying *c)
{
	const uint64_t end = c->from_off + c->len;
	struct snapshot_range found;
	int r = snapshot_find_range(c->snapshot, &c->from, SNAPSHOT_SHARED, c->from_off, MIN(end, c->from_off + COPY_MAX), &found);

	if (!r && found.off == c->from_off && !env->undo)
		r = snapshot_find_range(c->snapshot, &c->from, SNAPSHOT_SHARED, c->from_off, end, &found);
	if (r < 0)
		return r;
	c->is_shared = found.off == c->from_off;
	c->len = c->is_shared ? found.run.len : found.off - c->from_off;
	if (c->is_shared) {
		c->snapshot = NULL;
		c->from = (struct inode){ .ino = found.run.ino, .size = found.run.off + c->len, .layout = INODE_FILE };
		c->from_off = found.run.off;
	}
	/* The file that the snapshot was taken of may still have these bytes. The ranges of one copy must be apart. */
	if (c->is_shared && c->from.ino == c->to.ino && c->off != c->from_off)
		c->len = MIN(c->len, MAX(c->off, c->from_off) - MIN(c->off, c->from_off));
	return 0;
}

/* So much as one record does: all of it data, or all a hole. */
static int cut_piece(struct op_env *env, struct copying *c)
{
	uint64_t end = c->from.size;
	int r = blocks_seek(source_view(env, c), &c->from, c->from_off, false, &end);

	c->hole = r == -ENXIO || (!r && end > c->from_off);
	if (!r && !c->hole)
		r = blocks_seek(source_view(env, c), &c->from, c->from_off, true, &end);
	c->len = MIN(c->len, end - c->from_off);
	if (r < 0 || c->hole)
		return r == -ENXIO ? 0 : r;
	if (c->snapshot)
		return cut_snapshot_piece(env, c);
	r = map_stretch(env->view, c->from.ino, c->from_off, c->from_off + MIN(c->len, SHARE_MAX), &end);
	c->is_shared = r > 0;
	/* A mount can report only whole pages of the target as copied. */
	c->len = MIN(c->len, blocks_of(c->off + end - c->from_off) * BLOCK_SIZE - c->off);
	c->len = MIN(c->len, c->is_shared && !env->undo ? SHARE_MAX : COPY_MAX);
	return MIN(r, 0);
}

/* Up to the end of the target, or from there on. */
static int copy_hole(struct op_env *env, struct copying *c, struct txn *txn)
{
	env->room.taken = 0;
	if (c->off >= c->to.size)
		return content_set_size(env, &c->to, c->off + c->len, txn);
	c->len = MIN(c->len, c->to.size - c->off);
	return content_punch(env, &c->to, c->off, c->len, txn);
}

/* A source without a mode stands for rows of a snapshot. */
static void note_sharing(struct op_env *env, struct copying *c, struct txn *txn)
{
	if (!c->from.mode || !env->view->disk || !env->view->disk->shares(env->view->files, c->from.ino))
		return;
	c->to.flags |= INODE_SHARES;
	if (c->from.ino == c->to.ino || c->from.flags & INODE_SHARES)
		return;
	c->from.flags |= INODE_SHARES;
	inode_save(txn, &c->from);
}

static int copy_data(struct op_env *env, struct copying *c, struct txn *txn)
{
	struct inode before = c->to;
	int r = content_copy(env, &c->from, c->from_off, &c->to, c->off, c->len, txn);

	if (!r)
		note_sharing(env, c, txn);
	take_room(env, &before, &c->to, c->len);
	if (c->is_shared || map_overlaps(env->view, c->to.ino, c->off, c->off + c->len))
		env->room.taken = ROOM_META + (c->is_shared ? 0 : c->len);
	return r;
}

static int write_from_snapshot(struct op_env *env, struct copying *c, struct txn *txn)
{
	_cleanup_free_ void *bytes = malloc(c->len);
	const struct inode before = c->to;
	int r = bytes ? content_read(&(struct op_env){ .view = &c->snapshot->view }, &c->from, bytes, c->len, c->from_off) : -ENOMEM;

	if (!r)
		r = content_write(env, &c->to, bytes, c->len, c->off, txn);
	take_room(env, &before, &c->to, c->len);
	if (map_overlaps(env->view, c->to.ino, c->off, c->off + c->len))
		env->room.taken = 2 * c->len + ROOM_META;
	return r;
}

static int copy_piece(struct op_env *env, struct copying *c, struct txn *txn)
{
	if (c->hole)
		return copy_hole(env, c, txn);
	if (c->snapshot)
		return write_from_snapshot(env, c, txn);
	/* These bytes have not changed since the snapshot. */
	if (c->from.ino == c->to.ino && c->from_off == c->off) {
		env->room.taken = 0;
		return 0;
	}
	return copy_data(env, c, txn);
}

/* Both files, and how much there is to copy. */
static int load(struct op_env *env, const struct snapshot_view *snapshot, const struct msg_copy_range_req *req, struct copying *ret_c)
{
	struct copying c = { snapshot, .from_off = req->from_off, .off = req->off, .len = req->len };
	int r = load_file(&(struct op_env){ .view = source_view(env, &c) }, req->from, &c.from);

	if (!r)
		r = load_file(env, req->ino, &c.to);
	if (!r)
		r = check_flags(&c.to, false);
	if (r < 0)
		return r;
	c.len = within(&c.from, c.from_off, c.len);
	if (c.len && c.off >= op_size_max(env, c.off))
		return -EFBIG;
	c.len = MIN(c.len, op_size_max(env, c.off + c.len) - c.off);
	if (c.len && !snapshot && req->from == req->ino && c.off < c.from_off + c.len && c.from_off < c.off + c.len)
		return -EINVAL;
	*ret_c = c;
	return 0;
}

static int copy(struct op_env *env, const struct snapshot_view *snapshot, const struct msg_copy_range_req *req, struct msg_copy_range_rep *rep,
		struct txn *txn)
{
	struct copying c;
	int r = load(env, snapshot, req, &c);

	if (!r && c.len) {
		const struct authored_change change = { env->author, c.to.mtime, c.to.size, req->off };

		r = cut_piece(env, &c);
		if (!r)
			r = copy_piece(env, &c, txn);
		if (!r)
			r = xattr_drop_capability(env->view, &c.to, txn);
		if (r < 0)
			return r;
		/* The set-id bits go as with fallocate(2). */
		save_written(env, &c.to, &req->cred, req->cred.uid, change, txn);
	}
	if (r < 0)
		return r;
	rep->copied = c.len;
	inode_to_attr(&c.to, &rep->attr);
	return 0;
}

int op_copy_range(struct op_env *env, const struct msg_copy_range_req *req, struct msg_copy_range_rep *rep, struct txn *txn)
{
	return copy(env, NULL, req, rep, txn);
}

int op_snapshot_copy(struct op_env *env, const struct msg_snapshot_copy_req *req, struct msg_snapshot_copy_rep *rep, struct txn *txn)
{
	const struct msg_copy_range_req range = { .cred = req->cred, .from = req->from, .from_off = req->from_off, .ino = req->ino,
						  .off = req->off, .len = req->len };
	struct msg_copy_range_rep done = { 0 };
	struct snapshot_view sv;
	struct fs_view live;
	int r = op_open_snapshot(env, req->id, &live, &sv) ?: copy(env, &sv, &range, &done, txn);

	rep->copied = done.copied;
	rep->attr = done.attr;
	return r;
}
