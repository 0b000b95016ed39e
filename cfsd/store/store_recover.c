/* SPDX-License-Identifier: GPL-2.0-or-later */
/* store_recover(): makes a replica that has lost writes fit to be served. */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cfsd/disk/key_journal.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/store/dirty.h"
#include "cfsd/store/intent_log.h"
#include "common/cleanup.h"
#include "fs/inode/inode.h"
#include "fs/kv/store_keys.h"

/* Those of 64 GiB, which a recovery rewrites in a few seconds. */
enum { DOUBTED_ROWS_MAX = 1 << 18 };

/* A write that is lost may have left its data in a hole. It would be read here, and left out of
 * every copy. */
static int empty_holes(struct store *s, const struct inode *in)
{
	uint64_t hole, end = 0;
	int r = 0;

	while (!r && in->nr_holes && end < in->size) {
		r = blocks_seek(store_view(s), in, end, true, &hole);
		if (r < 0 || hole >= in->size)
			break;
		r = blocks_seek(store_view(s), in, hole, false, &end);
		if (r == -ENXIO)
			end = in->size;
		if (!r || r == -ENXIO)
			r = store_data(s)->ops->punch(store_data(s), in->ino, hole, end - hole);
	}
	return r;
}

/* The backing file of an inode, as it may be after any of the last changes was lost or was not. */
static int recover_file(struct store *s, const struct data_item *f)
{
	struct inode in;
	int r;

	if (!f->ino)
		return 0; /* the redo slots */
	r = inode_load_stored(store_view(s), f->ino, &in);
	if (r < 0 && r != -ESTALE)
		return r;
	if (r < 0 || !S_ISREG(in.mode) || in.layout == INODE_INLINE)
		return store_data(s)->ops->remove(store_data(s), f->ino);
	r = f->size > in.size ? store_data(s)->ops->truncate(store_data(s), f->ino, in.size) : 0;
	return r < 0 ? r : empty_holes(s, &in);
}

static int recover_data(struct store *s)
{
	_cleanup_free_ struct data_item *files = NULL;
	size_t n;
	int r = store_data(s)->ops->list(store_data(s), &files, &n);

	for (size_t i = 0; !r && i < n; i++)
		r = recover_file(s, &files[i]);
	if (!r)
		r = lengths_recover(store_lengths(s), store_has_true_marks(s));
	return r < 0 ? r : store_data(s)->ops->sync(store_data(s), 0);
}

struct doubting {
	const struct checksums *checksums;
	size_t rows_left;
};

static int doubt_file(void *ctx, uint64_t ino, uint64_t from)
{
	struct doubting *d = ctx;

	return checksums_doubt_file(d->checksums, ino, from, &d->rows_left);
}

int store_doubt_checksums(struct store *s, struct batch *b)
{
	int r = checksums_is_doubt_forbidden(store_meta(s));

	if (r)
		return MIN(r, 0);
	r = store_has_true_marks(s) ?
		    dirty_walk(store_dirty(s), doubt_file,
			       &(struct doubting){ store_checksums(s), DOUBTED_ROWS_MAX }) :
		    1;
	return r > 0 ? checksums_doubt(store_checksums(s), b) : r;
}

/* Without this entry, the other replicas compare all files. */
static int add_to_journal(struct store *s, struct wire_logpos pos, struct batch *b)
{
	_cleanup_free_ uint64_t *inodes = NULL;
	size_t nr = 0;

	if (!store_has_only_lost_power(s) || dirty_list(store_dirty(s), &inodes, &nr))
		return 0;
	return key_journal_add_recovery(store_journal(s), store_position(s), pos, inodes, nr, b);
}

int store_recover(struct store *s, uint64_t epoch)
{
	struct wire_logpos pos = { .epoch = epoch, .lsn = store_position(s).lsn + STORE_SKIPPED };
	struct fs_counters counters = store_view(s)->counters;
	BATCH_SCOPE(b);
	int r = intent_log_end(store_intent_log(s));
	size_t len;

	if (!r)
		r = recover_data(s);
	counters.next_ino += STORE_SKIPPED;
	store_keys_put_counters(&b, &counters);
	store_keys_put_loss(&b, pos);
	len = b.len;
	if (!r)
		r = store_doubt_checksums(s, &b);
	/* If all checksums are doubted, only a comparison of all files confirms them. */
	if (!r && b.len == len)
		r = add_to_journal(s, pos, &b);
	dirty_forget(store_dirty(s), &b);
	store_keys_put_position(&b, pos);
	if (!r)
		r = meta_commit(store_meta(s), &b, true);
	if (!r)
		r = dirty_load(store_dirty(s));
	return r < 0 ? r : store_reload(s);
}
