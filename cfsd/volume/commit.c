/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/commit.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/volume/reserved_room.h"
#include "cluster/config/junction.h"
#include "fs/inode/inode.h"
#include "fs/objects/translate.h"
#include "fs/snapshot/capture.h"
#include "fs/snapshot/removed_trees.h"
#include "common/nsec.h"

enum { SPACE_AGE_MS = 100 }; /* while files are owed space */

bool commit_is_open(void *ctx, uint64_t ino)
{
	const struct sessions *sessions = ((struct volume *)ctx)->serving->sessions;

	/* One that has not come back yet may hold anything. */
	return !sessions_settled(sessions) || session_is_open(sessions, ino);
}

/* The mark of a tenure that has ended goes with the inode's next change. */
static int admit(void *ctx, struct inode *in)
{
	struct serving *s = ctx;
	struct tenure *t = tenure_alive(&s->tenures, in->owner);

	if (!t)
		in->owner = 0;
	if (!t || t->session == s->reader)
		return 0;
	s->met = t;
	s->met_ino = in->ino;
	return -EBUSY;
}

struct op_env commit_env(struct volume *v)
{
	struct serving *s = v->serving;

	s->view = *store_view(v->store);
	s->view.admit = admit;
	s->view.owners = s;
	s->reader = 0;
	s->met = NULL;
	return (struct op_env){
		.view = &s->view,
		.pos = { .epoch = v->serving->epoch, .lsn = store_position(v->store).lsn + 1 },
		.now_ns = nsec_now(),
		.served_ms = volume_clock_ms(v),
		.is_open = commit_is_open,
		.is_open_ctx = v,
		.keeps_removed = v->svc->config->level >= FILEOP_LEVEL_REFERRED && !repl_config(v->repl)->is_data,
		.caps = v->svc->config->cluster_quota ? &s->caps : NULL,
		.has_pools = v->svc->config->cluster_quota && v->fs == JUNCTION_ROOT_FS,
		.counting = counting_is_active(&s->walker.counting) ? &s->walker.counting : NULL,
		.snapshots = s->snapshots.table,
		.room = reserved_room(v, SPACE_AGE_MS),
	};
}

static int make_record(struct volume *v, struct txn *txn)
{
	struct wire_logpos prev = store_position(v->store);
	void *block = txn->extents.buf;
	struct record rec = {
		.prev = prev,
		.pos = { .epoch = v->serving->epoch, .lsn = prev.lsn + 1 },
		.batch = txn->meta.buf,
		.batch_len = txn->meta.len,
		.extents = txn->extents.buf,
		.extents_len = txn->extents.len,
		.extents_block = &block,
	};

	if (!v->serves || v->store_broken)
		return -EREMCHG;
	read_wait_note(&v->serving->read_wait, txn, rec.pos.lsn);
	if (volume_apply(v, &rec) < 0)
		return -EREMCHG;
	object_service_note_garbage(&v->serving->objects, &txn->meta);
	if (!block)
		wire_writer_init(&txn->extents);
	volume_post(v, (struct repl_event){ .type = REPL_EV_MADE, .pos = rec.pos });
	return 0;
}

/* Old values can be much larger than the change, so they may need records of their own before it. */
static int keep_for_snapshots(struct volume *v)
{
	const struct snapshots all = { store_view(v->store), v->serving->snapshots.table };
	__attribute__((cleanup(txn_release))) struct txn versions = { 0 };
	size_t at = 0;
	int r;

	while ((r = capture_keys(&all, &v->txn.meta, &at, &versions.meta)) > 0) {
		r = make_record(v, &versions);
		if (r < 0)
			return r;
		txn_clear(&versions);
	}
	if (!r)
		r = capture_forget_temporary(&all, &v->txn.meta, &versions.meta);
	if (!r && v->svc->config->level >= REMOVED_TREES_LEVEL)
		r = removed_trees_capture(&all, &v->txn.meta, &versions.meta);
	if (!r)
		r = capture_removed_files(&all, (struct wire_logpos){ v->serving->epoch, store_position(v->store).lsn + 1 }, &v->txn);
	return r < 0 || !versions.meta.len ? r : batch_append(&v->txn.meta, versions.meta.buf, versions.meta.len);
}

int commit_unchanged(struct volume *v, int built)
{
	int r = built < 0 ? built : txn_error(&v->txn);

	if (!r && !txn_is_empty(&v->txn))
		r = make_record(v, &v->txn);
	txn_clear(&v->txn);
	return r;
}

int commit_translate(struct volume *v)
{
	struct object_service *s = &v->serving->objects;

	s->has_maps |= v->txn.parts.len > 0;
	return s->has_maps ? map_translate(store_view(v->store), nsec_now() / NSEC_PER_SEC, &v->txn) : 0;
}

int commit_txn(struct volume *v, int built)
{
	int r = built < 0 ? built : txn_error(&v->txn);

	if (!r && v->serves && snapshot_newest(v->serving->snapshots.table))
		r = keep_for_snapshots(v);
	if (!r && v->serves && (v->txn.extents.len || v->txn.parts.len)) {
		object_service_note_change(&v->serving->objects, &v->txn, volume_now_ms(v));
		r = commit_translate(v);
	}
	return commit_unchanged(v, r);
}

void commit_note(struct volume *v, const struct meta_key *k, const void *val, size_t len)
{
	if ((val ? batch_put(&v->serving->notes, k->b, k->len, val, len) : batch_del(&v->serving->notes, k->b, k->len)) < 0)
		abort(); /* out of memory: the next server would give away what is held */
}

int commit_with_notes(struct volume *v, int built)
{
	struct batch *notes = &v->serving->notes;
	int r = commit_txn(v, built < 0 ? built : batch_append(&v->txn.meta, notes->buf, notes->len));

	if (!r)
		notes->len = 0;
	return r;
}

int commit_notes(struct volume *v)
{
	return v->serving->notes.len && commit_with_notes(v, 0) < 0 ? -EREMCHG : 0;
}
