/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/dispute.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/lease/lease.h"
#include "fs/kv/store_keys.h"

/* ---- inline contents and extended attributes ---- */

/* All combinations of so many keys are tried. Further keys go with the last of them. */
enum { CHOICES_MAX = 10 };

struct choice {
	uint32_t effects[CHOICES_MAX]; /* of each differing key on the sum */
	unsigned nr_differing;
	unsigned chosen; /* a bit for each of the effects */
	struct batch *batch;
	int nr_taken;
};

static void note_difference(struct choice *ch, const struct batch_item *theirs, uint32_t effect)
{
	unsigned i = MIN(ch->nr_differing, CHOICES_MAX - 1);

	ch->nr_differing++;
	ch->effects[i] ^= effect;
	if (!(ch->chosen >> i & 1))
		return;
	if (theirs->val)
		batch_put(ch->batch, theirs->key, theirs->klen, theirs->val, theirs->vlen);
	else
		batch_del(ch->batch, theirs->key, theirs->klen);
	ch->nr_taken++;
}

static int visit_differences(const struct fs_view *ours, const struct fs_view *theirs,
			     const struct meta_key *from, struct choice *ch)
{
	VIEW_SCAN(t, theirs, from, VIEW_SAME_NUMBER);
	VIEW_SCAN(o, ours, from, VIEW_SAME_NUMBER);
	bool has_theirs = view_next(&t), has_ours = view_next(&o);

	ch->nr_differing = 0;
	while (has_theirs || has_ours) {
		int order = has_theirs && has_ours ?
				    meta_key_compare(t.at.key, t.at.klen, o.at.key, o.at.klen) :
				    has_ours - has_theirs;
		struct batch_item absent = { .key = o.at.key, .klen = o.at.klen };
		uint32_t effect = (order <= 0 ? census_hash(&t.at) : 0) ^
				  (order >= 0 ? census_hash(&o.at) : 0);

		if (effect)
			note_difference(ch, order <= 0 ? &t.at : &absent, effect);
		if (order <= 0)
			has_theirs = view_next(&t);
		if (order >= 0)
			has_ours = view_next(&o);
	}
	return t.err < 0 ? t.err : o.err;
}

/* The set of keys whose effects add up to WANTED; 0: there is none. */
static unsigned find_combination(const struct choice *ch, uint32_t wanted)
{
	for (unsigned set = 1; set < 1U << MIN(ch->nr_differing, CHOICES_MAX); set++) {
		uint32_t sum = 0;

		for (unsigned i = 0; i < CHOICES_MAX; i++)
			sum ^= set >> i & 1 ? ch->effects[i] : 0;
		if (sum == wanted)
			return set;
	}
	return 0;
}

int dispute_settle_parts(const struct fs_view *ours, const struct fs_view *theirs,
			 const struct inode *in, uint8_t kind, struct batch *b)
{
	int64_t error = census_sum_error(ours, in, kind);
	struct choice ch = { .batch = b };
	int r = error <= 0 ? (int)error :
			     visit_differences(ours, theirs, KEY_OF(kind, in->ino), &ch);

	if (!r)
		ch.chosen = find_combination(&ch, (uint32_t)error);
	if (ch.chosen)
		r = visit_differences(ours, theirs, KEY_OF(kind, in->ino), &ch);
	return r < 0 ? r : ch.nr_taken;
}

/* ---- names ---- */

/* A name that one replica has. */
struct name {
	struct dentry here, there; /* there.ino is 0 if the other replica lacks it */
};

/* 1: OTHER does not have the entry K as it is. */
static int is_disputed(const struct batch_item *k, const struct fs_view *other,
		       struct name *ret_name)
{
	struct meta_key key = { .len = MIN(k->klen, META_KEY_MAX) };
	int r;

	*ret_name = (struct name){ 0 };
	if (dentry_decode(k->val, k->vlen, &ret_name->here) < 0)
		return 0;
	memcpy(key.b, k->key, key.len);
	r = census_find_entry(other, &key, &ret_name->there);
	return r < 0 ? r : ret_name->here.ino != ret_name->there.ino;
}

/* 1: our directory has a name that theirs may have seen removed, and that then hides a gap. */
static int has_doubtful_name(const struct fs_view *ours, const struct fs_view *theirs,
			     const struct inode *their_dir)
{
	VIEW_SCAN(s, ours, KEY_OF(META_DENTRY, their_dir->ino), VIEW_SAME_NUMBER);

	while (view_next(&s)) {
		struct inode in = { 0 };
		struct name n;
		int r = is_disputed(&s.at, theirs, &n);

		if (r <= 0) {
			s.err = r;
			continue;
		}
		r = census_find_inode(ours, n.here.ino, &in);
		s.err = r < 0 ? r : in.btime <= their_dir->ctime;
	}
	return s.err;
}

static int take_entry(struct census *c, uint64_t dir, const struct batch_item *k, struct dentry d,
		      struct batch *b)
{
	batch_put(b, k->key, k->klen, k->val, k->vlen);
	return census_add_name(c, dir, d);
}

/* A directory has only one name, and an inode that is merely open has none. */
static int may_get_name(const struct census *c, struct dentry d)
{
	struct inode in = { .nlink = 1 };
	int r = census_find_inode(&c->view, d.ino, &in);

	return r < 0 ? r : in.nlink && (d.type != DT_DIR || !census_of(c, d.ino).nr_names);
}

int dispute_add_names(struct census *c, const struct fs_view *theirs, const struct inode *our_dir,
		      const struct inode *their_dir, struct batch *b)
{
	VIEW_SCAN(s, theirs, KEY_OF(META_DENTRY, our_dir->ino), VIEW_SAME_NUMBER);
	int r = census_lacks(c, our_dir, META_DENTRY), nr = 0;

	if (!r)
		r = has_doubtful_name(&c->view, theirs, their_dir);
	if (r <= 0)
		return r;
	while (view_next(&s)) {
		struct name n;

		r = is_disputed(&s.at, &c->view, &n);
		if (r > 0)
			r = n.there.ino ? 0 : may_get_name(c, n.here);
		nr += r > 0;
		s.err = r > 0 ? take_entry(c, our_dir->ino, &s.at, n.here, b) : r;
	}
	return s.err < 0 ? s.err : nr;
}

/* Do they lack our inode only because they are behind? Times cannot tell, as clocks differ. */
static bool is_news_to(const struct fs_view *theirs, struct wire_logpos their_pos,
		       const struct inode *in)
{
	struct fs_counters counters;

	return (their_pos.lsn && logpos_is_before(their_pos, in->stamp)) ||
	       (!store_keys_load_counters(theirs, &counters) && in->ino >= counters.next_ino);
}

/* 1: their file, NEW, has probably taken the name from ours, OLD. */
static int has_replaced(const struct census *c, const struct fs_view *theirs,
			struct wire_logpos their_pos, uint64_t new_ino, uint64_t old_ino)
{
	struct inode new, old = { 0 }, old_there;
	int r = census_find_inode(theirs, new_ino, &new);
	bool old_needs_it, new_needs_it;

	if (r <= 0)
		return r;
	r = census_find_inode(&c->view, old_ino, &old);
	if (r >= 0)
		r = census_find_inode(theirs, old_ino, &old_there);
	if (r < 0)
		return r;
	if (!r && is_news_to(theirs, their_pos, &old))
		return 0;
	old_needs_it = census_of(c, old_ino).nr_names <= old.nlink;
	/* OLD has changed since their position, as by a rename over NEW. */
	if (r && old_needs_it && old.change > old_there.change)
		return 0;
	new_needs_it = census_of(c, new_ino).nr_names < new.nlink;
	if (old_needs_it == new_needs_it)
		return new.ctime > old.ctime;
	/* Second case: we still have the temporary name of a file that was renamed over OLD. */
	return new_needs_it || (!r && new.btime > old.btime);
}

int dispute_settle_names(struct census *c, const struct fs_view *theirs,
			 struct wire_logpos their_pos, uint64_t dir, struct batch *b)
{
	VIEW_SCAN(s, theirs, KEY_OF(META_DENTRY, dir), VIEW_SAME_NUMBER);
	int nr = 0;

	while (view_next(&s)) {
		struct name n;
		int r = is_disputed(&s.at, &c->view, &n);

		if (r > 0 && (!n.there.ino || n.here.type == DT_DIR || n.there.type == DT_DIR))
			continue;
		if (r > 0)
			r = has_replaced(c, theirs, their_pos, n.here.ino, n.there.ino);
		if (r > 0)
			census_remove_name(c, dir, n.there);
		nr += r > 0;
		s.err = r > 0 ? take_entry(c, dir, &s.at, n.here, b) : r;
	}
	return s.err < 0 ? s.err : nr;
}
