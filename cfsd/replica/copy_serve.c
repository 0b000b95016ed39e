/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The server's side of a copy (resync.c): pages of keys and data of files, as they are at this moment. Keeps no state, but
 * answers, as any read, when all that the store held then is committed: a copy that ends halfway and is resumed from
 * another server has no bytes, under an older stamp, of a change that the other never had.
 */
#include "cfsd/replica/copy_serve.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/disk/disk_probe.h"
#include "cfsd/repair/block_transfer.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/replica/heal.h"
#include "cfsd/replica/repair.h"
#include "cfsd/replica/sources.h"
#include "cfsd/volume/reply.h"
#include "cfsd/store/store_length.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "fs/inode/blocks.h"
#include "fs/inode/inode.h"
#include "fs/objects/map.h"

enum { PAGE_BYTES = 1 << 20, DATA_BYTES = 1 << 20 };

static bool same_key(const void *a, size_t alen, const struct wire_blob *b)
{
	return alen == b->len && !memcmp(a, b->p, alen);
}

int copy_serve_collect(struct store *s, struct wire_blob after, uint32_t max_bytes, struct batch *b, bool *ret_eof)
{
	struct meta *meta = store_meta(s);
	struct meta_iter *it;
	struct batch_item k;
	uint32_t max = max_bytes < PAGE_BYTES ? max_bytes : PAGE_BYTES;
	int r = meta->ops->iter_new(meta, after.p, after.len, &it);

	if (r < 0)
		return r;
	while ((r = lengths_iter_next(meta, &it, &k)) > 0) {
		if (copy_state_is_key(k.key, k.klen) || same_key(k.key, k.klen, &after))
			continue;
		if (b->len && b->len + k.klen + k.vlen > max)
			break;
		if (batch_put(b, k.key, k.klen, k.val, k.vlen) < 0)
			break;
	}
	meta->ops->iter_free(it);
	*ret_eof = r == 0;
	return r < 0 ? r : b->err;
}

/* No other member can take over, so the member asks again and again until somebody acts. */
static bool is_stuck(const struct volume *v, ssize_t status)
{
	return status == -EIO && repl_config(v->repl)->nr_in_sync == 1;
}

bool copy_serve_has_dead_disk(const struct volume *v)
{
	char dir[PATH_MAX];

	volume_locate(v, dir);
	return *dir && disk_probe_is_dead(dir);
}

static void serve_page(struct request *r, struct wire_blob after, uint32_t max_bytes, struct wire_blob *ret_items, uint8_t *ret_eof)
{
	struct batch b;
	bool eof;
	int s;

	batch_init(&b);
	s = copy_serve_collect(r->v->store, after, max_bytes, &b, &eof);
	r->own = b.buf;
	if (!s) {
		*ret_items = (struct wire_blob){ b.buf, (uint32_t)b.len };
		*ret_eof = eof;
	}
	reply_when_committed(r, s);
}

void copy_serve_keys(struct request *r)
{
	const struct msg_copy_keys_req *m = r->msg;
	struct msg_copy_keys_rep *rep = r->rep;

	if (copy_serve_has_dead_disk(r->v))
		reply_when_committed(r, -EIO);
	else
		serve_page(r, m->after, m->max_bytes, &rep->items, &rep->eof);
}

void copy_serve_read_keys(struct request *r)
{
	const struct msg_read_keys_req *m = r->msg;
	struct msg_read_keys_rep *rep = r->rep;

	serve_page(r, m->after, m->max_bytes, &rep->items, &rep->eof);
}

/* How long the hole is that the file has at OFF; whatever is not known to be one is sent. */
static uint64_t hole_at(struct store *s, uint64_t ino, uint64_t off)
{
	struct inode in;
	uint64_t data;
	int r = inode_load_stored(store_view(s), ino, &in);

	if (r < 0 || !in.nr_holes || off >= in.size)
		return 0;
	r = blocks_seek(store_view(s), &in, off, false, &data);
	return r == -ENXIO ? in.size - off : r < 0 ? 0 : data - off;
}

void copy_serve_data(struct request *r)
{
	const struct msg_copy_data_req *m = r->msg;
	size_t len = m->len < DATA_BYTES ? m->len : DATA_BYTES;
	struct msg_copy_data_rep *rep = r->rep;
	const struct missing *lost;
	ssize_t n;

	heal_begin_request(r);
	free(r->own);
	r->own = calloc(1, len ? len : 1);
	rep->skip = hole_at(r->v->store, m->ino, m->off);
	n = r->own ? store_read_checked(r->v->store, m->ino, r->own, len, m->off + rep->skip) : -ENOMEM;
	if (n >= 0 && repair_holds_back(r))
		n = -EIO;
	if (n == -EIO && heal_is_coming(r)) {
		request_wait(r, WAIT_ROOM);
		return;
	}
	lost = lengths_find_missing(store_lengths(r->v->store), m->ino);
	/* A short answer ends the file, and the member would take missing bytes further on for zeros. */
	if (n >= 0 && lost && lost->end > m->off + rep->skip)
		n = (ssize_t)len;
	if (n >= 0)
		rep->data = (struct wire_blob){ r->own, (uint32_t)n };
	if (is_stuck(r->v, n) && !lost && !store_damage(r->v->store)->refused.ino)
		log_error("resync", "%s: inode %" PRIu64 " cannot be read in the last copy, so no node can "
			  "copy it: remove or rewrite that file", r->v->name, m->ino);
	reply_when_committed(r, n < 0 ? (int)n : 0);
}

/* 0, or -ENODATA: the backing file is cut short, which only replica_read can describe. */
static int describe_blocks(struct request *r, const struct inode *in)
{
	const struct msg_copy_blocks_req *m = r->msg;
	struct msg_copy_blocks_rep *rep = r->rep;
	struct transfer t = { .ino = m->ino, .first = m->first };
	struct store *s = r->v->store;
	int status;

	t.has_damaged_sums = r->v->svc->config->level >= TRANSFER_DAMAGED_SUMS_LEVEL;
	rep->size = in->size;
	if (m->first >= blocks_of(in->size))
		return 0;
	/* A member that has blocks of the file must keep them: they may be the lost ones. */
	if (!m->first && !m->known.len && lengths_check(store_lengths(s), m->ino, 0, UINT64_MAX) < 0)
		return -ENODATA;
	rep->hole = hole_at(s, m->ino, m->first * BLOCK_SIZE) ?: map_absent_bytes(store_view(s), m->ino, m->first * BLOCK_SIZE);
	if (rep->hole)
		return 0;
	r->scratch.len = 0;
	status = transfer_build(s, MIN(m->nr, blocks_of(in->size) - m->first), m->known, &r->scratch, &t);
	rep->kinds = t.kinds;
	rep->sums = t.sums;
	rep->data = t.data;
	return status;
}

void copy_serve_blocks(struct request *r)
{
	const struct msg_copy_blocks_req *m = r->msg;
	const struct msg_copy_blocks_rep *rep = r->rep;
	struct inode in = { 0 };
	int s = m->nr && m->nr <= TRANSFER_BLOCKS_MAX ? inode_load_stored(store_view(r->v->store), m->ino, &in) : -EINVAL;

	heal_begin_request(r);
	memset(r->rep, 0, sizeof(struct msg_copy_blocks_rep));
	if (!s && in.layout != INODE_INLINE)
		s = describe_blocks(r, &in);
	if ((s == -EIO || s == -ENODATA || (rep->kinds.len && memchr(rep->kinds.p, TRANSFER_DAMAGED, rep->kinds.len))) && copy_serve_has_dead_disk(r->v)) {
		reply_when_committed(r, -EIO);
		return;
	}
	/* A damaged block goes out as such only if no other replica can repair it now. */
	if ((!s || s == -ENODATA) && heal_is_coming(r))
		request_wait(r, WAIT_ROOM);
	else
		reply_when_committed(r, s == -ESTALE ? 0 : s == -EIO ? -ENODATA : s);
}

/* Fills REP with the bytes before the first damaged block, or with the damage right at OFF. */
static int read_until_damage(struct store *s, uint64_t ino, uint64_t off, uint32_t len, uint8_t *buf,
			     struct msg_replica_read_rep *rep)
{
	size_t skip = off % BLOCK_SIZE, nr = blocks_of(skip + len), run = 1;
	struct block_check checks[DATA_BYTES / BLOCK_SIZE + 1];
	uint64_t length = 0;
	int r = store_read_blocks(s, ino, off / BLOCK_SIZE, nr, buf, checks);

	if (!r)
		r = data_length(store_data(s), ino, &length);
	if (r < 0)
		return r;
	while (run < nr && (checks[run].state == BLOCK_BAD) == (checks[0].state == BLOCK_BAD))
		run++;
	len = (uint32_t)MIN(len, run * BLOCK_SIZE - skip);
	if (checks[0].state == BLOCK_BAD) {
		rep->missing = len;
		return 0;
	}
	rep->data = (struct wire_blob){ buf + skip, (uint32_t)MIN(len, length - MIN(length, off)) };
	rep->zeros = len - rep->data.len;
	return rep->zeros ? lengths_check(store_lengths(s), ino, off, off + len) : 0;
}

/* Fills REP with the first stretch from OFF on that is either all missing or all there. */
static int read_stretch(struct store *s, uint64_t ino, uint64_t off, uint32_t len, void *buf,
			struct msg_replica_read_rep *rep)
{
	const struct missing *lost;

	/* This finds a loss that nobody has met yet. The read below reports any other error. */
	lengths_check(store_lengths(s), ino, off, off + len);
	lost = lengths_find_missing(store_lengths(s), ino);
	if (lost && lost->off <= off && off < lost->end) {
		rep->missing = lost->end - off;
		return 0;
	}
	if (lost && off < lost->off)
		len = (uint32_t)MIN(len, lost->off - off);
	return read_until_damage(s, ino, off, len, buf, rep);
}

void copy_serve_replica(struct volume *v, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_replica_read_req *m = msg;
	struct msg_replica_read_rep rep = { .pos = store_position(v->store) };
	uint32_t len = MIN(m->len, DATA_BYTES);
	_cleanup_free_ void *buf = malloc(len + 2 * BLOCK_SIZE);
	int r;

	if (!source_may_answer(v, conn))
		r = -EREMCHG;
	else if (!m->ino || !len || m->off > INODE_SIZE_MAX)
		r = -EINVAL;
	else
		r = buf ? read_stretch(v->store, m->ino, m->off, len, buf, &rep) : -ENOMEM;
	if (!r && rep.missing && copy_serve_has_dead_disk(v))
		r = -EIO;
	rpc_reply(rq, r, &rep);
}
