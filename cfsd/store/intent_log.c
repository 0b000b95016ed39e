/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/intent_log.h"

#include <errno.h>
#include <sys/param.h>

#include "common/cleanup.h"
#include "common/log.h"

/* Beyond these sizes, to write the bytes twice costs more than the flushes that it saves. */
enum { RECORD_MAX = 256 << 10, PENDING_MAX = 1 << 20 };

void intent_log_init(struct intent_log *l, struct meta *meta, struct unsynced *unsynced,
		     uint64_t boot)
{
	*l = (struct intent_log){ .unsynced = unsynced,
				  .file = { .meta = meta, .data = unsynced->data, .boot = boot } };
	l->file.size_limit = INTENT_SIZE_MAX;
	pthread_mutex_init(&l->disk_lock, NULL);
	pthread_mutex_init(&l->lock, NULL);
}

void intent_log_release(struct intent_log *l)
{
	if (l->file.write)
		intent_file_finish_append(&l->file, true);
	intent_file_close(&l->file);
	wire_writer_release(&l->pending);
	pthread_mutex_destroy(&l->disk_lock);
	pthread_mutex_destroy(&l->lock);
}

int intent_log_open(struct intent_log *l, struct intent_contents *ret_c)
{
	int r = intent_file_open(&l->file, ret_c);

	l->needs_full_sync = !r && (ret_c->end || ret_c->is_damaged || l->file.format.has_sectors);
	l->needs_restart = true;
	return r;
}

int intent_log_note_replayed(struct intent_log *l)
{
	BATCH_SCOPE(b);
	int r;

	intent_file_restart(&l->file, false, &b);
	r = meta_commit(l->file.meta, &b, true);
	l->needs_full_sync = r < 0;
	return r;
}

bool intent_log_is_used(const struct intent_log *l)
{
	return l->state == INTENT_ON || l->needs_full_sync;
}

/* ---- records ---- */

/* Only plain writes can be repeated over a file in any later state. */
static bool can_replay(const struct record *rec)
{
	struct extent e;
	size_t pos = 0;

	while (extent_next(rec->extents, rec->extents_len, &pos, &e) > 0)
		if (e.kind != EXTENT_WRITE && e.kind != EXTENT_APPEND && e.kind != EXTENT_REMOVE)
			return false;
	return true;
}

/* Lock held. */
static void set_recording(struct intent_log *l, bool is_recording)
{
	wire_writer_release(&l->pending);
	l->pending = (struct wire_writer){ 0 };
	l->is_recording = is_recording;
}

static void stop_recording(struct intent_log *l)
{
	LOCK_SCOPE(&l->lock);

	set_recording(l, false);
}

void intent_log_note(struct intent_log *l, const struct record *rec, const struct batch *batch,
		     bool is_rewrite)
{
	LOCK_SCOPE(&l->lock);
	size_t len = batch->len + rec->extents_len;

	if (!l->is_recording)
		return;
	l->nr_records++;
	if (is_rewrite || len > RECORD_MAX || l->pending.len + len > l->pending_max ||
	    !can_replay(rec) || intent_entry_add(&l->pending, rec, batch) < 0)
		set_recording(l, false);
}

/* ---- syncs ---- */

static uint64_t count_records(struct intent_log *l)
{
	LOCK_SCOPE(&l->lock);

	return l->nr_records;
}

/*
 * Disk lock held. Ends an append of the store's thread: whoever needs the file does that first.
 * 0, -EINPROGRESS unless it WAITS, or -EAGAIN if it has failed.
 */
static int finish_append(struct intent_log *l, bool waits)
{
	int r;

	if (!l->file.write)
		return 0;
	r = intent_file_finish_append(&l->file, waits);
	if (r == -EINPROGRESS)
		return r;
	if (r < 0)
		stop_recording(l);
	else
		l->nr_durable = l->nr_written;
	return r < 0 ? -EAGAIN : 0;
}

/* Takes the pending records, unless the first NR_NEEDED are durable. Returns the number of the
 * last. */
static int64_t take_pending(struct intent_log *l, uint64_t nr_needed, struct wire_writer *ret_entry)
{
	LOCK_SCOPE(&l->lock);

	/* The log lacks the keys that were changed outside records, and a record may depend on
	 * them. */
	if (!l->is_recording || l->nr_commits != l->file.meta->nr_commits)
		return -EAGAIN;
	if (l->nr_durable >= nr_needed)
		return (int64_t)l->nr_durable;
	if (!intent_file_fits(&l->file, &l->pending))
		return -EAGAIN;
	*ret_entry = l->pending;
	l->pending = (struct wire_writer){ 0 };
	return (int64_t)l->nr_records;
}

/* Those who wait for the disk lock meanwhile share the next entry. */
static int flush(struct intent_log *l, uint64_t ino, uint64_t nr_needed)
{
	LOCK_SCOPE(&l->disk_lock);
	struct wire_writer entry = { 0 };
	int64_t nr;
	int r = finish_append(l, true);

	if (r < 0 || !unsynced_rely_on_log(l->unsynced, ino, l->first_change))
		return -EAGAIN;
	nr = take_pending(l, nr_needed, &entry);
	if (nr < 0)
		return (int)nr;
	if (entry.len) {
		l->needs_restart = true;
		r = intent_file_append(&l->file, &entry);
	}
	wire_writer_release(&entry);
	/* No entry may follow one that is perhaps torn. The checkpoint reports a failing disk. */
	if (r < 0) {
		stop_recording(l);
		return -EAGAIN;
	}
	l->nr_durable = (uint64_t)nr;
	return 0;
}

int intent_log_sync(struct intent_log *l, uint64_t ino)
{
	return l->state == INTENT_ON ? flush(l, ino, count_records(l)) : -EAGAIN;
}

bool intent_log_writes_async(const struct intent_log *l)
{
	return l->state == INTENT_ON && l->file.is_async;
}

struct intent_wish intent_log_wish(struct intent_log *l, uint64_t ino)
{
	return (struct intent_wish){ ino, count_records(l) };
}

/* Disk lock held, and no append is under way. */
static int start_append(struct intent_log *l, uint64_t nr_needed, int notify)
{
	struct wire_writer entry = { 0 };
	int64_t nr = take_pending(l, nr_needed, &entry);
	int r = nr < 0 ? (int)nr : 0;

	if (entry.len) {
		l->needs_restart = true;
		l->nr_written = (uint64_t)nr;
		r = intent_file_start_append(&l->file, &entry, notify) < 0 ? -EAGAIN : -EINPROGRESS;
		if (r == -EAGAIN)
			stop_recording(l);
	}
	wire_writer_release(&entry);
	return r;
}

/* Disk lock held. */
static int advance(struct intent_log *l, struct intent_wish *wish, int notify)
{
	int r = finish_append(l, false);

	if (wish->is_written)
		return l->nr_durable >= wish->nr_records ? 0 : r ?: -EAGAIN;
	if (r == -EAGAIN || !intent_log_writes_async(l) ||
	    !unsynced_rely_on_log(l->unsynced, wish->ino, l->first_change))
		return -EAGAIN;
	if (!r)
		r = start_append(l, wish->nr_records, notify);
	wish->is_written = r == -EINPROGRESS && l->nr_written >= wish->nr_records;
	return r;
}

int intent_log_try_sync(struct intent_log *l, struct intent_wish *wish, int notify)
{
	int r;

	if (pthread_mutex_trylock(&l->disk_lock) != 0)
		return wish->is_written && l->nr_durable >= wish->nr_records ? 0 : -EAGAIN;
	r = advance(l, wish, notify);
	pthread_mutex_unlock(&l->disk_lock);
	return r;
}

/* Returns whether the recording had no gap. *RET_NR: the records so far. */
static bool restart_recording(struct intent_log *l, uint64_t *ret_nr)
{
	LOCK_SCOPE(&l->lock);
	bool was_recording = l->is_recording;

	set_recording(l, l->state == INTENT_ON);
	l->pending_max = (size_t)MIN(PENDING_MAX, l->file.size / 4);
	*ret_nr = l->nr_records;
	return was_recording;
}

/*
 * Disk lock held. The recording restarts first: whatever it misses is in the files and in the
 * metadata by then. All logged files are synced, not only those that rely on the log, or else
 * concurrent writers would send each other into checkpoints for ever. IS_LAST: no entry follows.
 */
static int checkpoint(struct intent_log *l, bool is_last)
{
	uint64_t number = ++l->nr_checkpoints, old_first = l->first_change, nr;
	bool was_recording = restart_recording(l, &nr);
	bool continues = l->state == INTENT_ON && !is_last;
	bool restarts = (l->needs_restart || is_last) && (continues || l->file.format.generation);
	struct meta *m = l->file.meta;
	BATCH_SCOPE(b);
	int r = 0;

	l->first_change = unsynced_next_change(l->unsynced);
	if (l->needs_full_sync)
		r = unsynced_sync(l->unsynced, 0);
	else if (old_first)
		r = unsynced_sync_logged(l->unsynced, old_first, was_recording);
	/* The kernel reports lost pages once, perhaps to another sync. The log may have the only
	 * copy. */
	if (!r && restarts && l->file.data->has_failed_sync)
		r = -EIO;
	if (!r && restarts)
		r = intent_file_restart(&l->file, continues, &b);
	l->nr_commits = m->nr_commits;
	if (!r)
		r = m->ops->apply(m, b.buf, b.len, true);
	if (r < 0) {
		stop_recording(l);
		l->needs_full_sync = true;
		l->needs_restart |= restarts;
		return r;
	}
	l->needs_full_sync = false;
	l->needs_restart &= !restarts;
	l->nr_durable = nr;
	l->last_checkpoint = number;
	return 0;
}

static int join_checkpoint(struct intent_log *l, uint64_t nr_begun)
{
	LOCK_SCOPE(&l->disk_lock);

	finish_append(l, true);
	return l->last_checkpoint > nr_begun ? 0 : checkpoint(l, false);
}

int intent_log_checkpoint(struct intent_log *l)
{
	if (intent_log_is_used(l))
		return join_checkpoint(l, l->nr_checkpoints);
	return meta_sync(l->file.meta);
}

/* ---- beginning and end ---- */

bool intent_log_begin(struct intent_log *l, bool has_sectors)
{
	bool is_new_format = has_sectors && !atomic_exchange(&l->wants_sectors, true);
	enum intent_state off = INTENT_OFF;

	return atomic_compare_exchange_strong(&l->state, &off, INTENT_PREPARING) || is_new_format;
}

/* Disk lock held. Ends all entries, and goes to the state NEXT. */
static int end(struct intent_log *l, enum intent_state next)
{
	int r;

	finish_append(l, true);
	r = intent_log_is_used(l) ? checkpoint(l, true) : 0;
	if (r < 0)
		return r;
	stop_recording(l);
	intent_file_close(&l->file);
	l->state = next;
	return 0;
}

static int create(struct intent_log *l)
{
	LOCK_SCOPE(&l->disk_lock);
	bool has_sectors = l->wants_sectors;
	int r;

	if (l->state != INTENT_PREPARING &&
	    (l->state != INTENT_ON || l->file.has_sectors == has_sectors))
		return 0;
	r = end(l, INTENT_PREPARING);
	if (r < 0 && l->state == INTENT_ON)
		return r;
	if (!r)
		r = intent_file_create(&l->file, has_sectors);
	l->needs_restart = true;
	l->state = r < 0 ? INTENT_NO_SPACE : INTENT_ON;
	return r == -ENODEV ? 0 : r;
}

int intent_log_prepare(struct intent_log *l)
{
	/* The log is of use only for files whose unsynced changes are known. */
	int r = unsynced_has_unlisted(l->unsynced) ? unsynced_sync(l->unsynced, 0) : 0;

	return r < 0 ? r : create(l);
}

int intent_log_end(struct intent_log *l)
{
	LOCK_SCOPE(&l->disk_lock);

	return end(l, INTENT_OFF);
}

int intent_log_check(struct intent_log *l)
{
	LOCK_SCOPE(&l->disk_lock);
	int r;

	finish_append(l, true);
	r = intent_log_is_used(l) ? intent_file_check(&l->file) : 0;
	if (r <= 0)
		return r;
	log_error("data", "the intent log is damaged: replacing it. Check this node's disk");
	r = end(l, l->state == INTENT_ON ? INTENT_OFF : l->state);
	if (!r)
		r = l->file.data->ops->remove(l->file.data, INTENT_INO);
	return r < 0 ? r : 1;
}
