/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/query.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "fs/inode/dentry.h"
#include "fs/snapshot/removal.h"
#include "fs/snapshot/removed_trees.h"
#include "fs/snapshot/snapshot_view.h"
#include "wire/snapshot.h"

/* So many keys take a few milliseconds. */
enum { KEYS_PER_REQUEST = 2048 };

struct query {
	const struct msg_snapshot_query_req *req;
	struct snapshot_view sv;
	struct meta_key cursor; /* the request's, and then the reply's */
	struct batch items;
	uint64_t bytes;
};

/* ---- changes: a merge of the indexes of several tags ---- */

struct index_scan {
	struct prefix_scan rows;
	uint32_t tag;
	bool has_row;
};

/* The part of the index row that sorts alike for all tags. */
static struct meta_key place_of(const struct index_scan *s)
{
	const struct batch_item *it = &s->rows.scan.at;

	return meta_key_copy((const uint8_t *)it->key + s->rows.prefix.len,
			     it->klen - s->rows.prefix.len);
}

static void index_scan_begin(const struct query *q, uint32_t tag, struct index_scan *ret_scan)
{
	const struct meta_key prefix = version_index_prefix(tag);
	struct meta_key from = prefix;

	memcpy(from.b + from.len, q->cursor.b, q->cursor.len);
	from.len += q->cursor.len;
	ret_scan->rows = (struct prefix_scan){
		view_scan_begin(q->sv.all.live, meta_key_behind(&from), VIEW_TO_END), prefix
	};
	ret_scan->tag = tag;
	ret_scan->has_row = prefix_next(&ret_scan->rows);
}

/* False: all scans have ended. */
static bool lowest_place(const struct index_scan *scans, size_t nr, struct meta_key *ret_place)
{
	bool is_found = false;

	for (const struct index_scan *s = scans; s < scans + nr; s++) {
		struct meta_key place;

		if (!s->has_row)
			continue;
		place = place_of(s);
		if (!is_found ||
		    meta_key_compare(place.b, place.len, ret_place->b, ret_place->len) < 0)
			*ret_place = place;
		is_found = true;
	}
	return is_found;
}

/* Adds what one version says to the value that SNAPSHOT_CHANGES gives for its key. */
static int add_detail(const struct query *q, const struct meta_key *key, uint32_t tag,
		      uint64_t *detail)
{
	struct block_row row;
	VIEW_VALUE(hole);
	int r = 0;

	if (key->b[0] == META_SAVED_BLOCKS) {
		r = row_load(q->sv.all.live, key, tag, &row);
		*detail |= row.saved;
	} else if (key->b[0] == META_HOLE) {
		r = version_load(q->sv.all.live, key, tag, &hole);
		if (hole.len == sizeof(*detail))
			*detail = MIN(*detail, get_le64(hole.p));
	}
	return MIN(r, 0);
}

/* Takes the key at q->cursor off all scans that have it. */
static int take_change(struct query *q, struct index_scan *scans, size_t nr)
{
	struct meta_key key = { 0 };
	uint8_t val[sizeof(uint64_t)];
	uint64_t detail = 0;
	int r = 0;

	for (struct index_scan *s = scans; !r && s < scans + nr; s++) {
		struct meta_key place = s->has_row ? place_of(s) : (struct meta_key){ 0 };
		bool is_first = !key.len;

		if (meta_key_compare(place.b, place.len, q->cursor.b, q->cursor.len))
			continue;
		if (!version_index_parse(&s->rows.scan.at, &key))
			return -EBADMSG;
		if (is_first && key.b[0] == META_HOLE)
			detail = get_be64(key.b + key.len - sizeof(detail));
		r = add_detail(q, &key, s->tag, &detail);
		s->has_row = prefix_next(&s->rows);
	}
	put_le64(val, detail);
	if (r < 0)
		return r;
	if (q->req->what == SNAPSHOT_REMOVED_TREES)
		return key.b[0] == META_INODE ?
			       removed_trees_describe(&q->sv, get_be64(key.b + 1), &q->items) :
			       0;
	return batch_put_key(&q->items, &key, val,
			     key.b[0] == META_HOLE || key.b[0] == META_SAVED_BLOCKS ? sizeof(val) :
										      0);
}

static int merge_indexes(struct query *q, const struct snapshot *until)
{
	const struct snapshot *first = q->sv.snapshot;
	_cleanup_free_ struct index_scan *scans = NULL;
	size_t nr;
	int r = 0;

	if (until <= first || q->cursor.len > META_LIVE_KEY_MAX)
		return -EINVAL;
	nr = (size_t)(until - first);
	scans = malloc(nr * sizeof(*scans));
	if (!scans)
		return -ENOMEM;
	for (size_t i = 0; i < nr; i++)
		index_scan_begin(q, first[i].id, &scans[i]);
	for (unsigned n = 0; !r && n < KEYS_PER_REQUEST; n++) {
		if (!lowest_place(scans, nr, &q->cursor)) {
			q->cursor.len = 0;
			break;
		}
		r = take_change(q, scans, nr);
	}
	for (size_t i = 0; i < nr; i++) {
		r = r < 0 ? r : scans[i].rows.scan.err;
		prefix_scan_end(&scans[i].rows);
	}
	return r;
}

static int list_changes(struct query *q)
{
	const struct snapshot *until = snapshot_by_id(q->sv.all.table, q->req->until);

	return until && until->state == SNAPSHOT_READY ? merge_indexes(q, until) : -ESTALE;
}

static int list_removed_trees(struct query *q)
{
	return merge_indexes(q, q->sv.all.table->all + q->sv.all.table->nr);
}

/* ---- where inodes are ---- */

static int list_parents(struct query *q)
{
	const uint8_t *inodes = q->req->inodes.p;

	q->cursor.len = 0;
	for (size_t at = 0; at < q->req->inodes.len; at += sizeof(uint64_t)) {
		uint8_t parent[sizeof(uint64_t)];
		struct inode in;
		int r = inode_load(&q->sv.view, get_le64(inodes + at), &in);

		if (r < 0 && r != -ESTALE)
			return r;
		if (r < 0 || !in.nlink)
			continue;
		put_le64(parent, in.parent);
		batch_put_key(&q->items, KEY_INODE(in.ino), parent, sizeof(parent));
	}
	return 0;
}

static int compare_inode(const void *wanted, const void *listed)
{
	uint64_t a = *(const uint64_t *)wanted, b = get_le64(listed);

	return (a > b) - (a < b);
}

static int scan_names(struct query *q, struct meta_key from)
{
	const struct wire_blob *inodes = &q->req->inodes;
	VIEW_SCAN(s, &q->sv.view, meta_key_behind(&from), VIEW_SAME_NUMBER);
	struct dentry de;

	for (unsigned n = 0; view_next(&s); n++) {
		if (n == 4 * KEYS_PER_REQUEST)
			return 0;
		s.err = dentry_decode(s.at.val, s.at.vlen, &de);
		if (!s.err && inodes->len &&
		    bsearch(&de.ino, inodes->p, inodes->len / sizeof(de.ino), sizeof(de.ino),
			    compare_inode))
			batch_put(&q->items, s.at.key, s.at.klen, s.at.val, s.at.vlen);
		q->cursor = meta_key_copy(s.at.key, s.at.klen);
	}
	q->cursor.len = 0;
	return s.err;
}

static int list_names(struct query *q)
{
	struct inode dir;
	int r = inode_load(&q->sv.view, q->req->dir, &dir);

	if (r < 0 || !inode_is_dir(&dir)) {
		q->cursor.len = 0;
		return r == -ESTALE ? 0 : r;
	}
	if (q->cursor.len && (q->cursor.b[0] != META_DENTRY ||
			      meta_key_inode(q->cursor.b, q->cursor.len) != dir.ino))
		return -EINVAL;
	return scan_names(q, q->cursor.len ? q->cursor : *KEY_DENTRY(dir.ino, ""));
}

/* ---- space ---- */

/* Within a removed file, the cursor is the index row of its inode and a be64 offset. */
enum { INODE_ROW_LEN = 14, INODE_ROW_INO = 5 };

static int add_up_space(struct query *q)
{
	struct freed_space freed = { .live = q->sv.all.live, .shared = &q->items };
	struct removal rm = { q->sv.snapshot, q->cursor, KEYS_PER_REQUEST / 2, &freed };
	int r;

	if (rm.after.len == INODE_ROW_LEN + sizeof(freed.off) &&
	    rm.after.b[INODE_ROW_LEN - 1] == META_INODE) {
		freed.file = get_be64(rm.after.b + INODE_ROW_INO);
		freed.off = get_be64(rm.after.b + INODE_ROW_LEN);
		rm.after.len = INODE_ROW_LEN;
		r = freed_space_continue(&freed) ?: 1;
	} else {
		r = removal_step(&q->sv.all, &rm, (struct wire_logpos){ 0 }, NULL);
	}
	q->bytes = freed.bytes;
	if (freed.file)
		meta_key_add(&rm.after, freed.off, sizeof(freed.off));
	q->cursor = r > 0 || freed.file ? rm.after : (struct meta_key){ 0 };
	return MIN(r, 0);
}

int snapshot_query(const struct snapshots *all, const struct msg_snapshot_query_req *req,
		   struct msg_snapshot_query_rep *rep, struct wire_writer *scratch)
{
	static int (*const answers[])(struct query *q) = {
		[SNAPSHOT_CHANGES] = list_changes,
		[SNAPSHOT_PARENTS] = list_parents,
		[SNAPSHOT_NAMES] = list_names,
		[SNAPSHOT_SPACE] = add_up_space,
		[SNAPSHOT_REMOVED_TREES] = list_removed_trees,
	};
	const struct snapshot *s = snapshot_by_id(all->table, req->id);
	struct query q = { .req = req };
	int r;

	if (req->what >= sizeof(answers) / sizeof(answers[0]) || req->cursor.len > META_KEY_MAX ||
	    req->inodes.len % sizeof(uint64_t) ||
	    req->inodes.len > SNAPSHOT_QUERY_INODES_MAX * sizeof(uint64_t))
		return -EINVAL;
	if (!s || s->state != SNAPSHOT_READY)
		return -ESTALE;
	if (req->cursor.len)
		q.cursor = meta_key_copy(req->cursor.p, req->cursor.len);
	snapshot_view_init(&q.sv, *all, s);
	r = answers[req->what](&q);
	if (!r)
		r = q.items.err;
	wire_put_bytes(scratch, q.cursor.b, q.cursor.len);
	if (!r)
		r = wire_put_bytes(scratch, q.items.buf, q.items.len);
	if (!r && scratch->len) {
		rep->cursor = (struct wire_blob){ scratch->buf, (uint32_t)q.cursor.len };
		rep->items = (struct wire_blob){ scratch->buf + q.cursor.len,
						 (uint32_t)q.items.len };
	}
	rep->bytes = q.bytes;
	batch_release(&q.items);
	return r;
}
