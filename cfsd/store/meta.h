/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The seam under the metadata: an ordered key-value store. Keys are in fs/kv/meta_key.h, values in docs/design/disk.md.
 * Implementations: meta_leveldb.c (disk), tests/lib/meta_mem.c.
 */
#ifndef CFS_CFSD_META_H
#define CFS_CFSD_META_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "fs/kv/view.h"

struct ldb_scrub;
struct meta;

struct meta_ops {
	/* Value malloc'ed for the caller. -ENOENT, -EIO, -ENOMEM. */
	int (*get)(struct meta *m, const void *key, size_t klen, void **ret_val, size_t *ret_vlen);
	/* Encoded batch (fs/kv/batch.h), all or nothing; durable on return only when SYNC. */
	int (*apply)(struct meta *m, const void *batch, size_t len, bool sync);
	/* Keys >= FROM in order, over a view that later changes do not alter. */
	int (*iter_new)(struct meta *m, const void *from, size_t flen, struct meta_iter **ret_it);
	/* 1 and borrowed pointers until the next call, 0 at the end, -errno as soon as a key may be missing. */
	int (*iter_next)(struct meta_iter *it, const void **ret_key, size_t *ret_klen, const void **ret_val, size_t *ret_vlen);
	void (*iter_free)(struct meta_iter *it);
	/* How much room it may need at once to go on as it is (merging tables takes room before it gives some back). */
	uint64_t (*reserve)(struct meta *m);
	/* How many keys were deleted whose room merge() would give back; that may take long, beside other calls. NULL: none is kept. */
	size_t (*deleted)(struct meta *m);
	int (*merge)(struct meta *m);
	/*
	 * tidy() compacts the dead keys that slow scans down most. If there are none, it frees the write buffer, which is worth it
	 * when the store IS_IDLE. It may take long, beside other calls. NULL: there is nothing to tidy.
	 */
	bool (*needs_tidying)(struct meta *m, bool is_idle);
	int (*tidy)(struct meta *m);
	size_t (*buffered)(struct meta *m); /* about the bytes in that buffer */
	/* One step of checking the files on the disk (common/leveldb/ldb_scrub.h), beside other calls. NULL: it has none. */
	int (*scrub)(struct meta *m, struct ldb_scrub *place);
	void (*close)(struct meta *m);
};

/* First member of every implementation. */
struct meta {
	const struct meta_ops *ops;
	atomic_bool unreadable; /* something could not be read: damaged */
	_Atomic uint64_t nr_commits; /* by meta_commit(); records do not count */
};

/* A view that has the keys and no files. */
struct fs_view meta_view(struct meta *m);
/* Applies B, unless it has failed or is empty. */
int meta_commit(struct meta *m, const struct batch *b, bool sync);
/* Makes all that was applied durable. */
int meta_sync(struct meta *m);

/* The size of the block cache that all stores share. Only before the first is opened. */
void meta_leveldb_set_cache(size_t bytes);
/* DIR is created. -EIO, -EBADMSG: damaged, with the reason logged. */
int meta_leveldb_open(const char *dir, struct meta **ret_m);
/* Makes one that is damaged a store of what can be read of it. Reads all of it. */
int meta_leveldb_repair(const char *dir);
/* Before that: calls FN for each key that the repair will keep although its latest value cannot be read. 1: M is damaged. */
int meta_leveldb_find_doubtful(struct meta *m, void (*fn)(void *ctx, const struct batch_item *old), void *ctx);

#endif
