/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The repair of a replica's metadata. LevelDB's repair leaves out what it cannot read, and so can
 * uncover older values. So the repair first finds out which keys that concerns, and records whether
 * all keys that remain are exact. refill.h brings back the missing ones. Blocking.
 */
#ifndef CFS_CFSD_STORE_REPAIR_H
#define CFS_CFSD_STORE_REPAIR_H

#include "cfsd/store/store.h"
#include "cfsd/store/store_length.h"

/* While this file is there the store counts as damaged: half repaired, it would look whole. */
#define STORE_REPAIRING "repairing"

/* Exists from a repair until the recovery, while no key can be older than the others. */
#define KEY_REPAIR_IS_EXACT KEY_LOCAL('E', 0)

/* Exists for the same time: removed entries may be back in this directory, so their number proves
 * nothing. */
#define KEY_REPAIR_OLD_ENTRIES(dir) KEY_LOCAL('E', dir)

/* Exists for the same time. The value is the key of an entry that may have been removed. */
#define KEY_REPAIR_OLD_NAME(number) KEY_LOCAL('N', number)

/* The last repair could read every log and table. Only the manifest could prove that to be all. */
#define KEY_REPAIR_DROPPED_NOTHING KEY_LOCAL('K', 0)

/* After a repair: no row or head of this file is missing or outdated. Inode 0 stands for all. */
#define KEY_REPAIR_WHOLE_MAP(ino) KEY_LOCAL('O', ino)

/* Adds to B the removal of all those keys. */
static inline int store_repair_doubt_maps(const struct fs_view *view, struct batch *b)
{
	const struct meta_key last = *KEY_REPAIR_WHOLE_MAP(UINT64_MAX);
	VIEW_SCAN(s, view, KEY_REPAIR_WHOLE_MAP(0), VIEW_SAME_NUMBER);

	while (view_next(&s) && meta_key_compare(s.at.key, s.at.klen, last.b, last.len) < 0)
		batch_del(b, s.at.key, s.at.klen);
	return s.err;
}

static inline int store_repair_put_exact(struct batch *b, bool is_exact)
{
	return is_exact ? batch_put_key(b, KEY_REPAIR_IS_EXACT, "", 0) :
			  batch_del_key(b, KEY_REPAIR_IS_EXACT);
}

bool store_repair_is_exact(const struct fs_view *view);
bool store_repair_has_whole_map(const struct fs_view *view, uint64_t ino);
/* Makes the keys that depend on others fit those again, durably. */
int store_repair_keys(struct meta *m);
/* The repair has left no key. S then counts as a replica that has lost all its files. */
int store_repair_empty(struct store *s);

#endif
