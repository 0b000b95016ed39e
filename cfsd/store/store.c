/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One copy of one filesystem: opening, applying records, making them durable.
 *
 * Threads: everything on the store's thread, but store_sync() and store_free_step(), which workers call at the same time. The parts that the two
 * share have their own locks.
 */
#include "cfsd/store/store.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cfsd/store/boot_note.h"
#include "cfsd/store/checksum_flip.h"
#include "cfsd/store/checksum_update.h"
#include "cfsd/store/dirty.h"
#include "cfsd/store/intent_log.h"
#include "cfsd/store/intent_replay.h"
#include "cfsd/store/store_free.h"
#include "cfsd/store/store_length.h"
#include "cfsd/store/store_redo.h"
#include "cfsd/disk/key_journal.h"
#include "cfsd/disk/witness.h"
#include "common/cleanup.h"
#include "common/fault.h"
#include "common/log.h"
#include "fs/inode/blocks.h"
#include "fs/inode/inode.h"
#include "fs/kv/store_keys.h"
#include "fs/quota/quota.h"

struct store {
	struct meta *meta;
	struct data *data;
	struct wire_logpos pos;
	struct fs_view view;
	struct wire_logpos loss;
	bool formatted;
	int broken; /* the errno that ended this copy */
	struct redo redo;
	struct batch scratch; /* of store_apply */
	struct freeing freeing;
	bool begins_to_cut; /* the next store_free_step() */
	struct lengths lengths;
	struct checksums checksums;
	struct flip_search flips;
	struct damage damage;
	struct dirty dirty;
	struct unsynced unsynced;
	struct intent_log intent_log;
	struct key_journal journal;
	struct witness *witness; /* may be NULL */
};

struct meta *store_meta(struct store *s)
{
	return s->meta;
}

struct data *store_data(struct store *s)
{
	return s->data;
}

struct lengths *store_lengths(struct store *s)
{
	return &s->lengths;
}

struct checksums *store_checksums(struct store *s)
{
	return &s->checksums;
}

struct damage *store_damage(struct store *s)
{
	return &s->damage;
}

struct intent_log *store_intent_log(struct store *s)
{
	return &s->intent_log;
}

struct dirty *store_dirty(struct store *s)
{
	return &s->dirty;
}

struct witness *store_witness(struct store *s)
{
	return s->witness;
}

struct key_journal *store_journal(struct store *s)
{
	return &s->journal;
}

bool store_is_unreadable(const struct store *s)
{
	return atomic_load(&s->meta->unreadable) || atomic_load(&s->data->unreadable);
}

uint64_t damage_nr_known(struct store *s)
{
	uint64_t nr = damage_nr_blocks(store_damage(s));

	for (const struct missing *m = store_lengths(s)->missing; m; m = m->hh.next)
		nr += blocks_of(m->end) - m->off / BLOCK_SIZE;
	return nr;
}

bool damage_is_known(struct store *s)
{
	const struct damaged_chunk *chunk = store_damage(s)->chunks;

	while (chunk && chunk->blocks == chunk->undecided)
		chunk = chunk->hh.next;
	return chunk || store_lengths(s)->missing || store_is_unreadable(s);
}

void store_forget_read_errors(struct store *s)
{
	atomic_store(&s->meta->unreadable, false);
	atomic_store(&s->data->unreadable, false);
}

int store_space(struct store *s, uint64_t *ret_total, uint64_t *ret_free)
{
	uint64_t total, left, reserve;
	int r = s->data->ops->space(s->data, &total, &left);

	if (r < 0)
		return r;
	reserve = s->meta->ops->reserve(s->meta);
	*ret_total = total;
	*ret_free = left > reserve ? left - reserve : 0;
	return 0;
}

bool store_is_formatted(const struct store *s)
{
	return s->formatted;
}

struct wire_logpos store_position(const struct store *s)
{
	return s->pos;
}

/* From here on it may hold what the version that made it does not know; and what that did not count is to be. */
static int raise_format(struct meta *m)
{
	BATCH_SCOPE(b);

	store_keys_put_format(&b);
	store_keys_put_count(&b, &(struct store_count){ .next = INODE_ROOT });
	return meta_commit(m, &b, true);
}

struct wire_logpos store_loss(const struct store *s)
{
	return s->loss;
}

static int load(struct store *s)
{
	struct store_keys st;
	int r = store_keys_load(&s->view, &st);

	if (!r && st.older)
		r = raise_format(s->meta);
	if (r < 0)
		return r;
	s->formatted = st.formatted;
	s->pos = st.pos;
	s->view.counters = st.counters;
	s->loss = st.loss;
	r = lengths_load(&s->lengths, s->pos.lsn);
	if (!r)
		r = checksums_load(&s->checksums);
	if (!r)
		r = damage_load(&s->damage, s->meta);
	if (!r)
		r = key_journal_load(&s->journal, &s->view, s->pos);
	return r < 0 ? r : freeing_load(&s->freeing, &s->view);
}

int store_reload(struct store *s)
{
	struct rewrites *w = &s->freeing.rewrites;
	int r = intent_log_end(&s->intent_log);

	if (!r)
		r = redo_forget(s->data);
	if (!r)
		r = rewrites_settle(w, s->meta, s->data, 0);
	if (!r)
		r = load(s);
	witness_note_position(s->witness, s->pos.lsn);
	return r < 0 ? r : rewrites_open(w, s->meta, s->data, s->pos.lsn, false);
}

static int change_data(struct store *s, const struct extent *e)
{
	struct data *d = s->data;
	int r;

	switch (e->kind) {
	case EXTENT_WRITE:
	case EXTENT_APPEND:
		return d->ops->write(d, e->ino, e->bytes, e->len, e->off);
	case EXTENT_COPY:
		return trims_copy(&s->freeing.trims, d, e);
	case EXTENT_TRUNCATE:
	case EXTENT_PUNCH:
	case EXTENT_REMOVE:
		return 0; /* store_free_step() */
	case EXTENT_RESERVE:
		r = trims_do_now(&s->freeing.trims, s->meta, d, e->ino, e->off, e->off + e->len);
		return r < 0 ? r : d->ops->reserve(d, e->ino, e->off, e->len);
	}
	return -EBADMSG;
}

/* Noted when it is done: a sync that runs meanwhile must not forget a change that it has not seen. */
static int apply_extent(struct store *s, const struct extent *e)
{
	bool changes = e->kind != EXTENT_TRUNCATE && e->kind != EXTENT_PUNCH && e->kind != EXTENT_REMOVE;
	uint64_t rewrite_lsn = s->freeing.rewrites.noted > s->pos.lsn ? s->freeing.rewrites.noted : 0;
	int r = change_data(s, e), noted;

	if (r == -EIO && (e->kind == EXTENT_WRITE || e->kind == EXTENT_COPY) &&
	    checksum_update_drop_bad_sectors(&(struct checksum_update){ &s->checksums, &s->damage }, e))
		r = change_data(s, e);
	noted = changes ? unsynced_note(&s->unsynced, e->ino, rewrite_lsn) : 0;
	if (e->kind == EXTENT_REMOVE)
		unsynced_note_removal(&s->unsynced, e->ino);
	return r < 0 ? r : noted;
}

/* Those that go before the batch, appends, or those that come after it. */
static int apply_extents(struct store *s, const void *buf, size_t len, bool appends)
{
	struct extent e;
	size_t pos = 0;
	int r;

	while ((r = extent_next(buf, len, &pos, &e)) > 0) {
		if ((e.kind == EXTENT_APPEND) == appends)
			r = apply_extent(s, &e);
		if (r < 0)
			break;
	}
	return r;
}

/* ---- the view ---- */

ssize_t store_read(struct store *s, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	ssize_t n = s->data->ops->read(s->data, ino, buf, len, off);

	if (n > 0)
		trims_mask(&s->freeing.trims, ino, buf, (size_t)n, off);
	return n;
}

struct checked_read {
	struct store *store;
	bool is_bad;
};

static void block_found(void *ctx, uint64_t ino, uint64_t block, enum block_state state)
{
	struct checked_read *rd = ctx;
	struct damage *d = &rd->store->damage;

	/* The rows of a broken store may be ahead of its data. */
	if (!rd->store->broken)
		damage_note(d, ino, block, state);
	if (state == BLOCK_BAD && !rd->is_bad)
		d->refused = (struct chunk_id){ ino, block / CHUNK_BLOCKS };
	rd->is_bad |= state == BLOCK_BAD;
}

ssize_t store_read_checked(struct store *s, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	struct checked_read rd = { .store = s };
	ssize_t n = checksums_read(&s->checksums, ino, buf, len, off, block_found, &rd);
	int r = 0;

	if (n >= 0 && ((size_t)n < len || lengths_has_missing(&s->lengths, ino)))
		r = s->broken ? s->broken : lengths_check(&s->lengths, ino, off, off + len);
	return r < 0 ? r : rd.is_bad ? -EIO : n;
}

/* A block on a bad sector counts as damaged, so that it is repaired and its neighbours stay readable. */
static ssize_t read_around_bad_sectors(struct store *s, uint64_t ino, uint64_t first, size_t nr, uint8_t *buf,
				       struct block_check *ret_checks)
{
	ssize_t n = checksums_read_blocks(&s->checksums, ino, first, nr, buf, ret_checks), total = 0;

	if (n != -EIO || !s->data->unreadable)
		return n;
	for (size_t i = 0; i < nr; i++, buf += BLOCK_SIZE) {
		n = checksums_read_raw(&s->checksums, ino, first + i, 1, buf);
		if (n == -EIO) {
			memset(buf, 0, BLOCK_SIZE);
			ret_checks[i] = (struct block_check){ .state = BLOCK_BAD };
			n = BLOCK_SIZE;
		} else if ((n = checksums_read_blocks(&s->checksums, ino, first + i, 1, buf, &ret_checks[i])) < 0) {
			return n;
		}
		total += n;
	}
	return total;
}

int store_read_blocks(struct store *s, uint64_t ino, uint64_t first, size_t nr, void *buf, struct block_check *ret_checks)
{
	struct checked_read rd = { .store = s };
	ssize_t n = s->broken ? s->broken : read_around_bad_sectors(s, ino, first, nr, buf, ret_checks);
	bool may_lack;

	if (n < 0)
		return (int)n;
	may_lack = ((size_t)n < nr * BLOCK_SIZE || lengths_has_missing(&s->lengths, ino)) &&
		   lengths_check(&s->lengths, ino, first * BLOCK_SIZE, (first + nr) * BLOCK_SIZE) < 0;
	for (size_t i = 0; i < nr; i++) {
		uint64_t off = (first + i) * BLOCK_SIZE;

		if (may_lack && ret_checks[i].state != BLOCK_GOOD && lengths_lacks(&s->lengths, ino, off, off + BLOCK_SIZE))
			ret_checks[i].state = BLOCK_CUT;
		block_found(&rd, ino, first + i, ret_checks[i].state);
	}
	return 0;
}

bool store_lacks_lengths(const struct store *s)
{
	return s->lengths.next_adopted;
}

int store_adopt_lengths(struct store *s)
{
	return s->broken ? s->broken : lengths_adopt(&s->lengths, s->pos.lsn);
}

bool store_has_cuts(const struct store *s, uint64_t ino)
{
	uint64_t off, end;

	return trims_find(&s->freeing.trims, ino, 0, &off, &end);
}

static ssize_t view_read(void *files, uint64_t ino, void *buf, size_t len, uint64_t off)
{
	return store_read_checked(files, ino, buf, len, off);
}

static int view_room(void *files, uint64_t *ret_total, uint64_t *ret_free)
{
	return store_space(files, ret_total, ret_free);
}

static int view_check(void *files, uint64_t ino, uint64_t off, uint64_t len)
{
	_cleanup_free_ void *buf = malloc(CHUNK_SIZE);
	ssize_t n = buf ? 0 : -ENOMEM;

	for (uint64_t end = off + len; n >= 0 && off < end; off += CHUNK_SIZE - off % CHUNK_SIZE)
		n = store_read_checked(files, ino, buf, (size_t)MIN(end - off, CHUNK_SIZE - off % CHUNK_SIZE), off);
	return n < 0 ? (int)n : 0;
}

static bool view_shares(void *files, uint64_t ino)
{
	struct data *d = store_data(files);

	return d->ops->shares && d->ops->shares(d, ino);
}

static bool view_is_scattered(void *files, uint64_t ino, uint64_t off, uint64_t end)
{
	return data_span(store_data(files), ino, off, end) < end;
}

static int view_seek(void *files, uint64_t ino, uint64_t off, bool hole, uint64_t *ret_off)
{
	struct store *s = files;
	struct data *d = s->data;
	uint64_t at = off, cut, end;
	int r = lengths_check(&s->lengths, ino, off, UINT64_MAX);

	/* Lost bytes must not be noted as a hole, so the rest of such a file counts as data. */
	if (r == -EIO) {
		*ret_off = hole ? INODE_SIZE_MAX : off;
		return 0;
	}
	if (!r)
		r = d->ops->seek(d, ino, at, hole, &at);
	while (!r && trims_find(&s->freeing.trims, ino, hole ? off : at, &cut, &end)) {
		if (hole && cut < at)
			at = cut > off ? cut : off;
		if (hole || cut > at)
			break;
		r = end == UINT64_MAX ? -ENXIO : d->ops->seek(d, ino, end, false, &at);
	}
	if (!r)
		*ret_off = at;
	return r;
}

/* A hole in the backing file under a checksum is damage. */
static uint64_t view_blank_end(void *files, uint64_t ino, uint64_t off, uint64_t end)
{
	struct data *d = store_data(files);
	uint64_t data = end, row;
	int r;

	if (checksums_next_row(store_meta(files), ino, off, &row) < 0 || row <= off)
		return off;
	end = MIN(end, row);
	r = view_seek(files, ino, off, false, &data);
	if (!r && data < end && d->ops->uncache_reserved) {
		d->ops->uncache_reserved(d, ino, data, row);
		data = end;
		r = view_seek(files, ino, off, false, &data);
	}
	return r < 0 && r != -ENXIO ? off : MAX(off, MIN(data, end));
}

static uint64_t view_size_max(void *files)
{
	struct data *d = store_data(files);

	return d->ops->size_max ? d->ops->size_max(d) : UINT64_MAX;
}

static void make_view(struct store *s)
{
	static const struct fs_disk disk = { view_check, view_shares, view_is_scattered, view_seek, view_blank_end, view_size_max };

	s->view = meta_view(s->meta);
	s->view.files = s;
	s->view.read = view_read;
	s->view.room = view_room;
	s->view.disk = &disk;
}

const struct fs_view *store_view(const struct store *s)
{
	return &s->view;
}

/* ---- after a crash ---- */

static int redo_again(void *ctx, const void *extents, size_t len)
{
	struct store *s = ctx;
	int r = lengths_note_redo(&s->lengths, extents, len, s->pos.lsn);

	return r < 0 ? r : apply_extents(s, extents, len, false);
}

/*
 * Space that is reserved beyond the end is part of the backing file, and of its noted length. A file
 * that has lost bytes must stay short, or they would read as zeros.
 */
static int shorten(struct data *d, const struct inode *in)
{
	uint64_t end = in->reserved_end * BLOCK_SIZE, length;
	int r = data_length(d, in->ino, &length);

	if (!r)
		r = data_shorten(d, in->ino, in->size);
	end = r ? 0 : MIN(end, length);
	return end > in->size ? d->ops->reserve(d, in->ino, in->size, end - in->size) : r;
}

/* What is in the backing file beyond what the inode says, or without an inode that uses it, goes. */
static int trim(struct store *s, uint64_t ino)
{
	struct data *d = s->data;
	struct inode in;
	int r = inode_load_stored(&s->view, ino, &in);

	if (r < 0 && r != -ESTALE)
		return r;
	/* Reads as zeros, and what an earlier truncation left there is still needed. */
	if (!r && trims_has_end(&s->freeing.trims, ino, in.size))
		return 0;
	return r || in.layout == INODE_INLINE ? d->ops->remove(d, ino) : shorten(d, &in);
}

/* The record has left no mark of its appends (dirty.h), so their end must be durable. */
static int redo_undo(void *ctx, const void *extents, size_t len)
{
	struct store *s = ctx;
	struct extent e;
	size_t pos = 0;
	int r;

	while ((r = extent_next(extents, len, &pos, &e)) > 0) {
		if (e.kind == EXTENT_APPEND)
			r = trim(s, e.ino);
		if (r >= 0 && e.kind == EXTENT_APPEND)
			r = s->data->ops->sync(s->data, e.ino);
		if (r < 0)
			break;
	}
	return r;
}

struct logged {
	struct store *store;
	const struct intent_contents *log;
};

static int log_shows_loss(void *ctx, const void *extents, size_t len)
{
	const struct logged *l = ctx;

	return intent_shows_loss(l->log, &l->store->checksums, l->store->pos.lsn, (struct wire_blob){ extents, (uint32_t)len });
}

/* 1: writes were lost without a reboot. That is durably noted then, so the next opening agrees if this one is killed. */
static int find_loss(struct store *s, const struct intent_contents *log, const struct witness *w)
{
	int state = boot_note_load(s->meta), r;

	if (state < 0 || state == BOOT_NOTE_LOST)
		return state < 0 ? state : 1;
	r = state != BOOT_NOTE_CLOSED && witness_saw_loss(w, s->pos.lsn);
	/* Without the slots, nobody can tell whether the last record is complete. */
	if (!r && state == BOOT_NOTE_THIS_BOOT)
		r = !redo_is_readable(s->data);
	if (!r && log->end && log->boot == s->redo.boot)
		r = redo_peek(&s->redo, s->data, s->pos, log_shows_loss, &(struct logged){ s, log });
	if (r <= 0)
		return r;
	log_warn("store", "a replica has lost writes without a reboot, as when a disk fails or is mounted again");
	r = boot_note_lost(s->meta);
	return r < 0 ? r : 1;
}

/* A repair may have lost marks, and restored metadata is of another moment than the files. */
bool store_has_true_marks(struct store *s)
{
	return s->damage.doubt != DOUBT_OLD_SUMS && boot_note_load(s->meta) != BOOT_NOTE_REPAIRED;
}

bool store_has_only_lost_power(struct store *s)
{
	/* The last recovery has dropped its marks, and the decisions on those blocks may be lost. */
	if (s->damage.doubt != DOUBT_NONE && !s->damage.is_doubt_new)
		return false;
	return boot_note_load(s->meta) == BOOT_NOTE_OTHER_BOOT && store_has_true_marks(s) && !checksums_is_doubt_forbidden(s->meta);
}

static int note_shortened_files(struct store *s, const struct intent_contents *log)
{
	bool has_marks = s->pos.lsn && store_has_true_marks(s);
	int r = dirty_load(&s->dirty);

	for (size_t i = 0; !r && has_marks && i < log->nr_records; i++)
		r = lengths_note_replay(&s->lengths, log->records[i].rec.extents, log->records[i].rec.extents_len);
	return r;
}

/* -EBADMSG: the keys need a repair, as after the loss of a record in LevelDB's log. */
static int replay(struct store *s, const struct intent_contents *log)
{
	struct intent_replay rp = intent_replay_plan(log, s->pos.lsn);
	/* A replay that was interrupted may have closed the gap. */
	bool needs_repair = rp.has_gap || (log->is_damaged && boot_note_load(s->meta) == BOOT_NOTE_REPAIRED);
	int r = rp.lacks_records ? boot_note_repaired(s->meta) : 0;

	if (log->is_flawed)
		log_error("data", "the intent log is damaged%s. Check this node's disk",
			  rp.lacks_records ? ", so synced changes may be missing" : "");
	if (!r && log->is_damaged)
		r = checksums_forbid_doubt(s->meta);
	if (!r)
		r = intent_replay_batches(&rp, s->meta);
	if (!r)
		r = load(s);
	if (!r)
		r = note_shortened_files(s, log);
	if (!r)
		r = intent_replay_writes(&rp, &s->checksums);
	if (r < 0)
		return r;
	if (log->nr_records)
		log_info("data", "replayed %zu changes from the intent log", log->nr_records);
	if (!needs_repair)
		return intent_log_note_replayed(&s->intent_log);
	r = meta_sync(s->meta);
	return r < 0 ? r : -EBADMSG;
}

/* After a kill it completes the last record. After lost writes it restores those that were synced. */
static int bring_up_to_date(struct store *s, const struct witness *w)
{
	__attribute__((cleanup(intent_contents_release))) struct intent_contents log = { 0 };
	bool is_lost, is_rebooted, replays, is_complete;
	int r = intent_log_open(&s->intent_log, &log);

	if (!r)
		r = load(s);
	if (!r)
		r = find_loss(s, &log, w);
	if (r < 0)
		return r;
	is_lost = r;
	/* A log without a readable entry names no boot. */
	is_rebooted = log.boot ? log.boot != s->redo.boot : boot_note_load(s->meta) == BOOT_NOTE_OTHER_BOOT;
	replays = intent_log_is_used(&s->intent_log) && (is_lost || is_rebooted);
	/* The file goes, because a bad sector anywhere in a slot would fail record after record. */
	r = is_lost || !redo_is_readable(s->data) ? s->data->ops->remove(s->data, 0) : 0;
	if (!r && replays)
		r = replay(s, &log);
	/* A slot has no checksum, so it is used only if it must be. */
	is_complete = witness_saw_applied(w, s->pos.lsn);
	if (!r)
		r = redo_recover(&s->redo, s->data, s->pos, is_complete ? NULL : redo_again, redo_undo, s);
	if (!r)
		r = rewrites_open(&s->freeing.rewrites, s->meta, s->data, s->pos.lsn, is_lost);
	/* The page cache still has what the damaged entries held. */
	if (!r && !replays && log.is_flawed)
		r = intent_log_check(&s->intent_log);
	/* What could not be read was replaced, or will be met again. */
	s->data->unreadable = false;
	return r < 0 ? r : dirty_load(&s->dirty);
}

int store_open_in(uint64_t boot, struct meta *meta, struct data *data, struct store **ret_s)
{
	return store_open_witnessed(boot, NULL, meta, data, ret_s);
}

int store_open_witnessed(uint64_t boot, struct witness *w, struct meta *meta, struct data *data, struct store **ret_s)
{
	struct store *s = calloc(1, sizeof(*s));
	int r;

	if (!s)
		return -ENOMEM;
	s->meta = meta;
	s->data = data;
	s->lengths.meta = meta;
	s->lengths.data = data;
	s->lengths.trims = &s->freeing.trims;
	s->lengths.dirty = &s->dirty;
	s->checksums = (struct checksums){ .meta = meta, .data = data, .trims = &s->freeing.trims, .lengths = &s->lengths,
					   .flips = &s->flips };
	s->redo.boot = s->freeing.rewrites.boot = boot;
	s->freeing.removed = true;
	trims_init(&s->freeing.trims);
	dirty_init(&s->dirty, meta, data);
	unsynced_init(&s->unsynced, data, &s->dirty);
	intent_log_init(&s->intent_log, meta, &s->unsynced, boot);
	make_view(s);
	r = bring_up_to_date(s, w);
	if (r < 0) {
		store_detach(s, &meta, &data);
		return r;
	}
	s->witness = w;
	witness_begin(w, s->pos.lsn);
	*ret_s = s;
	return 0;
}

int store_open(struct meta *meta, struct data *data, struct store **ret_s)
{
	return store_open_in(0, meta, data, ret_s);
}

void store_detach(struct store *s, struct meta **ret_meta, struct data **ret_data)
{
	*ret_meta = s->meta;
	*ret_data = s->data;
	witness_close(s->witness);
	intent_log_release(&s->intent_log);
	unsynced_release(&s->unsynced);
	dirty_release(&s->dirty);
	batch_release(&s->scratch);
	key_journal_release(&s->journal);
	trims_release(&s->freeing.trims);
	lengths_release(&s->lengths);
	damage_release(&s->damage);
	redo_release(&s->redo);
	free(s);
}

void store_close(struct store *s)
{
	struct meta *meta;
	struct data *data;

	if (!s)
		return;
	store_detach(s, &meta, &data);
	meta->ops->close(meta);
	data->ops->close(data);
}

/* Everything in it can be decoded; *counters and *loss are what it leaves them at. */
static int check_record(const struct record *rec, struct fs_counters *counters, struct wire_logpos *loss)
{
	struct batch_item b;
	struct extent e;
	size_t pos = 0;
	int r;

	while ((r = batch_next(rec->batch, rec->batch_len, &pos, &b)) > 0) {
		r = 0;
		if (b.val && meta_key_is_system(b.key, b.klen, STORE_KEY_NEXT_INO))
			r = store_keys_counters_decode(b.val, b.vlen, counters);
		else if (b.val && meta_key_is_system(b.key, b.klen, STORE_KEY_LOSS))
			r = store_keys_loss_decode(b.val, b.vlen, loss);
		if (r < 0)
			return r;
	}
	pos = 0;
	while (!r && (r = extent_next(rec->extents, rec->extents_len, &pos, &e)) > 0)
		r = 0;
	return r;
}

static int note_extent(struct store *s, const struct extent *e)
{
	struct trims *t = &s->freeing.trims;
	struct batch *b = &s->scratch;

	switch (e->kind) {
	case EXTENT_WRITE:
	case EXTENT_APPEND:
	case EXTENT_COPY:
		return trims_written(t, e->ino, e->off, e->off + e->len, b);
	case EXTENT_TRUNCATE:
		return trims_cut(t, e->ino, e->off, UINT64_MAX, b);
	case EXTENT_PUNCH:
		return trims_cut(t, e->ino, e->off, e->off + e->len, b);
	case EXTENT_RESERVE:
		return 0; /* change_data() */
	case EXTENT_REMOVE:
		break;
	}
	batch_put_key(b, KEY_REMOVED(e->ino), "", 0);
	return trims_forget(t, e->ino, b);
}

/* Into the record's batch: the checksums, and which data is to go. *ret_removes: that of whole inodes. */
static int note_extents(struct store *s, const struct record *rec, bool *ret_removes, bool *ret_meets_damage)
{
	__attribute__((cleanup(checksum_update_release))) struct checksum_update sums = { &s->checksums, &s->damage };
	struct extent e;
	size_t pos = 0;
	int r;

	while ((r = extent_next(rec->extents, rec->extents_len, &pos, &e)) > 0) {
		rewrites_note(&s->freeing.rewrites, &s->freeing.trims, &e, rec->pos.lsn, &s->scratch);
		r = checksum_update_extent(&sums, &e);
		if (!r)
			r = dirty_note_extent(&s->dirty, &s->freeing.trims, &e, &s->scratch);
		if (!r)
			r = note_extent(s, &e);
		if (r < 0)
			return r;
		*ret_removes |= e.kind == EXTENT_REMOVE;
	}
	*ret_meets_damage = sums.has_met_damage;
	return r < 0 ? r : checksum_update_finish(&sums, rec->extents, rec->extents_len, &s->scratch);
}

/* After a record that notes a loss, the data of any file may differ between replicas. So it breaks the journal. */
static int apply_checked(struct store *s, const struct record *rec, bool notes_loss)
{
	bool removes = false, meets_damage = false;
	int r;

	s->scratch.len = 0;
	s->scratch.err = 0;
	batch_append(&s->scratch, rec->batch, rec->batch_len);
	store_keys_put_position(&s->scratch, rec->pos);
	if (!notes_loss)
		key_journal_add(&s->journal, rec->prev, rec->pos, (struct wire_blob){ rec->batch, (uint32_t)rec->batch_len }, &s->scratch);
	trims_defer_keys(&s->freeing.trims);
	r = note_extents(s, rec, &removes, &meets_damage);
	r = trims_add_keys(&s->freeing.trims, &s->scratch) ?: r;
	if (!r)
		r = lengths_note(&s->lengths, rec->extents, rec->extents_len, rec->pos.lsn, &s->scratch);
	if (!r)
		r = s->scratch.err;
	if (r < 0)
		return r;
	if (rec->extents_len)
		r = redo_save(&s->redo, s->data, rec);
	if (!r)
		r = apply_extents(s, rec->extents, rec->extents_len, true);
	if (!r)
		r = fault_hit(FAULT_store_after_appends);
	for (struct damaged_chunk *c = s->damage.chunks; !r && meets_damage && c; c = c->hh.next)
		r = MIN(damage_save(&s->damage, c), 0);
	/* Without its record, that damage would pass for a lost write after a power loss. */
	if (!r)
		r = s->meta->ops->apply(s->meta, s->scratch.buf, s->scratch.len, meets_damage);
	if (removes)
		atomic_store(&s->freeing.removed, true);
	if (!r)
		r = fault_hit(FAULT_store_after_batch);
	if (!r)
		r = apply_extents(s, rec->extents, rec->extents_len, false);
	return r;
}

static int apply_records(struct store *s, const struct record *rec, size_t nr)
{
	struct fs_counters counters = s->view.counters;
	struct wire_logpos loss = s->loss;
	int r;

	if (s->broken)
		return s->broken;
	if (rec->prev.epoch != s->pos.epoch || rec->prev.lsn != s->pos.lsn)
		return -ESTALE;
	if (rec->pos.lsn != rec->prev.lsn + nr || rec->pos.epoch < rec->prev.epoch)
		return -EBADMSG;
	r = check_record(rec, &counters, &loss);
	if (!r)
		r = fault_hit(FAULT_store_apply);
	if (r < 0)
		return r;
	r = apply_checked(s, rec, loss.epoch != s->loss.epoch || loss.lsn != s->loss.lsn);
	/* So a filesystem answers that has shut down. It will drop its cache. */
	if (r == -EIO || r == -EROFS)
		witness_note_loss(s->witness);
	if (r < 0)
		return s->broken = r;
	witness_note_position(s->witness, rec->pos.lsn);
	intent_log_note(&s->intent_log, rec, &s->scratch, s->freeing.rewrites.noted > s->pos.lsn);
	s->pos = rec->pos;
	s->freeing.rewrites.written = rec->pos.lsn;
	dirty_note_applied(&s->dirty);
	s->view.counters = counters;
	s->loss = loss;
	s->formatted = true;
	return 0;
}

int store_apply(struct store *s, const struct record *rec)
{
	return apply_records(s, rec, 1);
}

int store_apply_joined(struct store *s, const struct joined *j)
{
	struct record rec = { .prev = j->prev, .pos = j->pos, .batch = j->batch.buf, .batch_len = j->batch.len };

	return j->batch.err ? j->batch.err : apply_records(s, &rec, j->nr);
}

int store_format(struct store *s, uint64_t epoch, uint64_t now_ns)
{
	struct fs_counters counters = { .next_ino = INODE_ROOT + 1, .nr_inodes = 1 };
	struct inode root = {
		.ino = INODE_ROOT,
		.mode = S_IFDIR | 0755,
		.nlink = 2,
		.atime = now_ns,
		.mtime = now_ns,
		.ctime = now_ns,
		.btime = now_ns,
		.change = 1,
		.parent = INODE_ROOT,
		.flags = INODE_COUNTED,
	};
	struct txn t;
	int r;

	if (s->pos.lsn)
		return -EEXIST;
	txn_init(&t);
	inode_save(&t, &root);
	quota_settle(&s->view, 0, &t, true, NULL);
	store_keys_put_format(&t.meta);
	store_keys_put_counters(&t.meta, &counters);
	r = txn_error(&t);
	if (!r)
		r = store_apply(s, &(struct record){ .pos = { .epoch = epoch, .lsn = 1 },
						     .batch = t.meta.buf,
						     .batch_len = t.meta.len });
	txn_release(&t);
	return r;
}

/* A sync of all files clears the marks up to the moment AT. */
static int sync_in_place(struct store *s, uint64_t ino, struct dirty_moment at)
{
	uint64_t written = s->freeing.rewrites.written;
	int r = unsynced_sync(&s->unsynced, ino);

	if (!r && !ino)
		r = lengths_note_synced(&s->lengths, written);
	if (!r)
		r = rewrites_settle(&s->freeing.rewrites, s->meta, s->data, ino);
	if (!r && !ino)
		r = dirty_clear(&s->dirty, at);
	if (!r)
		r = intent_log_checkpoint(&s->intent_log);
	if (!r)
		unsynced_forget_rewrites(&s->unsynced, ino, written);
	return r;
}

int store_sync(struct store *s, uint64_t ino)
{
	int r = ino ? intent_log_sync(&s->intent_log, ino) : -EAGAIN;

	return r == -EAGAIN ? sync_in_place(s, ino, dirty_moment(&s->dirty, false)) : r;
}

int store_sync_in_background(struct store *s)
{
	return sync_in_place(s, 0, dirty_moment(&s->dirty, true));
}

/* ---- data of what was removed, truncated, punched away ---- */

bool store_has_removed(const struct store *s)
{
	return freeing_any(&s->freeing);
}

bool store_has_many_cuts(const struct store *s)
{
	return trims_are_many(&s->freeing.trims);
}

int store_free_next(struct store *s)
{
	bool begins_to_cut = s->freeing.what == FREE_NOTHING && trims_any(&s->freeing.trims);
	int r = s->broken;

	/* The last record is complete. If it were done again after a kill, it could write what it has cut off itself, and nothing would cut that. */
	if (!r && begins_to_cut)
		r = redo_forget(s->data);
	if (!r)
		r = freeing_next(&s->freeing, s->meta);
	s->begins_to_cut = begins_to_cut;
	/* The list and its keys may differ now. */
	if (r < 0)
		s->broken = r;
	return r;
}

int store_free_step(struct store *s)
{
	/* A replay must not bring back bytes that were cut. */
	int r = s->begins_to_cut && intent_log_is_used(&s->intent_log) ? intent_log_checkpoint(&s->intent_log) : 0;

	return r < 0 ? r : freeing_step(&s->freeing, s->meta, s->data);
}

int store_settle(struct store *s)
{
	int r = 0;

	while (r >= 0 && store_has_removed(s)) {
		r = store_free_next(s);
		if (r > 0)
			r = store_free_step(s);
	}
	return r;
}
