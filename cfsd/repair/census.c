/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/census.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/store/store_repair.h"
#include "common/bytes.h"
#include "common/hash.h"
#include "fs/ops/content.h"

/* ---- counting names ---- */

/* NULL: there is no memory. */
static struct mention *mention_get(struct census *c, uint64_t ino)
{
	return HASH_LOOKUP_OR_ADD(c->mentions, ino, ino);
}

struct mention census_of(const struct census *c, uint64_t ino)
{
	const struct mention *m = HASH_LOOKUP(c->mentions, ino, ino);

	return m ? *m : (struct mention){ .ino = ino };
}

int census_add_name(struct census *c, uint64_t parent, struct dentry d)
{
	struct mention *dir = mention_get(c, parent), *target = mention_get(c, d.ino);

	if (!dir || !target)
		return -ENOMEM;
	dir->nr_entries++;
	dir->nr_subdirs += d.type == DT_DIR;
	target->nr_names++;
	target->parent = parent;
	target->type = d.type;
	return 0;
}

void census_remove_name(struct census *c, uint64_t parent, struct dentry d)
{
	struct mention *dir = HASH_LOOKUP(c->mentions, ino, parent);
	struct mention *target = HASH_LOOKUP(c->mentions, ino, d.ino);

	if (!dir || !target)
		return;
	dir->nr_entries--;
	dir->nr_subdirs -= d.type == DT_DIR;
	target->nr_names--;
}

void census_release(struct census *c)
{
	HASH_FREE_ALL(c->mentions);
}

int census_take(struct census *c)
{
	VIEW_SCAN(s, &c->view, KEY_KIND(META_DENTRY), VIEW_SAME_KIND);
	struct mention *root;
	struct dentry d;

	census_release(c);
	root = mention_get(c, INODE_ROOT);
	if (!root)
		return -ENOMEM;
	root->nr_names = 1;
	root->parent = INODE_ROOT;
	root->type = DT_DIR;
	while (view_next(&s))
		if (!dentry_decode(s.at.val, s.at.vlen, &d))
			s.err = census_add_name(c, s.number, d);
	return s.err;
}

/* ---- names that have come back ---- */

int census_find_entry(const struct fs_view *view, const struct meta_key *k, struct dentry *ret_d)
{
	VIEW_VALUE(val);
	int r = view_get(view, k, &val);

	return r == -ENOENT ? 0 : r < 0 ? r : !dentry_decode(val.p, val.len, ret_d);
}

/* 1: it is dropped. */
static int drop_if_surplus(struct census *c, const struct fs_view *other, const struct meta_key *k,
			   struct batch *b)
{
	struct dentry ours, theirs = { 0 };
	struct inode in;
	int r = census_find_entry(&c->view, k, &ours);

	if (r > 0)
		r = census_find_inode(&c->view, ours.ino, &in);
	if (r <= 0)
		return r;
	if (census_of(c, ours.ino).nr_names <= (S_ISDIR(in.mode) ? MIN(in.nlink, 1) : in.nlink))
		return 0;
	r = other ? census_find_entry(other, k, &theirs) : 0;
	if (r < 0 || theirs.ino == ours.ino)
		return MIN(r, 0);
	census_remove_name(c, get_be64(k->b + 1), ours);
	return batch_del_key(b, k) < 0 ? b->err : 1;
}

int census_drop_old_names(struct census *c, const struct fs_view *other, struct batch *b)
{
	const struct meta_key first = *KEY_REPAIR_OLD_NAME(0);
	VIEW_SCAN(s, &c->view, &first, VIEW_SAME_NUMBER);
	int nr = 0;

	while (view_next(&s) && s.at.klen == first.len &&
	       !memcmp(s.at.key, first.b, first.len - sizeof(uint64_t))) {
		struct meta_key k = { .len = MIN(s.at.vlen, META_KEY_MAX) };
		int r;

		memcpy(k.b, s.at.val, k.len);
		r = drop_if_surplus(c, other, &k, b);
		if (r < 0)
			return r;
		nr += r;
		if (!other)
			batch_del(b, s.at.key, s.at.klen);
	}
	return s.err < 0 ? s.err : nr;
}

/* ---- what an inode lacks ---- */

int census_find_inode(const struct fs_view *view, uint64_t ino, struct inode *ret_inode)
{
	int r = inode_load(view, ino, ret_inode);

	return r == -ESTALE || r == -EBADMSG ? 0 : r < 0 ? r : 1;
}

int64_t census_count_keys(const struct fs_view *view, uint8_t kind, uint64_t ino)
{
	VIEW_SCAN(s, view, KEY_OF(kind, ino), VIEW_SAME_NUMBER);
	int64_t nr = 0;

	while (view_next(&s))
		nr++;
	return s.err < 0 ? s.err : nr;
}

int64_t census_content_length(const struct fs_view *view, const struct inode *in)
{
	VIEW_VALUE(val);
	int r = 0;

	if (S_ISREG(in->mode) && in->layout != INODE_FILE)
		r = view_get(view, KEY_CONTENT(in->ino), &val);
	return r < 0 && r != -ENOENT ? r : (int64_t)val.len;
}

int census_lacks_content(const struct fs_view *view, const struct inode *in)
{
	int64_t len = census_content_length(view, in);

	return len < 0 ? (int)len : len > CONTENT_HEAD;
}

struct inode_sum census_sum(const struct inode *in, uint8_t kind)
{
	if (kind == META_CONTENT)
		return in->head_sum;
	return kind == META_XATTR ? in->xattr_sum : (struct inode_sum){ 0 };
}

uint32_t census_hash(const struct batch_item *k)
{
	return inode_part_hash((const uint8_t *)k->key + VIEW_SAME_NUMBER,
			       k->klen - VIEW_SAME_NUMBER, k->val, k->vlen);
}

static int64_t add_up(const struct fs_view *view, const struct meta_key *from, uint32_t sum)
{
	VIEW_SCAN(s, view, from, VIEW_SAME_NUMBER);

	while (view_next(&s))
		sum ^= census_hash(&s.at);
	return s.err < 0 ? s.err : (int64_t)sum;
}

int64_t census_sum_error(const struct fs_view *view, const struct inode *in, uint8_t kind)
{
	struct inode_sum sum = census_sum(in, kind);

	return sum.is_known ? add_up(view, KEY_OF(kind, in->ino), sum.value) : 0;
}

int census_lacks(const struct census *c, const struct inode *in, uint8_t kind)
{
	int64_t n = census_sum_error(&c->view, in, kind);

	if (n)
		return n < 0 ? (int)n : 1;
	if (kind == META_DENTRY)
		return S_ISDIR(in->mode) && census_of(c, in->ino).nr_entries < in->size;
	if (kind == META_CONTENT)
		return census_lacks_content(&c->view, in);
	if (kind == META_XATTR ? !in->nr_xattrs : !S_ISLNK(in->mode))
		return 0;
	n = census_count_keys(&c->view, kind, in->ino);
	return n < 0 ? (int)n : n < (kind == META_XATTR ? in->nr_xattrs : 1);
}

const uint8_t census_parts[CENSUS_PARTS] = { META_DENTRY, META_CONTENT, META_TARGET, META_XATTR };

int census_lacks_any(const struct census *c, const struct inode *in)
{
	int r = 0;

	for (size_t i = 0; !r && i < CENSUS_PARTS; i++)
		r = census_lacks(c, in, census_parts[i]);
	return r;
}

int census_lacks_names(const struct fs_view *view)
{
	CENSUS_SCOPE(c, *view);
	int r = census_take(&c);

	for (const struct mention *n = c.mentions; !r && n; n = n->hh.next) {
		struct inode in;

		r = census_find_inode(view, n->ino, &in);
		r = r > 0 ? census_lacks(&c, &in, META_DENTRY) : r ? r : 1;
	}
	return r;
}
