/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/map_refill.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/repair/map_survey.h"
#include "cfsd/repair/map_tally.h"
#include "cfsd/store/store_repair.h"
#include "fs/objects/catalog.h"

struct map_refill {
	struct meta *meta;
	struct fs_view view;
	const struct refill_source *source;
	struct map_tally tally;
	bool has_current_inodes;
	struct map_survey ours, theirs; /* of one file */
	struct batch batch;
};

static bool is_current(const struct map_refill *rf, const struct meta_key *k)
{
	return rf->source->quality != KEYS_MIXED && rf->source->is_current(rf->source->ctx, k);
}

/* It is no error if the source lacks the key too. */
static int take(struct map_refill *rf, const struct meta_key *k, bool is_proven)
{
	VIEW_VALUE(val);
	int r = view_get(&rf->source->view, k, &val);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (!is_proven && !is_current(rf, k))
		store_repair_put_exact(&rf->batch, false);
	return batch_put_key(&rf->batch, k, val.len ? val.p : "", val.len);
}

static int commit(struct map_refill *rf)
{
	const bool is_changed = rf->batch.len;
	int r = meta_commit(rf->meta, &rf->batch, false);

	rf->batch.len = 0;
	return r < 0 || !is_changed ? r : map_survey_take(&rf->view, rf->ours.ino, &rf->ours);
}

/* The first row that overlaps ROW, or NULL. *AT follows the caller through the file. */
static const struct map_row *find_overlap(const struct map_survey *sv, const struct map_row *row,
					  size_t *at)
{
	while (*at < sv->nr_rows && sv->rows[*at].end <= row->off)
		++*at;
	return *at < sv->nr_rows && sv->rows[*at].off < row->end ? &sv->rows[*at] : NULL;
}

static bool is_same_row(const struct map_row *a, const struct map_row *b)
{
	return a && a->kind == b->kind && a->serial == b->serial && a->off == b->off &&
	       a->end == b->end;
}

/* ---- a file that has the same stamp in both replicas ---- */

static bool source_has_whole_map(const struct map_refill *rf)
{
	return rf->theirs.fits_head && (rf->source->quality == KEYS_WHOLE ||
					(rf->source->quality == KEYS_EXACT && rf->theirs.has_head));
}

/* Our inline bytes stay, in case the source has lost its own. */
static int replace_map(struct map_refill *rf, bool is_proven)
{
	const uint64_t ino = rf->ours.ino;
	size_t at = 0;
	int r = view_delete_all(&rf->view, KEY_OF(META_MAP_ROW, ino), &rf->batch);

	batch_del_key(&rf->batch, KEY_MAP(ino));
	if (is_proven)
		batch_put_key(&rf->batch, KEY_REPAIR_WHOLE_MAP(ino), "", 0);
	else
		batch_del_key(&rf->batch, KEY_REPAIR_WHOLE_MAP(0));
	for (size_t i = 0; !r && i < rf->theirs.nr_rows; i++) {
		const struct map_row *row = &rf->theirs.rows[i];
		const bool is_new = !is_same_row(find_overlap(&rf->ours, row, &at), row);

		r = take(rf, KEY_MAP_ROW(ino, row->end), true);
		if (!r && is_new && !row->is_cut)
			r = map_tally_add(&rf->tally, row);
		if (r < 0 || row->kind != MAP_INLINE)
			continue;
		if (is_new)
			batch_del_key(&rf->batch, KEY_MAP_BYTES(ino, row->end));
		r = take(rf, KEY_MAP_BYTES(ino, row->end), true);
	}
	return r < 0 ? r : take(rf, KEY_MAP(ino), true);
}

/* ---- any other file ---- */

/* Does our catalog count so many bytes of the row's object for rows that are gone? */
static bool is_missed(const struct map_refill *rf, const struct map_row *row)
{
	struct catalog_entry e;

	return row->kind == MAP_OBJECT && !row->is_cut && !catalog_load(&rf->view, &row->id, &e) &&
	       e.referenced >= map_tally_bytes(&rf->tally, &row->id) + (row->end - row->off);
}

static int take_rows(struct map_refill *rf)
{
	const uint64_t ino = rf->ours.ino;
	const bool takes_head = !rf->ours.has_head && is_current(rf, KEY_MAP(ino));
	int r = takes_head ? take(rf, KEY_MAP(ino), true) : 0;

	for (size_t i = 0, at = 0; !r && i < rf->theirs.nr_rows; i++) {
		const struct map_row *row = &rf->theirs.rows[i];
		const struct meta_key *key = KEY_MAP_ROW(ino, row->end);

		if (find_overlap(&rf->ours, row, &at) ||
		    (!is_missed(rf, row) && !is_current(rf, key)))
			continue;
		r = take(rf, key, false);
		if (!r)
			r = map_tally_add(&rf->tally, row);
	}
	return r;
}

/* An entry may be outdated even under the same row, because objects move. */
static int take_bytes(struct map_refill *rf)
{
	int r = 0;

	for (size_t i = 0, at = 0; r >= 0 && i < rf->ours.nr_rows; i++) {
		const struct map_row *row = &rf->ours.rows[i];

		r = row->is_cut ? 0 : map_survey_row_lacks(&rf->view, rf->ours.ino, row);
		if (r > 0 && row->kind == MAP_OBJECT)
			r = take(rf, KEY_OBJECT(&row->id), false);
		else if (r > 0 && is_same_row(find_overlap(&rf->theirs, row, &at), row))
			r = take(rf, KEY_MAP_BYTES(rf->ours.ino, row->end),
				 rf->source->quality != KEYS_MIXED);
	}
	return MIN(r, 0);
}

/* A move changes the stamp and not the version, so the inode was not taken for it. */
static bool source_has_later_moves(const struct map_refill *rf, const struct inode *ours,
				   const struct inode *theirs)
{
	return !rf->has_current_inodes && ours->change == theirs->change &&
	       ours->ctime == theirs->ctime && theirs->stamp.lsn >= ours->stamp.lsn &&
	       rf->theirs.has_head && rf->theirs.fits_head &&
	       rf->theirs.last_serial > rf->ours.last_serial;
}

/* If our inode may be outdated, our rows may be newer than its stamp. */
static int take_map(struct map_refill *rf, const struct inode *ours)
{
	const bool is_whole = store_repair_has_whole_map(&rf->view, ours->ino);
	struct inode theirs;
	int r = map_survey_find_file(&rf->source->view, ours->ino, &theirs);

	if (r < 0)
		return r;
	if (r && ours->stamp.epoch == theirs.stamp.epoch && ours->stamp.lsn == theirs.stamp.lsn &&
	    source_has_whole_map(rf)) {
		if (!is_whole && (rf->has_current_inodes || is_current(rf, KEY_INODE(ours->ino))))
			return replace_map(rf, true);
		if (rf->theirs.has_head && !rf->has_current_inodes &&
		    rf->theirs.last_serial >= rf->ours.last_serial + is_whole)
			return replace_map(rf, false);
	}
	if (r && source_has_later_moves(rf, ours, &theirs))
		return replace_map(rf, false);
	return is_whole || (rf->ours.has_head && rf->ours.fits_head) ? 0 : take_rows(rf);
}

static int refill_file(struct map_refill *rf, uint64_t ino)
{
	struct inode in;
	int r = map_survey_find_file(&rf->view, ino, &in);

	if (r <= 0)
		return r;
	r = map_survey_take(&rf->view, ino, &rf->ours);
	if (!r)
		r = map_survey_take(&rf->source->view, ino, &rf->theirs);
	if (!r)
		r = take_map(rf, &in);
	if (!r)
		r = commit(rf);
	if (!r && rf->ours.lacks_bytes)
		r = take_bytes(rf);
	return r < 0 ? r : commit(rf);
}

static int refill_files(struct map_refill *rf)
{
	VIEW_SCAN(s, &rf->view, KEY_INODE(0), VIEW_SAME_KIND);

	while (view_next(&s))
		s.err = refill_file(rf, s.number);
	return s.err;
}

int map_refill_from(struct meta *m, const struct refill_source *source)
{
	struct map_refill rf = { .meta = m, .view = meta_view(m), .source = source };
	int r = map_survey_finds_any(&rf.view);

	/* The key only has to exist, so that the repair looks for lost rows. */
	if (!r)
		r = take(&rf, KEY_MAP_SERIAL, true) ?:
			    commit(&rf)		    ?:
						      map_survey_finds_any(&rf.view);
	rf.has_current_inodes = store_repair_is_exact(&rf.view);
	if (r > 0)
		r = map_tally_take(&rf.tally, &rf.view) ?: refill_files(&rf);
	map_tally_release(&rf.tally);
	map_survey_release(&rf.ours);
	map_survey_release(&rf.theirs);
	batch_release(&rf.batch);
	return r;
}

/* A file without keys may have lost all of them. */
static int may_lack_keys(const struct fs_view *view, uint64_t ino)
{
	struct inode in;
	MAP_SURVEY(sv);
	int r = map_survey_find_file(view, ino, &in);

	if (r <= 0)
		return r;
	r = map_survey_take(view, ino, &sv);
	if (r < 0)
		return r;
	return sv.lacks_bytes ||
	       (!(sv.has_head && sv.fits_head) && !store_repair_has_whole_map(view, ino));
}

int map_refill_is_needed(const struct fs_view *view)
{
	VIEW_SCAN(s, view, KEY_INODE(0), VIEW_SAME_KIND);
	int r = map_survey_finds_any(view);

	if (r <= 0)
		return r;
	for (r = 0; !r && view_next(&s);)
		r = may_lack_keys(view, s.number);
	return r ?: s.err;
}
