/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/refill.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/repair/census.h"
#include "cfsd/repair/dispute.h"
#include "cfsd/repair/map_refill.h"
#include "cfsd/store/store_repair.h"
#include "cluster/lease/lease.h"
#include "fs/kv/store_keys.h"
#include "fs/ops/content.h"

struct refill {
	struct meta *meta;
	struct census census;
	const struct refill_source *source;
	bool source_has_all_names; /* of one moment, and their inodes */
	bool has_later_names; /* than the source, wherever they differ */
	bool takes_lost_targets; /* names whose inodes are missing too */
	size_t nr_taken; /* keys, in this round */
};

static bool is_lost_content(const struct batch_item *k)
{
	return *(const char *)k->key == META_CONTENT && k->vlen > CONTENT_HEAD;
}

static struct meta_key key_of(const struct batch_item *k)
{
	struct meta_key key = { .len = MIN(k->klen, META_KEY_MAX) };

	memcpy(key.b, k->key, key.len);
	return key;
}

/* Puts the source's key K, or deletes ours. IS_PROVEN: other keys show that it is not outdated. */
static int take(struct refill *rf, const struct batch_item *k, bool is_proven)
{
	const struct refill_source *src = rf->source;
	struct meta_key key = key_of(k);
	BATCH_SCOPE(b);

	if (src->quality == KEYS_MIXED || (!is_proven && !src->is_current(src->ctx, &key)))
		store_repair_put_exact(&b, false);
	if (k->val)
		batch_put_key(&b, &key, k->val, k->vlen);
	else
		batch_del_key(&b, &key);
	rf->nr_taken++;
	return meta_commit(rf->meta, &b, false);
}

/* 1: VIEW lacks the key or, with COMPARES, has another value. */
static int differs(const struct fs_view *view, const struct batch_item *k, bool compares)
{
	struct meta_key key = key_of(k);
	VIEW_VALUE(val);
	int r = view_get(view, &key, &val);

	if (r < 0)
		return r == -ENOENT ? 1 : r;
	if (is_lost_content(&(struct batch_item){ .key = k->key, .vlen = val.len }))
		return 1;
	return compares && (val.len != k->vlen || (val.len && memcmp(val.p, k->val, val.len) != 0));
}

/* Takes the keys from FROM on that are missing here. */
static int take_missing(struct refill *rf, const struct meta_key *from, enum view_span span,
			bool is_proven)
{
	VIEW_SCAN(s, &rf->source->view, from, span);

	while (view_next(&s)) {
		int r = is_lost_content(&s.at) ? 0 : differs(&rf->census.view, &s.at, false);

		s.err = r > 0 ? take(rf, &s.at, is_proven) : r;
	}
	return s.err;
}

/* Makes the inode's keys of one kind, which begin at FROM, those of the source. */
static int replace_all(struct refill *rf, const struct meta_key *from)
{
	VIEW_SCAN(theirs, &rf->source->view, from, VIEW_SAME_NUMBER);
	VIEW_SCAN(ours, &rf->census.view, from, VIEW_SAME_NUMBER);

	while (view_next(&theirs)) {
		int r = is_lost_content(&theirs.at) ? 0 :
						      differs(&rf->census.view, &theirs.at, true);

		theirs.err = r > 0 ? take(rf, &theirs.at, true) : r;
	}
	while (!theirs.err && view_next(&ours)) {
		struct batch_item gone = { .key = ours.at.key, .klen = ours.at.klen };
		int r = is_lost_content(&ours.at) ? 0 : differs(&rf->source->view, &gone, false);

		ours.err = r > 0 ? take(rf, &gone, true) : r;
	}
	return theirs.err < 0 ? theirs.err : ours.err;
}

static bool is_same_version(const struct inode *a, const struct inode *b)
{
	return a->change == b->change && a->ctime == b->ctime;
}

/* The name may have been removed or changed since, so it counts only if its inode lacks one. */
static int take_name(struct refill *rf, const struct batch_item *k, const struct inode *dir,
		     bool is_proven, bool has_room)
{
	struct inode ours, theirs;
	struct dentry d;
	int r = differs(&rf->census.view, k, false);

	if (r <= 0 || dentry_decode(k->val, k->vlen, &d) < 0)
		return MIN(r, 0);
	r = census_find_inode(&rf->census.view, d.ino, &ours);
	if (r < 0 || (!r && (!rf->takes_lost_targets || !has_room ||
			     census_of(&rf->census, d.ino).nr_names)))
		return r;
	if (r && census_of(&rf->census, d.ino).nr_names >= (S_ISDIR(ours.mode) ? 1 : ours.nlink))
		return 0;
	if (r && S_ISDIR(ours.mode) && (ours.parent != dir->ino || !ours.nlink))
		return 0;
	is_proven |= r && census_find_inode(&rf->source->view, d.ino, &theirs) > 0 &&
		     is_same_version(&ours, &theirs);
	r = take(rf, k, is_proven);
	return r < 0 ? r : census_add_name(&rf->census, dir->ino, d);
}

static int scan_names(struct refill *rf, const struct inode *dir, bool is_same, bool only_current)
{
	const struct refill_source *src = rf->source;
	VIEW_SCAN(s, &src->view, KEY_OF(META_DENTRY, dir->ino), VIEW_SAME_NUMBER);
	VIEW_VALUE(mark);
	const bool has_room = is_same || census_lacks(&rf->census, dir, META_DENTRY) ||
			      !view_get(&rf->census.view, KEY_REPAIR_OLD_ENTRIES(dir->ino), &mark);

	while (view_next(&s)) {
		const struct meta_key key = key_of(&s.at);

		if (!only_current || src->is_current(src->ctx, &key))
			s.err = take_name(rf, &s.at, dir, is_same, has_room);
	}
	return s.err;
}

/*
 * A lost file looks like one that was removed since. If the current names do not fill the
 * directory, it gets all others, or a removed file could take the place of a lost one.
 */
static int take_names(struct refill *rf, const struct inode *dir, bool is_same)
{
	int r = rf->takes_lost_targets && !is_same ? scan_names(rf, dir, false, true) : 0;

	return r < 0 ? r : scan_names(rf, dir, is_same, false);
}

/* NR is the result of a function of dispute.h, which has filled B. */
static int take_batch(struct refill *rf, int nr, struct batch *b)
{
	int r = nr <= 0 ? nr : meta_commit(rf->meta, b, false);

	rf->nr_taken += (size_t)MAX(nr, 0);
	b->len = 0;
	return r;
}

/* Our names may be outdated too, and can then make the directory look complete. */
static int merge_names(struct refill *rf, const struct inode *ours, const struct inode *theirs)
{
	const struct fs_view *view = &rf->source->view;
	BATCH_SCOPE(b);
	int r = rf->source_has_all_names ?
			take_names(rf, ours, false) :
			take_batch(rf, dispute_add_names(&rf->census, view, ours, theirs, &b), &b);

	/* Who has a name twice shows only when all other names and their inodes are there. */
	if (r < 0 || !rf->takes_lost_targets)
		return r;
	r = dispute_settle_names(&rf->census, view, rf->source->pos, ours->ino, &b);
	return take_batch(rf, r, &b);
}

/* 1: the keys match the inode's sum now. */
static int take_by_sum(struct refill *rf, const struct inode *in, uint8_t kind)
{
	const struct fs_view *view = &rf->census.view;
	BATCH_SCOPE(b);
	int64_t r = take_batch(rf, dispute_settle_parts(view, &rf->source->view, in, kind, &b), &b);

	if (!r)
		r = census_sum_error(view, in, kind);
	return r < 0 ? (int)r : !r;
}

/* Are the inode's keys of this KIND the same in both versions? */
static bool is_unchanged(const struct inode *ours, const struct inode *theirs, uint8_t kind)
{
	if (kind == META_CONTENT && ours->size == theirs->size &&
	    ours->stamp.epoch == theirs->stamp.epoch && ours->stamp.lsn == theirs->stamp.lsn)
		return true;
	return kind == META_TARGET || is_same_version(ours, theirs);
}

static bool can_have(const struct inode *in, uint8_t kind)
{
	if (kind == META_XATTR)
		return in->nr_xattrs;
	return kind == META_DENTRY ? S_ISDIR(in->mode) :
	       kind == META_TARGET ? S_ISLNK(in->mode) :
				     S_ISREG(in->mode) && in->layout != INODE_FILE;
}

static int take_part(struct refill *rf, const struct inode *ours, const struct inode *theirs,
		     uint8_t kind, bool is_new)
{
	const struct refill_source *src = rf->source;
	const struct meta_key *from = KEY_OF(kind, ours->ino);
	bool is_same = is_unchanged(ours, theirs, kind);
	int r = census_sum(ours, kind).is_known ? take_by_sum(rf, ours, kind) : 0;

	if (r || !can_have(ours, kind))
		return MIN(r, 0);
	if (is_same && src->may_replace &&
	    (kind == META_DENTRY ? rf->source_has_all_names : src->quality == KEYS_WHOLE))
		return replace_all(rf, from);
	if (kind == META_DENTRY && src->may_replace && !rf->has_later_names)
		return merge_names(rf, ours, theirs);
	r = is_new ? 1 : census_lacks(&rf->census, ours, kind);
	if (r <= 0)
		return r;
	if (kind == META_DENTRY)
		return take_names(rf, ours, is_same && src->quality != KEYS_MIXED);
	/* Outdated bytes are worse than an error. */
	if (kind == META_CONTENT && !is_same && !src->is_current(src->ctx, from))
		return 0;
	return take_missing(rf, from, VIEW_SAME_NUMBER, is_same);
}

/* K is an inode of the source. */
static int take_inode(struct refill *rf, uint64_t ino, const struct batch_item *k)
{
	struct inode ours, theirs;
	int r = census_find_inode(&rf->census.view, ino, &ours);
	bool is_new;

	if (r < 0 || inode_decode(ino, k->val, k->vlen, &theirs) < 0)
		return MIN(r, 0);
	if (!r && !census_of(&rf->census, ino).nr_names)
		return 0;
	is_new = !r || (theirs.change > ours.change && !store_repair_is_exact(&rf->census.view));
	r = is_new ? take(rf, k, false) : 0;
	if (is_new)
		ours = theirs;
	if (!r && is_new)
		r = take_missing(rf, KEY_OF(META_HOLE, ino), VIEW_SAME_NUMBER, true);
	for (size_t i = 0; !r && i < CENSUS_PARTS; i++)
		r = take_part(rf, &ours, &theirs, census_parts[i], is_new);
	return r;
}

/* Is the file from before the source's position, so that the source would have it? */
static bool was_removed(const struct refill_source *src, const struct inode *in)
{
	struct inode dir;

	if (!S_ISREG(in->mode))
		return false;
	/* It has no stamp before its first write. Its directory has changed when it was made. */
	if (!in->stamp.lsn)
		return src->is_current(src->ctx, KEY_INODE(in->ino)) ||
		       (!in->size && census_find_inode(&src->view, in->parent, &dir) > 0 &&
			dir.ctime > in->ctime);
	return in->stamp.epoch == src->pos.epoch ? in->stamp.lsn <= src->pos.lsn :
						   in->stamp.epoch < src->pos.epoch;
}

/* Is NAME unchanged since the source's position? A rename counts as a change, but leaves the mtime
 * alone. */
static bool has_same_name(const struct refill_source *src, struct meta_key name,
			  const struct inode *ours, const struct inode *theirs)
{
	return src->is_current(src->ctx, &name) || is_same_version(ours, theirs) ||
	       (S_ISREG(ours->mode) && ours->change == theirs->change + 1 &&
		ours->mtime != theirs->mtime);
}

/* K is one of our names. The repair brings a name back if it has lost the removal. */
static int drop_if_outdated(struct refill *rf, const struct batch_item *k)
{
	static const uint8_t kinds[] = { META_INODE, META_CONTENT, META_HOLE, META_XATTR };
	struct inode ours, theirs;
	struct dentry d;
	BATCH_SCOPE(b);
	int r = differs(&rf->source->view, k, true);

	if (r <= 0 || dentry_decode(k->val, k->vlen, &d) < 0)
		return MIN(r, 0);
	r = census_find_inode(&rf->census.view, d.ino, &ours);
	if (r <= 0)
		return r;
	r = census_find_inode(&rf->source->view, d.ino, &theirs);
	if (r < 0 || (r ? !has_same_name(rf->source, key_of(k), &ours, &theirs) :
			  !was_removed(rf->source, &ours)))
		return MIN(r, 0);
	for (size_t i = 0; !r && i < sizeof(kinds); i++)
		r = view_delete_all(&rf->census.view, KEY_OF(kinds[i], d.ino), &b);
	batch_del(&b, k->key, k->klen);
	rf->nr_taken++;
	return r < 0 ? r : meta_commit(rf->meta, &b, false);
}

static int drop_outdated_names(struct refill *rf)
{
	VIEW_SCAN(s, &rf->census.view, KEY_KIND(META_DENTRY), VIEW_SAME_KIND);

	while (view_next(&s))
		s.err = drop_if_outdated(rf, &s.at);
	return s.err;
}

/* The census is outdated if this drops any. */
static int drop_surplus_names(struct refill *rf)
{
	BATCH_SCOPE(b);
	int nr = census_drop_old_names(&rf->census, &rf->source->view, &b), r;

	if (nr <= 0)
		return nr;
	rf->nr_taken += (size_t)nr;
	r = meta_commit(rf->meta, &b, false);
	return r < 0 ? r : census_take(&rf->census);
}

static int take_round(struct refill *rf)
{
	VIEW_SCAN(s, &rf->source->view, KEY_INODE(0), VIEW_SAME_KIND);

	rf->nr_taken = 0;
	if (!s.err && rf->source->may_replace && rf->source_has_all_names)
		s.err = drop_outdated_names(rf);
	if (!s.err)
		s.err = census_take(&rf->census);
	if (!s.err)
		s.err = drop_surplus_names(rf);
	while (view_next(&s))
		s.err = take_inode(rf, s.number, &s.at);
	return s.err;
}

/* The intent log is replayed after the repair, and may bring back inodes without their contents. */
static int mark_lost_contents(struct meta *m)
{
	return store_mend(m, content_mark_lost);
}

static bool has_all_changes_up_to(const struct fs_view *view, struct wire_logpos pos)
{
	struct store_keys keys;
	VIEW_VALUE(mark);

	return !view_get(view, KEY_REPAIR_DROPPED_NOTHING, &mark) &&
	       !store_keys_load(view, &keys) && !logpos_is_before(keys.pos, pos);
}

/* A key that is taken can lead to further ones, so it goes round until nothing is new. */
int refill_from(struct meta *m, const struct refill_source *source)
{
	/* Nothing refers to these, so only their absence shows that they may be lost. */
	static const uint8_t settings[] = { META_JUNCTION, META_POOL, META_QUOTA };
	struct refill rf = { .meta = m, .census.view = meta_view(m), .source = source };
	int r = source->quality == KEYS_EXACT ? census_lacks_names(&source->view) : 0;

	rf.source_has_all_names = source->quality != KEYS_MIXED && !r;
	rf.has_later_names = has_all_changes_up_to(&rf.census.view, source->pos);
	if (r >= 0)
		r = mark_lost_contents(m);
	for (size_t i = 0; !r && i < sizeof(settings); i++)
		r = take_missing(&rf, KEY_KIND(settings[i]), VIEW_SAME_KIND, true);
	while (!r) {
		r = take_round(&rf);
		if (!rf.nr_taken && rf.takes_lost_targets)
			break;
		rf.takes_lost_targets = !rf.nr_taken;
	}
	census_release(&rf.census);
	return r < 0 ? r : map_refill_from(m, source);
}

int refill_is_needed(struct meta *m)
{
	CENSUS_SCOPE(c, meta_view(m));
	int r = mark_lost_contents(m);

	if (!r)
		r = census_take(&c);
	for (const struct mention *n = c.mentions; !r && n; n = n->hh.next) {
		struct inode in;

		r = census_find_inode(&c.view, n->ino, &in);
		r = r > 0 ? census_lacks_any(&c, &in) : r ? r : n->nr_names != 0;
	}
	return r ?: map_refill_is_needed(&c.view);
}
