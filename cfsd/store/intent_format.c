/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/store/intent_format.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"

/* The offsets of the fields in the heads of an entry, a record and a sector. */
enum { AT_SUM = 0, AT_GENERATION = 8 };
enum { ENTRY_BOOT = 16, ENTRY_LEN = 24, ENTRY_HEAD = 32 };
enum { RECORD_PREV = 0, RECORD_LSN = 8, RECORD_BATCH = 16, RECORD_EXTENTS = 20, RECORD_HEAD = 24 };
enum { SECTOR_LSN = 16, SECTOR_FIRST = 24, SECTOR_LEN = 28, SECTOR_HEAD = 32 };
enum { PAYLOAD = INTENT_SECTOR - SECTOR_HEAD, PAGE_SECTORS = INTENT_PAGE / INTENT_SECTOR };

/* Of an entry or a sector at byte OFF of the file. */
static uint64_t sum_of(const uint8_t *bytes, size_t len, uint64_t off)
{
	return XXH3_64bits_withSeed(bytes + AT_GENERATION, len - AT_GENERATION, off);
}

static size_t whole_pages(size_t len)
{
	return howmany(len, INTENT_PAGE) * INTENT_PAGE;
}

/* The last one holds the parity of the others. */
static size_t sectors_of(size_t entry_len)
{
	return howmany(howmany(entry_len, PAYLOAD) + 1, PAGE_SECTORS) * PAGE_SECTORS;
}

static void xor_payload(uint8_t *restrict to, const uint8_t *restrict from)
{
	for (size_t i = 0; i < PAYLOAD; i += sizeof(uint64_t))
		put_le64(to + i, get_le64(to + i) ^ get_le64(from + i));
}

/* ---- writing ---- */

int intent_entry_add(struct wire_writer *entry, const struct record *rec, const struct batch *batch)
{
	uint8_t *head = !entry->len && !wire_reserve(entry, ENTRY_HEAD) ?
				NULL :
				wire_reserve(entry, RECORD_HEAD);

	if (!head)
		return entry->err;
	put_le64(entry->buf + AT_SUM, rec->pos.lsn); /* until the entry is encoded */
	put_le64(head + RECORD_PREV, rec->prev.lsn);
	put_le64(head + RECORD_LSN, rec->pos.lsn);
	put_le32(head + RECORD_BATCH, (uint32_t)batch->len);
	put_le32(head + RECORD_EXTENTS, (uint32_t)rec->extents_len);
	wire_put_bytes(entry, batch->buf, batch->len);
	if (rec->extents_len)
		wire_put_bytes(entry, rec->extents, rec->extents_len);
	return entry->err;
}

size_t intent_entry_size(const struct intent_format *f, const struct wire_writer *entry)
{
	return f->has_sectors ? sectors_of(entry->len) * INTENT_SECTOR : whole_pages(entry->len);
}

void intent_entry_encode(const struct intent_format *f, struct wire_writer *entry, uint64_t off,
			 uint8_t *out)
{
	size_t size = intent_entry_size(f, entry), done = 0;
	uint64_t last_lsn = get_le64(entry->buf + AT_SUM);

	put_le64(entry->buf + AT_GENERATION, f->generation);
	put_le64(entry->buf + ENTRY_BOOT, f->boot);
	put_le64(entry->buf + ENTRY_LEN, entry->len);
	put_le64(entry->buf + AT_SUM, sum_of(entry->buf, entry->len, off));
	memset(out, 0, size);
	if (!f->has_sectors)
		memcpy(out, entry->buf, entry->len);
	for (size_t at = 0; f->has_sectors && at < size; at += INTENT_SECTOR, done += PAYLOAD) {
		uint8_t *sector = out + at;

		if (done < entry->len) {
			memcpy(sector + SECTOR_HEAD, entry->buf + done,
			       MIN(PAYLOAD, entry->len - done));
			xor_payload(out + size - PAYLOAD, sector + SECTOR_HEAD);
		}
		put_le64(sector + AT_GENERATION, f->generation);
		put_le64(sector + SECTOR_LSN, last_lsn);
		put_le32(sector + SECTOR_FIRST, (uint32_t)(off / INTENT_SECTOR));
		put_le32(sector + SECTOR_LEN, (uint32_t)entry->len);
		put_le64(sector + AT_SUM, sum_of(sector, INTENT_SECTOR, off + at));
	}
}

/* Blank sectors have a checksum too, so that a sector of zeros is damage. */
void intent_blank_encode(const struct intent_format *f, uint64_t off, uint8_t *out, size_t len)
{
	memset(out, 0, len);
	for (size_t at = 0; f->has_sectors && at < len; at += INTENT_SECTOR)
		put_le64(out + at + AT_SUM, sum_of(out + at, INTENT_SECTOR, off + at));
}

/* ---- reading: records ---- */

enum sector_state { SECTOR_CURRENT, SECTOR_OLD, SECTOR_LATER, SECTOR_BAD };

struct sector {
	enum sector_state state;
	uint32_t first, len; /* of a current sector's entry */
	uint64_t last_lsn;
};

struct decoder {
	const struct intent_format *format;
	struct intent_contents *c;
	size_t len; /* of the file */
	/* With sectors, c->bytes holds their payloads, one behind the other. */
	struct sector *sectors;
	size_t nr_sectors;
};

static bool is_intact(const struct decoder *d, size_t at, size_t len)
{
	for (size_t i = at / PAYLOAD; d->sectors && i * PAYLOAD < at + len; i++)
		if (d->sectors[i].state != SECTOR_CURRENT)
			return false;
	return true;
}

/* How many of the LEN bytes at AT are extents with intact headers. */
static size_t usable_extents(const struct decoder *d, size_t at, size_t len)
{
	struct extent e;
	size_t pos = 0, usable = 0;

	while (is_intact(d, at + pos, MIN(EXTENT_HEADER, len - pos)) &&
	       extent_next(d->c->bytes + at, len, &pos, &e) > 0)
		usable = pos;
	return usable;
}

static int add_record(struct decoder *d, const struct intent_record *record)
{
	return ARRAY_ADD(d->c->records, d->c->nr_records, *record);
}

/* Adds the records of the entry from byte AT of the contents up to END, as far as they are found.
 */
static int add_records(struct decoder *d, size_t at, size_t end)
{
	int r = 0;

	for (at += ENTRY_HEAD; !r && at < end;) {
		const uint8_t *head = d->c->bytes + at;
		struct record rec;
		size_t extents_at;

		if (end - at < RECORD_HEAD)
			return -EBADMSG;
		if (!is_intact(d, at, RECORD_HEAD))
			return 0;
		at += RECORD_HEAD;
		rec = (struct record){ .prev.lsn = get_le64(head + RECORD_PREV),
				       .pos.lsn = get_le64(head + RECORD_LSN),
				       .batch = head + RECORD_HEAD,
				       .batch_len = get_le32(head + RECORD_BATCH),
				       .extents_len = get_le32(head + RECORD_EXTENTS) };
		if ((uint64_t)rec.batch_len + rec.extents_len > end - at)
			return -EBADMSG;
		extents_at = at + rec.batch_len;
		at = extents_at + rec.extents_len;
		rec.extents = d->c->bytes + extents_at;
		rec.extents_len = usable_extents(d, extents_at, rec.extents_len);
		d->c->last_lsn = rec.pos.lsn;
		r = add_record(d, &(struct intent_record){ rec,
							   is_intact(d, extents_at - rec.batch_len,
								     rec.batch_len) });
	}
	return r;
}

/* ---- reading: the plain format ---- */

/* The length of the entry at OFF; 0: no whole entry of the current generation begins there. */
static size_t plain_entry_at(const struct decoder *d, size_t off)
{
	const uint8_t *entry = d->c->bytes + off;
	uint64_t len;

	if (off + ENTRY_HEAD > d->len || get_le64(entry + AT_GENERATION) != d->format->generation)
		return 0;
	len = get_le64(entry + ENTRY_LEN);
	if (len < ENTRY_HEAD || len > d->len - off)
		return 0;
	return get_le64(entry + AT_SUM) == sum_of(entry, (size_t)len, off) ? (size_t)len : 0;
}

/* Does the invalid entry at OFF, if there is one, have a page that could not be read? */
static bool is_unreadable_at(const struct decoder *d, size_t off)
{
	const uint8_t *bytes = d->c->bytes;
	uint64_t len = 1;

	if (off + ENTRY_HEAD <= d->len &&
	    get_le64(bytes + off + AT_GENERATION) == d->format->generation)
		len = get_le64(bytes + off + ENTRY_LEN);
	for (size_t at = off; at - off < len && at + ENTRY_HEAD <= d->len; at += INTENT_PAGE)
		if (get_le64(bytes + at) == INTENT_UNREADABLE)
			return true;
	return false;
}

/* An entry is written after the one before it is durable, so only the last can be torn. */
static int decode_plain(struct decoder *d)
{
	struct intent_contents *c = d->c;
	int r = 0;

	for (size_t off = 0, len; !r && off < d->len; off += whole_pages(MAX(1, len))) {
		len = plain_entry_at(d, off);
		if (!len)
			continue;
		c->is_damaged |= off != c->end;
		c->boot = get_le64(c->bytes + off + ENTRY_BOOT);
		c->end = off + whole_pages(len);
		r = add_records(d, off, off + len);
	}
	if (is_unreadable_at(d, (size_t)c->end)) {
		c->is_damaged = true;
		c->last_lsn = UINT64_MAX;
	}
	return r;
}

/* ---- reading: the sector format ---- */

static struct sector decode_sector(const struct decoder *d, size_t index)
{
	const uint8_t *p = d->c->bytes + index * INTENT_SECTOR;
	struct sector s = { SECTOR_CURRENT, get_le32(p + SECTOR_FIRST), get_le32(p + SECTOR_LEN),
			    get_le64(p + SECTOR_LSN) };
	uint64_t generation = get_le64(p + AT_GENERATION);
	size_t end = s.first + sectors_of(s.len);

	if (get_le64(p + AT_SUM) != sum_of(p, INTENT_SECTOR, index * INTENT_SECTOR))
		s.state = SECTOR_BAD;
	else if (generation < d->format->generation)
		s.state = SECTOR_OLD;
	else if (generation > d->format->generation)
		s.state = SECTOR_LATER;
	else if (index < s.first || index >= end || end > d->nr_sectors)
		s.state = SECTOR_BAD;
	return s;
}

static void note_later(struct intent_contents *c, uint64_t generation, uint64_t last_lsn)
{
	c->later_generation = MAX(c->later_generation, generation);
	c->later_lsn = MAX(c->later_lsn, last_lsn);
}

/* Moves the payloads together. */
static void decode_sectors(struct decoder *d)
{
	size_t last_entry = 0;

	for (size_t i = 0; i < d->nr_sectors; i++) {
		struct sector *s = &d->sectors[i];

		*s = decode_sector(d, i);
		if (s->state == SECTOR_LATER) {
			note_later(d->c, get_le64(d->c->bytes + i * INTENT_SECTOR + AT_GENERATION),
				   s->last_lsn);
			s->state = SECTOR_BAD;
		}
		memmove(d->c->bytes + i * PAYLOAD, d->c->bytes + i * INTENT_SECTOR + SECTOR_HEAD,
			PAYLOAD);
		d->c->is_flawed |= s->state == SECTOR_BAD;
		if (s->state == SECTOR_CURRENT)
			last_entry = MAX(last_entry, s->first);
	}
	/* Only the last entry can be torn. Before it, the disk has dropped a write. */
	for (size_t i = 0; i < last_entry; i++) {
		if (d->sectors[i].state == SECTOR_OLD) {
			d->sectors[i].state = SECTOR_BAD;
			d->c->is_flawed = true;
		}
	}
}

static size_t count_sectors(const struct decoder *d, size_t first, size_t end,
			    enum sector_state state)
{
	size_t nr = 0;

	for (size_t i = first; i < end; i++)
		nr += d->sectors[i].state == state;
	return nr;
}

/* The entry from sector FIRST up to END has exactly one bad sector. */
static void correct_sector(struct decoder *d, size_t first, size_t end)
{
	size_t bad = first;
	uint8_t *payload;

	while (d->sectors[bad].state != SECTOR_BAD)
		bad++;
	payload = memset(d->c->bytes + bad * PAYLOAD, 0, PAYLOAD);
	for (size_t i = first; i < end; i++)
		if (i != bad)
			xor_payload(payload, d->c->bytes + i * PAYLOAD);
	d->sectors[bad].state = SECTOR_CURRENT;
}

/* Adds the entry of which S is a sector. 1: it is torn, so no fsync has relied on it. */
static int add_sector_entry(struct decoder *d, const struct sector *s)
{
	size_t end = s->first + sectors_of(s->len), at = (size_t)s->first * PAYLOAD;
	int r;

	if (count_sectors(d, s->first, end, SECTOR_OLD))
		return 1;
	if (count_sectors(d, s->first, end, SECTOR_BAD) == 1)
		correct_sector(d, s->first, end);
	d->c->is_damaged |= !is_intact(d, at, s->len);
	r = add_records(d, at, at + s->len);
	d->c->end = end * INTENT_SECTOR;
	d->c->last_lsn = s->last_lsn;
	return r;
}

static int decode_sector_entries(struct decoder *d)
{
	int r = 0;

	decode_sectors(d);
	while (!r && d->c->end < d->len) {
		size_t first = (size_t)d->c->end / INTENT_SECTOR, i = first;
		const struct sector *s;

		while (i < d->nr_sectors && d->sectors[i].state == SECTOR_BAD)
			i++;
		s = i < d->nr_sectors && d->sectors[i].state == SECTOR_CURRENT ? &d->sectors[i] :
										 NULL;
		if (s && s->first < first)
			return -EBADMSG;
		/* Whole pages are unreadable, and may have been entries. */
		if ((s ? s->first : i) >= first + PAGE_SECTORS) {
			d->c->is_damaged = true;
			d->c->last_lsn = UINT64_MAX;
		}
		r = s ? add_sector_entry(d, s) : 1;
	}
	/* Entries follow a durable checkpoint, so the metadata has lost one. */
	if (d->c->later_generation) {
		d->c->is_damaged = true;
		d->c->last_lsn = UINT64_MAX;
	}
	return MIN(r, 0);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the contents take BYTES */
int intent_contents_decode(const struct intent_format *f, uint8_t *bytes, size_t len,
			   struct intent_contents *ret_c)
{
	struct intent_contents c = { .bytes = bytes };
	struct decoder d = { .format = f, .c = &c, .len = len };
	int r;

	if (f->has_sectors) {
		d.nr_sectors = len / INTENT_SECTOR;
		d.len = d.nr_sectors * INTENT_SECTOR;
		d.sectors = calloc(d.nr_sectors + 1, sizeof(*d.sectors));
		c.boot = f->boot;
		r = d.sectors ? decode_sector_entries(&d) : -ENOMEM;
		free(d.sectors);
	} else {
		r = decode_plain(&d);
	}
	c.is_flawed |= c.is_damaged;
	if (r < 0)
		intent_contents_release(&c);
	else
		*ret_c = c;
	return r;
}

void intent_contents_release(struct intent_contents *c)
{
	free(c->records);
	free(c->bytes);
	*c = (struct intent_contents){ 0 };
}
