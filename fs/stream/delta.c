/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/delta.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/array.h"
#include "common/bytes.h"
#include "fs/snapshot/saved_blocks.h"
#include "wire/snapshot.h"

struct delta_inode *delta_inode_of(const struct delta *d, uint64_t ino)
{
	struct delta_inode *in;

	HASH_FIND(hh, d->inodes, &ino, sizeof(ino), in);
	return in;
}

struct delta_inode *delta_add_inode(struct delta *d, uint64_t ino)
{
	struct delta_inode *in = delta_inode_of(d, ino);

	if (in || !(in = calloc(1, sizeof(*in))))
		return in;
	in->ino = ino;
	HASH_ADD(hh, d->inodes, ino, sizeof(ino), in);
	return in;
}

int delta_set_place(const struct delta *d, struct delta_inode *in, uint64_t parent,
		    const char *name)
{
	const bool keeps_a_name = in->differs && !S_ISDIR(in->base.mode) &&
				  in->nr_lost < in->base.nlink;

	if (in->name)
		return 0;
	for (size_t i = keeps_a_name ? in->last_lost : 0; i; i = d->lost[i - 1].earlier_lost)
		if (d->lost[i - 1].dir == parent && !strcmp(d->lost[i - 1].name, name))
			return 0;
	in->parent = parent;
	in->name = strdup(name);
	return in->name ? 0 : -ENOMEM;
}

void delta_release(struct delta *d)
{
	for (struct delta_inode *in = d->inodes; in; in = in->hh.next) {
		free(in->ranges);
		free(in->name);
	}
	HASH_FREE_ALL(d->inodes);
	for (size_t i = 0; i < d->nr_lost; i++)
		free(d->lost[i].name);
	for (size_t i = 0; i < d->nr_gained; i++)
		free(d->gained[i].name);
	free(d->lost);
	free(d->gained);
}

static int add_name(struct delta_name **list, size_t *nr, struct delta_name name)
{
	if (ARRAY_RESERVE(*list, *nr + 1) < 0 || !(name.name = strdup(name.name)))
		return -ENOMEM;
	(*list)[(*nr)++] = name;
	return 0;
}

static int add_lost(void *delta, uint64_t dir, const char *name, const struct wire_attr *attr)
{
	struct delta *d = delta;

	return add_name(&d->lost, &d->nr_lost, (struct delta_name){ dir, (char *)name, *attr, 0 });
}

static int add_gained(void *delta, uint64_t dir, const char *name, const struct wire_attr *attr)
{
	struct delta *d = delta;

	return add_name(&d->gained, &d->nr_gained,
			(struct delta_name){ dir, (char *)name, *attr, 0 });
}

/* ---- the changed keys ---- */

struct search {
	struct delta *d;
	uint64_t ino; /* of the last key */
	struct delta_inode *in; /* that inode, if both snapshots have it */
};

static bool attrs_differ(const struct wire_attr *a, const struct wire_attr *b)
{
	return a->mode != b->mode || a->uid != b->uid || a->gid != b->gid || a->size != b->size ||
	       a->mtime != b->mtime || (a->flags ^ b->flags) & ATTR_PROTECTED;
}

static int load_inode(struct search *s, uint64_t ino)
{
	struct delta *d = s->d;
	struct wire_attr base, target = { 0 };
	int r = fs_call_getattr(d->calls, d->base, ino, &base);

	s->ino = ino;
	s->in = NULL;
	if (!r && base.mode)
		r = fs_call_getattr(d->calls, d->target, ino, &target);
	if (r < 0 || !target.mode)
		return r;
	s->in = delta_add_inode(d, ino);
	if (!s->in)
		return -ENOMEM;
	s->in->base = base;
	s->in->target = target;
	/* The receiver has to lift the protection to change even a name, and to put it back. */
	s->in->differs = attrs_differ(&base, &target) ||
			 (base.flags & ATTR_PROTECTED && base.ctime != target.ctime);
	return 0;
}

static int compare_name(struct search *s, const struct batch_item *key)
{
	struct delta *d = s->d;
	char name[WIRE_NAME_MAX + 1];
	struct wire_attr base, target = { 0 };
	size_t len;
	const char *bytes = meta_key_name(key->key, key->klen, &len);
	int r;

	memcpy(name, bytes, len);
	name[len] = '\0';
	r = fs_call_lookup(d->calls, d->base, s->ino, name, &base);
	if (!r)
		r = fs_call_lookup(d->calls, d->target, s->ino, name, &target);
	if (r < 0 || base.ino == target.ino)
		return r;
	s->in->differs = true;
	r = base.ino ? add_lost(d, s->ino, name, &base) : 0;
	return !r && target.ino ? add_gained(d, s->ino, name, &target) : r;
}

static int add_range(struct delta_inode *in, uint64_t first, uint64_t end)
{
	if (in->nr_ranges && in->ranges[in->nr_ranges - 1].end == first) {
		in->ranges[in->nr_ranges - 1].end = end;
		return 0;
	}
	return ARRAY_ADD(in->ranges, in->nr_ranges, ((struct block_range){ first, end }));
}

static int add_saved_blocks(struct delta_inode *in, uint32_t index, uint64_t bits)
{
	const uint64_t start = (uint64_t)index * ROW_BLOCKS;
	int r = 0;

	for (unsigned i = 0; !r && i < ROW_BLOCKS; i++)
		if (bits >> i & 1)
			r = add_range(in, start + i, start + i + 1);
	return r;
}

static int note_key(void *ctx, const struct batch_item *item)
{
	struct search *s = ctx;
	const uint8_t *key = item->key, *key_end = key + item->klen;
	const uint64_t detail = item->vlen == sizeof(detail) ? get_le64(item->val) : 0;
	int r;

	if (item->klen < VIEW_SAME_NUMBER || item->klen > META_LIVE_KEY_MAX)
		return -EPROTO;
	r = get_be64(key + 1) == s->ino ? 0 : load_inode(s, get_be64(key + 1));
	if (r < 0 || !s->in || key[0] == META_INODE)
		return r;
	if (key[0] == META_DENTRY)
		return compare_name(s, item);
	s->in->differs = true;
	if (key[0] == META_SAVED_BLOCKS)
		return add_saved_blocks(s->in, get_be32(key_end - sizeof(uint32_t)), detail);
	if (key[0] == META_HOLE)
		return add_range(s->in, detail, get_be64(key_end - sizeof(uint64_t)));
	return 0;
}

static int search_changes(struct delta *d)
{
	const struct msg_snapshot_query_req req = { .what = SNAPSHOT_CHANGES,
						    .id = MIN(d->base, d->target),
						    .until = MAX(d->base, d->target) };

	return fs_call_query(d->calls, req, note_key, &(struct search){ .d = d }, NULL);
}

/* ---- directories of one side ---- */

static int load_top(struct delta *d)
{
	struct delta_inode *top = delta_add_inode(d, INODE_ROOT);
	int r = top ? fs_call_getattr(d->calls, d->base ?: d->target, INODE_ROOT, &top->base) :
		      -ENOMEM;

	if (!r)
		r = fs_call_getattr(d->calls, d->target ?: d->base, INODE_ROOT, &top->target);
	if (r < 0 || !delta_survives(top))
		return r < 0 ? r : -ESTALE;
	top->is_introduced = true;
	if (d->base == SNAPSHOT_EMPTY)
		return fs_call_list(d->calls, d->target, INODE_ROOT, add_gained, d);
	if (d->target == SNAPSHOT_EMPTY)
		return fs_call_list(d->calls, d->base, INODE_ROOT, add_lost, d);
	return 0;
}

/* The list grows meanwhile. Whatever survives with other names has changed, and so is known. */
static int follow_lost_names(struct delta *d)
{
	int r = 0;

	for (size_t i = 0; !r && i < d->nr_lost; i++) {
		const struct delta_name lost = d->lost[i];
		struct delta_inode *in = delta_inode_of(d, lost.attr.ino);

		if (!delta_survives(in) && S_ISDIR(lost.attr.mode)) {
			in = delta_add_inode(d, lost.attr.ino);
			r = in ? fs_call_list(d->calls, d->base, in->ino, add_lost, d) : -ENOMEM;
			if (in)
				in->base = lost.attr;
		}
		if (!in)
			continue;
		d->lost[i].earlier_lost = in->last_lost;
		in->last_lost = i + 1;
		in->nr_lost++;
	}
	for (struct delta_inode *in = d->inodes; !r && in; in = in->hh.next)
		if (in->last_lost)
			r = delta_set_place(d, in, d->lost[in->last_lost - 1].dir,
					    d->lost[in->last_lost - 1].name);
	return r;
}

int delta_find(struct delta *d)
{
	int r = d->base && d->target && d->base != d->target ? search_changes(d) : 0;

	if (!r)
		r = load_top(d);
	return r < 0 ? r : follow_lost_names(d);
}
