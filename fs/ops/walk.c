/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/ops/walk.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "fs/ops/content.h"
#include "fs/inode/dentry.h"
#include "fs/kv/store_keys.h"
#include "fs/ops/tree.h"

/* All wait for a step, and a copy has to take it in: it ends when about so many bytes have changed. */
enum { STEP_BYTES = 1 << 20 };
/* A step descends so far; deeper directories get a key W. */
enum { STEP_DEPTH = 32 };

static bool is_enough(const struct walk *w, unsigned nr, const struct txn *txn)
{
	return nr >= w->size || txn->meta.len >= STEP_BYTES;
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
static int count_some(struct op_env *env, const struct walk *w, struct store_count *c, struct txn *txn)
{
	VIEW_SCAN(s, env->view, KEY_INODE(c->next), VIEW_SAME_KIND);
	struct inode in;

	for (unsigned n = 0; !is_enough(w, n, txn); n++) {
		if (!view_next(&s) || !s.number || s.number >= c->end) {
			c->next = c->end;
			break;
		}
		c->next = s.number + 1;
		/* An inode that cannot be decoded is passed over: nobody can use it. */
		if (!inode_decode(s.number, s.at.val, s.at.vlen, &in) && !(in.flags & (INODE_COUNTED | INODE_HIDDEN)))
			s.err = save_counted(env, &in, txn);
	}
	return s.err;
}

static int count_step(struct op_env *env, const struct walk *w, struct txn *txn)
{
	struct store_count c;
	int r = store_keys_load_count(env->view, &c);

	if (r < 0 || !c.next)
		return r;
	/* What is made from now on is counted by who makes it. */
	if (!c.end)
		c.end = env->view->counters.next_ino;
	r = count_some(env, w, &c, txn);
	if (!r)
		r = store_keys_put_count(&txn->meta, &c);
	return r < 0 ? r : 1;
}

/* ---- trees ---- */

/*
 * A step goes depth first, and writes a key W only for the directories that it is in when it ends. So
 * most directories never have one, and there are few deleted ones for a scan to pass over.
 */
struct step {
	struct op_env *env;
	struct walk *w;
	struct txn *txn;
	unsigned nr;	 /* names and keys W that it has looked at */
	bool must_end;	 /* it has met an inode again */
	uint64_t paused; /* the deepest directory that it has left unfinished */
	/* A txn does not see its own records, so it must not load an inode that it may have saved. */
	struct seen {
		uint64_t ino;
		uint32_t project;
	} seen[WALK_STEP_MAX];
	size_t nr_seen;
};

/* A directory whose entries get its tree's number. Those up to and with the name `done` have it. */
struct listing {
	struct inode dir;
	char done[WIRE_NAME_MAX + 1];
	bool has_key;
	unsigned depth;
};

static bool is_over(const struct step *st)
{
	return st->must_end || is_enough(st->w, st->nr, st->txn);
}

static const struct seen *find_seen(const struct step *st, uint64_t ino)
{
	for (size_t i = 0; i < st->nr_seen; i++)
		if (st->seen[i].ino == ino)
			return &st->seen[i];
	return NULL;
}

/* After a repair a name can lead nowhere. Nobody can use such an inode, and the count has to end. */
static bool is_lost(int err)
{
	return err == -ESTALE || err == -EBADMSG;
}

static int list(struct step *st, struct listing *l);

/* Gives the entry INO of L, and what is below it, the number of L's tree. */
static int adopt(struct step *st, const struct listing *l, uint64_t ino)
{
	struct listing sub = { .depth = l->depth + 1 };
	struct inode *in = &sub.dir;
	int r = inode_load(st->env->view, ino, in);

	if (r < 0 || in->project == l->dir.project)
		return is_lost(r) ? 0 : r;
	r = tree_begins_at(st->env->view, in);
	if (r)
		return r < 0 ? r : 0;
	in->project = l->dir.project;
	st->w->nr_moved++;
	if (inode_is_dir(in) || in->nlink > 1)
		st->seen[st->nr_seen++] = (struct seen){ ino, in->project };
	r = save_counted(st->env, in, st->txn);
	return r < 0 || !inode_is_dir(in) || !in->size ? r : list(st, &sub);
}

static int pause_at(struct step *st, const struct listing *l)
{
	if (!st->paused)
		st->paused = l->dir.ino;
	return batch_put_key(&st->txn->meta, KEY_WALK(l->dir.ino), l->done, strlen(l->done));
}

static int list(struct step *st, struct listing *l)
{
	VIEW_SCAN(s, st->env->view, meta_key_behind(KEY_DENTRY(l->dir.ino, l->done)), VIEW_SAME_NUMBER);

	while (view_next(&s)) {
		struct dentry de;
		int r = dentry_decode(s.at.val, s.at.vlen, &de);
		const struct seen *seen = r < 0 ? NULL : find_seen(st, de.ino);
		const char *name;
		size_t len;

		st->must_end |= (seen && seen->project != l->dir.project) || l->depth == STEP_DEPTH;
		if (is_over(st))
			return pause_at(st, l);
		st->nr++;
		name = meta_key_name(s.at.key, s.at.klen, &len);
		memcpy(l->done, name, len);
		l->done[len] = '\0';
		if (!r && !seen)
			s.err = adopt(st, l, de.ino);
	}
	return s.err || !l->has_key ? s.err : batch_del_key(&st->txn->meta, KEY_WALK(l->dir.ino));
}

/* A directory with a key W. 1, 0: there is none, -errno. */
static int find_next(struct step *st, struct listing *ret_l)
{
	const struct fs_view *view = st->env->view;
	struct walk *w = st->w;
	VIEW_VALUE(val);
	int r = w->resume ? view_get(view, KEY_WALK(w->resume), &val) : -ENOENT;

	if (!r && val.len <= WIRE_NAME_MAX) {
		ret_l->dir.ino = w->resume;
		if (val.len)
			memcpy(ret_l->done, val.p, val.len);
		return 1;
	}
	r = tree_next_walk(view, w->scan_from, &ret_l->dir.ino, ret_l->done);
	if (!r && w->scan_from)
		r = tree_next_walk(view, 0, &ret_l->dir.ino, ret_l->done);
	if (r > 0)
		w->scan_from = ret_l->dir.ino + 1;
	return r;
}

/* Goes on with one directory. 1, 0: there is none that this step can take, -errno. */
static int resume(struct step *st)
{
	struct listing l = { .has_key = true };
	int r = find_next(st, &l);

	if (r <= 0 || find_seen(st, l.dir.ino))
		return MIN(r, 0);
	st->nr++;
	r = inode_load(st->env->view, l.dir.ino, &l.dir);
	st->seen[st->nr_seen++] = (struct seen){ l.dir.ino, l.dir.project };
	if (is_lost(r))
		r = batch_del_key(&st->txn->meta, KEY_WALK(l.dir.ino));
	else if (!r)
		r = list(st, &l);
	st->w->resume = st->paused ? st->paused : l.dir.parent;
	return r < 0 ? r : 1;
}

static int tree_step(struct op_env *env, struct walk *w, struct txn *txn)
{
	struct step st = { .env = env, .w = w, .txn = txn };
	int r;

	do
		r = resume(&st);
	while (r > 0 && !is_over(&st));
	return r < 0 ? r : st.nr > 0;
}

/* ---- both ---- */

int walk_step(struct op_env *env, struct walk *w, struct txn *txn)
{
	int r = count_step(env, w, txn);

	if (!r)
		r = tree_step(env, w, txn);
	if (r > 0) {
		int s = quota_settle(env->view, env->served_ms, txn, true, NULL);

		r = s < 0 ? s : r;
	}
	if (r < 0)
		txn_clear(txn);
	return r;
}

uint8_t walk_tree_percent(const struct walk *w, const struct counting *c)
{
	return c->nr_all ? (uint8_t)MIN((c->nr_done + w->nr_moved) * 100 / c->nr_all, 99) : 0;
}

int walk_progress(const struct fs_view *view, struct walk_progress *ret_progress)
{
	char done[WIRE_NAME_MAX + 1];
	struct store_count c;
	uint64_t dir;
	int trees = tree_next_walk(view, 0, &dir, done), r = store_keys_load_count(view, &c);

	if (trees < 0 || r < 0)
		return trees < 0 ? trees : r;
	*ret_progress = (struct walk_progress){ .counted = c.next, .of = c.end, .trees = trees };
	return 0;
}
