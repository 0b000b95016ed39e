/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * quota_list and quota_check: what people are told of usage and limits. Both read much, so a worker runs them: to name a tree its
 * parents' names are looked through, and a check reads all inodes.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "fs/inode/caller.h"
#include "fs/ops/op_impl.h"
#include "fs/ops/path.h"
#include "fs/ops/recount.h"
#include "fs/kv/store_keys.h"
#include "fs/ops/walk.h"

/* An answer has about so much, and the rest is asked for. */
enum { ROWS_MAX = 1 << 20 };

/* ---- rows ---- */

static uint64_t grace_left(const struct quota_amount *a, bool defaults, uint64_t now_ms)
{
	if (defaults)
		return a->until_ms ? a->until_ms : QUOTA_GRACE_MS;
	if (!a->until_ms)
		return QUOTA_UNLIMITED;
	return a->until_ms > now_ms ? a->until_ms - now_ms : 0;
}

static int put_row(struct wire_writer *rows, enum quota_type type, uint32_t id, const char *path, const struct quota *q,
		   uint64_t now_ms)
{
	bool defaults = id == QUOTA_DEFAULT;
	struct wire_quota row = {
		.type = (uint8_t)type,
		.id = id,
		.path = path,
		.blocks = q->blocks.used,
		.soft_blocks = q->blocks.soft,
		.hard_blocks = q->blocks.hard,
		.grace_blocks = grace_left(&q->blocks, defaults, now_ms),
		.inodes = q->inodes.used,
		.soft_inodes = q->inodes.soft,
		.hard_inodes = q->inodes.hard,
		.grace_inodes = grace_left(&q->inodes, defaults, now_ms),
	};

	return wire_put_quota(rows, &row);
}

static bool may_know(const struct wire_cred *cred, enum quota_type type, uint32_t id)
{
	return !cred->uid || id == QUOTA_DEFAULT || type == QUOTA_TREE ||
	       (type == QUOTA_USER ? id == cred->uid : caller_is_member(cred, id));
}

static int list_row(const struct fs_view *view, const struct wire_cred *cred, uint64_t now_ms, enum quota_type type, uint32_t id,
		    const struct quota *q, struct wire_writer *rows)
{
	struct path p = { .at = sizeof(p.buf) - 1 };
	int r = 0;

	if (!may_know(cred, type, id))
		return 0;
	if (type == QUOTA_TREE && id != QUOTA_DEFAULT)
		r = path_find(view, cred, q->dir, &p);
	/* Removed: that something of it is still there is root's to know. */
	if (r == -EACCES || ((r == -ENOENT || r == -ENAMETOOLONG) && cred->uid))
		return 0;
	if (!r && p.is_hidden) {
		p.at = 0;
		snprintf(p.buf, sizeof(p.buf), QUOTA_HIDDEN "%" PRIu64, q->dir);
	}
	/* Of a path that is too long the end is shown. */
	if (r == -ENAMETOOLONG) {
		memcpy(p.buf + p.at, "...", 3);
		r = 0;
	}
	return r < 0 && r != -ENOENT ? r : put_row(rows, type, id, r ? "" : p.buf + p.at, q, now_ms);
}

static struct quota_amount amount_of(const struct pool *p, enum quota_kind kind)
{
	const struct pool_limit *l = &p->limits[kind];

	return (struct quota_amount){ .used = pool_sum(p, kind), .soft = l->soft, .hard = l->hard, .until_ms = l->until_ms };
}

/* What it gives as used is what the filesystems hold of the limit. Only they know how much of that is in use. */
static int list_pool(struct op_env *env, const struct wire_cred *cred, const struct batch_item *it, uint64_t *ret_next)
{
	POOL_SCOPE(p);
	int r = pool_decode(it, &p);
	enum quota_type type = (enum quota_type)(QUOTA_CLUSTER + p.id.type);
	struct quota q = { .blocks = amount_of(&p, QUOTA_BLOCKS), .inodes = amount_of(&p, QUOTA_INODES) };

	if (r < 0 || !may_know(cred, p.id.type, p.id.id))
		return r;
	if (env->scratch->len < ROWS_MAX)
		return put_row(env->scratch, type, p.id.id, p.counted ? "" : QUOTA_PENDING, &q, env->served_ms);
	*ret_next = (uint64_t)type << 32 | p.id.id;
	return 0;
}

/* They come behind the filesystem's own rows. */
static int list_pools(struct op_env *env, const struct msg_quota_list_req *req, struct msg_quota_list_rep *rep)
{
	uint64_t first = (uint64_t)QUOTA_CLUSTER << 32, from = req->from > first ? req->from - first : 0;
	VIEW_SCAN(s, env->view, KEY_POOL(from >> 32, (uint32_t)from), VIEW_SAME_KIND);

	while (!rep->next && view_next(&s))
		s.err = list_pool(env, &req->cred, &s.at, &rep->next);
	return s.err;
}

/* How far the walks are (walk.h). */
static int fill_progress(const struct op_env *env, struct msg_quota_list_rep *rep)
{
	struct walk_progress p;
	int r = walk_progress(env->view, &p);

	if (r < 0)
		return r;
	/* It has not begun as long as it is not known how many there are. */
	rep->counted = !p.counted ? 100 : !p.of ? 0 : (uint8_t)(p.counted * 100 / p.of);
	if (p.trees && env->tree_percent < rep->counted)
		rep->counted = env->tree_percent;
	rep->telling = p.trees;
	return 0;
}

int op_quota_list(struct op_env *env, const struct msg_quota_list_req *req, struct msg_quota_list_rep *rep)
{
	/* The progress is read first: rows that are said to be complete must not be older than that. */
	int r = fill_progress(env, rep);
	VIEW_SCAN(s, env->view, KEY_QUOTA(req->from >> 32, (uint32_t)req->from), VIEW_SAME_KIND);
	struct quota q;
	unsigned type;
	uint32_t id;

	while (!r && view_next(&s) && meta_key_quota_id(s.at.key, s.at.klen, &type, &id)) {
		if (env->scratch->len >= ROWS_MAX) {
			rep->next = (uint64_t)type << 32 | id;
			break;
		}
		r = quota_decode(s.at.val, s.at.vlen, &q);
		if (!r)
			r = list_row(env->view, &req->cred, env->served_ms, type, id, &q, env->scratch);
	}
	if (!r)
		r = s.err ? s.err : list_pools(env, req, rep);
	rep->rows = op_scratch(env);
	return r;
}

/* ---- adding up ---- */

static int add_wrong(void *ctx, enum quota_type type, uint32_t id, const struct quota *row, const struct quota *counted)
{
	struct wire_writer *rows = ctx;
	int r;

	if (rows->len >= ROWS_MAX)
		return 0;
	r = put_row(rows, type, id, "", row, 0);
	return r < 0 ? r : put_row(rows, type, id, "", counted, 0);
}

int op_quota_check(struct op_env *env, const struct msg_quota_check_req *req, struct msg_quota_check_rep *rep)
{
	/* The view's counters change while a worker looks at them, so it reads their key. */
	struct store_keys keys;
	int r = req->cred.uid ? -EPERM : store_keys_load(env->view, &keys);

	if (r < 0)
		return r;
	r = recount(env->view, add_wrong, env->scratch);
	rep->inodes = keys.counters.nr_inodes;
	rep->rows = op_scratch(env);
	return r;
}
