/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Does what an operation's row says: finds its conflicts, runs its function, settles its quota and room. */
#include "fs/ops/op.h"

#include <assert.h>
#include <errno.h>

#include "fs/ops/counting.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/undo_capture.h"
#include "fs/ops/undo_revert.h"
#include "fs/reapply/guard.h"
#include "fs/snapshot/dirs.h"
#include "fs/snapshot/query.h"
#include "fs/snapshot/ranges.h"

/* Each inode is in the list once. Returns the new length. */
static size_t add_conflict(struct op_conflict *list, size_t n, struct op_conflict c)
{
	for (size_t i = 0; i < n; i++) {
		if (list[i].ino == c.ino) {
			list[i].tokens |= c.tokens;
			return n;
		}
	}
	assert(n < OP_CONFLICTS_MAX);
	list[n] = c;
	return n + 1;
}

/* The inode under a name. 0 when there is none, or no way to tell: then the operation will fail. */
static uint64_t named(struct op_env *env, const struct op_name *name)
{
	struct dentry de;

	if (dentry_check_name(name->entry) < 0 || dentry_load(env->view, name->parent, name->entry, &de) < 0)
		return 0;
	return de.ino;
}

size_t op_conflicts(struct op_env *env, enum msg_type type, const void *req, struct op_conflict ret[OP_CONFLICTS_MAX])
{
	const struct op_needs needs = op_needs(type, req);
	size_t n = 0;

	if (needs.reverts)
		return undo_revert_tokens(env->view, needs.reverts, ret);
	for (size_t i = 0; i < OP_NAMES_MAX && needs.names[i].parent; i++) {
		const struct op_name *name = &needs.names[i];
		uint64_t ino = name->use == OP_NAME_NEW ? 0 : named(env, name);

		if (name->use == (ino ? OP_NAME_IF_FREE : OP_NAME_GOES))
			return 0;
		n = add_conflict(ret, n, (struct op_conflict){ name->parent, TOKEN_NAMES | TOKEN_ATTR });
		if (ino)
			n = add_conflict(ret, n, (struct op_conflict){ ino, TOKEN_ATTR });
	}
	for (size_t i = 0; i < OP_INODES_MAX && needs.inodes[i].tokens; i++)
		n = add_conflict(ret, n, needs.inodes[i]);
	return n;
}

int op_run(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn)
{
	const struct wire_undo_tag *tag = txn ? op_needs(type, req).undo : NULL;

	env->author = tag && !tag->log ? tag->mark : 0;
	switch ((int)type) {
#define CALL_READS(name) op_##name(env, req, rep)
#define CALL_CHANGES(name) op_##name(env, req, rep, txn)
#define CALL_SESSION(name) 0
#define OP(name, kind, ...) \
	case MSG_##name:    \
		return CALL_##kind(name);
#include "fs/ops/ops.def"
#undef OP
	}
	return -ENOSYS;
}

/* The change and its undo records are one transaction. */
static int run_logged(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn)
{
	const struct op_needs needs = op_needs(type, req);
	struct undo_header log;
	struct op_bytes written;
	int r = undo_admit(env->view, needs.undo->log, &log);

	if (r <= 0)
		return r < 0 ? r : op_run(env, type, req, rep, txn);
	env->undo = &log;
	r = op_run(env, type, req, rep, txn);
	written = op_outcome(type, req, rep).bytes;
	if (!r && !txn_is_empty(txn))
		r = undo_capture(env, needs.undo, written.ino ? written : needs.bytes, txn);
	env->undo = NULL;
	return r;
}

/* A name that is to be new needs no guard, because the operation refuses one that is taken. */
static int check_guard(struct op_env *env, const struct op_needs *needs)
{
	struct wire_reader rd = wire_reader_of(needs->reapply);
	struct wire_reapply_guard g = { 0 };
	int r = wire_get_reapply_guard(&rd, &g) < 0 ? -EINVAL : reapply_check_inodes(env->view, env->session, &g);

	for (size_t i = 0; !r && i < OP_NAMES_MAX && needs->names[i].parent; i++)
		if (needs->names[i].use != OP_NAME_NEW && *needs->names[i].entry)
			r = reapply_check_name(env->view, needs->names[i].parent, needs->names[i].entry, i ? g.new_named : g.named);
	env->made = g.made;
	return r;
}

/* A limit of this filesystem refuses at once, so the root is not asked for what could not be used. */
static int settle_quota(struct op_env *env, struct txn *txn, bool force)
{
	int lacks = cap_check(env->caps, env->view, &txn->charges, force, &env->lack);
	int r = lacks ? lacks : counting_check(env, txn, !force);

	if (r >= 0)
		r = quota_settle(env->view, env->served_ms, txn, force, &env->refused);
	if (r == -EDQUOT)
		return counting_check_refusal(env, env->refused);
	return !r && lacks ? -EINPROGRESS : r;
}

int op_execute(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn)
{
	struct op_needs needs;
	bool is_repeated;
	int r;

	if (!op_is_change(type))
		return op_run(env, type, req, rep, NULL);
	needs = op_needs(type, req);
	env->room.taken = needs.room;
	/* Its program was promised quota and room long ago. */
	is_repeated = needs.reapply && needs.reapply->len;
	r = is_repeated ? check_guard(env, &needs) : 0;
	if (!r)
		r = (needs.undo && needs.undo->log ? run_logged : op_run)(env, type, req, rep, txn);
	if (r < 0 || txn_is_empty(txn))
		env->room.taken = 0;
	/* Quota comes before room: who is over his limit is told so on a full disk, too. */
	txn->charges.session = env->session;
	if (!r)
		r = settle_quota(env, txn, !needs.quota || env->ignores_quota || is_repeated);
	if (!r)
		r = room_settle(&env->room, env->view, needs.root || is_repeated);
	if (r < 0)
		txn_clear(txn);
	return r;
}

/* ---- operations that run on snapshots, which never change and so need no tokens ---- */

static int run_inner(struct op_env *env, const struct msg_snapshot_read_req *req,
		     struct wire_writer *reply)
{
	const struct msg_info *info = msg_info(req->type);
	struct wire_reader rd = wire_reader_of(&req->request);
	union op_request inner = { 0 };
	union op_reply rep = { 0 };
	int r;

	if (!info || info->req_size > sizeof(inner) || info->decode_req(&rd, &inner) < 0 ||
	    !op_needs(req->type, &inner).of_snapshot)
		return -EINVAL;
	r = op_run(env, req->type, &inner, &rep, NULL);
	return r < 0 ? r : info->encode_rep(reply, &rep);
}

int op_snapshot_read(struct op_env *env, const struct msg_snapshot_read_req *req,
		     struct msg_snapshot_read_rep *rep)
{
	struct wire_writer scratch = { 0 };
	struct snapshot_view sv;
	struct fs_view live;
	int r = op_open_snapshot(env, req->id, &live, &sv);

	if (r < 0)
		return r;
	r = run_inner(&(struct op_env){ .view = &sv.view, .scratch = &scratch }, req, env->scratch);
	wire_writer_release(&scratch);
	rep->reply = op_scratch(env);
	return r;
}

int op_snapshot_range(struct op_env *env, const struct msg_snapshot_range_req *req,
		       struct msg_snapshot_range_rep *rep)
{
	struct snapshot_range found = { 0 };
	struct snapshot_view sv;
	struct fs_view live;
	struct inode in;
	int r = req->off + req->len < req->off ? -EINVAL : op_open_snapshot(env, req->id, &live, &sv);

	r = r ?: inode_load(&sv.view, req->ino, &in) ?: snapshot_find_range(&sv, &in, req->kinds, req->off, req->off + req->len, &found);
	*rep = (struct msg_snapshot_range_rep){ found.off, found.run.len, (uint8_t)found.kind };
	return r;
}

int op_snapshot_dirs(struct op_env *env, const struct msg_snapshot_dirs_req *req,
		     struct msg_snapshot_dirs_rep *rep)
{
	struct fs_view live;
	struct snapshots all = op_snapshots_of(env, &live);
	int r = snapshot_dirs(&all, req, env->scratch);

	rep->dirs = op_scratch(env);
	return r;
}

int op_snapshot_query(struct op_env *env, const struct msg_snapshot_query_req *req,
		      struct msg_snapshot_query_rep *rep)
{
	struct fs_view live;
	struct snapshots all = op_snapshots_of(env, &live);

	return snapshot_query(&all, req, rep, env->scratch);
}
