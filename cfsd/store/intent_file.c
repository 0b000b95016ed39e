/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/intent_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "cfsd/store/boot_note.h"
#include "cfsd/store/store_length.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/disk/async_write.h"
#include "common/disk/uncached.h"
#include "fs/kv/store_keys.h"

/* The key has the generation and, in the sector format, the boot and the file's size. */
enum { KEY_BOOT = 8, KEY_SIZE = 16, KEY_PLAIN_LEN = 8, KEY_SECTORS_LEN = 24 };
enum { SIZE_MIN = 16 * INTENT_PAGE, SPACE_PER_SIZE = 64 };

/* ---- reading ---- */

static int read_cached_page(struct data *d, uint8_t *page, size_t off)
{
	ssize_t n = d->ops->read(d, INTENT_INO, page, INTENT_PAGE, off);

	return n < 0 ? (int)n : 0;
}

static int read_page(struct data *d, uint8_t *page, size_t off)
{
	if (d->ops->uncache)
		d->ops->uncache(d, INTENT_INO, off, INTENT_PAGE);
	return read_cached_page(d, page, off);
}

/* 1: the page at OFF is unreadable, although the disk reads the one at OTHER before and after. */
static int read_suspect_page(struct data *d, uint8_t *page, size_t off, size_t other)
{
	uint8_t scratch[INTENT_PAGE];
	int r = read_page(d, scratch, other);

	if (r < 0)
		return r;
	r = read_page(d, page, off);
	if (r != -EIO)
		return r;
	r = read_page(d, scratch, other);
	return r < 0 ? r : 1;
}

/* What the file lacks stays zeros, which are valid in neither format. */
static int read_pages(struct data *d, uint8_t *bytes, size_t len)
{
	size_t half = len / INTENT_PAGE / 2 * INTENT_PAGE;
	ssize_t n = d->ops->read(d, INTENT_INO, bytes, len, 0);

	if (n != -EIO)
		return (int)MIN(n, 0);
	for (size_t off = 0; off < len; off += INTENT_PAGE) {
		int r = read_cached_page(d, bytes + off, off);

		if (r == -EIO)
			r = read_suspect_page(d, bytes + off, off, (off + half) % len);
		if (r < 0)
			return r;
		if (r)
			put_le64(memset(bytes + off, 0, INTENT_PAGE), INTENT_UNREADABLE);
	}
	return 0;
}

static int read_contents(const struct intent_file *f, const struct intent_format *format,
			 struct intent_contents *ret_c)
{
	size_t len = (size_t)MIN(f->size, INTENT_SIZE_MAX) / INTENT_PAGE * INTENT_PAGE;
	uint8_t *bytes = calloc(1, len + 1);
	int r = bytes ? read_pages(f->data, bytes, len) : -ENOMEM;

	if (!r)
		return intent_contents_decode(format, bytes, len, ret_c);
	free(bytes);
	return r;
}

static int open_by_key(struct intent_file *f, struct intent_contents *ret_c)
{
	const struct fs_view view = meta_view(f->meta);
	VIEW_VALUE(val);
	int r = view_get(&view, INTENT_KEY_GENERATION, &val);

	*ret_c = (struct intent_contents){ 0 };
	if (r < 0 || (val.len != KEY_PLAIN_LEN && val.len != KEY_SECTORS_LEN))
		return r == -ENOENT ? 0 : r;
	f->format.generation = get_le64(val.p);
	f->format.has_sectors = val.len == KEY_SECTORS_LEN;
	if (f->format.has_sectors) {
		f->format.boot = get_le64((const uint8_t *)val.p + KEY_BOOT);
		f->size = get_le64((const uint8_t *)val.p + KEY_SIZE);
	} else {
		r = data_length(f->data, INTENT_INO, &f->size);
	}
	return r < 0 ? r : read_contents(f, &f->format, ret_c);
}

static int put_key(const struct intent_file *f, struct batch *b)
{
	uint8_t val[KEY_SECTORS_LEN];

	put_le64(val, f->format.generation);
	put_le64(val + KEY_BOOT, f->format.boot);
	put_le64(val + KEY_SIZE, f->size);
	return batch_put_key(b, INTENT_KEY_GENERATION, val,
			     f->format.has_sectors ? KEY_SECTORS_LEN : KEY_PLAIN_LEN);
}

/* 1: the file has records that the metadata has lost with their key, and the key is back. */
static int restore_key(const struct intent_file *f)
{
	const struct fs_view view = meta_view(f->meta);
	struct intent_file later = { .meta = f->meta, .data = f->data, .format = f->format };
	struct intent_contents c = { 0 };
	struct store_keys keys;
	BATCH_SCOPE(b);
	int r = store_keys_load(&view, &keys);

	later.format.has_sectors = true;
	if (!r)
		r = data_length(f->data, INTENT_INO, &later.size);
	if (!r)
		r = read_contents(&later, &later.format, &c);
	/* Any other boot has the entries replayed. */
	later.format = (struct intent_format){ c.later_generation, ~f->boot, true };
	if (!r && keys.pos.lsn && c.later_lsn > keys.pos.lsn)
		put_key(&later, &b);
	intent_contents_release(&c);
	if (r < 0 || !b.len)
		return r == -EBADMSG ? 0 : r;
	r = meta_commit(f->meta, &b, false);
	return r < 0 ? r : 1;
}

int intent_file_open(struct intent_file *f, struct intent_contents *ret_c)
{
	int r = open_by_key(f, ret_c);

	if (r < 0 || (!ret_c->later_generation && boot_note_load(f->meta) != BOOT_NOTE_REPAIRED))
		return r;
	r = restore_key(f);
	if (r)
		intent_contents_release(ret_c);
	return r > 0 ? open_by_key(f, ret_c) : r;
}

/* 1: with these entries, the file on the disk is damaged or ends before END. */
static int check_contents(const struct intent_file *f, const struct intent_format *format,
			  uint64_t end)
{
	struct intent_contents c = { 0 };
	int r;

	if (f->data->ops->uncache)
		f->data->ops->uncache(f->data, INTENT_INO, 0, INTENT_SIZE_MAX);
	r = read_contents(f, format, &c);
	if (!r)
		r = c.is_flawed || c.end < end;
	intent_contents_release(&c);
	return r == -EIO || r == -EBADMSG ? 1 : r;
}

int intent_file_check(const struct intent_file *f)
{
	return f->format.generation ? check_contents(f, &f->format, f->end) : 0;
}

/* ---- writing ---- */

/* The file is written once, so that a sync of an entry changes nothing in the disk's journal. */
static int fill(struct intent_file *f, const struct intent_format *format)
{
	_cleanup_free_ uint8_t *blank = malloc(SIZE_MIN);
	const struct data_ops *ops = f->data->ops;
	uint64_t total, free_bytes = 0;
	int r = blank ? ops->space(f->data, &total, &free_bytes) : -ENOMEM;

	f->size = MIN(free_bytes / SPACE_PER_SIZE, f->size_limit) / SIZE_MIN * SIZE_MIN;
	if (!r)
		r = ops->remove(f->data, INTENT_INO);
	for (uint64_t off = 0; !r && off < f->size; off += SIZE_MIN) {
		intent_blank_encode(format, off, blank, SIZE_MIN);
		r = ops->write(f->data, INTENT_INO, blank, SIZE_MIN, off);
	}
	if (!r && f->size)
		return ops->sync(f->data, INTENT_INO);
	ops->remove(f->data, INTENT_INO);
	return -ENODEV;
}

static int find_or_fill(struct intent_file *f, bool has_sectors)
{
	struct intent_format format = { f->format.generation, f->boot, has_sectors };
	int r = data_length(f->data, INTENT_INO, &f->size);

	if (r < 0)
		return r;
	f->has_sectors = has_sectors;
	f->end = 0;
	if (!format.generation || f->size < SIZE_MIN || f->size > INTENT_SIZE_MAX ||
	    f->size % SIZE_MIN)
		return fill(f, &format);
	/* The process that made it may have been killed before its sync. */
	r = f->data->ops->sync(f->data, INTENT_INO);
	if (!r)
		r = check_contents(f, &format, 0);
	return r > 0 ? fill(f, &format) : r;
}

void intent_file_close(struct intent_file *f)
{
	if (atomic_exchange(&f->is_async, false))
		close(f->async_fd);
}

int intent_file_create(struct intent_file *f, bool has_sectors)
{
	int r = find_or_fill(f, has_sectors);

	intent_file_close(f);
	if (!r && f->data->ops->open_async) {
		f->async_fd = f->data->ops->open_async(f->data, INTENT_INO);
		f->is_async = f->async_fd >= 0;
	}
	return r;
}

int intent_file_restart(struct intent_file *f, bool continues, struct batch *b)
{
	f->end = 0;
	f->format = (struct intent_format){ f->format.generation + 1, f->boot,
					    continues && f->has_sectors };
	return put_key(f, b);
}

int intent_file_end_entries(const struct fs_view *view, struct txn *txn)
{
	struct intent_file next = { 0 };
	VIEW_VALUE(val);

	if (view_get(view, INTENT_KEY_GENERATION, &val) < 0 || val.len < KEY_PLAIN_LEN)
		return batch_del_key(&txn->meta, INTENT_KEY_GENERATION);
	next.format.generation = get_le64(val.p) + 1;
	return put_key(&next, &txn->meta);
}

bool intent_file_fits(const struct intent_file *f, const struct wire_writer *entry)
{
	return f->end + intent_entry_size(&f->format, entry) <= f->size;
}

/* Each entry has its own pages, so a torn write cannot harm an earlier one. */
int intent_file_append(struct intent_file *f, struct wire_writer *entry)
{
	size_t size = intent_entry_size(&f->format, entry);
	_cleanup_free_ uint8_t *pages = malloc(size);
	int r;

	if (!pages)
		return -ENOMEM;
	intent_entry_encode(&f->format, entry, f->end, pages);
	r = f->data->ops->write(f->data, INTENT_INO, pages, size, f->end);
	if (!r)
		r = f->data->ops->sync(f->data, INTENT_INO);
	if (!r)
		f->end += size;
	return r;
}

int intent_file_start_append(struct intent_file *f, struct wire_writer *entry, int notify)
{
	int r;

	f->pages_len = intent_entry_size(&f->format, entry);
	f->pages = uncached_alloc(f->pages_len);
	if (!f->pages)
		return -ENOMEM;
	intent_entry_encode(&f->format, entry, f->end, f->pages);
	r = async_write_start(f->async_fd, f->pages, f->pages_len, f->end, notify, &f->write);
	if (r < 0) {
		free(TAKE_PTR(f->pages));
		intent_file_close(f);
	}
	return r;
}

int intent_file_finish_append(struct intent_file *f, bool waits)
{
	int r = async_write_finish(f->write, waits);

	if (r == -EINPROGRESS)
		return r;
	f->write = NULL;
	free(TAKE_PTR(f->pages));
	if (!r)
		f->end += f->pages_len;
	else if (r == -EIO || r == -ENOSPC || r == -EDQUOT)
		f->data->has_failed_sync = true;
	else
		intent_file_close(f);
	return r;
}
