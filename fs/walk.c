/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/walk.h"

#include <errno.h>
#include <string.h>

#include "fs/content.h"
#include "fs/dentry.h"
#include "fs/meta_key.h"
#include "fs/op_impl.h"
#include "fs/store_keys.h"
#include "fs/tree.h"

/* All wait for a step, and a copy has to take it in: so many inodes are looked at, or so many bytes change, about. */
enum { STEP_INODES = 256, STEP_BYTES = 1 << 20 };

static bool is_enough(unsigned nr, const struct txn *txn)
{
	return nr >= STEP_INODES || txn->meta.len >= STEP_BYTES;
}

/* ---- counting ---- */

static int count(struct op_env *env, struct inode *in, struct txn *txn)
{
	int r;

	if (in->flags & INODE_COUNTED)
		return 0;
	in->flags |= INODE_COUNTED;
	r = in->nr_xattrs ? op_measure_xattrs(env, in) : 0;
	return r < 0 || !S_ISREG(in->mode) ? r : content_measure(env->store, in, txn);
}

/* From c->next on. */
static int count_some(struct op_env *env, struct store_count *c, struct txn *txn)
{
	struct meta *m = store_meta(env->store);
	struct batch_item it;
	struct meta_iter *iter;
	struct meta_key from;
	struct inode in;
	int r;

	meta_key_inode(&from, c->next);
	r = m->ops->iter_new(m, from.b, from.len, &iter);
	if (r < 0)
		return r;
	for (unsigned n = 0; !is_enough(n, txn); n++) {
		r = m->ops->iter_next(iter, &it.key, &it.klen, &it.val, &it.vlen);
		if (r <= 0 || !meta_key_number(it.key, it.klen, META_INODE, &c->next) || c->next >= c->end) {
			c->next = c->end;
			break;
		}
		/* One that nobody can read nobody can use. */
		if (inode_decode(c->next++, it.val, it.vlen, &in) < 0 || in.flags & INODE_COUNTED)
			continue;
		r = count(env, &in, txn);
		if (!r)
			r = inode_save(txn, &in);
		if (r < 0)
			break;
	}
	m->ops->iter_free(iter);
	return r < 0 ? r : 0;
}

static int count_step(struct op_env *env, struct txn *txn)
{
	struct store_count c;
	int r = store_keys_load_count(store_meta(env->store), &c);

	if (r < 0 || !c.next)
		return r;
	/* What is made from now on is counted by who makes it. */
	if (!c.end)
		c.end = store_next_ino(env->store);
	r = count_some(env, &c, txn);
	if (!r)
		r = store_keys_put_count(&txn->meta, &c);
	return r < 0 ? r : 1;
}

/* ---- trees ---- */

/* A directory whose entries are to be told, up to and with the name `done`. */
struct listing {
	struct inode dir;
	char done[WIRE_NAME_MAX + 1];
	bool all;
};

/* 1: it has other names, too, so it may come again, and once in a txn is all that the charges allow. */
static int tell(struct op_env *env, const struct inode *dir, const struct dentry *de, struct txn *txn)
{
	struct inode in;
	int r = inode_load(env->store, de->ino, &in);

	if (r < 0 || in.project == dir->project)
		return r;
	r = tree_adopt(env, dir, &in, txn);
	if (!r)
		r = count(env, &in, txn);
	if (!r)
		r = inode_save(txn, &in);
	return r < 0 ? r : !inode_is_dir(&in) && in.nlink > 1;
}

static int list_some(struct op_env *env, struct listing *l, struct txn *txn)
{
	struct meta *m = store_meta(env->store);
	struct batch_item it;
	struct meta_iter *iter;
	struct meta_key from;
	struct dentry de;
	uint64_t parent;
	size_t len;
	int r;

	meta_key_dentry(&from, l->dir.ino, l->done);
	r = m->ops->iter_new(m, from.b, from.len, &iter);
	if (r < 0)
		return r;
	for (unsigned n = 0; !r && !is_enough(n, txn); n++) {
		const char *name;

		r = m->ops->iter_next(iter, &it.key, &it.klen, &it.val, &it.vlen);
		l->all = !r || (r > 0 && (!meta_key_number(it.key, it.klen, META_DENTRY, &parent) || parent != l->dir.ino));
		if (r < 0 || l->all)
			break;
		name = meta_key_name(it.key, it.klen, &len);
		r = 0;
		if (len == strlen(l->done) && !memcmp(name, l->done, len))
			continue;
		memcpy(l->done, name, len);
		l->done[len] = '\0';
		r = dentry_decode(it.val, it.vlen, &de);
		if (!r)
			r = tell(env, &l->dir, &de, txn);
	}
	m->ops->iter_free(iter);
	return r < 0 ? r : 0;
}

static int tree_step(struct op_env *env, struct txn *txn)
{
	struct listing l = { 0 };
	struct meta_key k;
	int r = tree_next_walk(store_meta(env->store), &l.dir.ino, l.done);

	if (r <= 0)
		return r;
	meta_key_walk(&k, l.dir.ino);
	r = inode_load(env->store, l.dir.ino, &l.dir);
	l.all = r == -ESTALE; /* removed meanwhile */
	if (!r)
		r = list_some(env, &l, txn);
	if (r < 0 && !l.all)
		return r;
	r = l.all ? batch_del(&txn->meta, k.b, k.len) : batch_put(&txn->meta, k.b, k.len, l.done, strlen(l.done));
	return r < 0 ? r : 1;
}

/* ---- both ---- */

int walk_step(struct op_env *env, struct txn *txn)
{
	int r = count_step(env, txn);

	if (!r)
		r = tree_step(env, txn);
	if (r > 0) {
		int s = quota_settle(env->store, env->served_ms, txn, true, NULL);

		r = s < 0 ? s : r;
	}
	if (r < 0)
		txn_clear(txn);
	return r;
}

int walk_progress(struct meta *m, struct walk_progress *ret_progress)
{
	char done[WIRE_NAME_MAX + 1];
	struct store_count c;
	uint64_t dir;
	int trees = tree_next_walk(m, &dir, done), r = store_keys_load_count(m, &c);

	if (trees < 0 || r < 0)
		return trees < 0 ? trees : r;
	*ret_progress = (struct walk_progress){ .counted = c.next, .of = c.end, .trees = trees };
	return 0;
}
