/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/receiver.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "fs/ops/op.h"
#include "fs/stream/apply.h"
#include "fs/stream/send.h"
#include "tests/lib/mem.h"
#include "wire/level.h"

enum { CAPACITY = 1 << 30, EPOCH = 1, NOW_NS = 1 };

void receiver_init(struct receiver *rc, struct snapshots sender)
{
	struct meta *m;
	struct data *d;
	int r;

	*rc = (struct receiver){ .sender = sender, .base = SNAPSHOT_EMPTY };
	r = meta_mem_open(&m)			 ?:
		    data_mem_open(CAPACITY, &d)	 ?:
		    store_open(m, d, &rc->store) ?:
						   store_format(rc->store, EPOCH, NOW_NS);
	assert(!r);
}

/* ---- operations, directly on the stores ---- */

static bool is_never_open(void *ctx, uint64_t ino)
{
	(void)ctx, (void)ino;
	return false;
}

static int execute(struct op_env env, enum msg_type type, const void *req, struct txn *txn,
		   struct wire_writer *reply)
{
	union op_reply rep;
	REPLY_SCOPE(scratch);
	int r;

	memset(&rep, 0, sizeof(rep));
	env.level = LEVEL_NEWEST;
	env.now_ns = NOW_NS;
	env.is_open = is_never_open;
	env.scratch = &scratch;
	r = op_execute(&env, type, req, &rep, txn);
	return r < 0 ? r : msg_info((uint16_t)type)->encode_rep(reply, &rep);
}

static int call_sender(void *receiver, enum msg_type type, void *req, struct wire_writer *reply)
{
	const struct receiver *rc = receiver;
	__attribute__((cleanup(txn_release))) struct txn txn = { 0 };
	struct fs_view live = *rc->sender.live;

	live.admit = NULL;
	return execute((struct op_env){ .view = &live, .snapshots = rc->sender.table }, type, req,
		       &txn, reply);
}

static int call_receiver(void *receiver, enum msg_type type, void *req, struct wire_writer *reply)
{
	const struct receiver *rc = receiver;
	const struct wire_logpos prev = store_position(rc->store), pos = { EPOCH, prev.lsn + 1 };
	__attribute__((cleanup(txn_release))) struct txn txn = { 0 };
	int r = execute((struct op_env){ .view = store_view(rc->store), .pos = pos }, type, req,
			&txn, reply);

	if (r < 0 || txn_is_empty(&txn))
		return r;
	return store_apply(rc->store, &(struct record){ .prev = prev,
							.pos = pos,
							.batch = txn.meta.buf,
							.batch_len = txn.meta.len,
							.extents = txn.extents.buf,
							.extents_len = txn.extents.len });
}

/* ---- the comparison ---- */

struct comparison {
	const struct fs_calls *calls;
	const struct model *model;
	uint64_t *twins; /* the receiver's number for each inode of the model, once it is met */
};

static bool has_cells(const struct comparison *c, const struct model_inode *in, uint64_t ino)
{
	struct msg_read_req req = { .ino = ino, .len = FILE_CELLS * CELL_BYTES };
	uint16_t cells[FILE_CELLS] = { 0 };
	struct msg_read_rep rep;
	REPLY_SCOPE(bytes);

	if (fs_call(c->calls, SNAPSHOT_LIVE, MSG_read, &req, &rep, &bytes) < 0 ||
	    rep.data.len != in->size * CELL_BYTES)
		return false;
	cells_parse(rep.data.p, in->size, cells);
	return !memcmp(cells, in->cells, sizeof(cells));
}

static const char *compare(const struct comparison *c, uint64_t ino, const struct wire_attr *found)
{
	const struct model_inode *in;
	const char *wrong = NULL;
	size_t at = 0;

	while (c->model->inodes[at]->ino != ino)
		at++;
	in = c->model->inodes[at];
	if (c->twins[at])
		return c->twins[at] == found->ino ? NULL : "two names of a file lead to two files";
	c->twins[at] = found->ino;
	if (found->mode != (in->mode | (in->is_dir ? S_IFDIR : S_IFREG)) ||
	    found->nlink != in->nlink || found->uid != in->uid)
		return "an inode has another mode, owner or count of links";
	if (!in->is_dir)
		return has_cells(c, in, found->ino) ? NULL : "a file has other contents";
	for (unsigned name = 0; name < name_count() && !wrong; name++) {
		struct wire_attr child;

		if (fs_call_lookup(c->calls, SNAPSHOT_LIVE, found->ino, name_text(name), &child) <
			    0 ||
		    !child.ino != !in->entries[name])
			return "a directory has other entries";
		wrong = child.ino ? compare(c, in->entries[name], &child) : NULL;
	}
	return wrong;
}

const char *receiver_follow(struct receiver *rc, uint32_t target, const struct model *m)
{
	const struct fs_calls sender = { call_sender, rc }, receiver = { call_receiver, rc };
	__attribute__((cleanup(applier_release))) struct applier a = { &receiver, .nonce = target };
	_cleanup_free_ uint64_t *twins = calloc(m->nr, sizeof(*twins));
	struct wire_attr root = { 0 };
	int r = stream_send(&sender, rc->base, target, 0, &(struct stream_sink){ applier_put, &a });

	assert(twins);
	rc->base = target;
	if (!r)
		r = fs_call_getattr(&receiver, SNAPSHOT_LIVE, INODE_ROOT, &root);
	if (r < 0)
		return strerror(-r);
	return compare(&(struct comparison){ &receiver, m, twins }, MODEL_ROOT, &root);
}
