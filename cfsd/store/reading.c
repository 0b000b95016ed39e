/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The view of a reading, and the check of its result. Of the store it uses only metadata and data, which any thread may read. */
#include "cfsd/store/reading.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/store/checksum.h"
#include "cfsd/store/key_cache.h"
#include "common/array.h"
#include "fs/inode/inode.h"
#include "fs/objects/map.h"

enum {
	SLOTS = 1 << 15,	     /* inodes that share one are taken to change together, which only costs a second run */
	CHEAP_BYTES_MAX = 128 << 10, /* to copy so much takes as long as to wake a thread */
};

/* Readers use `keys` alone. */
struct reading_tables {
	struct key_cache *keys;
	uint64_t changed[SLOTS]; /* by the clock */
	uint64_t clock;		 /* counts records and eras */
};

/* Something that a reading has read of an inode. */
struct seen {
	uint64_t ino;
	uint64_t owner;		   /* the tenure that it is marked with; 0: none, or the inode itself was not read */
	struct key_entry *fetched; /* from the store; the reading's until it is accepted */
};

struct reading {
	struct reading_tables *tables;
	uint64_t era, since;
	struct meta *meta;
	struct checksums checksums;
	uint64_t file;

	enum reading_cost limit;
	bool too_costly;
	bool untold; /* it has read something that `seen` does not tell of */
	int status;
	struct seen *seen;
	size_t nr_seen;
};

/*
 * Whoever is alone is answered soonest by the loop. When readers are far behind the loop reads, too, and so takes no more requests
 * than can be done.
 */
enum reading_cost reading_limit(const struct reading_load *load)
{
	if (!load->readers || load->away >= READING_AWAY_MAX)
		return READING_DISK;
	return load->cramped || load->away + load->in_turn < READING_CROWD ? READING_WORK : READING_CHEAP;
}

/* ---- the tables ---- */

int reading_tables_new(size_t cache_bytes, struct reading_tables **ret_t)
{
	struct reading_tables *t = calloc(1, sizeof(*t));
	int r = t ? key_cache_new(cache_bytes, &t->keys) : -ENOMEM;

	if (r < 0)
		free(t);
	else
		*ret_t = t;
	return r;
}

void reading_tables_free(struct reading_tables *t)
{
	if (t)
		key_cache_free(t->keys);
	free(t);
}

uint64_t reading_tables_begin(struct reading_tables *t)
{
	return ++t->clock;
}

/* Inodes that were made at about the same time, as those of a directory often are, never share a slot. */
static uint64_t *changed(struct reading_tables *t, uint64_t era, uint64_t ino)
{
	return &t->changed[(ino + era * 0x9e3779b9) % SLOTS];
}

void reading_tables_note(struct reading_tables *t, uint64_t era, const struct record *rec)
{
	struct batch_item b;
	struct extent e;

	t->clock++;
	for (size_t pos = 0; batch_next(rec->batch, rec->batch_len, &pos, &b) > 0;) {
		uint64_t ino = meta_key_inode(b.key, b.klen);

		if (!ino)
			continue;
		*changed(t, era, ino) = t->clock;
		key_cache_drop(t->keys, era, b.key, b.klen);
	}
	for (size_t pos = 0; extent_next(rec->extents, rec->extents_len, &pos, &e) > 0;)
		*changed(t, era, e.ino) = t->clock;
}

/* ---- the view ---- */

/* Takes WHAT.fetched. */
static void note_seen(struct reading *rd, struct seen what)
{
	if (!what.ino || ARRAY_ADD(rd->seen, rd->nr_seen, what)) {
		rd->untold = true;
		free(what.fetched);
	}
}

static int too_costly(struct reading *rd)
{
	rd->too_costly = true;
	return -EAGAIN;
}

static int view_get_key(void *keys, const struct meta_key *k, void **ret_val, size_t *ret_vlen)
{
	struct reading *rd = keys;
	struct seen what = { .ino = meta_key_inode(k->b, k->len) };
	int r = key_cache_get(rd->tables->keys, rd->era, k, ret_val, ret_vlen);

	if (r == -ENODATA) {
		if (rd->limit < READING_WORK)
			return too_costly(rd);
		r = rd->meta->ops->get(rd->meta, k->b, k->len, ret_val, ret_vlen);
		if (!r || r == -ENOENT)
			what.fetched = key_entry_new(rd->era, &(struct batch_item){ k->b, r ? NULL : *ret_val, k->len, r ? 0 : *ret_vlen });
	}
	note_seen(rd, what);
	return r;
}

/* The operations that come here scan the keys of one inode (op_needs.local). */
static int view_iter_new(void *keys, const struct meta_key *from, struct meta_iter **ret_it)
{
	struct reading *rd = keys;

	if (rd->limit < READING_WORK)
		return too_costly(rd);
	note_seen(rd, (struct seen){ .ino = meta_key_inode(from->b, from->len) });
	return rd->meta->ops->iter_new(rd->meta, from->b, from->len, ret_it);
}

/* A record may be half applied. Only the loop can tell whether a mismatch is damage. */
static void block_found(void *ctx, uint64_t ino, uint64_t block, enum block_state state)
{
	struct reading *rd = ctx;

	(void)ino, (void)block;
	rd->untold |= state > BLOCK_UNCHECKED;
}

static ssize_t view_read(void *files, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	struct reading *rd = files;
	const struct fs_view keys = meta_view(rd->meta);
	ssize_t n;

	if (rd->limit < READING_WORK && len > CHEAP_BYTES_MAX)
		return too_costly(rd);
	note_seen(rd, (struct seen){ .ino = ino == rd->file ? ino : 0 });
	/* Only the loop can fetch objects. A record that adds a row also touches the inode. */
	if (map_overlaps(&keys, ino, off, off + len)) {
		rd->untold = true;
		return -EREMOTE;
	}
	rd->checksums.is_nonblocking = rd->limit < READING_DISK;
	n = checksums_read(&rd->checksums, ino, buf, len, off, block_found, rd);
	if (n == -EAGAIN && rd->checksums.is_nonblocking)
		return too_costly(rd);
	/* A hole at the end, or damage? Only the loop sees the file and its length at one moment. */
	if (n >= 0 && (size_t)n < len)
		rd->untold = true;
	return n;
}

/* Only the loop knows whether the tenure still lives. Most marks are of one that has ended, so the operation goes on. */
static int view_admit(void *owners, struct inode *in)
{
	note_seen(owners, (struct seen){ .ino = in->ino, .owner = in->owner });
	return 0;
}

/* ---- a reading ---- */

struct reading *reading_new(struct reading_tables *t, uint64_t era, struct store *s, uint64_t file)
{
	bool is_plain = !file || (!store_has_cuts(s, file) && !lengths_has_missing(store_lengths(s), file));
	struct reading *rd = is_plain ? malloc(sizeof(*rd)) : NULL;

	if (rd)
		*rd = (struct reading){
			.tables = t, .era = era, .since = t->clock, .meta = store_meta(s), .file = file,
			.checksums = { .meta = store_meta(s), .data = store_data(s), .generation = store_checksums(s)->generation },
		};
	return rd;
}

bool reading_run(struct reading *rd, enum reading_cost limit, enum msg_type type, const void *req, void *rep,
		 struct wire_writer *scratch)
{
	struct fs_view view = meta_view(rd->meta);

	view.keys = view.files = view.owners = rd;
	view.get = view_get_key;
	view.iter_new = view_iter_new;
	view.read = view_read;
	view.has_maps = false;
	view.admit = view_admit;
	rd->limit = limit;
	rd->too_costly = false;
	rd->status = op_execute(&(struct op_env){ .view = &view, .scratch = scratch }, type, req, rep, NULL);
	return !rd->too_costly;
}

static bool is_unchanged(const struct reading *rd)
{
	for (size_t i = 0; i < rd->nr_seen; i++)
		if (*changed(rd->tables, rd->era, rd->seen[i].ino) > rd->since)
			return false;
	return true;
}

static bool is_admitted(const struct reading *rd, const struct fs_view *view)
{
	for (size_t i = 0; view->admit && i < rd->nr_seen; i++) {
		const struct seen *s = &rd->seen[i];

		if (s->owner && view->admit(view->owners, &(struct inode){ .ino = s->ino, .owner = s->owner }) < 0)
			return false;
	}
	return true;
}

bool reading_holds(const struct reading *rd, uint64_t era, const struct fs_view *view)
{
	return !rd->too_costly && !rd->untold && rd->era == era && is_unchanged(rd) && is_admitted(rd, view);
}

int reading_accept(struct reading *rd)
{
	for (size_t i = 0; i < rd->nr_seen; i++)
		if (rd->seen[i].fetched)
			key_cache_put(rd->tables->keys, rd->seen[i].fetched);
	rd->nr_seen = 0;
	return rd->status;
}

void reading_free(struct reading *rd)
{
	if (!rd)
		return;
	for (size_t i = 0; i < rd->nr_seen; i++)
		free(rd->seen[i].fetched);
	free(rd->seen);
	free(rd);
}
