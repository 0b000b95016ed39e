/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/capture.h"

#include <errno.h>

#include "common/bytes.h"
#include "fs/snapshot/snapshot_view.h"

enum { VERSIONS_BYTES = 1 << 20 };

static int is_found(void *ctx, uint32_t tag, const void *val, size_t len)
{
	(void)ctx, (void)tag, (void)val, (void)len;
	return 1;
}

static bool is_hidden_inode(const struct meta_key *key, struct view_value val)
{
	struct inode in;

	return key->b[0] == META_INODE && !inode_decode(0, val.p, val.len, &in) &&
	       in.flags & INODE_HIDDEN;
}

static int capture_key(const struct snapshots *all, const struct snapshot *newest,
		       const struct batch_item *change, struct batch *versions)
{
	const struct meta_key key = meta_key_copy(change->key, change->klen);
	VIEW_VALUE(old);
	int r = version_each(all, &key, newest->id, is_found, NULL);

	if (r)
		return r < 0 ? r : 0;
	r = view_get(all->live, &key, &old);
	if (r == -ENOENT)
		return change->val ? version_put(versions, &key, newest->id, NULL, 0) : 0;
	if (r < 0 || is_hidden_inode(&key, old))
		return r;
	return version_put(versions, &key, newest->id, old.len ? old.p : "", old.len);
}

static bool has_versions(const struct snapshot *newest, const struct batch_item *change)
{
	const uint64_t ino = meta_key_inode(change->key, change->klen);

	return ino && ino < newest->next_ino && *(const char *)change->key != META_ORPHAN;
}

int capture_keys(const struct snapshots *all, const struct batch *changes, size_t *pos,
		 struct batch *versions)
{
	const struct snapshot *newest = snapshot_newest(all->table);
	struct batch_item it;
	int r;

	while ((r = batch_next(changes->buf, changes->len, pos, &it)) > 0) {
		if (!has_versions(newest, &it))
			continue;
		r = capture_key(all, newest, &it, versions);
		if (r < 0 || versions->len >= VERSIONS_BYTES)
			return r < 0 ? r : 1;
	}
	return r;
}

static int note_head(void *last_tag, uint32_t tag, const void *val, size_t len)
{
	struct inode in;

	if (val && (inode_decode(0, val, len, &in) < 0 || in.layout != INODE_FILE))
		*(uint32_t *)last_tag = tag;
	return 0;
}

/* A later tag would make the diff of later snapshots show a change. */
int capture_head(const struct snapshots *all, uint64_t ino, struct batch *versions)
{
	const struct meta_key key = *KEY_CONTENT(ino);
	const struct snapshot *reader;
	uint32_t tag = 0;
	const int r = snapshot_newest(all->table) ?
			      version_each(all, KEY_INODE(ino), 0, note_head, &tag) :
			      0;

	reader = snapshot_before(all->table, tag + 1);
	if (r < 0 || !reader || ino >= reader->next_ino)
		return r;
	return capture_key(all, reader, &(struct batch_item){ .key = key.b, .klen = key.len },
			   versions);
}

struct absence {
	uint32_t tag;
	bool is_stored;
};

static int is_other_version(void *ctx, uint32_t tag, const void *val, size_t len)
{
	struct absence *a = ctx;

	(void)len;
	a->is_stored = true;
	return val || tag != a->tag;
}

/* 1 if all that capture_keys() keeps of KEY for the newest snapshot is its absence. */
static int was_only_absent(const struct snapshots *all, const struct meta_key *key, uint32_t tag)
{
	struct absence a = { tag };
	VIEW_VALUE(old);
	int r = version_each(all, key, tag, is_other_version, &a);

	if (r || a.is_stored)
		return r < 0 ? r : !r;
	r = view_get(all->live, key, &old);
	return r == -ENOENT ? 1 : r;
}

int capture_forget_temporary(const struct snapshots *all, const struct batch *changes,
			     struct batch *versions)
{
	const struct snapshot *newest = snapshot_newest(all->table);
	bool has_forgotten = false;
	struct batch_item it;
	size_t pos = 0;
	int r;

	while ((r = batch_next(changes->buf, changes->len, &pos, &it)) > 0) {
		struct meta_key key;

		/* A later change of the same batch can put the key again. */
		if (!has_versions(newest, &it) || (it.val && !has_forgotten))
			continue;
		key = meta_key_copy(it.key, it.klen);
		r = was_only_absent(all, &key, newest->id);
		if (r > 0) {
			has_forgotten = true;
			r = it.val ? version_put(versions, &key, newest->id, NULL, 0) :
				     version_delete(versions, &key, newest->id);
		}
		if (r < 0)
			break;
	}
	return r;
}

/* A file that was only open when a snapshot was taken is in it, but nobody can reach it there. */
static int is_named_in_any(const struct snapshots *all, uint64_t ino)
{
	struct snapshot_view sv;
	struct inode in;

	for (const struct snapshot *s = snapshot_newest(all->table); s && ino < s->next_ino;
	     s = snapshot_before(all->table, s->id)) {
		int r;

		snapshot_view_init(&sv, *all, s);
		r = inode_load(&sv.view, ino, &in);
		if (r < 0 && r != -ESTALE)
			return r;
		if (!r && in.nlink && snapshot_has_blocks(&in))
			return 1;
	}
	return 0;
}

/* What older snapshots read beyond the newest one's size was saved when the file was cut. */
int capture_removed_files(const struct snapshots *all, struct wire_logpos pos, struct txn *txn)
{
	struct snapshot_view sv;
	struct extent e;
	struct inode in;
	int r;

	snapshot_view_init(&sv, *all, snapshot_newest(all->table));
	for (size_t at = 0, next = 0;
	     (r = extent_next(txn->extents.buf, txn->extents.len, &next, &e)) > 0; at = next) {
		if (e.kind != EXTENT_REMOVE)
			continue;
		r = inode_load(&sv.view, e.ino, &in);
		if (r < 0 && r != -ESTALE)
			return r;
		if (r < 0 || !snapshot_has_blocks(&in))
			continue;
		r = in.nlink ? 1 : is_named_in_any(all, e.ino);
		if (r < 0)
			return r;
		if (!r)
			continue;
		/* Whole blocks, because a cut within a damaged one would prevent its repair. */
		in = hidden_inode(e.ino, blocks_of(in.size) * BLOCK_SIZE, pos);
		txn_remove_to_truncate(txn, at, in.size);
		inode_save(txn, &in);
	}
	return r < 0 ? r : txn_error(txn);
}
