/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/objects/upload.h"

#include <stdlib.h>

#include "cluster/client/confwatch.h"
#include "fs/objects/client.h"
#include "fs/objects/packing.h"

enum { ATTEMPTS_MAX = 3 };

struct upload {
	struct fstree *tree;
	struct msg_ship_req *msg;
	void (*done)(void *ctx);
	void *ctx;
	struct packing packing;
	struct txn rest;
	struct wire_writer copy;
	struct wire_blob bytes; /* in that copy, or in the message */
	struct wire_object object;
	struct object_call *call;
};

/* NULL: the filesystem does not spread. */
static const struct config_fs *settings_of(const struct fstree *t)
{
	const struct config_fs *fs = config_fs_by_id(confwatch_config(t->m->watch), t->fs);

	return fs && fs->spread == SPREAD_ON ? fs : NULL;
}

bool upload_is_bulk(const struct fstree *t, const struct txn *txn)
{
	struct extent e;

	return extent_next(txn->extents.buf, txn->extents.len, &(size_t){ 0 }, &e) > 0 &&
	       packing_is_bulk(&e) && settings_of(t);
}

uint64_t upload_bytes(const struct fstree *t, const struct op_needs *needs)
{
	const struct op_bytes *b = &needs->bytes;
	const bool is_large = b->len >= object_sizes()->smallest_part &&
			      b->off + b->len >= object_sizes()->kept;

	return needs->carries && is_large && settings_of(t) ? b->len : 0;
}

static void put_done(void *ctx, int status, struct wire_blob result);

/*
 * A volume that this node serves saves the object one transfer, but its copies all leave by this
 * node's link. That pays only if most other links are busy too. Returns this node then, or 0.
 */
static uint32_t preferred_primary(const struct fstree *t)
{
	return 3 * (size_t)t->nr_uploaders > 2 * config_nr_stores(confwatch_config(t->m->watch)) ?
		       t->m->conf.self->node_id :
		       0;
}

static bool begin_put(struct upload *u)
{
	const struct space_wish wish = { .fs = settings_of(u->tree),
					 .size = u->object.size,
					 .primary = preferred_primary(u->tree) };
	struct object_request rq = { .verb = OBJECT_PUT,
				     .data = u->bytes,
				     .ret_hash = &u->object.hash };
	struct object_client *client = u->tree->m->objects;

	if (!wish.fs || u->object.copy++ == ATTEMPTS_MAX)
		return false;
	rq.place = u->object.place = object_client_choose(client, &wish);
	rq.name = object_name(u->tree->fs, &u->object);
	return rq.place && !object_call(client, &rq, put_done, u, &u->call);
}

static void put_done(void *ctx, int status, struct wire_blob result)
{
	struct upload *u = ctx;

	(void)result;
	if (status < 0 && begin_put(u))
		return;
	if (!status && !packing_write_parts(&u->packing, &u->object, &u->rest.parts)) {
		u->msg->extents = wire_blob_of(&u->rest.extents);
		u->msg->parts = wire_blob_of(&u->rest.parts);
	}
	u->done(u->ctx);
}

struct upload *upload_begin(struct fstree *t, struct msg_ship_req *msg, void (*done)(void *ctx),
			    void *ctx)
{
	struct upload *u = msg->extents.len >= object_sizes()->smallest && settings_of(t) ?
				   malloc(sizeof(*u)) :
				   NULL;

	if (!u)
		return NULL;
	*u = (struct upload){ .tree = t, .msg = msg, .done = done, .ctx = ctx };
	if (packing_of_extents(msg->extents, &u->packing, &u->rest, &u->copy, &u->bytes) > 0) {
		u->object = (struct wire_object){ .writer = msg->tenure,
						  .number = msg->number,
						  .size = u->packing.size };
		if (begin_put(u))
			return u;
	}
	upload_free(u);
	return NULL;
}

void upload_free(struct upload *u)
{
	if (!u)
		return;
	object_call_cancel(&u->call);
	free(u->packing.parts);
	txn_release(&u->rest);
	wire_writer_release(&u->copy);
	free(u);
}
