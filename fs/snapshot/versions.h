/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A *version* is the value that a key had before its first change since a snapshot, or the fact
 * that the key was absent. It is tagged with that snapshot's id. A snapshot reads the first version
 * with its own or a later tag, and otherwise the live key.
 *
 * An index lists the versions by tag, so a diff and a removal cost in proportion to the change.
 * docs/design/snapshots.md has the keys.
 */
#ifndef CFS_FS_SNAPSHOT_VERSIONS_H
#define CFS_FS_SNAPSHOT_VERSIONS_H

#include "fs/inode/inode.h"
#include "fs/snapshot/table.h"

/* The live filesystem with its snapshots. */
struct snapshots {
	const struct fs_view *live;
	const struct snapshot_table *table;
};

/* What a stored version begins with. */
enum { VERSION_ABSENT = 0, VERSION_PRESENT = 1 };

/* A scan of the keys that begin with PREFIX, from FROM on. */
struct prefix_scan {
	struct view_scan scan;
	struct meta_key prefix;
};

#define PREFIX_SCAN(name, view, prefix_, from) \
	__attribute__((cleanup(prefix_scan_end))) struct prefix_scan name = { \
		view_scan_begin(view, from, VIEW_TO_END), *(prefix_) \
	}
bool prefix_next(struct prefix_scan *s);
void prefix_scan_end(struct prefix_scan *s);

struct meta_key meta_key_copy(const void *key, size_t klen);
/* What all versions of the keys that begin with KEY begin with. */
struct meta_key version_prefix(const struct meta_key *key);
struct meta_key version_key(const struct meta_key *key, uint32_t tag);
/* Splits the key of a version. False: it is too short to be one. */
bool version_parse(const struct batch_item *it, struct meta_key *ret_key, uint32_t *ret_tag);

/* What the index rows of TAG begin with. The inode and the rest of the key follow. */
struct meta_key version_index_prefix(uint32_t tag);
/* The key of which an index row tells. False: it is too short to be one. */
bool version_index_parse(const struct batch_item *it, struct meta_key *ret_key);

/* VAL NULL: the key was absent. Both functions also keep the index. */
int version_put(struct batch *b, const struct meta_key *key, uint32_t tag, const void *val,
		size_t len);
int version_delete(struct batch *b, const struct meta_key *key, uint32_t tag);
/* Returns 1 with the value, or with ret_val->p NULL if the key was absent. 0: no such version. */
int version_load(const struct fs_view *live, const struct meta_key *key, uint32_t tag,
		 struct view_value *ret_val);

/* Calls FN for the versions of KEY from tag ID on, until it returns other than 0, the result. */
typedef int (*version_fn)(void *ctx, uint32_t tag, const void *val, size_t len);
int version_each(const struct snapshots *all, const struct meta_key *key, uint32_t id,
		 version_fn fn, void *ctx);

/* As view_get(), in snapshot S. */
int version_get(const struct snapshots *all, const struct snapshot *s, const struct meta_key *key,
		struct view_value *ret_val);

#endif
