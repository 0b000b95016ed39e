/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A sparse file, all of it mapped: pages that are not used cost nothing. */
#include "fuse/restart/kept.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"
#include "fuse/kernel/syncdev.h"
#include "fuse/restart/cargo.h"

#define FORMAT UINT64_C(0x4346534b00000006) /* "CFSK", 6: never raised, see kept_layout.c */

struct record {
	uint64_t fs; /* 0: the record is free */
	uint8_t data[]; /* 8-byte aligned */
};

static const struct {
	uint32_t size, max;
	uint32_t uncleared; /* bytes at the end of a record */
} tables[KEPT_KINDS] = {
	[KEPT_TREE] = { sizeof(struct kept_tree), 2 * JUNCTION_TAGS }, /* Those of destroyed filesystems stay while files are open. */
	[KEPT_INODE] = { sizeof(struct kept_inode), 1 << 18 },
	[KEPT_DIR] = { sizeof(struct kept_dir), 1 << 15 },
	[KEPT_LOCK] = { KEPT_LOCK_SIZE, 1 << 18 },
	[KEPT_LOCK_USER] = { KEPT_LOCK_SIZE, 1 << 18 },
	[KEPT_CARGO] = { sizeof(struct cargo), 8 * OWN_SHIPS_MAX, sizeof(struct cargo) - offsetof(struct cargo, keys) },
	[KEPT_VIEW] = { sizeof(struct kept_view), (1 << (63 - JUNCTION_INO_BITS)) - 1 },
	[KEPT_LARGE_CARGO] = { LARGE_CARGO_SIZE, 4 * OWN_SHIPS_MAX, LARGE_CARGO_SIZE - offsetof(struct cargo, keys) },
	[KEPT_SYNCDEV] = { sizeof(struct syncdev_kept), 1 },
};

enum { FORGOTTEN_MAX = 65536 };

struct shared {
	struct kept_head head;
	uint32_t tops[KEPT_VIEW]; /* records beyond were never used; a later table has its top in the page before it */
	struct forgotten {
		uint64_t fs, ino, unsynced;
	} forgotten[FORGOTTEN_MAX];
};

struct kept {
	struct shared *mem;
	uint8_t *tables[KEPT_KINDS];
	uint32_t *tops[KEPT_KINDS];
	int fd;
	size_t size; /* of the file, which may lack the later tables */
	uint32_t no_records; /* their top meanwhile */
	struct shares shares[KEPT_KINDS];
	struct {
		uint32_t *numbers; /* free records below the top */
		size_t nr;
	} free[KEPT_KINDS];
};

static size_t step(enum kept_kind kind)
{
	return sizeof(struct record) + (tables[kind].size + 7u) / 8 * 8;
}

static size_t align(size_t n)
{
	return (n + 4095) / 4096 * 4096;
}

static size_t head_size(enum kept_kind kind)
{
	return kind < KEPT_VIEW ? 0 : align(sizeof(uint32_t));
}

static size_t size_before(enum kept_kind kind)
{
	size_t n = align(sizeof(struct shared));

	for (enum kept_kind i = 0; i < kind; i++)
		n += head_size(i) + align(step(i) * tables[i].max);
	return n;
}

static size_t total(void)
{
	return size_before(KEPT_KINDS);
}

static struct record *record_at(struct kept *k, enum kept_kind kind, uint32_t i)
{
	return (struct record *)(void *)(k->tables[kind] + step(kind) * i);
}

static struct record *record_of(const void *data)
{
	return (struct record *)(uintptr_t)((const uint8_t *)data - offsetof(struct record, data));
}

static int note_free(struct kept *k, enum kept_kind kind, uint32_t i)
{
	return ARRAY_ADD(k->free[kind].numbers, k->free[kind].nr, i);
}

static bool has_table(const struct kept *k, enum kept_kind kind)
{
	return k->size >= size_before(kind + 1);
}

static void find_tables(struct kept *k)
{
	for (enum kept_kind i = 0; i < KEPT_KINDS; i++) {
		uint8_t *head = (uint8_t *)k->mem + size_before(i);

		k->tops[i] = i < KEPT_VIEW ? &k->mem->tops[i] : has_table(k, i) ? (void *)head : &k->no_records;
		k->tables[i] = head + head_size(i);
		k->shares[i].max = tables[i].max;
	}
}

/* Version 0.1.0 refuses a longer file. So it grows for the first record of a later table, at a level that ends the way back. */
static int grow(struct kept *k)
{
	if (ftruncate(k->fd, (off_t)total()) < 0)
		return -errno;
	k->size = total();
	find_tables(k);
	return 0;
}

static int map(struct kept *k, int fd)
{
	int flags = fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED;
	struct stat st;

	if (fd >= 0 && fstat(fd, &st) < 0)
		return -errno;
	/* An older version lacks the last tables, and a newer one may have put state of its own behind ours. */
	if (fd >= 0 && st.st_size && (size_t)st.st_size < size_before(KEPT_VIEW))
		return -EPROTO;
	if (fd >= 0 && !st.st_size && ftruncate(fd, (off_t)size_before(KEPT_VIEW)) < 0)
		return -errno;
	k->fd = fd;
	k->size = fd < 0 ? total() : (size_t)st.st_size;
	k->mem = mmap(NULL, total(), PROT_READ | PROT_WRITE, flags | MAP_NORESERVE, fd, 0);
	if (k->mem == MAP_FAILED) {
		k->mem = NULL;
		return -errno;
	}
	find_tables(k);
	return 0;
}

int kept_new(int fd, struct kept **ret_k)
{
	struct kept *k = calloc(1, sizeof(*k));
	int r = k ? map(k, fd) : -ENOMEM;

	if (r == 0 && k->mem->head.format && k->mem->head.format != FORMAT)
		r = -EPROTO;
	for (enum kept_kind kind = 0; r == 0 && kind < KEPT_KINDS; kind++)
		for (uint32_t i = 0; r == 0 && i < *k->tops[kind]; i++)
			if (!record_at(k, kind, i)->fs)
				r = note_free(k, kind, i);
	if (r < 0) {
		kept_free(k);
		return r;
	}
	k->mem->head.format = FORMAT;
	/* Directories are taken up only when they are read again, so they are counted here. */
	for (const struct kept_dir *d = NULL; (d = kept_next(k, KEPT_DIR, 0, d));)
		share_take(&k->shares[KEPT_DIR], d->uid, 1);
	*ret_k = k;
	return 0;
}

void kept_free(struct kept *k)
{
	if (!k)
		return;
	if (k->mem)
		munmap(k->mem, total());
	for (enum kept_kind i = 0; i < KEPT_KINDS; i++) {
		free(k->free[i].numbers);
		shares_release(&k->shares[i]);
	}
	free(k);
}

struct kept_head *kept_head(struct kept *k)
{
	return &k->mem->head;
}

struct shares *kept_shares(struct kept *k, enum kept_kind kind)
{
	return &k->shares[kind];
}

void *kept_add(struct kept *k, enum kept_kind kind, uint32_t fs)
{
	struct record *r;

	if (kind >= KEPT_VIEW && !has_table(k, kind) && grow(k) < 0)
		return NULL;
	if (k->free[kind].nr)
		r = record_at(k, kind, k->free[kind].numbers[--k->free[kind].nr]);
	else if (*k->tops[kind] < tables[kind].max)
		r = record_at(k, kind, (*k->tops[kind])++);
	else
		return NULL;
	memset(r->data, 0, tables[kind].size - tables[kind].uncleared);
	__atomic_store_n(&r->fs, fs, __ATOMIC_RELEASE);
	return r->data;
}

void kept_drop(struct kept *k, enum kept_kind kind, void *data)
{
	struct record *r = record_of(data);

	assert(r->fs);
	__atomic_store_n(&r->fs, 0, __ATOMIC_RELEASE);
	/* Without memory for the note the next daemon finds it. */
	(void)note_free(k, kind, (uint32_t)(kept_number(k, kind, data) - 1));
}

void kept_drop_fs(struct kept *k, uint32_t fs)
{
	for (enum kept_kind kind = KEPT_KINDS; kind-- > 0;)
		for (void *record = NULL; (record = kept_next(k, kind, fs, record));)
			kept_drop(k, kind, record);
}

void kept_shrink(struct kept *k, enum kept_kind kind)
{
	/* The kernel would round a part of a page up, and clear the start of the next record. */
	uintptr_t page = (uintptr_t)getpagesize();

	for (size_t i = 0; i < k->free[kind].nr; i++) {
		uintptr_t at = (uintptr_t)record_at(k, kind, k->free[kind].numbers[i]);
		uintptr_t from = (at + page - 1) / page * page, to = (at + step(kind)) / page * page;

		if (from < to)
			madvise((void *)from, to - from, MADV_REMOVE);
	}
}

void *kept_next(struct kept *k, enum kept_kind kind, uint32_t fs, const void *data)
{
	for (uint32_t i = data ? (uint32_t)kept_number(k, kind, data) : 0; i < *k->tops[kind]; i++)
		if (fs ? record_at(k, kind, i)->fs == fs : record_at(k, kind, i)->fs != 0)
			return record_at(k, kind, i)->data;
	return NULL;
}

uint32_t kept_fs(const void *data)
{
	return (uint32_t)record_of(data)->fs;
}

uint64_t kept_number(struct kept *k, enum kept_kind kind, const void *data)
{
	return (uint64_t)((const uint8_t *)record_of(data) - k->tables[kind]) / step(kind) + 1;
}

void *kept_by_number(struct kept *k, enum kept_kind kind, uint64_t number)
{
	struct record *r;

	if (!number || number > *k->tops[kind])
		return NULL;
	r = record_at(k, kind, (uint32_t)number - 1);
	return r->fs ? r->data : NULL;
}

/* All filesystems count their inodes from 1, so each begins at another place, by the golden ratio. */
static struct forgotten *place_of(struct kept *k, uint32_t fs, uint64_t ino)
{
	return &k->mem->forgotten[(ino + (fs - 1) * 40503u) % FORGOTTEN_MAX];
}

void kept_note_unsynced(struct kept *k, uint32_t fs, uint64_t ino, uint64_t unsynced)
{
	if (unsynced || kept_unsynced(k, fs, ino))
		*place_of(k, fs, ino) = (struct forgotten){ fs, ino, unsynced };
}

uint64_t kept_unsynced(struct kept *k, uint32_t fs, uint64_t ino)
{
	const struct forgotten *f = place_of(k, fs, ino);

	return f->fs == fs && f->ino == ino ? f->unsynced : 0;
}
