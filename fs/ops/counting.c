/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/ops/counting.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/hash.h"
#include "fs/kv/store_keys.h"
#include "fs/ops/tree.h"

/* A survey runs on the server's loop, so it gives up listing the trees after so many keys W. */
enum { SURVEY_KEYS_MAX = 64 };
/* About 20 MB. */
enum { PLACES_MAX = 1 << 18 };

struct counting_place {
	uint64_t ino, dir;
	UT_hash_handle hh;
};

/* ---- where files are ---- */

/* A rename cannot take a file into another tree, so the directory need not be kept up to date. */
void counting_note_place(struct counting *c, const struct fs_view *view, uint64_t ino, uint64_t dir)
{
	struct counting_place *p = HASH_LOOKUP(c->places, ino, ino);
	struct inode in;

	/* Of several names this one may go, and leave another that is in a tree. */
	if (!c->trees || inode_load(view, ino, &in) < 0 || inode_is_dir(&in) || in.nlink != 1)
		return;
	if (!p && HASH_COUNT(c->places) >= PLACES_MAX)
		p = c->places;
	if (p)
		HASH_DEL(c->places, p);
	else if (!(p = calloc(1, sizeof(*p))))
		return;
	p->ino = ino;
	p->dir = dir;
	HASH_ADD(hh, c->places, ino, sizeof(p->ino), p);
}

void counting_release(struct counting *c)
{
	HASH_FREE_ALL(c->places);
	*c = (struct counting){ 0 };
}

/* ---- the survey ---- */

static bool is_gaining(const struct counting *c, uint32_t id)
{
	for (size_t i = 0; i < c->nr_ids; i++)
		if (c->ids[i] == id)
			return true;
	return id && c->all_trees;
}

static int tree_of_dir(const struct fs_view *view, uint64_t ino, uint32_t *ret_id)
{
	struct inode dir;
	int r = inode_load(view, ino, &dir);

	return r < 0 ? r : tree_of(view, &dir, ret_id);
}

static int find_trees(struct counting *c, const struct fs_view *view)
{
	VIEW_SCAN(s, view, KEY_WALK(0), VIEW_SAME_KIND);

	for (unsigned n = 0; !c->all_trees && view_next(&s); n++) {
		uint32_t id = 0;
		int r = tree_of_dir(view, s.number, &id);

		c->trees = true;
		if ((r < 0 && r != -ESTALE) || n == SURVEY_KEYS_MAX ||
		    c->nr_ids == COUNTING_TREES_MAX)
			c->all_trees = true;
		else if (id && !is_gaining(c, id))
			c->ids[c->nr_ids++] = id;
	}
	return s.err;
}

static int add_up(struct counting *c, const struct fs_view *view)
{
	VIEW_SCAN(s, view, KEY_QUOTA(QUOTA_USER, 0), VIEW_SAME_KIND);
	uint64_t in_ended = 0, all = view->counters.nr_inodes, arrived = 0;
	struct quota q;
	unsigned type;
	uint32_t id;

	while (view_next(&s) && meta_key_quota_id(s.at.key, s.at.klen, &type, &id)) {
		int r = quota_decode(s.at.val, s.at.vlen, &q);

		if (r < 0)
			return r;
		/* Every block is charged to exactly one user. */
		if (type == QUOTA_USER)
			c->most[QUOTA_BLOCKS] += q.blocks.used;
		else if (type == QUOTA_TREE && !q.dir)
			in_ended += q.inodes.used;
		else if (type == QUOTA_TREE && c->nr_ids == 1 && !c->all_trees && id == c->ids[0])
			arrived = q.inodes.used;
	}
	c->most[QUOTA_INODES] = all;
	c->nr_all = c->nr_ids || c->all_trees ? all : in_ended;
	/* A tree that takes in one that has ended had its inodes before the count. */
	c->nr_done = in_ended ? 0 : arrived;
	return s.err;
}

int counting_survey(struct counting *c, const struct fs_view *view)
{
	struct store_count count;
	int r = store_keys_load_count(view, &count);

	counting_release(c);
	c->inodes = !r && count.next;
	if (!r)
		r = find_trees(c, view);
	if (!r && c->trees)
		r = add_up(c, view);
	if (r < 0)
		c->inodes = c->trees = c->all_trees = true;
	return r;
}

/* ---- limits ---- */

/* What can refuse a change now; 0: nothing. */
static uint64_t limit_in_force(const struct quota_amount *a, uint64_t now_ms)
{
	return a->soft && a->until_ms && now_ms >= a->until_ms ? a->soft : a->hard;
}

static int load_limits(const struct op_env *env, struct quota_id id, uint64_t ret[QUOTA_AMOUNTS])
{
	struct quota q, defaults;
	int r = quota_load(env->view, id.type, id.id, &q);

	if (!r)
		r = quota_load(env->view, id.type, QUOTA_DEFAULT, &defaults);
	if (r < 0)
		return r;
	quota_add_defaults(id.id, &defaults, &q);
	ret[QUOTA_BLOCKS] = limit_in_force(&q.blocks, env->served_ms);
	ret[QUOTA_INODES] = limit_in_force(&q.inodes, env->served_ms);
	return 0;
}

/* Could MORE take ID beyond a limit, whatever the count finds? 0, -ERESTART or another -errno. */
static int check_limits(const struct op_env *env, struct quota_id id,
			const int64_t more[QUOTA_AMOUNTS])
{
	const struct counting *c = env->counting;
	uint64_t limits[QUOTA_AMOUNTS];
	int r = load_limits(env, id, limits);

	for (enum quota_kind kind = 0; !r && kind < QUOTA_AMOUNTS; kind++) {
		if (more[kind] <= 0)
			continue;
		if (limits[kind] &&
		    (c->inodes || c->most[kind] + (uint64_t)more[kind] > limits[kind]))
			r = -ERESTART;
		if (cap_of(env->caps, id, kind, false) != QUOTA_UNLIMITED)
			r = -ERESTART;
	}
	return r;
}

/* Takes the next inode that TXN saves. 1, 0 at the end, or -errno. */
static int next_saved(const struct txn *txn, size_t *at, struct inode *ret_inode)
{
	struct batch_item it;
	uint64_t ino;
	int r;

	while ((r = batch_next(txn->meta.buf, txn->meta.len, at, &it)) > 0) {
		if (!it.val || !meta_key_number(it.key, it.klen, META_INODE, &ino))
			continue;
		r = inode_decode(ino, it.val, it.vlen, ret_inode);
		return r < 0 ? r : 1;
	}
	return r;
}

/* ---- while inodes are counted ---- */

/*
 * An inode that is not counted yet charges nothing, and the size of its holes and extended
 * attributes is not known. So an operation that stores something into it alone is taken to make it
 * grow.
 */
static int check_uncounted(const struct op_env *env, const struct inode *in, bool alone)
{
	struct inode old;
	int r = inode_load(env->view, in->ino, &old);
	int64_t more[QUOTA_AMOUNTS] = { 0 };

	if (r < 0)
		return r;
	if (in->gid != old.gid)
		return check_limits(env, (struct quota_id){ QUOTA_GROUP, in->gid },
				    (int64_t[]){ 1, 1 });
	more[QUOTA_BLOCKS] = (alone && env->room.taken) || inode_blocks(in) > inode_blocks(&old);
	r = check_limits(env, (struct quota_id){ QUOTA_USER, in->uid }, more);
	if (!r)
		r = check_limits(env, (struct quota_id){ QUOTA_GROUP, in->gid }, more);
	return r < 0 ? r : check_limits(env, (struct quota_id){ QUOTA_TREE, in->project }, more);
}

/* ret_grows_unseen is set if it may add blocks that it does not charge. */
static int check_inodes(const struct op_env *env, const struct txn *txn, bool *ret_grows_unseen)
{
	size_t nr = 0, at = 0;
	struct inode in;
	int r;

	while ((r = next_saved(txn, &at, &in)) > 0)
		nr++;
	for (size_t i = 0; !r && i < txn->charges.nr; i++) {
		const struct quota_charge *c = &txn->charges.of[i];

		r = check_limits(env, (struct quota_id){ c->type, c->id },
				 (int64_t[]){ c->blocks, c->inodes });
	}
	for (at = 0; !r && (r = next_saved(txn, &at, &in)) > 0;) {
		r = in.flags & INODE_COUNTED ? 0 : check_uncounted(env, &in, nr == 1);
		*ret_grows_unseen |= !(in.flags & INODE_COUNTED) && nr == 1 && env->room.taken;
	}
	return r;
}

/* ---- while trees are counted ---- */

/* May the row FROM still have inodes that belong to the gaining tree TO? 1, 0 or -errno. */
static int may_lose_to(const struct fs_view *view, uint32_t from, uint32_t to)
{
	struct quota outer, inner;
	int r;

	if (!from || from == to)
		return 1;
	r = quota_load(view, QUOTA_TREE, from, &outer);
	if (!r)
		r = quota_load(view, QUOTA_TREE, to, &inner);
	if (r || !inner.dir)
		return r;
	return outer.dir ? tree_contains(view, outer.dir, inner.dir) : 1;
}

static int check_tree(const struct op_env *env, uint32_t id, const int64_t more[QUOTA_AMOUNTS])
{
	return is_gaining(env->counting, id) ?
		       check_limits(env, (struct quota_id){ QUOTA_TREE, id }, more) :
		       0;
}

/* The file may be in any gaining tree that its row can lose it to; with several names, in any. */
static int check_unplaced(const struct op_env *env, const struct inode *in,
			  const int64_t more[QUOTA_AMOUNTS])
{
	const struct counting *c = env->counting;
	int r = c->all_trees ? -ERESTART : 0;

	for (size_t i = 0; !r && i < c->nr_ids; i++) {
		r = in->nlink > 1 ? 1 : may_lose_to(env->view, in->project, c->ids[i]);
		if (r > 0)
			r = check_tree(env, c->ids[i], more);
	}
	return r;
}

static int check_saved(const struct op_env *env, const struct inode *in,
		       const int64_t more[QUOTA_AMOUNTS])
{
	const struct counting_place *p = in->nlink == 1 ?
						 HASH_LOOKUP(env->counting->places, ino, in->ino) :
						 NULL;
	uint32_t id = in->project;
	int r = 0;

	/* A new inode is where its directory is, which is saved with it. */
	if (in->ino >= env->view->counters.next_ino)
		return 0;
	/* No walk finds an inode without a name, so it stays in its tree. */
	if (in->nlink && inode_is_dir(in))
		r = tree_of(env->view, in, &id);
	else if (in->nlink && (!p || tree_of_dir(env->view, p->dir, &id) < 0))
		return check_unplaced(env, in, more);
	return r < 0 ? r : check_tree(env, id, more);
}

static int check_trees(const struct op_env *env, const struct txn *txn,
		       const int64_t more[QUOTA_AMOUNTS])
{
	struct inode in;
	int r = 0;

	if (more[QUOTA_BLOCKS] <= 0 && more[QUOTA_INODES] <= 0)
		return 0;
	for (size_t at = 0; !r && (r = next_saved(txn, &at, &in)) > 0;)
		r = check_saved(env, &in, more);
	return r;
}

/* ---- both ---- */

int counting_check(struct op_env *env, const struct txn *txn, bool limited)
{
	struct counting *c = env->counting;
	int64_t more[QUOTA_AMOUNTS] = { 0 };
	bool grows_unseen = false;
	int r = 0;

	if (!c)
		return 0;
	for (size_t i = 0; i < txn->charges.nr; i++) {
		if (txn->charges.of[i].type != QUOTA_USER)
			continue;
		more[QUOTA_BLOCKS] += txn->charges.of[i].blocks;
		more[QUOTA_INODES] += txn->charges.of[i].inodes;
	}
	if (limited && c->inodes)
		r = check_inodes(env, txn, &grows_unseen);
	if (grows_unseen)
		more[QUOTA_BLOCKS] = 1;
	if (!r && limited && c->trees)
		r = check_trees(env, txn, more);
	/* The change may yet be refused. That leaves the bound too high, which is safe. */
	for (enum quota_kind kind = 0; !r && kind < QUOTA_AMOUNTS; kind++)
		c->most[kind] += (uint64_t)MAX(more[kind], 0);
	return r;
}

int counting_check_refusal(struct op_env *env, struct quota_id id)
{
	const struct counting *c = env->counting;
	struct quota q;
	int r;

	if (!c || !c->trees || id.type != QUOTA_TREE)
		return -EDQUOT;
	/* The default limits also apply to the row of a tree that has ended. */
	r = quota_load(env->view, id.type, id.id, &q);
	if (!r)
		r = c->all_trees || !q.dir;
	for (size_t i = 0; !r && i < c->nr_ids; i++)
		r = may_lose_to(env->view, id.id, c->ids[i]);
	return r < 0 ? r : r ? -ERESTART : -EDQUOT;
}
