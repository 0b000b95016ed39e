/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/send_contents.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/array.h"
#include "fs/inode/blocks.h"
#include "wire/snapshot.h"

/* Fewer bytes are read without the question whether that is needed. */
enum { ASK_BYTES_MIN = 64 << 10 };

struct contents {
	const struct delta *d;
	const struct delta_inode *in;
	const struct stream_sink *sink;
	uint64_t size; /* that the receiver's file has by now */
	unsigned flags;
};

static int put(struct contents *c, struct stream_record rec)
{
	rec.id = c->in->ino;
	return c->sink->put(c->sink->ctx, &rec);
}

static int put_write(struct contents *c, uint64_t off, const uint8_t *bytes, size_t len)
{
	c->size = MAX(c->size, off + len);
	return put(c, (struct stream_record){
			      .kind = STREAM_write, .off = off, .data = { bytes, (uint32_t)len } });
}

/* Does the block at AT differ? The base may end earlier. */
static bool block_differs(struct wire_blob base, struct wire_blob target, size_t at)
{
	size_t len = MIN(target.len - at, BLOCK_SIZE);

	return at + len > base.len ||
	       memcmp((const uint8_t *)base.p + at, (const uint8_t *)target.p + at, len);
}

static int put_differences(struct contents *c, uint64_t off, struct wire_blob base,
			   struct wire_blob target)
{
	const uint8_t *was = base.p, *is = target.p;
	int r = 0;

	for (size_t at = 0; !r && at < target.len; at += BLOCK_SIZE) {
		size_t first = at, end;

		while (at < target.len && block_differs(base, target, at))
			at += BLOCK_SIZE;
		end = MIN(at, target.len);
		while (first < MIN(end, base.len) && was[first] == is[first])
			first++;
		while (end > first && end <= base.len && was[end - 1] == is[end - 1])
			end--;
		if (first < end)
			r = put_write(c, off + first, is + first, end - first);
	}
	return r;
}

static int send_bytes(struct contents *c, uint64_t off, uint64_t end)
{
	const struct delta *d = c->d;
	REPLY_SCOPE(base_bytes);
	REPLY_SCOPE(target_bytes);
	int r = 0;

	for (; !r && off < end; off += FILE_IO_MAX) {
		struct msg_read_req req = { .ino = c->in->ino,
					    .off = off,
					    .len = (uint32_t)MIN(end - off, FILE_IO_MAX) };
		struct msg_read_rep base = { 0 }, target;

		r = fs_call(d->calls, d->target, MSG_read, &req, &target, &target_bytes);
		if (!r && target.data.len != req.len)
			r = -EPROTO;
		/* If the base cannot be read, which a rollback may be for, all is sent. */
		if (!r && off < c->in->base.size &&
		    fs_call(d->calls, d->base, MSG_read, &req, &base, &base_bytes) < 0)
			base.data.len = 0;
		if (!r)
			r = put_differences(c, off, base.data, target.data);
	}
	return r;
}

static int check_readable(const struct contents *c, uint64_t off, uint64_t end)
{
	int r = 0;

	for (; !r && off < end; off += FILE_IO_MAX) {
		struct msg_read_req req = { .ino = c->in->ino,
					    .off = off,
					    .len = (uint32_t)MIN(end - off, FILE_IO_MAX) };

		r = fs_call_plain(c->d->calls, c->d->target, MSG_read, &req,
				  &(struct msg_read_rep){ 0 });
	}
	return r;
}

/* Reserved space becomes a hole. */
static int send_unread(struct contents *c, const struct msg_snapshot_range_rep *range)
{
	struct stream_record rec = { .kind = STREAM_punch, .off = range->off, .len = range->len };
	int r = 0;

	if (range->kind == SNAPSHOT_BLANK)
		return range->off < c->in->base.size ? put(c, rec) : 0;
	if (c->flags & SEND_READS_SHARED)
		r = check_readable(c, range->off, range->off + range->len);
	rec.kind = STREAM_share;
	c->size = MAX(c->size, range->off + range->len);
	return r ?: put(c, rec);
}

static int send_data(struct contents *c, uint64_t off, uint64_t end)
{
	struct msg_snapshot_range_req req = {
		.id = c->d->target,
		.ino = c->in->ino,
		.kinds = SNAPSHOT_BLANK | (c->flags & SEND_SHARES ? SNAPSHOT_SHARED : 0)
	};
	int r = 0;

	while (!r && off < end) {
		struct msg_snapshot_range_rep range = { end };

		req.off = off;
		req.len = end - off;
		if (req.len >= ASK_BYTES_MIN)
			r = fs_call_range(c->d->calls, req, &range);
		r = r ?: send_bytes(c, off, range.off);
		if (!r && range.len)
			r = send_unread(c, &range);
		off = range.off + range.len;
	}
	return r;
}

/* The next hole or data of the target from OFF on, at most END. */
static int seek(const struct contents *c, uint64_t off, uint64_t end, bool hole, uint64_t *ret_off)
{
	struct msg_seek_req req = { .ino = c->in->ino, .off = off, .hole = hole };
	struct msg_seek_rep rep = { end };
	int r = off < end ? fs_call_plain(c->d->calls, c->d->target, MSG_seek, &req, &rep) : 0;

	*ret_off = r < 0 ? end : MIN(rep.off, end);
	return r == -ENXIO ? 0 : r;
}

static int send_range(struct contents *c, uint64_t off, uint64_t end)
{
	int r = 0;

	if (c->in->target.size <= BLOCK_SIZE && c->in->target.blocks)
		return send_data(c, off, end);
	while (!r && off < end) {
		uint64_t data, hole = end;

		r = seek(c, off, end, false, &data);
		if (!r && off < MIN(data, c->in->base.size))
			r = put(c, (struct stream_record){
					   .kind = STREAM_punch, .off = off, .len = data - off });
		if (!r)
			r = seek(c, data, end, true, &hole);
		if (!r)
			r = send_data(c, data, hole);
		off = hole;
	}
	return r;
}

static int by_first(const void *a, const void *b)
{
	return ((const struct block_range *)a)->first < ((const struct block_range *)b)->first ?
		       -1 :
		       1;
}

static int resize(struct contents *c)
{
	c->size = c->in->target.size;
	return put(c, (struct stream_record){ .kind = STREAM_resize, .len = c->size });
}

int send_contents(const struct delta *d, struct delta_inode *in, unsigned flags,
		  const struct stream_sink *sink)
{
	const uint64_t size = in->target.size;
	const struct block_range head = { 0, 1 },
				 tail = { MIN(in->base.size, size) / BLOCK_SIZE, blocks_of(size) };
	struct contents c = { d, in, sink, in->base.size, flags };
	int r = ARRAY_ADD(in->ranges, in->nr_ranges, head) ?:
			ARRAY_ADD(in->ranges, in->nr_ranges, tail);

	if (!r && size < c.size)
		r = resize(&c);
	if (!r)
		qsort(in->ranges, in->nr_ranges, sizeof(*in->ranges), by_first);
	for (size_t i = 0; !r && i < in->nr_ranges;) {
		struct block_range range = in->ranges[i];

		while (++i < in->nr_ranges && in->ranges[i].first <= range.end)
			range.end = MAX(range.end, in->ranges[i].end);
		if (range.first * BLOCK_SIZE < size)
			r = send_range(&c, range.first * BLOCK_SIZE,
				       MIN(range.end * BLOCK_SIZE, size));
	}
	return !r && c.size != size ? resize(&c) : r;
}
