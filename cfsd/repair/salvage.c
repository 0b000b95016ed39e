/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/salvage.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "common/array.h"
#include "fs/inode/inode.h"
#include "fs/kv/store_keys.h"

enum { STEP_FILES = 256, STEP_INODES = 4096 };

void salvage_release(struct salvage *sv)
{
	free(sv->files);
}

static bool has_backing_file(const struct inode *in)
{
	return S_ISREG(in->mode) && in->layout != INODE_INLINE;
}

/* 1: an inode uses the backing file. */
static int is_used(struct store *s, uint64_t ino, struct inode *ret_inode)
{
	int r = inode_load_stored(store_view(s), ino, ret_inode);

	return r == -ESTALE || r == -EBADMSG ? 0 : r < 0 ? r : has_backing_file(ret_inode);
}

/* A write needs no durable mark where the inode has no data (cfsd/store/dirty.h). */
static bool may_have_stray_write(const struct inode *in, uint64_t length)
{
	return length > in->size || (length && !in->blocks);
}

/* 1: call it again. */
static int salvage_file(struct salvage *sv, struct store *s, const struct data_item *file)
{
	const uint64_t ino = file->ino;
	struct data *d = store_data(s);
	struct inode in;
	int r;

	if (!ino)
		return 0; /* the redo slots */
	r = is_used(s, ino, &in);
	if (r < 0)
		return r;
	if (!r && (!sv->keeps_files || ino == INODE_ROOT))
		return checksums_remove_file_some(store_meta(s), d, ino, &sv->removal);
	if (sv->only && (!r || !may_have_stray_write(&in, file->size)))
		return 0;
	if (sv->only && ARRAY_ADD(sv->only->inodes, sv->only->nr, ino) < 0)
		return -ENOMEM;
	/* After a failed sync, pages that never reached the disk count as clean. */
	if (d->ops->uncache)
		d->ops->uncache(d, ino, 0, INODE_SIZE_MAX);
	return r ? data_shorten(d, ino, in.size) : 0;
}

int salvage_sweep(struct store *s)
{
	_cleanup_free_ struct data_item *files = NULL;
	struct data *d = store_data(s);
	struct file_removal place = { 0 };
	struct inode in;
	size_t nr = 0;
	int r = d->ops->list(d, &files, &nr);

	/* The first two hold the redo slots and the intent log. */
	for (size_t i = 0; r >= 0 && i < nr; i++) {
		r = files[i].ino > INODE_ROOT ? is_used(s, files[i].ino, &in) : 1;
		if (!r)
			while ((r = checksums_remove_file_some(store_meta(s), d, files[i].ino,
							       &place)) > 0)
				;
	}
	return r < 0 ? r : 0;
}

static int salvage_files(struct salvage *sv, struct store *s)
{
	int r = 0;

	for (int i = 0; !r && i < STEP_FILES && sv->nr_files; i++) {
		r = salvage_file(sv, s, &sv->files[sv->nr_files - 1]);
		sv->nr_files -= !r;
	}
	if (r || sv->nr_files)
		return r;
	sv->phase = SALVAGE_INODES;
	return store_data(s)->ops->sync(store_data(s), 0);
}

static void doubt_inode(struct store *s, struct inode *in, struct txn *txn)
{
	in->stamp.epoch |= STAMP_DOUBTED;
	inode_save(txn, in);
	lengths_replace(store_lengths(s), in->ino, 0, &txn->meta);
}

/* 1: there are more. */
static int doubt_listed_inodes(struct salvage *sv, struct store *s, struct txn *txn)
{
	for (int i = 0; i < STEP_INODES && sv->nr_done < sv->only->nr; i++) {
		struct inode in;
		int r = is_used(s, sv->only->inodes[sv->nr_done++], &in);

		if (r < 0)
			return r;
		if (r)
			doubt_inode(s, &in, txn);
	}
	return sv->nr_done < sv->only->nr;
}

/* 1: there are more. */
static int doubt_inodes(struct salvage *sv, struct store *s, struct txn *txn)
{
	VIEW_SCAN(scan, store_view(s), KEY_INODE(sv->next_ino), VIEW_SAME_KIND);

	for (int i = 0; i < STEP_INODES; i++) {
		struct inode in;

		if (!view_next(&scan))
			return scan.err;
		sv->next_ino = scan.number + 1;
		if (!inode_decode(scan.number, scan.at.val, scan.at.vlen, &in) &&
		    has_backing_file(&in))
			doubt_inode(s, &in, txn);
	}
	return 1;
}

static int salvage_inodes(struct salvage *sv, struct store *s)
{
	struct txn txn = { 0 };
	int more = sv->only ? doubt_listed_inodes(sv, s, &txn) : doubt_inodes(sv, s, &txn);
	int r = more < 0 ? more : txn_error(&txn);

	if (!r)
		r = meta_commit(store_meta(s), &txn.meta, false);
	txn_release(&txn);
	return r < 0 ? r : more;
}

static int list_files(struct salvage *sv, struct data *d)
{
	/* Dirty pages cannot be dropped from the cache. */
	int r = d->ops->sync(d, 0);

	sv->phase = SALVAGE_FILES;
	if (r < 0)
		return r;
	r = d->ops->list(d, &sv->files, &sv->nr_files);
	sv->has_failed = r == -EIO;
	return r;
}

int salvage_step(struct salvage *sv, struct store *s)
{
	int r;

	if (sv->phase == SALVAGE_INODES)
		return salvage_inodes(sv, s);
	r = sv->phase == SALVAGE_LIST ? list_files(sv, store_data(s)) : salvage_files(sv, s);
	/* The disk's own filesystem is damaged. */
	sv->has_failed |= r == -EUCLEAN || r == -EBADMSG;
	return r < 0 ? r : 1;
}

int salvage_finish(const struct salvage *sv, struct store *s, struct wire_logpos loss)
{
	BATCH_SCOPE(b);
	int r;

	store_keys_put_format(&b);
	store_keys_put_loss(&b, loss);
	if (!sv->only)
		checksums_doubt(store_checksums(s), &b);
	r = meta_commit(store_meta(s), &b, false);
	if (!r)
		r = damage_end_doubt(store_damage(s), store_meta(s));
	if (!r)
		r = copy_state_note_opened(s);
	return r < 0 ? r : store_reload(s);
}
