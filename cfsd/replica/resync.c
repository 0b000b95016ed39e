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
 * Where the journals allow it, the pages have only the keys that have changed (catch_up.h). An interrupted copy never does that.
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

#include "cfsd/core/pace.h"
#include "cfsd/disk/key_journal.h"
#include "cfsd/repair/block_transfer.h"
#include "cfsd/replica/catch_up.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/volume/errand.h"
#include "cfsd/replica/follow.h"
#include "cfsd/volume/room_io.h"
#include "cfsd/store/store_length.h"
#include "cfsd/repair/salvage.h"
#include "cfsd/replica/removal_check.h"
#include "cfsd/replica/resync_page.h"
#include "cfsd/replica/resync_prepare.h"
#include "cfsd/replica/resync_spool.h"
#include "cfsd/replica/verify.h"
#include "cluster/config/config_spread.h"
#include "common/cleanup.h"
#include "common/log.h"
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

struct resync {
	struct volume *v; /* holds a reference while refs > 0 */
	uint64_t epoch;
	struct wire_logpos from, spooled;
	bool over;     /* aborted or complete: late answers are ignored */
	unsigned refs; /* the volume's, one for each call, worker and timer */

	struct spool spool;
	uint64_t nr_spooled, nr_applied;

	struct catch_up *catch_up; /* NULL: all keys are fetched */
	bool is_listing;
	struct resync_page page;
	size_t next_fetched, next_stale, next_kept; /* the first entry of each of the page's lists that is still to do */
	struct file_removal removal; /* of the stale file */
	struct fetch fetches[FETCHES];
	unsigned nr_busy, nr_refusals;

	struct verify verify;
	uint64_t due_us; /* Nothing more is asked for before then. */

	uv_timer_t slice;
	uint64_t key_bytes, files, bytes, started_ms, logged_ms;
};

static void list_changes(struct resync *rs);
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
	resync_page_release(&rs->page);
	verify_release(&rs->verify);
	catch_up_free(rs->catch_up);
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
		 " records waiting", rs->v->name, rs->page.nr_seen, rs->files, rs->bytes >> 20, rs->nr_spooled - rs->nr_applied);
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
		 " MiB fetched, %" PRIu64 " records, %" PRIu64 " ms", v->name, pos.lsn, rs->page.nr_seen, rs->files,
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

/* Some of its entries may be of records that this resync has undone. */
static int clear_journal(struct store *s)
{
	struct journal_trim all = { 0 };
	int more = 1, r = 0;

	while (!r && more) {
		BATCH_SCOPE(b);

		more = key_journal_trim(store_view(s), &all, &b);
		r = more < 0 ? more : meta_commit(store_meta(s), &b, false);
	}
	return r;
}

/* Data was written below the store. */
static int sync_everything(struct store *s, void *ctx)
{
	const struct resync *rs = ctx;
	int r = rs->catch_up ? 0 : salvage_sweep(s);

	if (!r)
		r = clear_journal(s);
	if (!r)
		r = store_data(s)->ops->sync(store_data(s), 0);
	if (!r)
		r = store_sync(s, 0);
	if (r < 0)
		return r;
	return rs->catch_up ? verify_listed_keys(&rs->verify, store_meta(s), &rs->catch_up->keys) : verify_keys(&rs->verify, store_meta(s));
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

	lengths_replace(store_lengths(rs->v->store), f->ino, MIN(length, f->size), &rs->page.keys);
	if (f->lost_end)
		lengths_put_missing(f->ino, f->lost_off, f->lost_end, &rs->page.keys);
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
		(rs->is_listing ? list_changes : next_page)(rs);
		return;
	}
	for (size_t i = 0; i < FETCHES && !rs->over; i++)
		if (rs->fetches[i].paused)
			fetch_data(&rs->fetches[i]);
}

static void apply_page(struct resync *rs)
{
	struct meta *m = store_meta(rs->v->store);
	int r = rs->page.keys.err;

	if (!r && rs->page.keys.len)
		r = m->ops->apply(m, rs->page.keys.buf, rs->page.keys.len, false);
	if (r < 0)
		fail(rs, "metadata cannot be stored", r);
	else if (rs->page.eof)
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
	for (size_t i = 0; !rs->over && i < FETCHES && rs->next_fetched < rs->page.nr_fetched; i++) {
		const struct wanted_file *file = &rs->page.fetched[rs->next_fetched];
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

/* MSG is the reply to copy_values or to copy_keys. */
static int take_page(struct resync *rs, const void *msg)
{
	const struct msg_copy_values_rep *values = msg;
	const struct msg_copy_keys_rep *range = msg;
	const size_t len = rs->catch_up ? values->items.len : range->items.len;

	rs->next_fetched = rs->next_stale = rs->next_kept = 0;
	rs->key_bytes += len;
	count_bytes(rs, len);
	rs->page.store = rs->v->store;
	return rs->catch_up ? resync_page_take_values(&rs->page, rs->catch_up, values) : resync_page_take_range(&rs->page, range);
}

/* In a worker: a file of many pieces takes its time. One step. */
static int remove_some(struct store *s, void *ctx)
{
	struct resync *rs = ctx;
	int r = 0;

	for (size_t n = 0; !r && n < REMOVES && rs->next_stale < rs->page.nr_stale; n++) {
		r = checksums_remove_file_some(store_meta(s), store_data(s), rs->page.stale[rs->next_stale], &rs->removal);
		rs->next_stale += !r;
	}
	return r < 0 ? r : 0;
}

/* In a worker, too. Stops behind a backing file that is too short. */
static int check_some(struct store *s, void *ctx)
{
	struct resync *rs = ctx;
	int r = 0;

	for (size_t n = 0; !r && n < REMOVES && rs->next_kept < rs->page.nr_kept; n++)
		r = lengths_verify(store_lengths(s), rs->page.kept[rs->next_kept++]);
	return r;
}

static void remove_stale(struct resync *rs);

static void removed(void *ctx, int status)
{
	struct resync *rs = ctx;

	if (!rs->over && status == -ENODATA)
		status = lengths_save_missing(store_lengths(rs->v->store), rs->page.kept[rs->next_kept - 1]);
	if (!rs->over && status < 0)
		fail(rs, "old data cannot be checked or removed", status);
	else if (!rs->over)
		remove_stale(rs);
	unref(rs);
}

static void remove_stale(struct resync *rs)
{
	bool checks = rs->next_kept < rs->page.nr_kept;

	if (!checks && rs->next_stale == rs->page.nr_stale)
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
				       .after = { rs->page.after, (uint32_t)rs->page.after_len },
				       .max_bytes = PAGE_BYTES };
	struct msg_copy_values_req values = { .fs = m.fs, .epoch = m.epoch };
	int r;

	if (must_pause(rs))
		return;
	if (rs->catch_up)
		values.keys = catch_up_next_keys(rs->catch_up);
	r = rs->catch_up ? ask_server(rs, MSG_copy_values, &values, keys_done, rs) : ask_server(rs, MSG_copy_keys, &m, keys_done, rs);
	if (r < 0)
		fail(rs, "metadata cannot be fetched", r);
}

/* ---- beginning, giving up ---- */

static int finish_list(struct store *s, void *ctx)
{
	(void)s;
	return catch_up_finish(((struct resync *)ctx)->catch_up);
}

static void begin_pages(void *ctx, int status)
{
	struct resync *rs = ctx;

	if (!rs->over && status < 0)
		fail(rs, "the changed keys cannot be listed", status);
	else if (!rs->over)
		next_page(rs);
	unref(rs);
}

static void prepared(void *ctx, int status)
{
	struct resync *rs = ctx;

	if (!rs->over && status < 0)
		fail(rs, "old data cannot be checked or freed", status);
	else if (!rs->over && rs->catch_up)
		start_work(rs, finish_list, begin_pages, "the changed keys cannot be listed");
	else if (!rs->over)
		next_page(rs);
	unref(rs);
}

static void prepare_data(struct resync *rs)
{
	struct volume *v = rs->v;

	log_info("resync", "%s: copying from node %u at %" PRIu64 ": %s", v->name, v->following.node, rs->from.lsn,
		 rs->catch_up ? "only what has changed" : "comparing all files");
	rs->is_listing = false;
	rs->refs++;
	resync_prepare_data(v, rs->catch_up ? &rs->catch_up->doubted : NULL, &rs->over, prepared, rs);
}

/* STATUS 1: the server has more. After any error all keys are fetched, which fails too if the server is gone. */
static void changes_merged(void *ctx, int status)
{
	struct resync *rs = ctx;

	if (status < 0)
		catch_up_free(TAKE_PTR(rs->catch_up));
	if (!rs->over)
		(status > 0 ? list_changes : prepare_data)(rs);
	unref(rs);
}

static int merge_changes(struct store *s, void *ctx)
{
	return catch_up_merge(((struct resync *)ctx)->catch_up, s);
}

static void changes_done(void *ctx, int status, const void *msg)
{
	struct resync *rs = ctx;

	if (rs->over || asks_again(rs, status)) {
		unref(rs);
		return;
	}
	status = status ?: catch_up_take(rs->catch_up, msg) ?: errand_work(rs->v, merge_changes, changes_merged, rs);
	if (status < 0)
		changes_merged(rs, status);
}

static void list_changes(struct resync *rs)
{
	struct msg_copy_changes_req m = { .fs = rs->v->fs, .epoch = rs->epoch };
	int r = catch_up_ask(rs->catch_up, rs->v->store, &m) ?: ask_server(rs, MSG_copy_changes, &m, changes_done, rs);

	rs->is_listing = true;
	if (r < 0) {
		rs->refs++;
		changes_merged(rs, r);
	}
}

int resync_start(struct volume *v, uint64_t epoch, struct wire_logpos pos)
{
	struct resync *rs = calloc(1, sizeof(*rs));
	char dir[PATH_MAX];
	int r = rs ? spool_open(&rs->spool, volume_locate(v, dir) ? dir : v->svc->conf.spool_dir) : -ENOMEM;

	/* A worker that frees data of removed inodes goes by keys that it has read. */
	if (!r && (v->nr_workers || v->recovering))
		r = -EBUSY;
	if (!r) {
		rs->catch_up = catch_up_new(v, pos);
		r = resync_prepare_store(v);
	}
	v->wanted_ms = r < 0 ? volume_now_ms(v) : 0;
	if (r < 0) {
		/* Busy: a worker has the store, the next attempt is soon. */
		if (r != -EBUSY)
			log_error("resync", "%s: cannot start the resync: %s", v->name, strerror(-r));
		if (rs) {
			spool_close(&rs->spool);
			catch_up_free(rs->catch_up);
		}
		free(rs);
		return r;
	}
	if (v->distrust && !rs->catch_up)
		removal_check_note_rebuild(v);
	rs->v = v;
	rs->epoch = epoch;
	rs->from = rs->spooled = pos;
	rs->refs = 2;
	rs->started_ms = rs->logged_ms = volume_now_ms(v);
	resync_page_init(&rs->page, &rs->verify);
	uv_timer_init(v->svc->conf.loop, &rs->slice);
	rs->slice.data = rs;
	v->refs++;
	v->resync = rs;
	(rs->catch_up ? list_changes : prepare_data)(rs);
	return 0;
}

uint64_t resync_bytes(const struct volume *v)
{
	return v->resync ? v->resync->bytes + v->resync->key_bytes : 0;
}

void resync_abort(struct volume *v)
{
	if (!v->resync)
		return;
	log_info("resync", "%s: resync stopped before its end", v->name);
	end(v->resync);
}
