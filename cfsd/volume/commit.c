/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/commit.h"

#include <errno.h>
#include <stdlib.h>

#include "cfsd/volume/room_io.h"
#include "cluster/config/junction.h"
#include "fs/inode/inode.h"
#include "common/nsec.h"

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
		.caps = v->svc->config->cluster_quota ? &s->caps : NULL,
		.has_pools = v->svc->config->cluster_quota && v->fs == JUNCTION_ROOT_FS,
		.counting = counting_is_active(&s->walker.counting) ? &s->walker.counting : NULL,
		.room = { room_io_space, v },
	};
}

static int make_record(struct volume *v)
{
	struct wire_logpos prev = store_position(v->store);
	void *block = v->txn.extents.buf;
	struct record rec = {
		.prev = prev,
		.pos = { .epoch = v->serving->epoch, .lsn = prev.lsn + 1 },
		.batch = v->txn.meta.buf,
		.batch_len = v->txn.meta.len,
		.extents = v->txn.extents.buf,
		.extents_len = v->txn.extents.len,
		.extents_block = &block,
	};

	if (!v->serves || v->store_broken)
		return -EREMCHG;
	read_wait_note(&v->serving->read_wait, &v->txn, rec.pos.lsn);
	if (volume_apply(v, &rec) < 0)
		return -EREMCHG;
	if (!block)
		wire_writer_init(&v->txn.extents);
	volume_post(v, (struct repl_event){ .type = REPL_EV_MADE, .pos = rec.pos });
	return 0;
}

int commit_txn(struct volume *v, int built)
{
	int r = built < 0 ? built : txn_error(&v->txn);

	if (!r && !txn_is_empty(&v->txn))
		r = make_record(v);
	txn_clear(&v->txn);
	return r;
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
