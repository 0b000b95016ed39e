/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/interrupted.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "cfsd/repair/salvage.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/store_repair.h"
#include "common/log.h"
#include "fs/inode/inode.h"

enum { BATCH_BYTES = 1 << 20 };

/* A primary's stamps must be plain ones, or a backup's doubted stamps would equal them. */
static void restore_stamp(struct store *s, uint64_t epoch, const char *fs_name, struct inode *in,
			  struct txn *txn)
{
	if (in->stamp.epoch != STAMP_NONE) {
		in->stamp.epoch &= ~STAMP_DOUBTED;
	} else {
		log_error("fs", "%s: inode %" PRIu64 " was being resynced, and may have old parts",
			  fs_name, in->ino);
		in->stamp.epoch = epoch;
		/* Bytes that had not come yet must not read as zeros. */
		if (in->layout != INODE_INLINE)
			lengths_replace(store_lengths(s), in->ino, in->size, &txn->meta);
	}
	inode_save(txn, in);
}

static int commit(struct store *s, struct txn *txn)
{
	int r = txn_error(txn);

	if (!r)
		r = meta_commit(store_meta(s), &txn->meta, false);
	txn_clear(txn);
	return r;
}

static int restore_stamps(struct store *s, uint64_t epoch, const char *fs_name)
{
	VIEW_SCAN(scan, store_view(s), KEY_INODE(0), VIEW_SAME_KIND);
	struct txn txn = { 0 };
	struct inode in;
	int r;

	while (view_next(&scan)) {
		if (!inode_decode(scan.number, scan.at.val, scan.at.vlen, &in) &&
		    S_ISREG(in.mode) && in.stamp.epoch & STAMP_DOUBTED)
			restore_stamp(s, epoch, fs_name, &in, &txn);
		if (txn.meta.len >= BATCH_BYTES)
			scan.err = commit(s, &txn);
	}
	r = scan.err < 0 ? scan.err : commit(s, &txn);
	txn_release(&txn);
	return r;
}

/* Until the last step the store counts as being copied, so a crash repeats all of them. */
int interrupted_make_repaired(struct store *s, struct wire_logpos pos, const char *fs_name)
{
	int r = copy_state_note_repaired(store_meta(s));

	if (!r)
		r = restore_stamps(s, pos.epoch, fs_name);
	if (!r)
		r = store_repair_keys(store_meta(s));
	return r < 0 ? r : copy_state_mark_whole(s, pos);
}
