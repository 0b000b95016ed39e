/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/repair/map_repair.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cfsd/repair/map_gaps.h"
#include "cfsd/repair/map_tally.h"
#include "cfsd/store/store_repair.h"
#include "common/array.h"
#include "common/log.h"
#include "fs/objects/map_edit.h"

struct map_repair {
	struct store *store;
	struct fs_view view;
	const char *fs_name;
	struct hidden_use use; /* during each_file() */
	bool was_exact, has_damage;
};

/* ---- the rows that are left ---- */

static struct map_row lost_row(uint64_t off, uint64_t end)
{
	return (struct map_row){ .kind = MAP_LOST, .off = off, .end = end, .serial = 1 };
}

/*
 * Leaves the rows that count, apart from each other and below SIZE. Without the cuts any row may
 * be outdated, and so may both of two that overlap. 1: rows have become lost.
 */
static int settle_rows(const struct fs_view *view, struct map_survey *sv, uint64_t size)
{
	const bool lacks_cuts = sv->has_cut_mark && !sv->has_head;
	bool has_lost = false;
	size_t nr = 0;

	for (size_t i = 0; i < sv->nr_rows; i++) {
		struct map_row row = sv->rows[i];
		int is_lost;

		if (row.is_cut || row.off >= size)
			continue;
		is_lost = map_survey_row_lacks(view, sv->ino, &row);
		if (is_lost < 0)
			return is_lost;
		is_lost |= lacks_cuts || (row.kind == MAP_INLINE && row.end > size);
		for (; nr && sv->rows[nr - 1].end > row.off; nr--) {
			row.off = MIN(row.off, sv->rows[nr - 1].off);
			is_lost = true;
		}
		row.end = MIN(row.end, size);
		sv->rows[nr++] = is_lost ? lost_row(row.off, row.end) : row;
		has_lost |= is_lost;
	}
	sv->nr_rows = nr;
	return has_lost;
}

static int rewrite_map(const struct fs_view *view, const struct map_survey *sv, struct batch *b)
{
	uint8_t row_val[MAP_ROW_LEN], head_val[MAP_HEAD_LEN];
	struct map_head head = { 0 };
	int r = map_survey_delete_keys(view, sv->ino, b);

	for (size_t i = 0; !r && i < sv->nr_rows; i++) {
		const struct map_row *row = &sv->rows[i];
		const struct meta_key *bytes_key = KEY_MAP_BYTES(sv->ino, row->end);
		VIEW_VALUE(bytes);

		head.bytes += row->end - row->off;
		head.end = MAX(head.end, row->end);
		map_row_encode(row, row_val);
		batch_put_key(b, KEY_MAP_ROW(sv->ino, row->end), row_val, sizeof(row_val));
		if (row->kind == MAP_INLINE)
			r = view_get(view, bytes_key, &bytes) ?:
				    batch_put_key(b, bytes_key, bytes.p, bytes.len);
	}
	map_head_encode(&head, head_val);
	return r < 0 || !head.bytes ?
		       r :
		       batch_put_key(b, KEY_MAP(sv->ino), head_val, sizeof(head_val));
}

/* NULL: there is none. SIZE is 0 for a file that does not exist. */
static const char *find_problem(const struct map_survey *sv, uint64_t size)
{
	if (!sv->fits_head)
		return "the rows overlap, or do not fit the head";
	if (sv->lacks_bytes)
		return "a row lacks its bytes or its object";
	if (sv->has_stray_keys)
		return "a key i or c is wrong";
	for (size_t i = 0; i < sv->nr_rows; i++)
		if (!sv->rows[i].is_cut && sv->rows[i].end > size)
			return "a row lies beyond the end of the file";
	return NULL;
}

/* ---- one file ---- */

static void log_loss(struct map_repair *mr, uint64_t ino)
{
	mr->has_damage = true;
	log_error("fs",
		  "%s: cannot tell where some bytes of inode %" PRIu64 " are, so they give EIO",
		  mr->fs_name, ino);
}

/* Adds lost rows to SV, out of order. 1: bytes are lost. */
static int cover_gaps(struct map_repair *mr, const struct inode *in, struct map_survey *sv)
{
	const bool is_whole = sv->fits_head && (store_repair_has_whole_map(&mr->view, in->ino) ||
						(mr->was_exact && sv->has_head));
	MAP_RANGES(lost);
	int r = is_whole && mr->was_exact ? 0 :
					    map_gaps_find_lost(mr->store, in, sv, &mr->use, &lost);

	for (size_t i = 0; r >= 0 && !is_whole && i < lost.nr; i++)
		r = ARRAY_ADD(sv->rows, sv->nr_rows, lost_row(lost.v[i].off, lost.v[i].end)) ?: 1;
	return r;
}

static int repair_file(struct map_repair *mr, const struct inode *in)
{
	int lost_rows, lost_gaps;
	bool is_changed;
	BATCH_SCOPE(b);
	MAP_SURVEY(sv);
	int r = map_survey_take(&mr->view, in->ino, &sv);

	if (r < 0)
		return r;
	is_changed = sv.head.nr_cuts || find_problem(&sv, in->size);
	lost_rows = settle_rows(&mr->view, &sv, in->size);
	lost_gaps = lost_rows < 0 ? lost_rows : cover_gaps(mr, in, &sv);
	if (lost_gaps < 0)
		return lost_gaps;
	if (lost_rows || lost_gaps)
		log_loss(mr, in->ino);
	if (lost_rows || lost_gaps || (in->size && !sv.fits_head))
		store_repair_put_exact(&b, false);
	if (is_changed || lost_gaps)
		r = rewrite_map(&mr->view, &sv, &b);
	return r < 0 ? r : meta_commit(store_meta(mr->store), &b, false);
}

/* The primary may have moved a range after the keys were copied, and before the backing file was.
 */
static int check_copied_file(struct map_repair *mr, const struct inode *in)
{
	MAP_RANGES(unused);
	MAP_SURVEY(sv);
	int r = map_survey_take(&mr->view, in->ino, &sv);

	if (!r)
		r = settle_rows(&mr->view, &sv, in->size);
	if (r >= 0)
		r = map_gaps_find_lost(mr->store, in, &sv, &mr->use, &unused);
	if (r > 0)
		log_loss(mr, in->ino);
	return MIN(r, 0);
}

/* ---- all files ---- */

static int each_file(struct map_repair *mr,
		     int (*fn)(struct map_repair *mr, const struct inode *in))
{
	VIEW_SCAN(s, &mr->view, KEY_INODE(0), VIEW_SAME_KIND);
	struct inode in;

	s.err = s.err ?: hidden_use_find(&mr->view, &mr->use);
	while (view_next(&s))
		if (!inode_decode(s.number, s.at.val, s.at.vlen, &in) && S_ISREG(in.mode) &&
		    in.layout != INODE_INLINE)
			s.err = fn(mr, &in);
	free(mr->use.v);
	return s.err;
}

static int drop_maps_of_lost_inodes(const struct fs_view *view, struct txn *txn)
{
	struct inode in;
	int r;

	for (uint64_t ino = 0; (r = map_survey_next(view, &ino)) > 0;) {
		r = map_survey_find_file(view, ino, &in) ?:
			    map_survey_delete_keys(view, ino, &txn->meta);
		if (r < 0)
			break;
	}
	return r;
}

/* The note is for a repetition after a crash. */
static int finish(const struct fs_view *view, struct txn *txn)
{
	int r = store_repair_doubt_maps(view, &txn->meta);

	batch_put_key(&txn->meta, KEY_REPAIR_WHOLE_MAP(0), "", 0);
	return r < 0 ? r : map_tally_fit_catalog(view, store_repair_is_exact(view), &txn->meta);
}

int map_repair(struct store *s, const char *fs_name, bool spreads)
{
	struct map_repair mr = { .store = s, .view = meta_view(store_meta(s)), .fs_name = fs_name };
	int r = spreads ? 1 : map_survey_finds_any(&mr.view);

	if (r <= 0)
		return r;
	mr.was_exact = store_repair_is_exact(&mr.view);
	r = each_file(&mr, repair_file);
	if (!r)
		r = store_mend(store_meta(s), drop_maps_of_lost_inodes);
	return r < 0 ? r : store_mend(store_meta(s), finish);
}

int map_repair_copied(struct store *s, const char *fs_name, bool spreads)
{
	struct map_repair mr = { .store = s, .view = meta_view(store_meta(s)), .fs_name = fs_name };
	int r = spreads ? 1 : map_survey_finds_any(&mr.view);

	if (r > 0)
		r = each_file(&mr, check_copied_file);
	return r < 0 ? r : mr.has_damage;
}

int map_repair_check(const struct fs_view *view, const char **ret_problem, uint64_t *ret_ino)
{
	uint64_t serial = 0;
	struct inode in;
	BATCH_SCOPE(b);
	MAP_SURVEY(sv);
	int r = map_last_serial(view, &serial);

	*ret_problem = "a key cannot be read";
	for (*ret_ino = 0; !r && (r = map_survey_next(view, ret_ino)) > 0;) {
		const char *problem;

		r = map_survey_find_file(view, *ret_ino, &in);
		if (r >= 0)
			r = map_survey_take(view, *ret_ino, &sv);
		problem = sv.last_serial > serial ? "a serial number is too high" :
						    find_problem(&sv, in.size);
		if (!r && problem) {
			*ret_problem = problem;
			r = -EBADMSG;
		}
	}
	if (r < 0)
		return r;
	*ret_ino = 0;
	*ret_problem = "the references, the garbage or the usage do not fit the rows";
	r = map_tally_fit_catalog(view, true, &b);
	return !r && b.len ? -EBADMSG : r;
}
