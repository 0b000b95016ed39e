/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a mount gets when it asks to own something: inodes with all their keys, names, numbers and quota. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/config/junction.h"
#include "fs/inode/dentry.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/own.h"
#include "fs/quota/promise.h"
#include "fs/kv/store_keys.h"
#include "fs/ops/tree.h"

/* An inode with more than this is not worth carrying, and a reply with more takes no further ones. */
enum { HOLES_MAX = 1024, XATTR_BYTES_MAX = 64 << 10, REPLY_BYTES = 1 << 20 };
/*
 * A mount that creates names all over a directory needs a round trip for each, until it knows their neighbours. So many names cost about
 * as much as that round trip. In a larger directory, the mount would not come to know enough of them.
 */
enum { AHEAD_NAMES = 192, AHEAD_DIR_MAX = 1 << 18 };
/* So much is promised at a time, but no more than a part of what is left: others must not be refused soon because of it. */
enum { PROMISE_BLOCKS = 16384, PROMISE_INODES = 4096, PROMISE_PART = 4 };

struct taking {
	struct op_env *env;
	const struct msg_take_req *req;
	own_is_free is_free;
	void *ctx;
	struct txn *txn;
	struct batch *keys; /* of the reply */
};

/* ---- inodes ---- */

/* Every path of every mount leads through the root, so all would wait when its owner died. */
static bool may_take(const struct taking *tk, const struct inode *in)
{
	if (in->ino == INODE_ROOT || junction_target(in->mode, in->rdev) || !in->nlink || !(in->flags & INODE_COUNTED))
		return false;
	return !in->more.nr && in->nr_holes <= HOLES_MAX && in->xattr_bytes <= XATTR_BYTES_MAX && tk->is_free(tk->ctx, in);
}

static int tell_key(struct taking *tk, const struct meta_key *k)
{
	VIEW_VALUE(val);
	int r = view_get(tk->env->view, k, &val);

	return r == -ENOENT ? 0 : r < 0 ? r : batch_put_key(tk->keys, k, val.p, val.len);
}

static int tell_keys(struct taking *tk, const struct meta_key *first)
{
	VIEW_SCAN(s, tk->env->view, first, VIEW_SAME_NUMBER);

	while (view_next(&s))
		s.err = batch_put(tk->keys, s.at.key, s.at.klen, s.at.val, s.at.vlen);
	return s.err;
}

static int take_inode(struct taking *tk, struct inode *in)
{
	struct batch *marks = &tk->txn->meta;
	size_t before = marks->len;
	int r;

	in->owner = tk->req->tenure;
	inode_save(tk->txn, in);
	r = marks->err ? marks->err : batch_append(tk->keys, marks->buf + before, marks->len - before);
	if (!r && in->size && !inode_is_dir(in))
		r = tell_key(tk, S_ISLNK(in->mode) ? KEY_TARGET(in->ino) : KEY_CONTENT(in->ino));
	if (!r && in->nr_holes)
		r = tell_keys(tk, KEY_OF(META_HOLE, in->ino));
	return !r && in->nr_xattrs ? tell_keys(tk, KEY_OF(META_XATTR, in->ino)) : r;
}

/* ---- names ---- */

/* One that cannot be read is left to the server, whose operation will say so. */
static int take_entry(struct taking *tk, const struct batch_item *name)
{
	struct dentry de;
	struct inode in;

	if (tk->keys->len >= REPLY_BYTES || dentry_decode(name->val, name->vlen, &de) < 0 || inode_load(tk->env->view, de.ino, &in) < 0)
		return 0;
	return in.owner != tk->req->tenure && may_take(tk, &in) ? take_inode(tk, &in) : 0;
}

/*
 * Without WHOLE it ends one name behind those whose inodes are wanted: so the mount knows how far there are no others. If the wanted name
 * is missing, AHEAD more names follow.
 */
static int tell_names(struct taking *tk, uint64_t dir, bool whole, unsigned ahead, uint8_t *ret_to_end)
{
	const struct meta_key *wanted = KEY_DENTRY(dir, tk->req->entry);
	VIEW_SCAN(s, tk->env->view, KEY_DENTRY(dir, whole ? "" : tk->req->entry), VIEW_SAME_NUMBER);
	uint32_t left = 0;

	while (view_next(&s)) {
		if (s.at.klen == wanted->len && !memcmp(s.at.key, wanted->b, wanted->len)) {
			left = MIN(tk->req->inodes, OWN_NAMES_MAX);
			ahead = 0;
		}
		s.err = batch_put(tk->keys, s.at.key, s.at.klen, s.at.val, s.at.vlen);
		if (!left && !whole && !ahead--)
			return s.err;
		if (left && !s.err) {
			left--;
			s.err = take_entry(tk, &s.at);
		}
	}
	*ret_to_end = true;
	return s.err;
}

static int take_named(struct taking *tk, struct msg_take_rep *rep)
{
	struct inode in;
	int r = inode_load(tk->env->view, tk->req->ino, &in);
	bool is_new = !r && in.owner != tk->req->tenure;

	if (is_new)
		r = may_take(tk, &in) ? take_inode(tk, &in) : -EBUSY;
	if (r < 0 || !inode_is_dir(&in))
		return r;
	rep->from_start = is_new && in.size <= OWN_NAMES_MAX;
	if (!rep->from_start && !*tk->req->entry)
		return 0;
	return tell_names(tk, in.ino, rep->from_start, !is_new && in.size <= AHEAD_DIR_MAX ? AHEAD_NAMES : 0, &rep->to_end);
}

/* ---- quota ---- */

/* A promise stays below the soft limit, so that its grace begins by the server's word. */
static uint64_t share_of(const struct quota_amount *a, uint64_t usual)
{
	uint64_t limit = a->soft && (!a->hard || a->soft < a->hard) ? a->soft : a->hard, taken = a->used + a->promised;

	return !limit ? QUOTA_UNLIMITED : taken < limit ? MIN(usual, (limit - taken) / PROMISE_PART) : 0;
}

/* A cap is but a part of what the cluster has left, so half of it may go at once. */
static uint64_t share_within(const struct quota_amount *a, uint64_t cap, uint64_t usual)
{
	uint64_t taken = a->used + a->promised, share = share_of(a, usual);

	return cap == QUOTA_UNLIMITED ? share : MIN(MIN(share, usual), (cap - MIN(cap, taken)) / 2);
}

static uint64_t if_limited(uint64_t share)
{
	return share == QUOTA_UNLIMITED ? 0 : share;
}

/* 1: it is promised; 0: there is no limit, or too little is left, and the reply says nothing then. */
static int promise_more(struct taking *tk, enum quota_type type, uint32_t id, const struct promise *needed)
{
	const struct fs_view *view = tk->env->view;
	struct promise more, all;
	struct quota defaults, q;
	int r = quota_load(view, type, QUOTA_DEFAULT, &defaults);

	if (!r)
		r = quota_load(view, type, id, &q);
	if (!r)
		r = promise_load(view, tk->env->session, type, id, &all);
	if (r < 0)
		return r;
	quota_add_defaults(id, &defaults, &q);
	more.blocks = share_within(&q.blocks, cap_of(tk->env->caps, (struct quota_id){ type, id }, QUOTA_BLOCKS, false), PROMISE_BLOCKS);
	more.inodes = share_within(&q.inodes, cap_of(tk->env->caps, (struct quota_id){ type, id }, QUOTA_INODES, false), PROMISE_INODES);
	if (more.blocks < MAX(needed->blocks, 1) || more.inodes < MAX(needed->inodes, 1))
		return 0;
	r = promise_put(tk->keys, 0, type, id, &more);
	if (r < 0 || (!if_limited(more.blocks) && !if_limited(more.inodes)))
		return r;
	all.blocks += if_limited(more.blocks);
	all.inodes += if_limited(more.inodes);
	r = promise_set(view, tk->txn, tk->env->session, type, id, &all);
	return r < 0 ? r : 1;
}

static int promise_all(struct taking *tk)
{
	struct batch_item it;
	struct promise needed;
	int limited = 0, r;
	unsigned type;
	uint32_t id;

	for (size_t at = 0; (r = batch_next(tk->req->quotas.p, tk->req->quotas.len, &at, &it)) > 0; limited |= r) {
		if (!meta_key_promised_id(it.key, it.klen, &type, &id) || type >= QUOTA_TYPES || promise_decode(it.val, it.vlen, &needed) < 0)
			return -EBADMSG;
		r = promise_more(tk, type, id, &needed);
		if (r < 0)
			break;
	}
	return r < 0 ? r : limited;
}

/* ---- all of it ---- */

static int give_numbers(struct taking *tk, struct msg_take_rep *rep)
{
	struct fs_counters c = tk->env->view->counters;

	rep->first_ino = c.next_ino;
	rep->nr_inos = OWN_NUMBERS;
	c.next_ino += OWN_NUMBERS;
	return store_keys_put_counters(&tk->txn->meta, &c);
}

/* A walk changes inodes that no request names (walk.h), so it cannot wait for their owners. */
static int check_no_walk(const struct fs_view *view)
{
	char done[WIRE_NAME_MAX + 1];
	struct store_count count;
	uint64_t dir;
	int r = store_keys_load_count(view, &count);

	if (!r)
		r = count.next ? 1 : tree_next_walk(view, 0, &dir, done);
	return r > 0 ? -EBUSY : r;
}

int own_take(struct op_env *env, const struct msg_take_req *req, struct msg_take_rep *rep, own_is_free is_free, void *ctx, struct txn *txn)
{
	BATCH_SCOPE(keys);
	struct taking tk = { env, req, is_free, ctx, txn, &keys };
	int limited, r = req->ino ? check_no_walk(env->view) : 0;

	/* A promise that is made from incomplete usage would outlast the count. */
	if (env->counting)
		return -EBUSY;
	if (!r && req->ino)
		r = take_named(&tk, rep);
	if (!r && req->numbers)
		r = give_numbers(&tk, rep);
	limited = r < 0 ? r : promise_all(&tk);
	if (limited < 0)
		return limited;
	r = wire_put_bytes(env->scratch, keys.buf, keys.len);
	rep->keys = op_scratch(env);
	if (!r)
		r = quota_settle(env->view, env->served_ms, txn, true, NULL);
	return r < 0 ? r : limited;
}
