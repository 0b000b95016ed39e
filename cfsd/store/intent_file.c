/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/intent_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cfsd/store/copy_state.h"
#include "cfsd/store/store_length.h"
#include "common/bytes.h"
#include "common/log.h"
#include "fs/kv/store_keys.h"

#define KEY_GENERATION KEY_LOCAL('I', 0)

/* An entry's head: checksum, generation, boot, length. A record's: two lsns, two lengths. */
enum { ENTRY_HEAD = 32, RECORD_HEAD = 24 };
enum { SIZE_MIN = 16 * INTENT_PAGE, SPACE_PER_SIZE = 64 };

static uint64_t whole_pages(uint64_t len)
{
	return (len + INTENT_PAGE - 1) / INTENT_PAGE * INTENT_PAGE;
}

static uint64_t sum_of_entry(const uint8_t *entry, size_t len, uint64_t off)
{
	return XXH3_64bits_withSeed(entry + 8, len - 8, off);
}

/* ---- writing ---- */

/* The file is written once, so that a sync of an entry changes nothing in the disk's own journal.
 */
static int fill_with_zeros(struct intent_file *f)
{
	_cleanup_free_ void *zeros = calloc(1, SIZE_MIN);
	const struct data_ops *ops = f->data->ops;
	uint64_t total, free_bytes = 0;
	int r = zeros ? ops->space(f->data, &total, &free_bytes) : -ENOMEM;

	f->size = MIN(free_bytes / SPACE_PER_SIZE, f->size_limit) / SIZE_MIN * SIZE_MIN;
	if (!r)
		r = ops->remove(f->data, INTENT_INO);
	for (uint64_t off = 0; !r && off < f->size; off += SIZE_MIN)
		r = ops->write(f->data, INTENT_INO, zeros, SIZE_MIN, off);
	if (!r && f->size)
		return ops->sync(f->data, INTENT_INO);
	ops->remove(f->data, INTENT_INO);
	return -ENODEV;
}

int intent_file_create(struct intent_file *f)
{
	int r = data_length(f->data, INTENT_INO, &f->size);

	if (r < 0)
		return r;
	if (!f->generation || f->size < SIZE_MIN || f->size > INTENT_SIZE_MAX)
		return fill_with_zeros(f);
	/* The process that made it may have been killed before its sync. */
	return f->data->ops->sync(f->data, INTENT_INO);
}

int intent_file_restart(struct intent_file *f, struct batch *b)
{
	uint8_t val[sizeof(uint64_t)];

	f->end = 0;
	put_le64(val, ++f->generation);
	return batch_put_key(b, KEY_GENERATION, val, sizeof(val));
}

int intent_file_drop_key(const struct fs_view *view, struct txn *txn)
{
	(void)view;
	return batch_del_key(&txn->meta, KEY_GENERATION);
}

int intent_entry_add(struct wire_writer *entry, const struct record *rec, const struct batch *batch)
{
	uint8_t *head = !entry->len && !wire_reserve(entry, ENTRY_HEAD) ?
				NULL :
				wire_reserve(entry, RECORD_HEAD);

	if (!head)
		return entry->err;
	put_le64(head, rec->prev.lsn);
	put_le64(head + 8, rec->pos.lsn);
	put_le32(head + 16, (uint32_t)batch->len);
	put_le32(head + 20, (uint32_t)rec->extents_len);
	wire_put_bytes(entry, batch->buf, batch->len);
	if (rec->extents_len)
		wire_put_bytes(entry, rec->extents, rec->extents_len);
	return entry->err;
}

bool intent_file_fits(const struct intent_file *f, const struct wire_writer *entry)
{
	return f->end + whole_pages(entry->len) <= f->size;
}

/* Each entry has its own pages, so a torn write cannot harm an earlier one. */
int intent_file_append(struct intent_file *f, struct wire_writer *entry)
{
	size_t len = entry->len, padding = (size_t)whole_pages(len) - len;
	uint64_t off = f->end;
	int r;

	if (padding && !wire_reserve(entry, padding))
		return entry->err;
	memset(entry->buf + len, 0, padding);
	put_le64(entry->buf + 8, f->generation);
	put_le64(entry->buf + 16, f->boot);
	put_le64(entry->buf + 24, len);
	put_le64(entry->buf, sum_of_entry(entry->buf, len, off));
	f->end += entry->len;
	r = f->data->ops->write(f->data, INTENT_INO, entry->buf, entry->len, off);
	return r < 0 ? r : f->data->ops->sync(f->data, INTENT_INO);
}

/* ---- replaying ---- */

struct replay {
	struct intent_file *file;
	uint8_t *bytes; /* the whole file */
	size_t len;
	uint64_t lsn; /* of the metadata */
	size_t nr_records;
};

/* The length of the entry at OFF; 0: no whole entry of the current generation begins there. */
static size_t entry_at(const struct replay *rp, size_t off)
{
	const uint8_t *entry = rp->bytes + off;
	uint64_t len;

	if (off + ENTRY_HEAD > rp->len || get_le64(entry + 8) != rp->file->generation)
		return 0;
	len = get_le64(entry + 24);
	if (len < ENTRY_HEAD || len > rp->len - off)
		return 0;
	return get_le64(entry) == sum_of_entry(entry, (size_t)len, off) ? (size_t)len : 0;
}

/* The metadata may be ahead of the log or behind it. The backing files may lack any of it. */
static int replay_record(struct replay *rp, const struct record *rec)
{
	struct data *d = rp->file->data;
	struct extent e;
	size_t pos = 0;
	int r;

	/* A resync has begun, and has reset the position. */
	if (rec->prev.lsn > rp->lsn)
		return 0;
	while ((r = extent_next(rec->extents, rec->extents_len, &pos, &e)) > 0) {
		if (e.kind != EXTENT_REMOVE)
			r = d->ops->write(d, e.ino, e.bytes, e.len, e.off);
		if (r < 0)
			return r;
	}
	rp->nr_records++;
	if (r < 0 || rec->pos.lsn <= rp->lsn)
		return r;
	rp->lsn = rec->pos.lsn;
	return rp->file->meta->ops->apply(rp->file->meta, rec->batch, rec->batch_len, false);
}

static int replay_entry(struct replay *rp, const uint8_t *entry, size_t len)
{
	int r = 0;

	for (size_t at = ENTRY_HEAD; !r && at < len;) {
		const uint8_t *head = entry + at;
		struct record rec;

		if (len - at < RECORD_HEAD)
			return -EBADMSG;
		rec = (struct record){ .prev.lsn = get_le64(head),
				       .pos.lsn = get_le64(head + 8),
				       .batch = head + RECORD_HEAD,
				       .batch_len = get_le32(head + 16),
				       .extents_len = get_le32(head + 20) };
		at += RECORD_HEAD + rec.batch_len + rec.extents_len;
		if (at > len)
			return -EBADMSG;
		rec.extents = head + RECORD_HEAD + rec.batch_len;
		r = replay_record(rp, &rec);
	}
	return r;
}

/* An entry is written after the one before it is durable, so only the last can be torn. */
static int find_end(const struct replay *rp, size_t *ret_end)
{
	size_t end = 0, len;

	while ((len = entry_at(rp, end)))
		end += (size_t)whole_pages(len);
	*ret_end = end;
	for (size_t off = end; off < rp->len; off += INTENT_PAGE) {
		if (!entry_at(rp, off))
			continue;
		log_error("data",
			  "the intent log is damaged at byte %zu: synced changes are missing", end);
		return -EBADMSG;
	}
	return 0;
}

static int replay(struct replay *rp)
{
	struct intent_file *f = rp->file;
	const struct fs_view view = meta_view(f->meta);
	struct store_keys keys = { 0 };
	BATCH_SCOPE(b);
	size_t end;
	int r = find_end(rp, &end);

	if (!r)
		r = store_keys_load(&view, &keys);
	rp->lsn = keys.pos.lsn;
	for (size_t off = 0, len = 0; !r && off < end; off += (size_t)whole_pages(len)) {
		len = entry_at(rp, off);
		r = replay_entry(rp, rp->bytes + off, len);
	}
	if (!r)
		r = f->data->ops->sync(f->data, 0);
	if (!r)
		r = intent_file_restart(f, &b);
	if (!r)
		log_info("data", "replayed %zu changes from the intent log", rp->nr_records);
	return r < 0 ? r : meta_commit(f->meta, &b, true);
}

/* Has a sync of this replica failed (copy_state_note_lost())? */
static bool has_failed(const struct fs_view *view)
{
	VIEW_VALUE(val);

	return !view_get(view, KEY_SYSTEM(COPY_STATE_KEY_BOOT), &val) && val.len &&
	       !*(const char *)val.p;
}

/* The boot in which the entries were made. False: there are none. */
static bool find_boot(const struct replay *rp, uint64_t *ret_boot)
{
	for (size_t off = 0; off < rp->len; off += INTENT_PAGE) {
		if (entry_at(rp, off)) {
			*ret_boot = get_le64(rp->bytes + off + 16);
			return true;
		}
	}
	return false;
}

int intent_file_open(struct intent_file *f)
{
	const struct fs_view view = meta_view(f->meta);
	_cleanup_free_ uint8_t *bytes = NULL;
	struct replay rp = { .file = f };
	uint64_t length = 0, boot;
	VIEW_VALUE(val);
	ssize_t n;
	int r = view_get(&view, KEY_GENERATION, &val);

	if (r < 0 || val.len != sizeof(uint64_t))
		return r == -ENOENT ? 0 : r;
	f->generation = get_le64(val.p);
	r = data_length(f->data, INTENT_INO, &length);
	if (r < 0)
		return r;
	rp.bytes = bytes = malloc((size_t)MIN(length, INTENT_SIZE_MAX) + 1);
	n = bytes ? f->data->ops->read(f->data, INTENT_INO, bytes,
				       (size_t)MIN(length, INTENT_SIZE_MAX), 0) :
		    -ENOMEM;
	if (n < 0)
		return (int)n;
	rp.len = (size_t)n;
	if (!find_boot(&rp, &boot))
		return 0;
	return boot == f->boot && !has_failed(&view) ? 1 : replay(&rp);
}
