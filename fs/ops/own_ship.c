/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A ship becomes a record. Its keys are taken as they come, without a look at what they replace: nobody else can have changed them.
 * Only inodes are read, to see that they are the tenure's and to charge what they have gained. Every operation saves the inodes of which it
 * changes anything, so all other keys and extents have to belong to inodes that the ship has.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "fs/inode/dentry.h"
#include "fs/objects/object.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/own.h"
#include "fs/kv/store_keys.h"

struct given {
	uint64_t ino; /* first */
	bool is_unmarked;
};

struct unloading {
	struct op_env *env;
	const struct msg_ship_req *req;
	struct txn *txn;
	struct fs_counters counters;
	struct given *given; /* inodes that are to lose their mark, by number */
	size_t nr_given;
	struct wire_writer inodes; /* The numbers of those that the ship has, as in their keys and in that order. */
};

int own_next_handover(struct wire_blob *handovers, struct wire_handover *ret_h)
{
	struct wire_reader rd;

	if (!handovers->len)
		return 0;
	rd = (struct wire_reader){ handovers->p, (const uint8_t *)handovers->p + handovers->len };
	if (wire_get_handover(&rd, ret_h) < 0)
		return -EBADMSG;
	*handovers = (struct wire_blob){ rd.p, (uint32_t)(rd.end - rd.p) };
	return 1;
}

uint64_t own_cut_bytes(const struct txn *txn)
{
	int64_t blocks = 0;
	bool cuts = false;
	struct extent e;

	for (size_t at = 0; extent_next(txn->extents.buf, txn->extents.len, &at, &e) > 0;)
		cuts |= e.kind == EXTENT_TRUNCATE || e.kind == EXTENT_PUNCH;
	for (size_t i = 0; cuts && i < txn->charges.nr; i++)
		if (txn->charges.of[i].type == QUOTA_USER)
			blocks -= txn->charges.of[i].blocks;
	return blocks > 0 ? (uint64_t)blocks * QUOTA_BLOCK : 0;
}

static int by_given(const void *a_, const void *b_)
{
	const struct given *a = a_, *b = b_;

	return a->ino < b->ino ? -1 : a->ino > b->ino;
}

static int find_given(struct unloading *u)
{
	struct wire_blob left = u->req->handovers;
	struct wire_handover h;
	int r;

	while ((r = own_next_handover(&left, &h)) > 0)
		if (h.flags & HANDOVER_GIVEN && ARRAY_ADD(u->given, u->nr_given, (struct given){ .ino = h.ino }))
			return -ENOMEM;
	if (u->nr_given)
		qsort(u->given, u->nr_given, sizeof(*u->given), by_given);
	for (size_t i = 1; i < u->nr_given; i++)
		if (u->given[i - 1].ino == u->given[i].ino)
			return -EBADMSG;
	return r;
}

/* Notes that the caller removes the mark. */
static bool is_given(struct unloading *u, uint64_t ino)
{
	struct given *g = u->nr_given ? bsearch(&(struct given){ .ino = ino }, u->given, u->nr_given, sizeof(*g), by_given) : NULL;

	if (g)
		g->is_unmarked = true;
	return g;
}

static int unload_inode(struct unloading *u, uint64_t ino, const struct batch_item *it)
{
	struct inode old = { 0 }, in;
	int r = inode_load(u->env->view, ino, &old);
	bool is_new = r == -ESTALE;

	if (r < 0 && !is_new)
		return r;
	if (is_new ? ino >= u->counters.next_ino : old.owner != u->req->tenure)
		return -ESTALE;
	u->counters.nr_inodes += (uint64_t)is_new - !it->val;
	if (!it->val) {
		inode_uncharge(u->txn, &old);
		return batch_del(&u->txn->meta, it->key, it->klen);
	}
	r = inode_decode(ino, it->val, it->vlen, &in);
	if (r < 0)
		return r;
	in.was = old.was;
	in.owner = is_given(u, ino) ? 0 : u->req->tenure;
	/* The mount does not know which record will have its changes, and leaves the stamp of changed contents empty. */
	if (S_ISREG(in.mode) && !in.stamp.lsn)
		in.stamp = u->env->pos;
	/* The primary may have moved contents meanwhile. */
	else if (!is_new)
		in.stamp = old.stamp;
	inode_save(u->txn, &in);
	return 0;
}

/* An inode that came twice would be charged twice. */
static int unload_inodes(struct unloading *u)
{
	struct batch_item it;
	uint64_t last = 0;
	int r;

	for (size_t at = 0; (r = batch_next(u->req->batch.p, u->req->batch.len, &at, &it)) > 0;) {
		uint64_t ino;

		if (!meta_key_number(it.key, it.klen, META_INODE, &ino))
			continue;
		if (ino <= last || it.klen != KEY_INODE(ino)->len)
			return -EBADMSG;
		last = ino;
		r = wire_put_bytes(&u->inodes, (const uint8_t *)it.key + 1, sizeof(ino));
		r = r < 0 ? r : unload_inode(u, ino, &it);
		if (r < 0)
			break;
	}
	return r;
}

static int by_number(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(uint64_t));
}

static bool has_inode(const struct unloading *u, uint64_t ino)
{
	return u->inodes.len && bsearch(KEY_INODE(ino)->b + 1, u->inodes.buf, u->inodes.len / sizeof(ino), sizeof(ino), by_number);
}

static bool is_bad_name(const struct batch_item *it)
{
	char name[META_KEY_MAX];
	size_t len;
	const char *bytes = meta_key_name(it->key, it->klen, &len);

	memcpy(name, bytes, len);
	name[len] = 0;
	return strlen(name) != len || dentry_check_name(name) < 0;
}

static int unload_other_keys(struct unloading *u)
{
	struct batch_item it;
	int r;

	for (size_t at = 0, from = 0; (r = batch_next(u->req->batch.p, u->req->batch.len, &at, &it)) > 0; from = at) {
		uint64_t ino = meta_key_inode(it.key, it.klen);

		if (!ino || (*(const char *)it.key == META_DENTRY && is_bad_name(&it)))
			return -EBADMSG;
		if (!has_inode(u, ino))
			return -ESTALE;
		if (*(const char *)it.key != META_INODE)
			r = batch_append(&u->txn->meta, (const uint8_t *)u->req->batch.p + from, at - from);
		if (r < 0)
			break;
	}
	return r;
}

/* Those that the ship has not changed. */
static int unmark_given(struct unloading *u)
{
	struct inode in;

	for (size_t i = 0; i < u->nr_given; i++) {
		int r;

		if (u->given[i].is_unmarked)
			continue;
		r = inode_load(u->env->view, u->given[i].ino, &in);
		if (r < 0 || in.owner != u->req->tenure)
			return r < 0 ? r : -ESTALE;
		in.owner = 0;
		inode_save(u->txn, &in);
	}
	return 0;
}

/* A copy that cannot apply a record is given up, so nothing that is torn or too large for a disk may get so far. */
static int unload_extents(struct unloading *u)
{
	const struct wire_blob *extents = &u->req->extents;
	struct extent e;
	size_t at = 0;
	int r;

	while ((r = extent_next(extents->p, extents->len, &at, &e)) > 0) {
		if (e.kind == EXTENT_COPY || e.kind == EXTENT_RESERVE || e.off + e.len > op_size_max(u->env, e.off + e.len))
			return -EBADMSG;
		if (!has_inode(u, e.ino))
			return -ESTALE;
	}
	return r < 0 || !extents->len ? r : wire_put_bytes(&u->txn->extents, extents->p, extents->len);
}

/* The sweep spares an unreferenced object only while its writer's delegation lives. */
static int unload_parts(struct unloading *u)
{
	struct wire_blob left = u->req->parts;
	struct wire_object_part part;
	int r;

	while ((r = object_parts_next(&left, &part)) > 0) {
		if (part.off + part.len > INODE_SIZE_MAX || part.object.writer != u->req->tenure)
			return -EBADMSG;
		if (!has_inode(u, part.ino))
			return -ESTALE;
	}
	return r < 0 || !u->req->parts.len ? r : wire_put_bytes(&u->txn->parts, u->req->parts.p, u->req->parts.len);
}

int own_ship(struct op_env *env, const struct msg_ship_req *req, struct txn *txn)
{
	struct unloading u = { .env = env, .req = req, .txn = txn, .counters = env->view->counters };
	int r = find_given(&u);

	if (!r)
		r = unload_inodes(&u);
	if (!r)
		r = unload_other_keys(&u);
	if (!r)
		r = unmark_given(&u);
	if (!r)
		r = unload_extents(&u);
	if (!r)
		r = unload_parts(&u);
	wire_writer_release(&u.inodes);
	free(u.given);
	if (r < 0)
		return r;
	if (u.counters.nr_inodes != env->view->counters.nr_inodes)
		store_keys_put_counters(&txn->meta, &u.counters);
	/* The mount has kept to what it was promised, and its programs were answered long ago. */
	txn->charges.session = env->session;
	return quota_settle(env->view, env->served_ms, txn, true, NULL);
}
