/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/store_free.h"

#include <sys/param.h>

#include "cfsd/store/checksum.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "fs/inode/inode.h"

/* So much in one step: it costs a sync, and whoever waits for the worker waits so long. */
enum { STEP_FILES = 4096, STEP_MS = 100 };

/* The first Z keys as they are now, as a batch that deletes them. */
static int removed_list(struct freeing *f, struct meta *m, struct batch *b)
{
	const struct fs_view view = meta_view(m);
	VIEW_SCAN(s, &view, KEY_REMOVED(0), VIEW_SAME_KIND);
	size_t n;

	for (n = 0; n < STEP_FILES && view_next(&s) && s.number; n++)
		s.err = batch_del(b, s.at.key, s.at.klen);
	f->more = n == STEP_FILES;
	return s.err;
}

/* Their files, as many as there is time for; the keys of those that are gone into DONE. */
static int remove_files(struct freeing *f, struct meta *m, struct data *d, const struct batch *keys, struct batch *done)
{
	uint64_t until = monotonic_ms() + STEP_MS;
	struct batch_item item;
	size_t pos = 0;
	uint64_t ino;
	int r;

	while ((r = batch_next(keys->buf, keys->len, &pos, &item)) > 0) {
		meta_key_number(item.key, item.klen, META_REMOVED, &ino);
		while ((r = checksums_remove_file_some(m, d, ino, &f->removal)) > 0 && monotonic_ms() < until)
			;
		if (r < 0)
			return r;
		if (r > 0) {
			f->more = true;
			return 0;
		}
		batch_del(done, item.key, item.klen);
	}
	return r < 0 ? r : done->err;
}

static int free_removed(struct freeing *f, struct meta *m, struct data *d)
{
	BATCH_SCOPE(keys);
	BATCH_SCOPE(done);
	int r;

	atomic_store(&f->removed, false);
	r = rewrites_settle(&f->rewrites, m, d, 0);
	if (!r)
		r = removed_list(f, m, &keys);
	/* An empty batch, made durable, makes all before it durable. */
	if (!r)
		r = meta_sync(m);
	if (!r)
		r = remove_files(f, m, d, &keys, &done);
	if (!r)
		r = meta_commit(m, &done, false);
	f->more |= r < 0;
	if (f->more)
		atomic_store(&f->removed, true);
	return r;
}

int freeing_load(struct freeing *f, const struct fs_view *view)
{
	/* Who makes a copy fit again does not wait for a worker's last step. */
	LOCK_SCOPE(&f->trims.lock);

	f->what = FREE_NOTHING;
	f->removal = (struct file_removal){ 0 };
	return trims_load(&f->trims, view);
}

bool freeing_any(const struct freeing *f)
{
	return f->what != FREE_NOTHING || atomic_load(&f->removed) || trims_any(&f->trims) || rewrites_any(&f->rewrites);
}

int freeing_next(struct freeing *f, struct meta *m)
{
	if (f->what == FREE_NOTHING) {
		if (!freeing_any(f))
			return 0;
		trims_begin(&f->trims);
		f->what = FREE_REMOVED;
		return 1;
	}
	if (f->what == FREE_REMOVED && f->more)
		return 1;
	if (f->what != FREE_SYNC) {
		f->what = trims_next(&f->trims) ? FREE_TRIMMED : FREE_SYNC;
		if (f->what == FREE_TRIMMED || f->trims.nr_cut)
			return 1;
	}
	f->what = FREE_NOTHING;
	return trims_end(&f->trims, m);
}

/* An empty backing file would cost an inode of the disk for each packed file. Other files are truncated to be written again. */
static bool is_packed_away(const struct trims *t, struct meta *m)
{
	const struct fs_view view = meta_view(m);
	struct inode in;

	return !t->off && t->end == UINT64_MAX && !inode_load_stored(&view, t->ino, &in) && in.flags & INODE_PACKED;
}

/* The checksums of a piece go first, in steps of their own if they are many. */
static int free_piece(struct trims *t, struct meta *m, struct data *d)
{
	int r = t->off < t->end ? checksums_delete_some(m, t->ino, t->off, t->end) : 0;

	return r ? MIN(r, 0) : trims_do(t, d, is_packed_away(t, m));
}

int freeing_step(struct freeing *f, struct meta *m, struct data *d)
{
	LOCK_SCOPE(&f->trims.lock);

	if (f->what == FREE_SYNC)
		return trims_sync(&f->trims, d);
	return f->what == FREE_REMOVED ? free_removed(f, m, d) : free_piece(&f->trims, m, d);
}
