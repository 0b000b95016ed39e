/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/walk.h"

#include <errno.h>
#include <string.h>

#include "fs/content.h"
#include "fs/dentry.h"
#include "fs/store_keys.h"
#include "fs/tree.h"

/* All wait for a step, and a copy has to take it in: so many inodes are looked at, or so many bytes change, about. */
enum { STEP_INODES = 256, STEP_BYTES = 1 << 20 };

static bool is_enough(unsigned nr, const struct txn *txn)
{
	return nr >= STEP_INODES || txn->meta.len >= STEP_BYTES;
}

/* ---- counting ---- */

static int measure_xattrs(struct op_env *env, struct inode *in)
{
	VIEW_SCAN(s, env->view, KEY_XATTR(in->ino, ""), VIEW_SAME_NUMBER);
	size_t len;

	in->xattr_bytes = 0;
	while (view_next(&s)) {
		meta_key_name(s.at.key, s.at.klen, &len);
		in->xattr_bytes += (uint32_t)(len + s.at.vlen);
	}
	return s.err;
}

static int save_counted(struct op_env *env, struct inode *in, struct txn *txn)
{
	bool is_new = !(in->flags & INODE_COUNTED);
	int r = is_new && in->nr_xattrs ? measure_xattrs(env, in) : 0;

	if (!r && is_new && S_ISREG(in->mode))
		r = content_measure(env->view, in, txn);
	in->flags |= INODE_COUNTED;
	inode_save(txn, in);
	return r;
}

/* From c->next on. */
static int count_some(struct op_env *env, struct store_count *c, struct txn *txn)
{
	VIEW_SCAN(s, env->view, KEY_INODE(c->next), VIEW_SAME_KIND);
	struct inode in;

	for (unsigned n = 0; !is_enough(n, txn); n++) {
		if (!view_next(&s) || !s.number || s.number >= c->end) {
			c->next = c->end;
			break;
		}
		c->next = s.number + 1;
		/* An inode that cannot be decoded is passed over: nobody can use it. */
		if (!inode_decode(s.number, s.at.val, s.at.vlen, &in) && !(in.flags & INODE_COUNTED))
			s.err = save_counted(env, &in, txn);
	}
	return s.err;
}

static int count_step(struct op_env *env, struct txn *txn)
{
	struct store_count c;
	int r = store_keys_load_count(env->view, &c);

	if (r < 0 || !c.next)
		return r;
	/* What is made from now on is counted by who makes it. */
	if (!c.end)
		c.end = env->view->counters.next_ino;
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
	int r = inode_load(env->view, de->ino, &in);

	if (r < 0 || in.project == dir->project)
		return r;
	r = tree_adopt(env, dir, &in, txn);
	if (!r)
		r = save_counted(env, &in, txn);
	return r < 0 ? r : !inode_is_dir(&in) && in.nlink > 1;
}

static int list_some(struct op_env *env, struct listing *l, struct txn *txn)
{
	VIEW_SCAN(s, env->view, meta_key_behind(KEY_DENTRY(l->dir.ino, l->done)), VIEW_SAME_NUMBER);
	struct dentry de;
	const char *name;
	size_t len;
	int r = 0;

	for (unsigned n = 0; !r && !is_enough(n, txn); n++) {
		if (!view_next(&s)) {
			l->all = !s.err;
			return s.err;
		}
		name = meta_key_name(s.at.key, s.at.klen, &len);
		memcpy(l->done, name, len);
		l->done[len] = '\0';
		r = dentry_decode(s.at.val, s.at.vlen, &de);
		if (!r)
			r = tell(env, &l->dir, &de, txn);
	}
	return r < 0 ? r : 0;
}

static int tree_step(struct op_env *env, struct txn *txn)
{
	struct listing l = { 0 };
	int r = tree_next_walk(env->view, &l.dir.ino, l.done);

	if (r <= 0)
		return r;
	r = inode_load(env->view, l.dir.ino, &l.dir);
	l.all = r == -ESTALE; /* removed meanwhile */
	if (!r)
		r = list_some(env, &l, txn);
	if (r < 0 && !l.all)
		return r;
	if (l.all)
		batch_del_key(&txn->meta, KEY_WALK(l.dir.ino));
	else
		batch_put_key(&txn->meta, KEY_WALK(l.dir.ino), l.done, strlen(l.done));
	return 1;
}

/* ---- both ---- */

int walk_step(struct op_env *env, struct txn *txn)
{
	int r = count_step(env, txn);

	if (!r)
		r = tree_step(env, txn);
	if (r > 0) {
		int s = quota_settle(env->view, env->served_ms, txn, true, NULL);

		r = s < 0 ? s : r;
	}
	if (r < 0)
		txn_clear(txn);
	return r;
}

int walk_progress(const struct fs_view *view, struct walk_progress *ret_progress)
{
	char done[WIRE_NAME_MAX + 1];
	struct store_count c;
	uint64_t dir;
	int trees = tree_next_walk(view, &dir, done), r = store_keys_load_count(view, &c);

	if (trees < 0 || r < 0)
		return trees < 0 ? trees : r;
	*ret_progress = (struct walk_progress){ .counted = c.next, .of = c.end, .trees = trees };
	return 0;
}
