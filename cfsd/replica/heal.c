/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * See heal.h. A piece is asked for on the connection that carries the records, so the other copy
 * reads it at a position between this copy's at the question and at the answer. If no record in
 * that time has touched the piece, the bytes are right here, too. They count as missing until they
 * are durable.
 */
#include "cfsd/replica/heal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/replica/repair.h"
#include "cfsd/replica/sources.h"
#include "cfsd/volume/handover.h"
#include "cfsd/volume/loss.h"
#include "cfsd/volume/room_io.h"
#include "cfsd/store/damage.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "fs/inode/blocks.h"
#include "fs/inode/inode.h"

enum {
	PIECE_MAX = 1 << 20,
	PIECE_MIN = 4096,
};

/* NULL also while the copy cannot be healed. */
static struct missing *missing_of(struct volume *v, uint64_t ino)
{
	if (!source_is_trusted(v))
		return NULL;
	return lengths_find_missing(store_lengths(v->store), ino);
}

/* ---- requests that need missing bytes ---- */

void heal_begin_request(struct request *r)
{
	store_lengths(r->v->store)->refused = 0;
	store_damage(r->v->store)->refused.ino = 0;
	store_damage(r->v->store)->undecided.ino = 0;
}

bool heal_is_coming(struct request *r)
{
	struct volume *v = r->v;
	const struct missing *m = missing_of(v, store_lengths(v->store)->refused);
	bool is_urgent;

	if (repair_is_coming(r))
		return true;
	if (!m || !source_is_worth_waiting(r, &m->attempts, &is_urgent))
		return false;
	if (is_urgent) {
		v->healing.wanted = m->ino;
		v->healing.is_due = true;
	}
	return true;
}

/* ---- attempts ---- */

static void begin_piece(struct healing *h, uint64_t ino, uint32_t len)
{
	h->ino = ino;
	h->len = len;
	h->round = (struct source_round){ 0 };
}

static void fail_attempt(struct volume *v, struct missing *m)
{
	if (source_fail(v, &v->healing.round, &m->attempts) && v->serves &&
	    !repl_config(v->repl)->stripe)
		log_error("fs",
			  "%s: no replica has byte %" PRIu64 " of inode %" PRIu64
			  ": remove that file, or write it again",
			  v->name, m->off, m->ino);
	v->healing.ino = 0;
}

static void fail_here(struct volume *v, struct missing *m, int err)
{
	log_warn("fs", "%s: inode %" PRIu64 " cannot be restored: %s", v->name, m->ino,
		 strerror(-err));
	fail_attempt(v, m);
}

/* The bytes before END are back. A file that a request waits for goes first from here on. */
static void note_healed(struct volume *v, uint64_t end, uint64_t written)
{
	struct healing *h = &v->healing;
	int r = lengths_note_healed(store_lengths(v->store), h->ino, end, written);
	struct missing *m = missing_of(v, h->ino);

	if (m && r < 0) {
		fail_here(v, m, r);
		return;
	}
	if (m)
		m->attempts = (struct heal_attempts){ .first_ms = volume_now_ms(v) };
	else
		log_info("fs", "%s: inode %" PRIu64 " is restored from another replica", v->name,
			 h->ino);
	begin_piece(h, h->wanted ? 0 : h->ino, PIECE_MAX);
	if (v->serves)
		request_retry_all(v, WAIT_ROOM);
}

/* ---- a piece has come ---- */

static int sync_piece(struct store *s, void *ctx)
{
	const struct volume *v = ctx;

	return store_data(s)->ops->sync(store_data(s), v->healing.ino);
}

static void piece_synced(void *ctx, int status)
{
	struct volume *v = ctx;
	struct healing *h = &v->healing;
	struct missing *m;

	h->is_busy = false;
	loss_check(v, status);
	m = missing_of(v, h->ino);
	if (!m)
		h->ino = 0;
	else if (status < 0)
		fail_here(v, m, status);
	else if (store_lengths(v->store)->watch.is_outdated)
		begin_piece(h, h->ino, h->len);
	else
		note_healed(v, h->end, h->written);
}

/* Writes no zeros where the file reads as zeros, so holes stay holes. */
static int write_piece(struct volume *v, uint64_t off, const struct msg_replica_read_rep *rep)
{
	struct healing *h = &v->healing;
	struct data *d = store_data(v->store);
	size_t len = rep->data.len + rep->zeros;
	_cleanup_free_ uint8_t *theirs = calloc(2, len);
	uint8_t *ours;
	ssize_t n;

	if (!theirs)
		return -ENOMEM;
	ours = theirs + len;
	if (rep->data.len)
		memcpy(theirs, rep->data.p, rep->data.len);
	n = store_read(v->store, h->ino, ours, len, off);
	if (n < 0)
		return (int)n;
	h->end = off + len;
	while (len > (size_t)n && !theirs[len - 1])
		len--;
	h->written = len ? off + len : 0;
	if (!memcmp(ours, theirs, len))
		return 0;
	return room_io_free_here(v) < len ? -ENOSPC : d->ops->write(d, h->ino, theirs, len, off);
}

static void take_piece(struct volume *v, struct missing *m, const struct msg_replica_read_rep *rep)
{
	struct watch *w = &store_lengths(v->store)->watch;
	struct healing *h = &v->healing;
	int r = write_piece(v, w->off, rep);

	/* From here on a record writes over the piece as over any other bytes. */
	w->off = w->end = 0;
	if (!r)
		r = errand_work(v, sync_piece, piece_synced, v);
	h->is_busy = !r;
	if (r < 0)
		fail_here(v, m, r);
}

static bool fits(struct volume *v, const struct errand *e, const struct msg_replica_read_rep *rep)
{
	const struct watch *w = &store_lengths(v->store)->watch;
	uint64_t len = (uint64_t)rep->data.len + rep->zeros;

	return len && len <= w->end - w->off && source_is_current(v, e, rep->pos);
}

static void answered(struct volume *v, const struct errand *e, int status, const void *msg)
{
	const struct msg_replica_read_rep *rep = msg;
	struct healing *h = &v->healing;
	struct missing *m;

	h->is_busy = false;
	if (v->store)
		volume_catch_up(v);
	m = missing_of(v, h->ino);
	if (!m)
		h->ino = 0;
	else if (store_lengths(v->store)->watch.is_outdated)
		begin_piece(h, h->ino, MAX(h->len / 2, PIECE_MIN));
	else if (!status && rep->missing)
		h->round.nr_lacking++;
	else if (!status && fits(v, e, rep))
		take_piece(v, m, rep);
	/* A member of an older version gives its bytes only as the server. */
	else if (status == -ENOSYS && v->serves && e->ino)
		handover_begin(v, e->node, true);
}

/* ---- asking ---- */

/* False: every replica that can be asked has been. */
static bool ask_next(struct volume *v, const struct missing *m)
{
	const struct config_fs *fs = repl_config(v->repl);
	struct healing *h = &v->healing;
	struct msg_replica_read_req req = {
		.fs = v->fs,
		.epoch = fs->epoch,
		.ino = m->ino,
		.off = m->off,
		.len = (uint32_t)MIN(h->len, m->end - m->off),
	};
	/* ino: a request waits. */
	struct errand e = { .done = answered, .ino = v->queues[WAIT_ROOM] ? m->ino : 0 };

	store_lengths(v->store)->watch = (struct watch){ m->ino, m->off, m->off + req.len, false };
	h->is_busy = source_ask_next(v, &h->round, MSG_replica_read, &req, e);
	return h->is_busy;
}

/* Where the hole ends that the missing bytes begin in; m->off if they begin in none. */
static uint64_t hole_end(struct store *s, const struct missing *m)
{
	struct inode in;
	uint64_t data;
	int r = inode_load_stored(store_view(s), m->ino, &in);

	if (r < 0 || !in.nr_holes || m->off >= in.size)
		return m->off;
	r = blocks_seek(store_view(s), &in, m->off, false, &data);
	return r == -ENXIO ? in.size : r < 0 ? m->off : data;
}

static void *next_missing(struct store *s, const struct heal_attempts **ret_attempts)
{
	struct missing *m = lengths_next_missing(store_lengths(s));

	if (m)
		*ret_attempts = &m->attempts;
	return m;
}

void heal_tick(struct volume *v)
{
	v->healing.is_due = true;
}

bool heal_step(struct volume *v)
{
	struct healing *h = &v->healing;
	struct missing *m;
	uint64_t end;
	int r;

	if (!h->is_due || h->is_busy || !source_is_trusted(v))
		return false;
	h->is_due = store_lengths(v->store)->missing != NULL;
	if (!h->is_due || volume_catch_up(v) < 0)
		return false;
	m = missing_of(v, h->ino);
	if (!m) {
		m = missing_of(v, h->wanted);
		if (!m)
			m = source_next_due(v, next_missing);
		h->wanted = 0;
		begin_piece(h, m ? m->ino : 0, PIECE_MAX);
	}
	h->is_due = m != NULL;
	if (!m)
		return false;
	if (!m->attempts.first_ms)
		m->attempts.first_ms = volume_now_ms(v);
	r = lengths_save_missing(store_lengths(v->store), m->ino);
	end = hole_end(v->store, m);
	if (r < 0)
		fail_here(v, m, r);
	else if (end > m->off)
		note_healed(v, end, 0);
	else if (!ask_next(v, m))
		fail_attempt(v, m);
	return true;
}
