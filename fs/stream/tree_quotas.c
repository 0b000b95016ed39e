/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/tree_quotas.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "fs/inode/inode.h"
#include "fs/ops/path.h"
#include "fs/quota/quota.h"
#include "fs/stream/places.h"
#include "wire/snapshot.h"

struct live_tree {
	UT_hash_handle hh;
	char path[];
};

struct trees {
	struct delta places; /* of the removed directories, in the snapshot */
	struct quota *removed;
	size_t nr_removed;
	struct live_tree *live;
};

static int add_removed(void *ctx, const struct batch_item *item)
{
	struct trees *t = ctx;
	struct quota q = { 0 };

	if (item->vlen && quota_decode(item->val, item->vlen, &q) < 0)
		return -EPROTO;
	q.dir = meta_key_inode(item->key, item->klen);
	return delta_add_inode(&t->places, q.dir) ? ARRAY_ADD(t->removed, t->nr_removed, q) :
						    -ENOMEM;
}

static int add_live(struct trees *t, const char *path)
{
	const size_t len = strlen(path);
	struct live_tree *tree = malloc(sizeof(*tree) + len + 1);

	if (!tree)
		return -ENOMEM;
	memcpy(tree->path, path, len + 1);
	HASH_ADD_KEYPTR(hh, t->live, tree->path, len, tree);
	return 0;
}

static int list_live(struct trees *t)
{
	struct msg_quota_list_req req = { .from = (uint64_t)QUOTA_TREE << 32 };
	struct msg_quota_list_rep rep;
	struct wire_quota row;
	REPLY_SCOPE(bytes);
	int r = 0;

	while (!r && req.from >> 32 == QUOTA_TREE) {
		r = fs_call(t->places.calls, SNAPSHOT_LIVE, MSG_quota_list, &req, &rep, &bytes);
		if (r < 0)
			return r;
		for (struct wire_reader rd = wire_reader_of(&rep.rows); !r && rd.p < rd.end;) {
			r = wire_get_quota(&rd, &row);
			if (!r && row.type == QUOTA_TREE)
				r = add_live(t, row.path);
		}
		req.from = rep.next;
	}
	return r;
}

/* False: the path is too long, and P has its end. */
static bool build_path(const struct delta *places, uint64_t dir, struct path *p)
{
	while (dir != INODE_ROOT) {
		const struct delta_inode *in = delta_inode_of(places, dir);
		const size_t len = strlen(in->name);

		if (len >= p->at)
			return false;
		if (p->buf[p->at])
			p->buf[--p->at] = '/';
		p->at -= len;
		memcpy(p->buf + p->at, in->name, len);
		dir = in->parent;
	}
	return true;
}

/* Returns an enum tree_outcome, or -errno. */
static int set_limits(const struct fs_calls *calls, const struct wire_quota *quota)
{
	const uint32_t limits = QUOTA_SET_SOFT | QUOTA_SET_HARD;
	struct msg_quota_set_req req = { .set = limits | limits << QUOTA_SET_INODES,
					 .quota = *quota };
	int r = fs_call_plain(calls, SNAPSHOT_LIVE, MSG_quota_set, &req,
			      &(struct msg_quota_set_rep){ 0 });

	if (r == -ENOENT || r == -ENOTDIR)
		return TREE_GONE;
	if (r == -ENODATA)
		return TREE_UNKNOWN;
	return r < 0 ? r : TREE_RESTORED;
}

static int restore_one(const struct trees *t, const struct quota *q, tree_report_fn fn, void *ctx)
{
	struct path path = { .at = sizeof(path.buf) - 1 };
	const bool fits = build_path(&t->places, q->dir, &path);
	const struct wire_quota quota = { .type = QUOTA_TREE,
					  .path = path.buf + path.at,
					  .soft_blocks = q->blocks.soft,
					  .hard_blocks = q->blocks.hard,
					  .soft_inodes = q->inodes.soft,
					  .hard_inodes = q->inodes.hard };
	const struct live_tree *live;
	int r;

	HASH_FIND(hh, t->live, quota.path, strlen(quota.path), live);
	if (fits && live)
		return 0;
	r = fits ? set_limits(t->places.calls, &quota) : TREE_TOO_DEEP;
	if (r < 0)
		return r;
	fn(ctx, (enum tree_outcome)r, &quota);
	return 0;
}

int tree_quotas_restore(const struct fs_calls *calls, uint32_t id, tree_report_fn fn, void *ctx)
{
	const struct msg_snapshot_query_req req = { .what = SNAPSHOT_REMOVED_TREES, .id = id };
	struct trees t = { .places = { .calls = calls, .base = id } };
	int r = delta_add_inode(&t.places, INODE_ROOT) ? 0 : -ENOMEM;

	if (!r)
		r = fs_call_query(calls, req, add_removed, &t, NULL);
	/* A primary of version 0.3.0 does not know the question. */
	if (r == -EINVAL)
		r = 0;
	if (!r && t.nr_removed)
		r = places_find(&t.places) ?: list_live(&t);
	for (size_t i = 0; !r && i < t.nr_removed; i++)
		r = restore_one(&t, &t.removed[i], fn, ctx);
	HASH_FREE_ALL(t.live);
	free(t.removed);
	delta_release(&t.places);
	return r;
}
