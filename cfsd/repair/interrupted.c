/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/interrupted.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "cfsd/repair/salvage.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/store_repair.h"
#include "common/log.h"
#include "fs/inode/inode.h"
#include "fs/objects/map.h"

enum { BATCH_BYTES = 1 << 20 };

static int commit(struct meta *m, struct txn *txn)
{
	int r = txn_error(txn);

	if (!r)
		r = meta_commit(m, &txn->meta, false);
	txn_clear(txn);
	return r;
}

/* Calls FN for each file whose stamp a resync has changed, and commits what it adds to TXN. */
static int mend_files(struct meta *m, void (*fn)(void *ctx, struct inode *in, struct txn *txn),
		      void *ctx)
{
	const struct fs_view view = meta_view(m);
	VIEW_SCAN(s, &view, KEY_INODE(0), VIEW_SAME_KIND);
	struct txn txn = { 0 };
	struct inode in;
	int r;

	while (view_next(&s)) {
		if (!inode_decode(s.number, s.at.val, s.at.vlen, &in) && S_ISREG(in.mode) &&
		    in.stamp.epoch & STAMP_DOUBTED)
			fn(ctx, &in, &txn);
		if (txn.meta.len >= BATCH_BYTES)
			s.err = commit(m, &txn);
	}
	r = s.err < 0 ? s.err : commit(m, &txn);
	txn_release(&txn);
	return r;
}

static void restore_stamp(void *epoch, struct inode *in, struct txn *txn)
{
	in->stamp.epoch = in->stamp.epoch == STAMP_NONE ? *(uint64_t *)epoch :
							  in->stamp.epoch & ~STAMP_DOUBTED;
	inode_save(txn, in);
}

int interrupted_restore_stamps(struct meta *m, uint64_t epoch)
{
	return mend_files(m, restore_stamp, &epoch);
}

struct replica {
	struct store *store;
	const char *fs_name;
};

/* Bytes that had not come yet must not read as zeros. */
static void note_unfetched(void *ctx, struct inode *in, struct txn *txn)
{
	const struct replica *rp = ctx;
	const struct fs_view view = meta_view(store_meta(rp->store));
	uint64_t length = in->size;

	if (in->stamp.epoch != STAMP_NONE)
		return;
	log_error("fs", "%s: inode %" PRIu64 " was being resynced, and may have old parts",
		  rp->fs_name, in->ino);
	/* A file in objects may rightly have a short backing file. map_repair() finds its gaps. */
	if (map_overlaps(&view, in->ino, 0, in->size))
		length = 0;
	lengths_replace(store_lengths(rp->store), in->ino, length, &txn->meta);
}

/* Until the last step the store counts as being copied, so a crash repeats all of them. */
int interrupted_make_repaired(struct store *s, struct wire_logpos pos, const char *fs_name)
{
	int r = copy_state_note_repaired(store_meta(s));

	if (!r)
		r = mend_files(store_meta(s), note_unfetched, &(struct replica){ s, fs_name });
	if (!r)
		r = interrupted_restore_stamps(store_meta(s), pos.epoch);
	if (!r)
		r = store_repair_keys(store_meta(s));
	return r < 0 ? r : copy_state_mark_whole(s, pos);
}
