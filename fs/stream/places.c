/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/places.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"
#include "wire/snapshot.h"

/* One whose ctime is the same has not even got another name. */
bool places_is_needed(const struct delta_inode *in)
{
	return !delta_survives(in) || in->differs || in->base.ctime != in->target.ctime;
}

static int note_parent(void *delta, const struct batch_item *item)
{
	struct delta_inode *in = delta_inode_of(delta, meta_key_inode(item->key, item->klen));

	if (!in || item->vlen != sizeof(in->parent))
		return -EPROTO;
	in->parent = get_le64(item->val);
	return 0;
}

static int note_name(void *delta, const struct batch_item *item)
{
	const uint64_t dir = meta_key_inode(item->key, item->klen);
	char name[WIRE_NAME_MAX + 1];
	struct delta_inode *in;
	const char *bytes;
	struct dentry de;
	size_t len;

	if (!dir || dentry_decode(item->val, item->vlen, &de) < 0)
		return -EPROTO;
	bytes = meta_key_name(item->key, item->klen, &len);
	memcpy(name, bytes, len);
	name[len] = '\0';
	in = delta_inode_of(delta, de.ino);
	return in ? delta_set_place(delta, in, dir, name) : -EPROTO;
}

/* For SNAPSHOT_NAMES, the inodes have one parent and are sorted. */
static int ask(struct delta *d, enum snapshot_question what, struct delta_inode **list, size_t nr)
{
	uint8_t packed[SNAPSHOT_QUERY_INODES_MAX * sizeof(uint64_t)];
	struct msg_snapshot_query_req req = { .what = (uint8_t)what,
					      .id = d->base,
					      .dir = list[0]->parent };
	int r = 0;

	for (size_t n; !r && nr; list += n, nr -= n) {
		n = MIN(nr, SNAPSHOT_QUERY_INODES_MAX);
		for (size_t i = 0; i < n; i++)
			put_le64(packed + i * sizeof(uint64_t), list[i]->ino);
		req.inodes = (struct wire_blob){ packed, (uint32_t)(n * sizeof(uint64_t)) };
		r = fs_call_query(d->calls, req, what == SNAPSHOT_NAMES ? note_name : note_parent,
				  d, NULL);
	}
	return r;
}

static int by_parent(const void *a_, const void *b_)
{
	const struct delta_inode *a = *(struct delta_inode *const *)a_,
				 *b = *(struct delta_inode *const *)b_;

	return (a->parent != b->parent ? a->parent < b->parent : a->ino < b->ino) ? -1 : 1;
}

static int search_parents(struct delta *d, struct delta_inode **list, size_t nr)
{
	int r = ask(d, SNAPSHOT_PARENTS, list, nr);

	qsort((void *)list, nr, sizeof(*list), by_parent);
	for (size_t at = 0, n; !r && at < nr; at += n) {
		for (n = 1; at + n < nr && list[at + n]->parent == list[at]->parent;)
			n++;
		if (list[at]->parent)
			r = ask(d, SNAPSHOT_NAMES, list + at, n);
	}
	return r;
}

struct tree_search {
	struct delta *d;
	size_t nr_missing;
	uint64_t *dirs;
	size_t nr_dirs;
};

static bool lacks_place(const struct delta_inode *in)
{
	return in && in->ino != INODE_ROOT && !in->name && places_is_needed(in);
}

static int look_at_entry(void *ctx, uint64_t dir, const char *name, const struct wire_attr *attr)
{
	struct tree_search *s = ctx;
	struct delta_inode *in = delta_inode_of(s->d, attr->ino);
	int r = S_ISDIR(attr->mode) ? ARRAY_ADD(s->dirs, s->nr_dirs, attr->ino) : 0;

	if (r < 0 || !lacks_place(in))
		return r;
	r = delta_set_place(s->d, in, dir, name);
	return r < 0 ? r : in->name && !--s->nr_missing;
}

static int search_tree(struct delta *d, size_t nr_missing)
{
	struct tree_search s = { .d = d, .nr_missing = nr_missing };
	int r = ARRAY_ADD(s.dirs, s.nr_dirs, INODE_ROOT);

	while (!r && s.nr_dirs)
		r = fs_call_list(d->calls, d->base, s.dirs[--s.nr_dirs], look_at_entry, &s);
	free(s.dirs);
	return r < 0 ? r : s.nr_missing ? -EUCLEAN : 0;
}

/* An inode that was found for its keys may turn out to be on the path of another. */
static int need_parent(struct delta *d, const struct delta_inode *child, struct delta_inode ***next,
		       size_t *nr_next)
{
	struct delta_inode *parent = delta_inode_of(d, child->parent);

	if (parent && (parent->ino == INODE_ROOT || places_is_needed(parent)))
		return 0;
	parent = delta_add_inode(d, child->parent);
	if (!parent)
		return -ENOMEM;
	parent->base.mode = parent->target.mode = 0;
	return ARRAY_ADD(*next, *nr_next, parent);
}

/* Places the inodes of *LIST, and replaces it by the directories that this calls for. */
static int place_level(struct delta *d, struct delta_inode ***list, size_t *nr)
{
	_cleanup_free_ struct delta_inode **level = TAKE_PTR(*list);
	size_t nr_level = *nr, nr_missing = 0;
	int r = search_parents(d, level, nr_level);

	*nr = 0;
	for (size_t i = 0; i < nr_level; i++)
		nr_missing += !level[i]->name;
	if (!r && nr_missing)
		r = search_tree(d, nr_missing);
	for (size_t i = 0; !r && i < nr_level; i++)
		r = need_parent(d, level[i], list, nr);
	return r;
}

int places_find(struct delta *d)
{
	_cleanup_free_ struct delta_inode **list = NULL;
	size_t nr = 0;
	int r = 0;

	/* One that has lost a name is in a directory that has changed. */
	for (struct delta_inode *in = d->inodes; !r && in; in = in->hh.next)
		if (lacks_place(in))
			r = ARRAY_ADD(list, nr, in);
	while (!r && nr)
		r = place_level(d, &list, &nr);
	return r;
}
