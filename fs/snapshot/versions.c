/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/versions.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"

enum {
	KEY_HEAD = 9, /* the letter and the inode */
	TAG_LEN = 4,
	/* A seek costs as much as so many lookups, which the Bloom filters mostly answer. */
	LOOKUPS_PER_SEEK = 4,
};

bool prefix_next(struct prefix_scan *s)
{
	return view_next(&s->scan) && s->scan.at.klen >= s->prefix.len &&
	       !memcmp(s->scan.at.key, s->prefix.b, s->prefix.len);
}

void prefix_scan_end(struct prefix_scan *s)
{
	view_scan_end(&s->scan);
}

static void append(struct meta_key *k, const void *bytes, size_t len)
{
	memcpy(k->b + k->len, bytes, len);
	k->len += len;
}

static void append_tag(struct meta_key *k, uint32_t tag)
{
	put_be32(k->b + k->len, tag);
	k->len += TAG_LEN;
}

struct meta_key meta_key_copy(const void *key, size_t klen)
{
	struct meta_key k = { 0 };

	append(&k, key, klen < META_KEY_MAX ? klen : META_KEY_MAX);
	return k;
}

struct meta_key version_prefix(const struct meta_key *key)
{
	struct meta_key k = { 1, { META_VERSION } };

	append(&k, key->b, key->len);
	return k;
}

/* No name has a zero byte, so the versions sort as their keys do. */
static struct meta_key versions_of(const struct meta_key *key)
{
	struct meta_key k = version_prefix(key);

	return *meta_key_behind(&k);
}

struct meta_key version_key(const struct meta_key *key, uint32_t tag)
{
	struct meta_key k = versions_of(key);

	append_tag(&k, tag);
	return k;
}

bool version_parse(const struct batch_item *it, struct meta_key *ret_key, uint32_t *ret_tag)
{
	const uint8_t *p = it->key;

	if (it->klen < 1 + KEY_HEAD + 1 + TAG_LEN || it->klen > META_KEY_MAX || !it->vlen)
		return false;
	*ret_key = meta_key_copy(p + 1, it->klen - 2 - TAG_LEN);
	*ret_tag = get_be32(p + it->klen - TAG_LEN);
	return true;
}

struct meta_key version_index_prefix(uint32_t tag)
{
	struct meta_key k = { 1, { META_VERSION_INDEX } };

	append_tag(&k, tag);
	return k;
}

static struct meta_key index_key(const struct meta_key *key, uint32_t tag)
{
	struct meta_key k = version_index_prefix(tag);

	append(&k, key->b + 1, KEY_HEAD - 1);
	append(&k, key->b, 1);
	append(&k, key->b + KEY_HEAD, key->len - KEY_HEAD);
	return k;
}

bool version_index_parse(const struct batch_item *it, struct meta_key *ret_key)
{
	const uint8_t *ino = (const uint8_t *)it->key + 1 + TAG_LEN;

	if (it->klen < 1 + TAG_LEN + KEY_HEAD || it->klen > 1 + TAG_LEN + META_LIVE_KEY_MAX)
		return false;
	*ret_key = meta_key_copy(ino + KEY_HEAD - 1, 1);
	append(ret_key, ino, KEY_HEAD - 1);
	append(ret_key, ino + KEY_HEAD, it->klen - 1 - TAG_LEN - KEY_HEAD);
	return true;
}

int version_put(struct batch *b, const struct meta_key *key, uint32_t tag, const void *val,
		size_t len)
{
	const struct meta_key version = version_key(key, tag), index = index_key(key, tag);
	_cleanup_free_ uint8_t *stored = malloc(1 + len);

	if (!stored)
		return -ENOMEM;
	stored[0] = val ? VERSION_PRESENT : VERSION_ABSENT;
	if (val)
		memcpy(stored + 1, val, len);
	batch_put_key(b, &version, stored, 1 + len);
	return batch_put_key(b, &index, "", 0);
}

int version_delete(struct batch *b, const struct meta_key *key, uint32_t tag)
{
	const struct meta_key version = version_key(key, tag), index = index_key(key, tag);

	batch_del_key(b, &version);
	return batch_del_key(b, &index);
}

int version_load(const struct fs_view *live, const struct meta_key *key, uint32_t tag,
		 struct view_value *ret_val)
{
	const struct meta_key version = version_key(key, tag);
	int r = view_get(live, &version, ret_val);
	uint8_t *p = ret_val->p;

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (!ret_val->len)
		return -EBADMSG;
	if (p[0] == VERSION_ABSENT) {
		free(p);
		*ret_val = (struct view_value){ 0 };
	} else {
		memmove(p, p + 1, --ret_val->len);
	}
	return 1;
}

static int each_by_seek(const struct fs_view *live, const struct meta_key *key, uint32_t id,
			version_fn fn, void *ctx)
{
	const struct meta_key prefix = versions_of(key), from = version_key(key, id);
	PREFIX_SCAN(s, live, &prefix, &from);
	const struct batch_item *it = &s.scan.at;

	while (prefix_next(&s)) {
		const uint8_t *val = it->val;

		if (it->klen != from.len || !it->vlen)
			return -EBADMSG;
		s.scan.err = fn(ctx, get_be32((const uint8_t *)it->key + prefix.len),
				val[0] == VERSION_ABSENT ? NULL : val + 1, it->vlen - 1);
	}
	return s.scan.err;
}

int version_each(const struct snapshots *all, const struct meta_key *key, uint32_t id,
		 version_fn fn, void *ctx)
{
	const struct snapshot_table *t = all->table;
	size_t first = t->nr;
	int r = 0;

	while (first && t->all[first - 1].id >= id)
		first--;
	if (t->nr - first > LOOKUPS_PER_SEEK)
		return each_by_seek(all->live, key, id, fn, ctx);
	for (size_t i = first; !r && i < t->nr; i++) {
		VIEW_VALUE(val);

		r = version_load(all->live, key, t->all[i].id, &val);
		if (r > 0)
			r = fn(ctx, t->all[i].id, val.p, val.len);
	}
	return r;
}

static int take_value(void *ret_val, uint32_t tag, const void *val, size_t len)
{
	void *copy = val ? malloc(len + 1) : NULL;

	(void)tag;
	if (!copy)
		return val ? -ENOMEM : -ENOENT;
	*(struct view_value *)ret_val = (struct view_value){ memcpy(copy, val, len), len };
	return 1;
}

int version_get(const struct snapshots *all, const struct snapshot *s, const struct meta_key *key,
		struct view_value *ret_val)
{
	uint64_t ino = meta_key_inode(key->b, key->len);
	int r;

	if (!ino || ino >= s->next_ino)
		return -ENOENT;
	r = version_each(all, key, s->id, take_value, ret_val);
	if (r)
		return r < 0 ? r : 0;
	return view_get(all->live, key, ret_val);
}
