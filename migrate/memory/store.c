/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Contents lie in slots, in the order of arrival, so sparse memory wastes no room. Slots come in
 * chunks of the size of a huge page. An index maps the pages of 2 MiB of addresses to slots.
 */
#include "migrate/memory/store.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <uthash.h>

#include "common/array.h"

#define CHUNK_PAGES 512u
#define CHUNK_BYTES (CHUNK_PAGES * PAGE_BYTES)

struct store_index {
	uint64_t number;
	uint32_t entries[CHUNK_PAGES]; /* enum page_state, or PAGE_STORED plus a slot */
	UT_hash_handle hh;
};

struct store_chunk {
	uint8_t *data; /* NULL: all its slots were used and dropped */
	uint32_t nr_dropped;
};

static uint32_t *find_entry(const struct store *s, uint64_t address)
{
	uint64_t number = address / CHUNK_BYTES;
	struct store_index *index;

	HASH_FIND(hh, s->indexes, &number, sizeof(number), index);
	return index ? &index->entries[address % CHUNK_BYTES / PAGE_BYTES] : NULL;
}

static uint32_t *make_entry(struct store *s, uint64_t address)
{
	uint32_t *entry = find_entry(s, address);
	struct store_index *index;

	if (entry)
		return entry;
	index = calloc(1, sizeof(*index));
	if (!index)
		return NULL;
	index->number = address / CHUNK_BYTES;
	HASH_ADD(hh, s->indexes, number, sizeof(index->number), index);
	return &index->entries[address % CHUNK_BYTES / PAGE_BYTES];
}

static uint8_t *data_of(const struct store *s, uint32_t entry)
{
	uint32_t slot = entry - PAGE_STORED;

	return s->chunks[slot / CHUNK_PAGES].data + slot % CHUNK_PAGES * PAGE_BYTES;
}

static int add_chunk(struct store *s)
{
	size_t nr = s->nr_slots / CHUNK_PAGES;
	uint8_t *data;

	if (s->nr_slots > UINT32_MAX - 2 * CHUNK_PAGES || ARRAY_RESERVE(s->chunks, nr + 1))
		return -ENOMEM;
	/* Linux aligns a mapping of this size to a huge page. */
	data = mmap(NULL, CHUNK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (data == MAP_FAILED)
		return -ENOMEM;
	madvise(data, CHUNK_BYTES, MADV_HUGEPAGE);
	s->chunks[nr] = (struct store_chunk){ .data = data };
	return 0;
}

static void drop(struct store *s, uint32_t *entry, enum page_state state)
{
	if (*entry >= PAGE_STORED) {
		struct store_chunk *chunk = &s->chunks[(*entry - PAGE_STORED) / CHUNK_PAGES];

		if (++chunk->nr_dropped == CHUNK_PAGES) {
			munmap(chunk->data, CHUNK_BYTES);
			chunk->data = NULL;
		}
	}
	*entry = state;
}

void page_store_release(struct store *s)
{
	struct store_index *index = s->indexes;

	HASH_CLEAR(hh, s->indexes);
	while (index) {
		struct store_index *next = index->hh.next;

		free(index);
		index = next;
	}
	for (size_t i = 0; i * CHUNK_PAGES < s->nr_slots; i++)
		if (s->chunks[i].data)
			munmap(s->chunks[i].data, CHUNK_BYTES);
	free(s->chunks);
	*s = (struct store){ 0 };
}

enum page_state page_store_state(const struct store *s, uint64_t address)
{
	const uint32_t *entry = find_entry(s, address);

	if (!entry)
		return PAGE_ABSENT;
	return *entry >= PAGE_STORED ? PAGE_STORED : (enum page_state)entry[0];
}

uint8_t *page_store_put(struct store *s, uint64_t address)
{
	uint32_t *entry = make_entry(s, address);

	if (!entry)
		return NULL;
	if (*entry < PAGE_STORED) {
		if (s->nr_slots % CHUNK_PAGES == 0 && add_chunk(s))
			return NULL;
		*entry = PAGE_STORED + s->nr_slots++;
	}
	return data_of(s, *entry);
}

int page_store_settle(struct store *s, uint64_t address, enum page_state state)
{
	uint32_t *entry = make_entry(s, address);

	if (!entry)
		return -ENOMEM;
	drop(s, entry, state);
	return 0;
}

size_t page_store_run(const struct store *s, uint64_t address, size_t max, const uint8_t **ret_data)
{
	size_t nr = 0;

	for (; nr < max; nr++) {
		const uint32_t *entry = find_entry(s, address + nr * PAGE_BYTES);

		if (!entry || *entry < PAGE_STORED)
			break;
		if (!nr)
			*ret_data = data_of(s, *entry);
		else if (data_of(s, *entry) != *ret_data + nr * PAGE_BYTES)
			break;
	}
	return nr;
}

uint64_t page_store_keep_only(struct store *s, const struct ranges *wanted)
{
	uint64_t bytes = 0;

	for (struct store_index *index = s->indexes; index; index = index->hh.next) {
		uint64_t address = index->number * CHUNK_BYTES;
		size_t next = ranges_find(wanted, address);

		for (size_t i = 0; i < CHUNK_PAGES; i++, address += PAGE_BYTES) {
			next += next < wanted->nr && wanted->v[next].end <= address;
			if (next == wanted->nr || wanted->v[next].start > address)
				drop(s, &index->entries[i], PAGE_ABSENT);
			bytes += index->entries[i] == PAGE_ABSENT ? 0 : PAGE_BYTES;
		}
	}
	return bytes;
}
