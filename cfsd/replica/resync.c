/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Making a copy of the server's store.
 *
 * The copy is fuzzy: keys and data are read as they are at that moment, while the server goes on. Every record after the
 * position the copy began at is spooled, in a file, and applied at the end. Records are puts, deletes and writes to
 * places, so applying all of them to a state that already has some of them gives the state after the last one. (Those that
 * copy from file to file would not: the server sends writes instead, store_copy.h.)
 *
 * Steps: mark the store as being copied (durable) -> pages of keys: data of inodes whose stamp (record of the last data
 * change) is not ours, then the keys themselves, stale keys removed -> everything durable -> position, spooled records
 * -> mark it whole. Interrupted anywhere, the next copy starts from the beginning, but finds most data there already: a
 * page's inodes whose data is to be fetched are first written with a stamp of no record, and with theirs when the data is
 * here. So data on its way is never taken for good, nor forgotten when its inode is gone by the next time. A marked store
 * is never served from (repl.h).
 *
 * Of a file that has changed, only the blocks whose checksums differ are fetched (block_transfer.h). From a server of an older version,
 * it is fetched whole and without checksums. After lost writes every file counts as changed (salvage.h).
 *
 * Bytes that the server has lost are noted as missing here, too, and a file with an equal stamp is kept even if it lacks some: it may
 * have what the server lacks. Both are healed when the copy is whole (heal.h).
 *
 * The data of a page is read back from the disk before its stamps are written, and all keys before the copy counts (verify.h).
 */
#include "cfsd/replica/resync.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cfsd/core/pace.h"
#include "cfsd/repair/block_transfer.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/errand.h"
#include "cfsd/replica/follow.h"
#include "cfsd/volume/room_io.h"
#include "cfsd/store/store_length.h"
#include "cfsd/repair/salvage.h"
#include "cfsd/replica/resync_prepare.h"
#include "cfsd/replica/resync_spool.h"
#include "cfsd/replica/verify.h"
#include "cluster/config/config_spread.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "fs/kv/txn.h"
#include "fs/inode/inode.h"
#include "fs/kv/meta_key.h"
#include "wire/errors.h"

enum { PAGE_BYTES = 1 << 20, DATA_BYTES = 1 << 20, CALL_MS = 10000, FETCHES = 8, APPLY_SLICE = 64, REMOVES = 256 };

enum { REFUSALS_MAX = 4 * FETCHES, REFUSAL_PAUSE_MS = 10 };

struct fetch {
	struct resync *rs;
	uint64_t ino, off;
	uint64_t size, written; /* of its inode in the page; where the last write ended */
	uint64_t lost_off, lost_end; /* the server lacks these bytes */
	bool busy, paused;
	bool is_whole; /* by copy_data */
	enum transfer_base base;
	struct known_sums known;
};

struct wanted_file {
	uint64_t ino, size;
	enum transfer_base base;
};

struct resync {
	struct volume *v; /* holds a reference while refs > 0 */
	uint64_t epoch;
	struct wire_logpos from, spooled;
	bool over;     /* aborted or complete: late answers are ignored */
	unsigned refs; /* the volume's, one for each call, worker and timer */

	struct spool spool;
	uint64_t nr_spooled, nr_applied;

	uint8_t after[META_KEY_MAX];
	size_t after_len;
	bool eof;
	struct batch page;  /* what will be applied when the data of its inodes is here */
	struct txn unsure;  /* these inodes without their stamps, applied before */
	struct wanted_file *fetched; /* of this page: whose data is to be fetched */
	uint64_t *stale;	     /* whose data is to go before */
	uint64_t *kept;		     /* whose data is here already, as far as the backing file is whole */
	size_t nr_fetched, nr_stale, nr_kept;
	size_t next_fetched, next_stale, next_kept; /* the first entry of each that is still to do */
	struct file_removal removal; /* of the stale file */
	struct fetch fetches[FETCHES];
	unsigned nr_busy, nr_refusals;

	struct verify verify;
	uint64_t due_us; /* Nothing more is asked for before then. */

	uv_timer_t slice;
	uint64_t key_bytes, keys, files, bytes, started_ms, logged_ms;
};

static void next_page(struct resync *rs);
static void next_fetches(struct resync *rs);

static void unref(struct resync *rs)
{
	struct volume *v = rs->v;

	if (--rs->refs)
		return;
	for (size_t i = 0; i < FETCHES; i++)
		wire_writer_release(&rs->fetches[i].known.sums);
	spool_close(&rs->spool);
	batch_release(&rs->page);
	txn_release(&rs->unsure);
	free(rs->fetched);
	free(rs->stale);
	free(rs->kept);
	verify_release(&rs->verify);
	free(rs);
	volume_unref(v);
}

static void timer_closed(uv_handle_t *h)
{
	unref(h->data);
}

static void end(struct resync *rs)
{
	if (rs->over)
		return;
	rs->over = true;
	rs->v->resync = NULL;
	uv_close((uv_handle_t *)&rs->slice, timer_closed);
	unref(rs);
}

/* The server, or this node's disk, failed: from the beginning, when the core says so. */
static void fail(struct resync *rs, const char *what, int err)
{
	struct volume *v = rs->v;

	if (rs->over)
		return;
	log_warn("resync", "%s: resync failed: %s: %s", v->name, what, wire_error_text(err));
	end(rs);
	/* A disk that is full or fails does not get better by copying round and round: the core takes its time then. */
	if (err == -ENOSPC || err == -EIO || err == -EDQUOT)
		volume_give_up(v);
	follow_fail(v);
}

/* The connection may have ended a moment ago: the copy is aborted only when the pump has told the core of that. */
static int ask_server(struct resync *rs, enum msg_type type, const void *req, rpc_done done, void *ctx)
{
	struct rpc_conn *conn = rs->v->following.conn;
	int r;

	if (conn && (type == MSG_copy_data || type == MSG_copy_blocks))
		rpc_conn_expect_bulk(conn);
	r = conn ? rpc_call(conn, type, req, CALL_MS, done, ctx) : -ENOTCONN;
	rs->refs += !r;
	return r;
}

static void progress(struct resync *rs)
{
	uint64_t now = volume_now_ms(rs->v);

	if (now < rs->logged_ms + 2000)
		return;
	rs->logged_ms = now;
	log_info("resync", "%s: %" PRIu64 " keys seen, %" PRIu64 " files and %" PRIu64 " MiB fetched, %" PRIu64
		 " records waiting", rs->v->name, rs->keys, rs->files, rs->bytes >> 20, rs->nr_spooled - rs->nr_applied);
}

/* WHAT: the reason for the log, if no worker can be started. */
static void start_work(struct resync *rs, int (*fn)(struct store *s, void *ctx), void (*done)(void *ctx, int status), const char *what)
{
	int r = errand_work(rs->v, fn, done, rs);

	if (r < 0)
		fail(rs, what, r);
	else
		rs->refs++;
}

/* What is there cannot be built on. */
static void fail_verifying(struct resync *rs, int err)
{
	rs->v->distrust = true;
	copy_state_note_lost(rs->v->store);
	fail(rs, err == -EILSEQ ? "this node's disk does not return what was written to it" : "the copy cannot be made durable and read back",
	     err == -EILSEQ ? -EIO : err);
}

/* ---- the rate ---- */

static void count_bytes(struct resync *rs, size_t len)
{
	const struct config_fs *fs = repl_config(rs->v->repl);
	const bool is_urgent = fs->nr_in_sync <= 1 && !(fs->is_data && fs->copies == 1);
	uint64_t rate = config_fs_rate(rs->v->svc->config, fs) ?: is_urgent ? CONFIG_RATE_ANY : PACE_DEFAULT_RATE;

	rs->due_us = pace_next_us(rs->due_us, volume_now_ms(rs->v), len, rate);
}

static void resume(uv_timer_t *timer);

/* The server may lack its lease for a moment, as when another member joins. If it is replaced, the resync is aborted. */
static bool asks_again(struct resync *rs, int status)
{
	if (status != -EREMCHG || ++rs->nr_refusals > REFUSALS_MAX)
		return false;
	uv_timer_start(&rs->slice, resume, REFUSAL_PAUSE_MS, 0);
	return true;
}

static bool must_pause(struct resync *rs)
{
	uint64_t now = volume_now_ms(rs->v);

	if (rs->due_us / 1000 <= now)
		return false;
	uv_timer_start(&rs->slice, resume, rs->due_us / 1000 - now, 0);
	return true;
}

/* ---- the spool ---- */

int resync_spool(struct volume *v, const struct msg_repl_record_req *m)
{
	struct resync *rs = v->resync;
	int r;

	if (!rs)
		return -ECANCELED;
	r = spool_add(&rs->spool, m);
	if (r < 0) {
		fail(rs, "incoming changes cannot be queued on disk", r);
		return r;
	}
	rs->spooled = m->pos;
	rs->nr_spooled++;
	return 0;
}

/* ---- the end: records, position, mark ---- */

static void complete(struct resync *rs)
{
	struct volume *v = rs->v;
	struct wire_logpos pos = rs->spooled;
	int r = copy_state_note_opened(v->store);

	if (!r)
		r = copy_state_mark_whole(v->store, pos);
	if (r < 0) {
		fail(rs, "the copy cannot be marked as complete", r);
		return;
	}
	log_info("resync", "%s: complete at %" PRIu64 ", and verified: %" PRIu64 " keys, %" PRIu64 " files and %" PRIu64
		 " MiB fetched, %" PRIu64 " records, %" PRIu64 " ms", v->name, pos.lsn, rs->keys, rs->files,
		 rs->bytes >> 20, rs->nr_applied, volume_now_ms(v) - rs->started_ms);
	repl_log_reset(v->log, pos);
	v->distrust = v->sync_failed = false;
	/* The blocks that it could not read were replaced and read back. */
	store_data(v->store)->unreadable = false;
	end(rs);
	volume_post(v, (struct repl_event){ .type = REPL_EV_COPIED, .pos = pos });
}

/*
 * What was fetched may be later than a kept record: what that appends can be seen, so it must not be written before the
 * batch has changed the inode's stamp. It goes the way of other writes.
 */
static void appends_to_writes(uint8_t *extents, size_t len)
{
	struct extent e;
	size_t at = 0, pos = 0;

	for (; extent_next(extents, len, &pos, &e) > 0; at = pos)
		if (e.kind == EXTENT_APPEND)
			extents[at] = EXTENT_WRITE;
}

static int apply_kept(struct resync *rs, struct wire_writer *buf)
{
	struct msg_repl_record_req m;
	struct record rec;
	int r = spool_read(&rs->spool, buf, &m);

	if (r < 0)
		return r;
	if (m.extents.len)
		appends_to_writes(buf->buf + ((const uint8_t *)m.extents.p - buf->buf), m.extents.len);
	rec = follow_record_of(&m);
	r = store_apply(rs->v->store, &rec);
	/* To be opened anew before the next copy. */
	if (r < 0)
		rs->v->store_broken = true;
	return r;
}

static void apply_slice(uv_timer_t *timer)
{
	struct resync *rs = timer->data;
	struct wire_writer buf;
	int r = 0;

	wire_writer_init(&buf);
	for (int i = 0; !r && i < APPLY_SLICE && rs->nr_applied < rs->nr_spooled; i++) {
		r = apply_kept(rs, &buf);
		rs->nr_applied += !r;
	}
	wire_writer_release(&buf);
	progress(rs);
	if (r < 0)
		fail(rs, "a queued change cannot be applied", r);
	else if (rs->nr_applied == rs->nr_spooled)
		complete(rs);
	else
		uv_timer_start(&rs->slice, apply_slice, 0, 0);
}

static void durable(void *ctx, int status)
{
	struct resync *rs = ctx;

	if (!rs->over) {
		if (status < 0)
			fail_verifying(rs, status);
		else if ((status = copy_state_set_position(rs->v->store, rs->from)) < 0)
			fail(rs, "the copy cannot be made durable", status);
		else
			uv_timer_start(&rs->slice, apply_slice, 0, 0);
	}
	unref(rs);
}

/* Data was written below the store. */
static int sync_everything(struct store *s, void *ctx)
{
	int r = salvage_sweep(s);

	if (!r)
		r = store_data(s)->ops->sync(store_data(s), 0);
	if (!r)
		r = store_sync(s, 0);
	return r < 0 ? r : verify_keys(&((struct resync *)ctx)->verify, store_meta(s));
}

/* ---- data ---- */

static void fetch_data(struct fetch *f);

static int write_data(struct fetch *f, const struct wire_blob *data)
{
	struct data *d = store_data(f->rs->v->store);
	int r = room_io_free_here(f->rs->v) < data->len ? -ENOSPC : d->ops->write(d, f->ino, data->p, data->len, f->off);

	f->written = f->off + data->len;
	return r < 0 ? r : verify_note_data(&f->rs->verify, f->ino, f->off, data->p, data->len);
}

/* LENGTH: of the backing file. What is beyond the inode's size may be cut off at any time. */
static void end_fetch(struct fetch *f, uint64_t length)
{
	struct resync *rs = f->rs;

	lengths_replace(store_lengths(rs->v->store), f->ino, MIN(length, f->size), &rs->page);
	if (f->lost_end)
		lengths_put_missing(f->ino, f->lost_off, f->lost_end, &rs->page);
	if (f->base != TRANSFER_BASE_NONE)
		damage_retry(store_damage(rs->v->store), f->ino, 0, UINT64_MAX);
	rs->files++;
	f->busy = false;
	rs->nr_busy--;
	next_fetches(rs);
}

static void stretch_done(void *ctx, int status, const void *msg)
{
	struct fetch *f = ctx;
	struct resync *rs = f->rs;
	const struct msg_replica_read_rep *rep = msg;

	if (rs->over)
		goto out;
	if (!status && !data_is_zero(rep->data.p, rep->data.len))
		status = write_data(f, &rep->data);
	if (status < 0) {
		fail(rs, "data cannot be fetched", status == -ENOSYS ? -EIO : status);
		goto out;
	}
	if (rep->missing && !f->lost_end)
		f->lost_off = f->off;
	if (rep->missing)
		f->lost_end = f->off + rep->missing;
	rs->bytes += rep->data.len;
	count_bytes(rs, rep->data.len);
	f->off += rep->missing + rep->data.len + rep->zeros;
	fetch_data(f);
out:
	unref(rs);
}

/* The server cannot read all of the next piece. This asks which bytes it has lost. */
static int fetch_stretch(struct fetch *f)
{
	struct resync *rs = f->rs;
	struct msg_replica_read_req m = {
		.fs = rs->v->fs, .epoch = rs->epoch, .ino = f->ino, .off = f->off, .len = DATA_BYTES
	};

	return ask_server(rs, MSG_replica_read, &m, stretch_done, f);
}

static void data_done(void *ctx, int status, const void *msg)
{
	struct fetch *f = ctx;
	struct resync *rs = f->rs;
	const struct msg_copy_data_rep *rep = msg;

	if (rs->over)
		goto out;
	if (status == -EIO && fetch_stretch(f) == 0)
		goto out;
	/* Holes stay holes. */
	if (!status)
		f->off += rep->skip;
	if (!status && !data_is_zero(rep->data.p, rep->data.len))
		status = write_data(f, &rep->data);
	if (status < 0) {
		fail(rs, "data cannot be fetched", status);
		goto out;
	}
	rs->bytes += rep->data.len;
	count_bytes(rs, rep->data.len);
	progress(rs);
	f->off += rep->data.len;
	if (rep->data.len == DATA_BYTES)
		fetch_data(f);
	else
		end_fetch(f, f->written);
out:
	unref(rs);
}

static int note_written(void *ctx, uint64_t off, const void *bytes, size_t len)
{
	struct fetch *f = ctx;

	return verify_note_data(&f->rs->verify, f->ino, off, bytes, len);
}

/* Moves f->off behind what has come. */
static int take_blocks(struct fetch *f, const struct msg_copy_blocks_rep *rep)
{
	struct transfer t = { f->ino, f->off / BLOCK_SIZE, rep->kinds, rep->sums, rep->data };
	struct store *s = f->rs->v->store;

	if (!transfer_is_valid(&t, TRANSFER_BLOCKS_MAX) || rep->hole > rep->size || (!rep->hole && !t.kinds.len && f->off < rep->size))
		return -EBADMSG;
	f->off += (blocks_of(rep->hole) + t.kinds.len) * BLOCK_SIZE;
	if (rep->hole)
		return f->base == TRANSFER_BASE_NONE ? 0 : transfer_erase(s, f->ino, t.first, f->off);
	return room_io_free_here(f->rs->v) < t.data.len ? -ENOSPC : transfer_install(s, &t, rep->size, f->base, note_written, f);
}

static void blocks_done(void *ctx, int status, const void *msg)
{
	const struct msg_copy_blocks_rep *rep = msg;
	struct fetch *f = ctx;
	struct resync *rs = f->rs;
	uint64_t length = 0;

	if (rs->over || (f->paused = asks_again(rs, status)))
		goto out;
	if (status == -ENOSYS || status == -ENODATA) {
		f->is_whole = true;
		f->off = 0;
		status = transfer_erase(rs->v->store, f->ino, 0, UINT64_MAX);
	} else if (!status) {
		rs->bytes += rep->data.len;
		count_bytes(rs, rep->data.len + rep->sums.len);
		progress(rs);
		status = take_blocks(f, rep);
	}
	if (!status && !f->is_whole && f->off >= rep->size)
		status = transfer_end_file(rs->v->store, f->ino, rep->size, &length);
	if (status < 0)
		fail(rs, "data cannot be fetched", status);
	else if (f->is_whole || f->off < rep->size)
		fetch_data(f);
	else
		end_fetch(f, length);
out:
	unref(rs);
}

static int list_known(struct store *s, void *ctx)
{
	struct fetch *f = ctx;

	return transfer_list_known(s, f->ino, f->off / BLOCK_SIZE, &f->known);
}

static void known_listed(void *ctx, int status)
{
	struct fetch *f = ctx;
	struct resync *rs = f->rs;

	if (!rs->over && status < 0)
		fail(rs, "old data cannot be read", status);
	else if (!rs->over)
		fetch_data(f);
	unref(rs);
}

static int fetch_blocks(struct fetch *f)
{
	struct resync *rs = f->rs;
	struct msg_copy_blocks_req m = {
		.fs = rs->v->fs, .epoch = rs->epoch, .ino = f->ino, .first = f->off / BLOCK_SIZE, .nr = TRANSFER_BLOCKS_MAX
	};
	int r;

	if (f->base == TRANSFER_BASE_NONE || transfer_get_known(&f->known, m.first, &m.nr, &m.known))
		return ask_server(rs, MSG_copy_blocks, &m, blocks_done, f);
	r = errand_work(rs->v, list_known, known_listed, f);
	rs->refs += !r;
	return r;
}

static void fetch_data(struct fetch *f)
{
	struct resync *rs = f->rs;
	struct msg_copy_data_req m = {
		.fs = rs->v->fs, .epoch = rs->epoch, .ino = f->ino, .off = f->off, .len = DATA_BYTES
	};
	int r;

	f->paused = must_pause(rs);
	r = f->paused ? 0 : f->is_whole ? ask_server(rs, MSG_copy_data, &m, data_done, f) : fetch_blocks(f);
	if (r < 0)
		fail(rs, "data cannot be fetched", r);
}

/* Either fetches wait or the next page does: the timer runs only for one who has paused, and he holds up the page. */
static void resume(uv_timer_t *timer)
{
	struct resync *rs = timer->data;

	if (!rs->nr_busy) {
		next_page(rs);
		return;
	}
	for (size_t i = 0; i < FETCHES && !rs->over; i++)
		if (rs->fetches[i].paused)
			fetch_data(&rs->fetches[i]);
}

static void apply_page(struct resync *rs)
{
	struct meta *m = store_meta(rs->v->store);
	int r = rs->page.err;

	if (!r && rs->page.len)
		r = m->ops->apply(m, rs->page.buf, rs->page.len, false);
	if (r < 0)
		fail(rs, "metadata cannot be stored", r);
	else if (rs->eof)
		start_work(rs, sync_everything, durable, "the copy cannot be made durable");
	else
		next_page(rs);
}

static int verify_some(struct store *s, void *ctx)
{
	return verify_data(&((struct resync *)ctx)->verify, store_data(s));
}

static void verify_page(struct resync *rs);

static void verified(void *ctx, int status)
{
	struct resync *rs = ctx;

	if (!rs->over && status < 0)
		fail_verifying(rs, status);
	else if (!rs->over)
		verify_page(rs);
	unref(rs);
}

static void verify_page(struct resync *rs)
{
	if (verify_has_data(&rs->verify))
		start_work(rs, verify_some, verified, "the copy cannot be read back");
	else
		apply_page(rs);
}

static void next_fetches(struct resync *rs)
{
	for (size_t i = 0; !rs->over && i < FETCHES && rs->next_fetched < rs->nr_fetched; i++) {
		const struct wanted_file *file = &rs->fetched[rs->next_fetched];
		struct fetch *f = &rs->fetches[i];

		if (f->busy)
			continue;
		wire_writer_release(&f->known.sums);
		*f = (struct fetch){ .rs = rs, .ino = file->ino, .size = file->size, .base = file->base, .busy = true };
		rs->next_fetched++;
		rs->nr_busy++;
		fetch_data(f);
	}
	if (!rs->over && !rs->nr_busy)
		verify_page(rs);
}

/* ---- keys ---- */

static int want_data(struct resync *rs, struct inode *in, enum transfer_base base)
{
	bool is_new = !transfer_can_update(rs->v->store, in->ino);
	int r = ARRAY_ADD(rs->fetched, rs->nr_fetched, (struct wanted_file){ in->ino, in->size, is_new ? TRANSFER_BASE_NONE : base });

	/* What is there is of another time, and of use only as far as checksums can show it equal. */
	if (!r && is_new)
		r = ARRAY_ADD(rs->stale, rs->nr_stale, in->ino);
	if (r < 0)
		return r;
	in->stamp.epoch = base == TRANSFER_BASE_SAME_STAMP ? in->stamp.epoch | STAMP_DOUBTED : STAMP_NONE;
	inode_save(&rs->unsure, in);
	return txn_error(&rs->unsure);
}

/* We may have a backing file of the inode, and the server has none. */
static int drop_data(struct resync *rs, uint64_t ino)
{
	int r = ARRAY_ADD(rs->stale, rs->nr_stale, ino);

	damage_retry(store_damage(rs->v->store), ino, 0, UINT64_MAX);
	return r < 0 ? r : lengths_replace(store_lengths(rs->v->store), ino, 0, &rs->page);
}

/* Is our data of the inode what their key says? OURS may be NULL. */
static int check_inode(struct resync *rs, uint64_t ino, const struct batch_item *theirs, const void *ours, size_t ours_len)
{
	struct inode them, us;
	bool known;
	int r = inode_decode(ino, theirs->val, theirs->vlen, &them);

	if (r < 0 || !S_ISREG(them.mode))
		return r;
	known = ours && inode_decode(ino, ours, ours_len, &us) == 0;
	/* The data is among the keys; what we have of it in a file was before. */
	if (them.layout == INODE_INLINE && !ours)
		return ARRAY_ADD(rs->stale, rs->nr_stale, ino);
	if (them.layout == INODE_INLINE)
		return !known || us.layout != INODE_INLINE ? drop_data(rs, ino) : 0;
	if (known && us.stamp.epoch == them.stamp.epoch && us.stamp.lsn == them.stamp.lsn)
		return ARRAY_ADD(rs->kept, rs->nr_kept, ino);
	if (known && us.stamp.epoch == (them.stamp.epoch | STAMP_DOUBTED) && us.stamp.lsn == them.stamp.lsn)
		return want_data(rs, &them, TRANSFER_BASE_SAME_STAMP);
	return want_data(rs, &them, TRANSFER_BASE_OTHER);
}

static int take_key(struct resync *rs, const struct batch_item *theirs, const void *ours, size_t ours_len)
{
	uint64_t ino;
	int r = 0;

	rs->keys++;
	verify_note_key(&rs->verify, theirs->key, theirs->klen, theirs->val, theirs->vlen);
	if (meta_key_number(theirs->key, theirs->klen, META_INODE, &ino))
		r = check_inode(rs, ino, theirs, ours, ours_len);
	if (r < 0 || (ours && ours_len == theirs->vlen && !memcmp(ours, theirs->val, ours_len)))
		return r;
	return batch_put(&rs->page, theirs->key, theirs->klen, theirs->val, theirs->vlen);
}

static int drop_key(struct resync *rs, const void *key, size_t klen)
{
	uint64_t ino;
	int r = 0;

	if (copy_state_is_key(key, klen))
		return 0;
	if (meta_key_number(key, klen, META_INODE, &ino))
		r = drop_data(rs, ino);
	return r < 0 ? r : batch_del(&rs->page, key, klen);
}

/* Our keys, in step with the server's page. */
struct cursor {
	struct meta *m;
	struct meta_iter *it;
	const void *key, *val;
	size_t klen, vlen;
	int state; /* 1: at a key, 0: at the end, -errno */
};

static void cursor_next(struct cursor *c)
{
	struct batch_item at = { 0 };

	c->state = lengths_iter_next(c->m, &c->it, &at);
	c->key = at.key;
	c->klen = at.klen;
	c->val = at.val;
	c->vlen = at.vlen;
}

static int merge_page(struct resync *rs, struct cursor *c, const struct wire_blob *items)
{
	struct batch_item b;
	size_t pos = 0;
	int r;

	while ((r = batch_next(items->p, items->len, &pos, &b)) > 0) {
		int order = -1;

		if (!b.val || b.klen > META_KEY_MAX)
			return -EBADMSG;
		while (c->state > 0 && (order = meta_key_compare(c->key, c->klen, b.key, b.klen)) < 0) {
			r = drop_key(rs, c->key, c->klen);
			if (r < 0)
				return r;
			cursor_next(c);
		}
		if (c->state < 0)
			return c->state;
		if (c->state > 0 && !order) {
			r = take_key(rs, &b, c->val, c->vlen);
			cursor_next(c);
		} else {
			r = take_key(rs, &b, NULL, 0);
		}
		if (r < 0)
			return r;
		memcpy(rs->after, b.key, b.klen);
		rs->after_len = b.klen;
	}
	/* After their last key of all, everything of ours is stale. */
	while (!r && rs->eof && c->state > 0) {
		r = drop_key(rs, c->key, c->klen);
		cursor_next(c);
	}
	return c->state < 0 ? c->state : r;
}

static int take_page(struct resync *rs, const struct msg_copy_keys_rep *rep)
{
	struct cursor c = { .m = store_meta(rs->v->store) };
	uint8_t from[META_KEY_MAX + 1] = { 0 };
	int r;

	/* The first key after the last one seen. */
	memcpy(from, rs->after, rs->after_len);
	r = c.m->ops->iter_new(c.m, from, rs->after_len ? rs->after_len + 1 : 0, &c.it);
	if (r < 0)
		return r;
	cursor_next(&c);
	rs->page.len = 0;
	txn_clear(&rs->unsure);
	copy_state_put_mixed(&rs->page);
	copy_state_put_mixed(&rs->unsure.meta);
	rs->nr_fetched = rs->next_fetched = rs->nr_stale = rs->next_stale = 0;
	rs->nr_kept = rs->next_kept = 0;
	rs->eof = rep->eof;
	rs->key_bytes += rep->items.len;
	count_bytes(rs, rep->items.len);
	r = merge_page(rs, &c, &rep->items);
	c.m->ops->iter_free(c.it);
	if (!r && !rs->eof && !rep->items.len)
		r = -EBADMSG;
	if (!r && rs->nr_fetched)
		r = c.m->ops->apply(c.m, rs->unsure.meta.buf, rs->unsure.meta.len, false);
	return r;
}

/* In a worker: a file of many pieces takes its time. One step. */
static int remove_some(struct store *s, void *ctx)
{
	struct resync *rs = ctx;
	int r = 0;

	for (size_t n = 0; !r && n < REMOVES && rs->next_stale < rs->nr_stale; n++) {
		r = checksums_remove_file_some(store_meta(s), store_data(s), rs->stale[rs->next_stale], &rs->removal);
		rs->next_stale += !r;
	}
	return r < 0 ? r : 0;
}

/* In a worker, too. Stops behind a backing file that is too short. */
static int check_some(struct store *s, void *ctx)
{
	struct resync *rs = ctx;
	int r = 0;

	for (size_t n = 0; !r && n < REMOVES && rs->next_kept < rs->nr_kept; n++)
		r = lengths_verify(store_lengths(s), rs->kept[rs->next_kept++]);
	return r;
}

static void remove_stale(struct resync *rs);

static void removed(void *ctx, int status)
{
	struct resync *rs = ctx;

	if (!rs->over && status == -ENODATA)
		status = lengths_save_missing(store_lengths(rs->v->store), rs->kept[rs->next_kept - 1]);
	if (!rs->over && status < 0)
		fail(rs, "old data cannot be checked or removed", status);
	else if (!rs->over)
		remove_stale(rs);
	unref(rs);
}

static void remove_stale(struct resync *rs)
{
	bool checks = rs->next_kept < rs->nr_kept;

	if (!checks && rs->next_stale == rs->nr_stale)
		next_fetches(rs);
	else
		start_work(rs, checks ? check_some : remove_some, removed, "old data cannot be checked or removed");
}

static void keys_done(void *ctx, int status, const void *msg)
{
	struct resync *rs = ctx;

	if (!rs->over && !asks_again(rs, status)) {
		if (!status)
			status = take_page(rs, msg);
		progress(rs);
		if (status < 0)
			fail(rs, "metadata cannot be fetched", status);
		else
			remove_stale(rs);
	}
	unref(rs);
}

static void next_page(struct resync *rs)
{
	struct msg_copy_keys_req m = { .fs = rs->v->fs,
				       .epoch = rs->epoch,
				       .after = { rs->after, (uint32_t)rs->after_len },
				       .max_bytes = PAGE_BYTES };
	int r = must_pause(rs) ? 0 : ask_server(rs, MSG_copy_keys, &m, keys_done, rs);

	if (r < 0)
		fail(rs, "metadata cannot be fetched", r);
}

/* ---- beginning, giving up ---- */

static void prepared(void *ctx, int status)
{
	struct resync *rs = ctx;

	if (!rs->over && status < 0)
		fail(rs, "old data cannot be checked or freed", status);
	else if (!rs->over)
		next_page(rs);
	unref(rs);
}

int resync_start(struct volume *v, uint64_t epoch, struct wire_logpos pos)
{
	struct resync *rs = calloc(1, sizeof(*rs));
	char dir[PATH_MAX];
	int r = rs ? spool_open(&rs->spool, volume_locate(v, dir) ? dir : v->svc->conf.spool_dir) : -ENOMEM;

	/* A worker that frees data of removed inodes goes by keys that it has read. */
	if (!r && (v->nr_workers || v->recovering))
		r = -EBUSY;
	if (!r)
		r = resync_prepare_store(v);
	v->wanted_ms = r < 0 ? volume_now_ms(v) : 0;
	if (r < 0) {
		/* Busy: a worker has the store, the next attempt is soon. */
		if (r != -EBUSY)
			log_error("resync", "%s: cannot start the resync: %s", v->name, strerror(-r));
		if (rs)
			spool_close(&rs->spool);
		free(rs);
		return r;
	}
	rs->v = v;
	rs->epoch = epoch;
	rs->from = rs->spooled = pos;
	rs->refs = 2;
	rs->started_ms = rs->logged_ms = volume_now_ms(v);
	batch_init(&rs->page);
	txn_init(&rs->unsure);
	uv_timer_init(v->svc->conf.loop, &rs->slice);
	rs->slice.data = rs;
	v->refs++;
	v->resync = rs;
	log_info("resync", "%s: copying from node %u at %" PRIu64, v->name, v->following.node, pos.lsn);
	rs->refs++;
	resync_prepare_data(v, &rs->over, prepared, rs);
	return 0;
}

uint64_t resync_bytes(const struct volume *v)
{
	return v->resync ? v->resync->bytes + v->resync->key_bytes : 0;
}

void resync_abort(struct volume *v)
{
	if (v->resync)
		end(v->resync);
}
