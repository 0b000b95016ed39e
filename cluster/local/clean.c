/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One hash table has the copies of all files. Without memory a page simply gets no copy. */
#include "cluster/local/clean.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>
#include <utlist.h>

struct clean_page {
	struct table_link link;
	struct clean_file *file;
	struct clean_page *prev, *next; /* in the file */
	struct clean_page *older, *newer;
	uint64_t off;
	uint64_t serial; /* of the last READ or write(2) */
	uint64_t filled; /* the serial of the last READ; 0: there was none */
	uint32_t thread; /* the caller of that READ */
	uint8_t bytes[];
};

/* The part of a range that lies in one page. */
struct piece {
	uint64_t page; /* the offset of the page in the file */
	size_t in_page, in_range, len;
};

static size_t page_size(void)
{
	return (size_t)getpagesize();
}

/* Moves P, which starts zeroed, to the next piece. False: there is none. */
static bool next_piece(uint64_t off, uint64_t len, struct piece *p)
{
	p->in_range += p->len;
	if (p->in_range >= len)
		return false;
	p->in_page = (off + p->in_range) % page_size();
	p->page = off + p->in_range - p->in_page;
	p->len = MIN(page_size() - p->in_page, len - p->in_range);
	return true;
}

static uint64_t key_of(const struct clean_file *f, uint64_t off)
{
	return (uintptr_t)f * UINT64_C(0x9e3779b97f4a7c15) + off / page_size();
}

static struct clean_page *find(const struct clean_pages *all, const struct clean_file *f,
			       uint64_t off)
{
	TABLE_EACH(&all->table, key_of(f, off), struct clean_page, page)
		if (page->file == f && page->off == off)
			return page;
	return NULL;
}

static void page_free(struct clean_pages *all, struct clean_page *page)
{
	table_remove(&all->table, &page->link);
	DL_DELETE(page->file->pages, page);
	DL_DELETE2(all->by_age, page, older, newer);
	free(page);
}

static struct clean_page *page_new(struct clean_pages *all, struct clean_file *f, uint64_t off)
{
	struct clean_page *page;

	if (!all->keeps_all && all->table.nr >= CLEAN_BYTES_MAX / page_size())
		page_free(all, all->by_age);
	page = malloc(sizeof(*page) + page_size());
	if (!page)
		return NULL;
	*page = (struct clean_page){ .file = f, .off = off, .serial = ++all->serial };
	table_add(&all->table, &page->link, key_of(f, off));
	DL_APPEND(f->pages, page);
	DL_APPEND2(all->by_age, page, older, newer);
	return page;
}

static void renew(struct clean_pages *all, struct clean_page *page)
{
	page->serial = ++all->serial;
	DL_DELETE2(all->by_age, page, older, newer);
	DL_APPEND2(all->by_age, page, older, newer);
}

void clean_pages_release(struct clean_pages *all)
{
	table_drain(&all->table, free);
	all->by_age = NULL;
}

void clean_filled(struct clean_pages *all, struct clean_file *f, const struct clean_fill *fill,
		  bool adds)
{
	for (struct piece p = { 0 }; (adds || f->pages) && next_piece(fill->off, fill->len, &p);) {
		size_t have = p.in_range < fill->data.len ? fill->data.len - p.in_range : 0;
		struct clean_page *page = find(all, f, p.page);

		if (!page && adds && p.len == page_size())
			page = page_new(all, f, p.page);
		if (!page)
			continue;
		have = MIN(have, p.len);
		if (have)
			memcpy(page->bytes + p.in_page, (const uint8_t *)fill->data.p + p.in_range,
			       have);
		memset(page->bytes + p.in_page + have, 0, p.len - have);
		renew(all, page);
		page->filled = page->serial;
		page->thread = fill->thread;
	}
}

void clean_add(struct clean_pages *all, struct clean_file *f, uint64_t off, struct wire_blob data)
{
	for (struct piece p = { 0 }; next_piece(off, data.len, &p);) {
		struct clean_page *page = NULL;

		if (p.len == page_size() && !find(all, f, p.page))
			page = page_new(all, f, p.page);
		if (page)
			memcpy(page->bytes, (const uint8_t *)data.p + p.in_range, p.len);
	}
}

static void update(struct clean_pages *all, struct clean_file *f, uint64_t off,
		   struct wire_blob data, bool renews)
{
	for (struct piece p = { 0 }; f->pages && next_piece(off, data.len, &p);) {
		struct clean_page *page = find(all, f, p.page);

		if (page)
			memcpy(page->bytes + p.in_page, (const uint8_t *)data.p + p.in_range,
			       p.len);
		if (page && renews)
			renew(all, page);
	}
}

void clean_written(struct clean_pages *all, struct clean_file *f, uint64_t off,
		   struct wire_blob data)
{
	update(all, f, off, data, true);
}

void clean_written_back(struct clean_pages *all, struct clean_file *f, uint64_t off,
			struct wire_blob data)
{
	update(all, f, off, data, false);
}

void clean_zeroed(struct clean_file *f, uint64_t off, uint64_t len)
{
	for (struct clean_page *page = f->pages; page; page = page->next) {
		uint64_t start = MAX(off, page->off), end = MIN(off + len, page->off + page_size());

		if (start < end)
			memset(page->bytes + (start - page->off), 0, end - start);
	}
}

void clean_dropped(struct clean_pages *all, struct clean_file *f, uint64_t serial)
{
	for (struct clean_page *page = f->pages, *next; page; page = next) {
		next = page->next;
		if (page->serial <= serial)
			page_free(all, page);
	}
}

bool clean_filled_since(const struct clean_pages *all, const struct clean_file *f, uint64_t off,
			uint64_t len, uint64_t serial, uint32_t thread)
{
	for (struct piece p = { 0 }; f->pages && next_piece(off, len, &p);) {
		const struct clean_page *page = find(all, f, p.page);

		if (page && page->filled > serial && (!thread || page->thread != thread))
			return true;
	}
	return false;
}

size_t clean_get(const struct clean_pages *all, const struct clean_file *f, uint64_t off,
		 struct wire_blob data, uint8_t *buf)
{
	const uint8_t *bytes = data.p;
	size_t found = 0;

	for (struct piece p = { 0 }; next_piece(off, data.len, &p);) {
		const struct clean_page *page = find(all, f, p.page);

		if (page) {
			memcpy(buf + p.in_range, page->bytes + p.in_page, p.len);
			found += p.len;
			continue;
		}
		for (size_t i = p.in_range; i < p.in_range + p.len; i++)
			buf[i] = (uint8_t)~bytes[i];
	}
	return found;
}
