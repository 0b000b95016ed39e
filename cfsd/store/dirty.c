/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/dirty.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cfsd/store/store_length.h"
#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/hash.h"
#include "common/nsec.h"
#include "fs/inode/inode.h"

enum { KIND_FILE = 'U', KIND_STATE = 'W', KIND_AT = 9, KEY_LEN = 18, VALUE_LEN = 16 };
/* As long as Linux leaves a page dirty, so that these syncs write little early. */
enum { PERIOD_MS = 30000 };
enum { SYNC_BUDGET_NS = 100 * 1000 * 1000 };

#define NONE UINT64_MAX

/* What is unsynced in a file. */
struct span {
	uint64_t from; /* the first byte that may have been written */
	uint64_t length; /* of the backing file before it grew */
};

static const struct span clean = { NONE, NONE };

struct dirty_file {
	uint64_t ino;
	struct span span;
	struct span since_sync; /* since the sync with the number `sync` began */
	uint64_t sync;
	uint64_t last_record;
	bool is_overwritten; /* so an fsync leaves `span.from`, or each would cost another sync */
	UT_hash_handle hh;
};

void dirty_init(struct dirty *d, struct meta *meta, struct data *data)
{
	*d = (struct dirty){ .meta = meta,
			     .data = data,
			     .period_ms = PERIOD_MS,
			     .sync_budget_ns = SYNC_BUDGET_NS,
			     .nr_affordable = DIRTY_SYNCS_MAX,
			     .is_frozen = true };
	pthread_mutex_init(&d->lock, NULL);
}

void dirty_release(struct dirty *d)
{
	HASH_FREE_ALL(d->files);
	pthread_mutex_destroy(&d->lock);
}

static struct dirty_file *find(const struct dirty *d, uint64_t ino)
{
	return HASH_LOOKUP(d->files, ino, ino);
}

/* NULL: there is no memory. */
static struct dirty_file *find_or_add(struct dirty *d, uint64_t ino)
{
	struct dirty_file *f = find(d, ino);

	if (f)
		return f;
	f = malloc(sizeof(*f));
	if (!f)
		return NULL;
	*f = (struct dirty_file){ .ino = ino, .span = clean, .since_sync = clean };
	HASH_ADD(hh, d->files, ino, sizeof(f->ino), f);
	return f;
}

/* ---- keys ---- */

static int put_file(const struct dirty_file *f, struct batch *b)
{
	uint8_t val[VALUE_LEN];

	put_le64(val, f->span.from);
	put_le64(val + 8, f->span.length);
	return batch_put_key(b, KEY_LOCAL(KIND_FILE, f->ino), val, sizeof(val));
}

static int drop_file(struct dirty *d, struct dirty_file *f, struct batch *b)
{
	uint64_t ino = f->ino;

	HASH_DEL(d->files, f);
	free(f);
	return batch_del_key(b, KEY_LOCAL(KIND_FILE, ino));
}

static int put_state(bool covers_all, struct batch *b)
{
	return batch_put_key(b, KEY_LOCAL(KIND_STATE, 0), &(uint8_t){ covers_all }, 1);
}

/*
 * Lock held, so that the keys change in the order of the decisions. Not by meta_commit(), which
 * would cost the next fsync a checkpoint: no record relies on a mark that is less than durable and
 * missing from the intent log.
 */
static int save(struct dirty *d, const struct batch *b)
{
	return b->err || !b->len ? b->err : d->meta->ops->apply(d->meta, b->buf, b->len, false);
}

static int load_files(struct dirty *d, const struct fs_view *view)
{
	VIEW_SCAN(s, view, KEY_LOCAL(KIND_FILE, 0), VIEW_SAME_NUMBER);

	while (view_next(&s) && s.at.klen == KEY_LEN &&
	       ((const uint8_t *)s.at.key)[KIND_AT] == KIND_FILE) {
		const uint8_t *key = s.at.key, *val = s.at.val;
		struct dirty_file *f = find_or_add(d, get_be64(key + KIND_AT + 1));

		if (!f)
			return -ENOMEM;
		f->is_overwritten = true;
		f->span = s.at.vlen == VALUE_LEN ?
				  (struct span){ get_le64(val), get_le64(val + 8) } :
				  (struct span){ 0 };
	}
	return s.err;
}

int dirty_load(struct dirty *d)
{
	LOCK_SCOPE(&d->lock);
	const struct fs_view view = meta_view(d->meta);
	VIEW_VALUE(val);
	int r = view_get(&view, KEY_LOCAL(KIND_STATE, 0), &val);

	if (r < 0 && r != -ENOENT)
		return r;
	d->state = r < 0 ? DIRTY_OFF : DIRTY_ON;
	d->covers_all = !r && (val.len != 1 || *(const uint8_t *)val.p);
	HASH_FREE_ALL(d->files);
	return load_files(d, &view);
}

void dirty_freeze(struct dirty *d, bool is_frozen)
{
	LOCK_SCOPE(&d->lock);

	d->is_frozen = is_frozen;
}

bool dirty_enable(struct dirty *d)
{
	LOCK_SCOPE(&d->lock);

	if (d->state != DIRTY_OFF)
		return false;
	d->state = DIRTY_STARTING;
	return true;
}

/* ---- records ---- */

static bool has_cut(const struct trims *t, uint64_t ino, uint64_t off, uint64_t end)
{
	uint64_t cut, cut_end;

	return trims_find(t, ino, off, &cut, &cut_end) && cut < end;
}

/* From which byte on no power loss can bring back an inode that has data in the backing file. */
static uint64_t first_unused(struct dirty *d, const struct trims *t, uint64_t ino)
{
	const struct fs_view view = meta_view(d->meta);
	struct inode in;
	int r;

	if (has_cut(t, ino, 0, UINT64_MAX))
		return NONE;
	r = inode_load_stored(&view, ino, &in);
	if (r < 0)
		return r == -ESTALE ? 0 : NONE;
	return in.layout == INODE_INLINE || !in.blocks ? 0 : in.size;
}

/* 1: the metadata must be synced before the write. */
static int note_overwrite(struct dirty *d, struct dirty_file *f)
{
	BATCH_SCOPE(now);
	int r;

	f->span.from = 0;
	f->is_overwritten = true;
	d->nr_overwritten++;
	/* The key that ends either state follows this record's batch in LevelDB's log. */
	if (d->covers_all || d->state == DIRTY_STARTING)
		return 0;
	d->covers_all = d->nr_overwritten > DIRTY_SYNCS_MAX && d->sync_ns >= d->sync_budget_ns;
	if (d->covers_all) {
		d->nr_affordable = d->nr_overwritten - 1;
		put_state(true, &now);
	} else {
		put_file(f, &now);
	}
	r = save(d, &now);
	return r < 0 ? r : 1;
}

static int note_write(struct dirty *d, const struct trims *t, const struct extent *e,
		      struct batch *b)
{
	struct dirty_file *f = find_or_add(d, e->ino);
	uint64_t unused;
	int r = 0;

	if (!f)
		return -ENOMEM;
	f->last_record = d->nr_records + 1;
	f->since_sync.from = MIN(f->since_sync.from, e->off);
	/* A power loss empties this range for as long as its note of store_rewrite.h exists. */
	f->is_overwritten |= has_cut(t, e->ino, e->off, e->off + e->len);
	if (e->off >= f->span.from)
		return 0;
	unused = first_unused(d, t, e->ino);
	if (e->off >= unused)
		f->span.from = unused;
	else
		r = note_overwrite(d, f);
	put_file(f, b);
	return r;
}

static int note_extent(struct dirty *d, const struct trims *t, const struct extent *e,
		       struct batch *b)
{
	LOCK_SCOPE(&d->lock);
	struct dirty_file *f;

	if (d->state == DIRTY_OFF)
		return 0;
	switch (e->kind) {
	case EXTENT_WRITE:
	case EXTENT_APPEND:
	case EXTENT_COPY:
		return note_write(d, t, e, b);
	case EXTENT_RESERVE: /* it frees cuts at once */
		return has_cut(t, e->ino, e->off, e->off + e->len) ? note_write(d, t, e, b) : 0;
	case EXTENT_REMOVE:
		f = find(d, e->ino);
		return f ? drop_file(d, f, b) : 0;
	case EXTENT_TRUNCATE: /* the bytes stay until these are durable */
	case EXTENT_PUNCH:
		break;
	}
	return 0;
}

int dirty_note_extent(struct dirty *d, const struct trims *t, const struct extent *e,
		      struct batch *b)
{
	int r = note_extent(d, t, e, b);
	uint64_t start_ns;

	if (r <= 0)
		return r;
	start_ns = clock_ns(CLOCK_MONOTONIC);
	r = meta_sync(d->meta);
	d->sync_ns += clock_ns(CLOCK_MONOTONIC) - start_ns;
	return r;
}

int dirty_note_growth(struct dirty *d, uint64_t ino, uint64_t length, struct batch *b)
{
	LOCK_SCOPE(&d->lock);
	struct dirty_file *f = d->state == DIRTY_OFF ? NULL : find_or_add(d, ino);

	if (!f)
		return d->state == DIRTY_OFF ? 0 : -ENOMEM;
	f->last_record = d->nr_records + 1;
	f->since_sync.length = MIN(f->since_sync.length, length);
	if (length >= f->span.length)
		return 0;
	f->span.length = length;
	return put_file(f, b);
}

void dirty_note_applied(struct dirty *d)
{
	LOCK_SCOPE(&d->lock);

	d->nr_records++;
}

/* ---- syncs ---- */

/* The kernel reports lost pages once, perhaps to another sync. */
static bool may_clear(const struct dirty *d)
{
	return !d->is_frozen && !d->data->has_failed_sync;
}

uint64_t dirty_sync_begin(struct dirty *d, uint64_t ino)
{
	LOCK_SCOPE(&d->lock);

	d->nr_syncs++;
	for (struct dirty_file *f = ino ? find(d, ino) : d->files; f; f = ino ? NULL : f->hh.next) {
		/* The sync may miss the writes of a record that is being applied. */
		if (f->last_record > d->nr_records)
			continue;
		f->sync = d->nr_syncs;
		f->since_sync = clean;
	}
	return d->nr_syncs;
}

static void shrink(struct dirty *d, struct dirty_file *f, struct batch *b)
{
	struct span was = f->span;

	f->span.length = f->since_sync.length;
	if (!f->is_overwritten)
		f->span.from = f->since_sync.from;
	if (f->span.from == NONE && f->span.length == NONE)
		drop_file(d, f, b);
	else if (f->span.from != was.from || f->span.length != was.length)
		put_file(f, b);
}

int dirty_sync_end(struct dirty *d, uint64_t ino, uint64_t number)
{
	LOCK_SCOPE(&d->lock);
	struct dirty_file *f = ino ? find(d, ino) : d->files, *next;
	BATCH_SCOPE(b);

	for (; f && may_clear(d); f = next) {
		next = ino ? NULL : f->hh.next;
		if (f->sync == number)
			shrink(d, f, &b);
	}
	return save(d, &b);
}

struct dirty_moment dirty_moment(struct dirty *d, bool is_background)
{
	LOCK_SCOPE(&d->lock);

	return (struct dirty_moment){ is_background ? d->last_period_start : d->nr_records,
				      d->state };
}

/* Has a record made marks that are only in its batch so far? */
static bool is_within_record(const struct dirty *d)
{
	for (const struct dirty_file *f = d->files; f; f = f->hh.next)
		if (f->last_record > d->nr_records)
			return true;
	return false;
}

int dirty_clear(struct dirty *d, struct dirty_moment at)
{
	LOCK_SCOPE(&d->lock);
	struct dirty_file *f, *next;
	BATCH_SCOPE(b);

	if (!may_clear(d))
		return 0;
	if (at.state == DIRTY_STARTING && d->state == DIRTY_STARTING) {
		d->state = DIRTY_ON;
		d->covers_all = is_within_record(d);
		put_state(d->covers_all, &b);
	}
	HASH_ITER(hh, d->files, f, next)
		if (f->last_record <= at.nr_records)
			drop_file(d, f, &b);
	return save(d, &b);
}

int dirty_next_period(struct dirty *d)
{
	LOCK_SCOPE(&d->lock);
	BATCH_SCOPE(b);
	int r;

	/* Each file has its own mark too. */
	if (d->covers_all && d->nr_overwritten <= d->nr_affordable && may_clear(d)) {
		d->covers_all = false;
		put_state(false, &b);
	}
	d->nr_overwritten = 0;
	d->sync_ns = 0;
	d->last_period_start = d->period_start;
	d->period_start = d->nr_records;
	r = save(d, &b);
	return r < 0 ? r : d->files || b.len || d->state == DIRTY_STARTING;
}

/* ---- a recovery ---- */

uint64_t dirty_durable_length(struct dirty *d, uint64_t ino)
{
	LOCK_SCOPE(&d->lock);
	const struct dirty_file *f = find(d, ino);

	return d->state != DIRTY_ON ? 0 : f ? f->span.length : NONE;
}

int dirty_walk(struct dirty *d, dirty_fn *fn, void *ctx)
{
	LOCK_SCOPE(&d->lock);
	int r = d->state != DIRTY_ON || d->covers_all;

	for (const struct dirty_file *f = d->files; !r && f; f = f->hh.next)
		r = f->span.from == NONE ? 0 : fn(ctx, f->ino, f->span.from);
	return r;
}

int dirty_list(struct dirty *d, uint64_t **inodes, size_t *nr)
{
	LOCK_SCOPE(&d->lock);
	int r = d->state != DIRTY_ON || d->covers_all;

	for (const struct dirty_file *f = d->files; !r && f; f = f->hh.next)
		r = ARRAY_ADD(*inodes, *nr, f->ino);
	return r;
}

int dirty_forget(struct dirty *d, struct batch *b)
{
	LOCK_SCOPE(&d->lock);

	for (const struct dirty_file *f = d->files; f; f = f->hh.next)
		batch_del_key(b, KEY_LOCAL(KIND_FILE, f->ino));
	return d->state == DIRTY_ON ? put_state(false, b) : b->err;
}
