/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * quota_list and quota_check: what people are told of usage and limits. Both read much, so a worker runs them: to name a tree its
 * parents' names are looked through, and a check reads all inodes.
 */
#include <errno.h>
#include <string.h>

#include "fs/caller.h"
#include "fs/dentry.h"
#include "fs/meta_key.h"
#include "fs/op_impl.h"
#include "fs/recount.h"
#include "fs/walk.h"

/* An answer has about so much, and the rest is asked for. */
enum { ROWS_MAX = 1 << 20 };

/* ---- where a tree begins ---- */

/* A path that is made from its end. */
struct path {
	char buf[WIRE_STR_MAX + 1];
	size_t at;
};

static int prepend(struct path *p, const char *name, size_t len)
{
	if (len + 1 > p->at)
		return -ENAMETOOLONG;
	if (p->buf[p->at])
		p->buf[--p->at] = '/';
	p->at -= len;
	memcpy(p->buf + p->at, name, len);
	return 0;
}

/* Puts the name of the directory INO in PARENT in front. There is no other way to it than to look at all. */
static int prepend_name(struct store *s, uint64_t parent, uint64_t ino, struct path *p)
{
	struct meta *m = store_meta(s);
	struct batch_item item;
	struct meta_iter *it;
	struct meta_key from;
	struct dentry de;
	uint64_t at;
	int r;

	meta_key_dentry(&from, parent, "");
	r = m->ops->iter_new(m, from.b, from.len, &it);
	if (r < 0)
		return r;
	while ((r = m->ops->iter_next(it, &item.key, &item.klen, &item.val, &item.vlen)) > 0) {
		const char *name;
		size_t len;

		if (!meta_key_number(item.key, item.klen, META_DENTRY, &at) || at != parent) {
			r = 0;
			break;
		}
		if (dentry_decode(item.val, item.vlen, &de) < 0 || de.ino != ino)
			continue;
		name = meta_key_name(item.key, item.klen, &len);
		r = prepend(p, name, len);
		m->ops->iter_free(it);
		return r;
	}
	m->ops->iter_free(it);
	return r < 0 ? r : -ENOENT; /* it was moved just now, or removed */
}

/* -EACCES: CRED cannot enter it; -ENOENT: it has no name any more. */
static int find_path(struct store *s, const struct wire_cred *cred, uint64_t dir, struct path *p)
{
	struct inode in;
	int r = inode_load(s, dir, &in);

	p->at = sizeof(p->buf) - 1;
	p->buf[p->at] = '\0';
	while (!r && in.ino != INODE_ROOT) {
		if (!caller_may_enter(cred, &in))
			return -EACCES;
		r = in.nlink ? prepend_name(s, in.parent, in.ino, p) : -ENOENT;
		if (!r)
			r = inode_load(s, in.parent, &in);
	}
	/* The root directory has no name, and an empty path is that of a removed tree. */
	if (!r && !p->buf[p->at])
		r = prepend(p, ".", 1);
	return r == -ESTALE ? -ENOENT : r;
}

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

static int list_row(struct store *s, const struct wire_cred *cred, uint64_t now_ms, enum quota_type type, uint32_t id,
		    const struct quota *q, struct wire_writer *rows)
{
	struct path p = { .at = sizeof(p.buf) - 1 };
	int r = 0;

	if (!may_know(cred, type, id))
		return 0;
	if (type == QUOTA_TREE && id != QUOTA_DEFAULT)
		r = find_path(s, cred, q->dir, &p);
	/* Removed: that something of it is still there is root's to know. */
	if (r == -EACCES || ((r == -ENOENT || r == -ENAMETOOLONG) && cred->uid))
		return 0;
	/* Of a path that is too long the end is shown. */
	if (r == -ENAMETOOLONG) {
		memcpy(p.buf + p.at, "...", 3);
		r = 0;
	}
	return r < 0 && r != -ENOENT ? r : put_row(rows, type, id, r ? "" : p.buf + p.at, q, now_ms);
}

/* How far the walks are (walk.h). */
static int fill_progress(struct store *s, struct msg_quota_list_rep *rep)
{
	struct walk_progress p;
	int r = walk_progress(store_meta(s), &p);

	if (r < 0)
		return r;
	/* It has not begun as long as it is not known how many there are. */
	rep->counted = !p.counted ? 100 : !p.of ? 0 : (uint8_t)(p.counted * 100 / p.of);
	rep->telling = p.trees;
	return 0;
}

int op_quota_list(struct op_env *env, const struct msg_quota_list_req *req, struct msg_quota_list_rep *rep)
{
	struct wire_writer *rows = env->scratch;
	struct store *s = env->store;
	struct meta *m = store_meta(s);
	struct batch_item item;
	struct meta_iter *it;
	struct meta_key k;
	struct quota q;
	unsigned type;
	uint32_t id;
	int r;

	meta_key_quota(&k, (unsigned)(req->from >> 32), (uint32_t)req->from);
	r = fill_progress(s, rep);
	if (!r)
		r = m->ops->iter_new(m, k.b, k.len, &it);
	if (r < 0)
		return r;
	while ((r = m->ops->iter_next(it, &item.key, &item.klen, &item.val, &item.vlen)) > 0) {
		if (!meta_key_quota_id(item.key, item.klen, &type, &id)) {
			r = 0;
			break;
		}
		if (rows->len >= ROWS_MAX) {
			rep->next = (uint64_t)type << 32 | id;
			r = 0;
			break;
		}
		r = quota_decode(item.val, item.vlen, &q);
		if (!r)
			r = list_row(s, &req->cred, env->served_ms, type, id, &q, rows);
		if (r < 0)
			break;
	}
	m->ops->iter_free(it);
	rep->rows = (struct wire_blob){ rows->buf, (uint32_t)rows->len };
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
	int r = req->cred.uid ? -EPERM : recount(store_meta(env->store), add_wrong, env->scratch);

	rep->inodes = store_nr_inodes(env->store);
	rep->rows = (struct wire_blob){ env->scratch->buf, (uint32_t)env->scratch->len };
	return r;
}

int op_find_path(struct op_env *env, const struct wire_cred *cred, uint64_t dir, const char **ret_path)
{
	struct path p;
	int r = find_path(env->store, cred, dir, &p);
	void *copy = r < 0 ? NULL : wire_reserve(env->scratch, sizeof(p.buf) - p.at);

	if (copy)
		*ret_path = memcpy(copy, p.buf + p.at, sizeof(p.buf) - p.at);
	return r < 0 ? r : env->scratch->err;
}
