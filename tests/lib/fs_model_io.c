/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Contents of files in the model: one function an operation, named as its message. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "tests/lib/fs_model_quota.h"
#include "tests/lib/fs_model_rights.h"

#define IO(name) int model_##name(struct fs_model *m, const struct msg_##name##_req *q, struct msg_##name##_rep *p)

static int file_of(struct fs_model *m, uint64_t ino, struct node **ret_n)
{
	struct node *n = model_node(m, ino);

	if (!n)
		return -ESTALE;
	if (!S_ISREG(n->a.mode))
		return S_ISDIR(n->a.mode) ? -EISDIR : -EINVAL;
	*ret_n = n;
	return 0;
}

IO(read)
{
	struct node *n;
	int r = file_of(m, q->ino, &n);

	if (r || q->off >= n->a.size)
		return r;
	p->data.p = n->bytes + q->off;
	p->data.len = q->len < n->a.size - q->off ? q->len : (uint32_t)(n->a.size - q->off);
	return 0;
}

IO(seek)
{
	struct node *n;
	int r = file_of(m, q->ino, &n);

	if (r || q->off >= n->a.size)
		return r ? r : -ENXIO;
	p->off = q->off;
	while (p->off < n->a.size && (q->whole || n->has[p->off / MODEL_BLOCK]) == q->hole)
		p->off = (p->off / MODEL_BLOCK + 1) * MODEL_BLOCK;
	if (p->off >= n->a.size && !q->hole)
		return -ENXIO;
	if (p->off > n->a.size)
		p->off = n->a.size;
	return 0;
}

IO(write)
{
	uint32_t len = q->data.len;
	struct wire_attr a;
	struct node *n;
	int r = file_of(m, q->ino, &n);

	if (r)
		return r;
	a = n->a;
	p->off = q->flags & WRITE_APPEND ? n->a.size : q->off;
	if (q->flags & WRITE_PAGES && p->off + len > n->a.size)
		len = p->off < n->a.size ? (uint32_t)(n->a.size - p->off) : 0;
	if (len) {
		if (p->off + len > MODEL_SIZE_MAX)
			return -EFBIG;
		a.blocks = model_blocks_with(n, p->off, len);
		r = model_may_become(m, n, &a, n->tree);
		if (r)
			return r;
		if (p->off + len > n->a.size)
			model_set_size(n, p->off + len);
		memcpy(n->bytes + p->off, q->data.p, len);
		model_fill(n, p->off, len);
		if (q->flags & WRITE_KILL_PRIV)
			n->a.mode &= n->a.mode & S_IXGRP || !model_in_group(&q->cred, &n->a) ? ~06000u : ~04000u;
		model_touch_content(m, n);
	}
	p->written = q->data.len;
	p->attr = n->a;
	return 0;
}

IO(fsync)
{
	(void)p;
	return q->ino && !model_node(m, q->ino) ? -ESTALE : 0;
}

IO(fallocate)
{
	bool punch = q->mode == (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE), zero = q->mode & FALLOC_FL_ZERO_RANGE;
	struct node *n = model_node(m, q->ino);
	struct wire_attr a;
	uint64_t end;

	if (!n)
		return -ESTALE;
	if (!S_ISREG(n->a.mode))
		return S_ISDIR(n->a.mode) ? -EISDIR : -ENODEV;
	if (!punch && q->mode & ~(uint32_t)(FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE))
		return -EOPNOTSUPP;
	if (!q->len)
		return -EINVAL;
	if (add_overflows(q->off, q->len, &end) || end > MODEL_SIZE_MAX)
		return -EFBIG;
	if (!punch && q->mode & FALLOC_FL_KEEP_SIZE && end > n->a.size) {
		if (!n->a.size || (end - 1) / MODEL_BLOCK > (n->a.size - 1) / MODEL_BLOCK)
			return -EOPNOTSUPP;
		end = n->a.size;
	}
	a = n->a;
	if (!punch && end > q->off)
		a.blocks = model_blocks_with(n, q->off, end - q->off);
	if (model_may_become(m, n, &a, n->tree) < 0)
		return -EDQUOT;
	if ((punch || zero) && q->off < n->a.size)
		memset(n->bytes + q->off, 0, (end < n->a.size ? end : n->a.size) - q->off);
	if (punch && q->off < n->a.size)
		model_punch(n, q->off, q->len);
	if (!punch && end > n->a.size)
		model_set_size(n, end);
	if (!punch && end > q->off)
		model_fill(n, q->off, end - q->off);
	if (q->cred.uid)
		n->a.mode &= n->a.mode & S_IXGRP || !model_in_group(&q->cred, &n->a) ? ~06000u : ~04000u;
	model_touch_content(m, n);
	p->attr = n->a;
	return 0;
}

/* So much from OFF on is all data, or all a hole; at most LEN, and what the file has. */
static uint64_t piece(const struct node *n, uint64_t off, uint64_t len, bool *ret_hole)
{
	uint64_t end = off;

	if (off >= n->a.size)
		return 0;
	*ret_hole = !n->has[off / MODEL_BLOCK];
	while (end < n->a.size && !n->has[end / MODEL_BLOCK] == *ret_hole)
		end = (end / MODEL_BLOCK + 1) * MODEL_BLOCK;
	if (end > n->a.size)
		end = n->a.size;
	return len < end - off ? len : end - off;
}

static void copy_bytes(struct node *from, struct node *n, const struct msg_copy_range_req *q, uint64_t len, bool hole)
{
	bool grows = q->off + len > n->a.size;

	if (grows)
		model_set_size(n, q->off + len);
	memmove(n->bytes + q->off, from->bytes + q->from_off, len);
	if (!hole)
		model_fill(n, q->off, len);
	else if (!grows)
		model_punch(n, q->off, len);
}

IO(copy_range)
{
	struct node *from, *n;
	struct wire_attr a;
	uint64_t len, rest;
	bool hole = false;
	int r = file_of(m, q->from, &from);

	if (!r)
		r = file_of(m, q->ino, &n);
	if (r)
		return r;
	len = piece(from, q->from_off, q->len, &hole);
	rest = len ? from->a.size - q->from_off : 0;
	rest = rest < q->len ? rest : q->len;
	if (from == n && q->off < q->from_off + rest && q->from_off < q->off + rest)
		return -EINVAL;
	if (hole && q->off < n->a.size && len > n->a.size - q->off)
		len = n->a.size - q->off;
	a = n->a;
	if (len && !hole)
		a.blocks = model_blocks_with(n, q->off, len);
	r = len ? model_may_become(m, n, &a, n->tree) : 0;
	if (r)
		return r;
	if (len) {
		copy_bytes(from, n, q, len, hole);
		if (q->cred.uid)
			n->a.mode &= n->a.mode & S_IXGRP || !model_in_group(&q->cred, &n->a) ? ~06000u : ~04000u;
		model_touch_content(m, n);
	}
	p->copied = len;
	p->attr = n->a;
	return 0;
}
