/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/objects/write_back.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cfsd/objects/fetch.h"
#include "cfsd/objects/job.h"
#include "cfsd/replica/sync.h"
#include "cfsd/replica/undecided.h"
#include "cfsd/volume/room_io.h"
#include "common/array.h"
#include "common/bytes.h"
#include "fs/objects/space.h"

enum { FETCH_MS = 30000, STEP_BYTES = OBJECT_SIZE_MAX };

static struct write_back *state_of(const struct volume *v)
{
	return &v->serving->objects.write_back;
}

/* Lists the next rows of one file, and moves PASS behind them. Returns the file, or 0. */
static uint64_t list_rows(struct volume *v, struct key_pass *pass, struct map_rows *rows)
{
	VIEW_SCAN(s, store_view(v->store), &pass->next, VIEW_SAME_KIND);
	uint64_t ino = 0, bytes = 0;
	MAP_ROWS(found);

	rows->nr = 0;
	for (unsigned i = 0; i < JOB_KEYS / 4 && bytes < STEP_BYTES; i++) {
		const struct key_pass before = *pass;
		uint64_t end;

		if (!key_pass_next(v, pass, &s))
			break;
		if (ino && s.number != ino) {
			*pass = before;
			break;
		}
		end = get_be64((const uint8_t *)s.at.key + s.at.klen - sizeof(end));
		if (map_list(s.view, s.number, end - 1, end, 1, &found) < 0 || !found.nr ||
		    found.v->kind == MAP_LOST || ARRAY_ADD(rows->v, rows->nr, *found.v))
			continue;
		ino = s.number;
		bytes += found.v->end - found.v->off;
	}
	return ino;
}

/* Adds a write to v->txn, unless the backing file has the row's bytes already. */
static int add_write(struct volume *v, const struct fs_view *view, uint64_t ino,
		     const struct map_row *row)
{
	const size_t len = row->end - row->off;
	_cleanup_free_ uint8_t *bytes = malloc(2 * len);
	int r = bytes ? map_read(view, ino, bytes, len, row->off) : -ENOMEM;

	if (r < 0 || (!map_read_hidden(view, ino, bytes + len, len, row->off) &&
		      !memcmp(bytes, bytes + len, len)))
		return r;
	return txn_write(&v->txn, ino, row->off, bytes, len);
}

/* Objects must not take the last space from the filesystem's users. */
static int check_room(struct volume *v)
{
	const bool are_inline = state_of(v)->pass.next.b[0] == META_MAP_BYTES;
	struct room_left left;
	int r = room_io_space(v, &left);

	if (r < 0)
		return r;
	return left.free < v->txn.extents.len + (are_inline ?
							 ROOM_LOW :
							 space_reserve(room_size(&left)) / 4 * 3) ?
		       -ENOSPC :
		       0;
}

/* Leaves only those rows in the list that the backing file has afterwards. */
static int write_rows(struct volume *v, uint64_t ino)
{
	struct write_back *w = state_of(v);
	struct fs_view view = *store_view(v->store);
	size_t nr = 0;
	int r = 0;

	fetch_attach(v, &w->fetched, &view);
	for (size_t i = 0; i < w->rows.nr; i++) {
		const int added = add_write(v, &view, ino, &w->rows.v[i]);

		if (!added)
			w->rows.v[nr++] = w->rows.v[i];
		else if (added != -EIO)
			r = added;
	}
	if (!r && v->txn.extents.len)
		r = check_room(v) ?: job_stamp(v, ino);
	if (!r && w->pass.next.b[0] == META_MAP_ROW)
		job_count(v, v->txn.extents.len);
	r = job_commit_txn(v, r);
	w->rows.nr = 0;
	/* A write into a part of a damaged block stays unreadable. */
	for (size_t i = 0; !r && i < nr; i++)
		if (!view.disk->check(view.files, ino, w->rows.v[i].off,
				      w->rows.v[i].end - w->rows.v[i].off))
			w->rows.v[w->rows.nr++] = w->rows.v[i];
	return r < 0 || w->rows.nr ? r : -EIO;
}

static void synced(struct volume *v, int status)
{
	struct write_back *w = state_of(v);

	w->is_syncing = false;
	if (status < 0)
		w->ino = 0;
	v->serving->objects.is_due = true;
}

static void begin_rows(struct volume *v)
{
	struct write_back *w = state_of(v);
	struct key_pass pass = w->pass;
	const uint64_t ino = list_rows(v, &pass, &w->rows);
	int r = ino ? write_rows(v, ino) : 0;

	if (r == -EREMOTE && fetch_is_within(&w->fetched, FETCH_MS))
		return;
	fetch_release(&w->fetched);
	w->pass = pass;
	if (!ino)
		return;
	w->pass_lsn = 0;
	if (!r)
		r = map_last_serial(store_view(v->store), &w->serial);
	if (!r)
		r = sync_start_own(v, ino, synced);
	if (r == -ENOSPC)
		key_pass_end(v, &w->pass);
	job_report(v, "bring data back to its own replicas", r == -EREMOTE ? -ETIMEDOUT : r);
	w->is_syncing = !r;
	w->ino = r ? 0 : ino;
}

/* Whatever has changed since has younger rows, or none. */
static void drop_rows(struct volume *v)
{
	struct write_back *w = state_of(v);
	MAP_EDIT(e, store_view(v->store));
	MAP_ROWS(now);
	int r = job_stamp(v, w->ino);

	for (size_t i = 0; !r && i < w->rows.nr; i++) {
		const struct map_row *row = &w->rows.v[i];

		r = map_list(store_view(v->store), w->ino, row->off, row->end, SIZE_MAX, &now);
		for (size_t k = 0; !r && k < now.nr; k++)
			if (now.v[k].serial <= w->serial)
				r = map_drop_row(&e, w->ino, &now.v[k]);
		if (v->serving->objects.is_spreading)
			chunk_queue_add(&v->serving->objects.mover.queue, w->ino,
					row->off / object_sizes()->chunk, volume_now_ms(v));
	}
	job_commit(v, &e, r);
	w->ino = 0;
}

void write_back_step(struct volume *v)
{
	const struct object_service *s = &v->serving->objects;
	const bool takes_objects = !s->is_spreading && data_account_leaving(&s->usage.account);
	const uint64_t lsn = store_position(v->store).lsn;
	struct write_back *w = state_of(v);

	if (w->is_syncing || undecided_may_exist(v))
		return;
	if (w->ino)
		drop_rows(v);
	if (w->pass.next.len && w->pass.next.b[0] == META_MAP_ROW && !takes_objects)
		key_pass_end(v, &w->pass);
	if (!w->pass.next.len) {
		/* Passes over all rows take turns with those over inline rows, which need less
		 * room. */
		const uint8_t kind = takes_objects && w->pass.next.b[0] != META_MAP_ROW ?
					     META_MAP_ROW :
					     META_MAP_BYTES;

		if ((w->pass_lsn == lsn && !takes_objects) ||
		    !key_pass_begin(v, &w->pass, kind, JOB_RETRY_MS))
			return;
		w->pass_lsn = lsn;
	}
	if (w->pass.next.b[0] == META_MAP_BYTES || job_is_allowed(v))
		begin_rows(v);
}

void write_back_release(struct object_service *s)
{
	free(s->write_back.rows.v);
	fetch_release(&s->write_back.fetched);
}
