/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Clean copies of the kernel's pages: what a page holds apart from stores through a mapping. The
 * kernel writes back whole pages. With the clean copy the server can tell the stored bytes from
 * the others, which may be out of date. fuse/coherence/merge.h and cfs-home decide which pages
 * get a copy.
 */
#ifndef CFS_CLUSTER_CLEAN_H
#define CFS_CLUSTER_CLEAN_H

#include <stdbool.h>

#include "common/table.h"
#include "wire/codec.h"

/* Beyond this, the oldest copies of a filesystem go. */
#define CLEAN_BYTES_MAX (64u << 20)

struct clean_page;

/* The copies of one file, and those of a filesystem. Both start zeroed. */
struct clean_file {
	struct clean_page *pages;
};

struct clean_pages {
	struct table table;
	struct clean_page *by_age;
	uint64_t serial; /* counts the events that may have put a page into the kernel's cache */
	bool keeps_all; /* also beyond CLEAN_BYTES_MAX */
};

/* Frees all copies, without looking at their files. */
void clean_pages_release(struct clean_pages *all);

/* What a READ of THREAD has put into the kernel's cache: DATA at OFF, and zeros up to LEN bytes. */
struct clean_fill {
	uint64_t off, len;
	struct wire_blob data;
	uint32_t thread;
};

/* Replaces the copies of these pages. With ADDS, pages that have none get one. */
void clean_filled(struct clean_pages *all, struct clean_file *f, const struct clean_fill *fill,
		  bool adds);
/* Each page that lies wholly within DATA and has no copy gets one. */
void clean_add(struct clean_pages *all, struct clean_file *f, uint64_t off, struct wire_blob data);
/* A write(2) has put DATA into the pages, which may be new ones. */
void clean_written(struct clean_pages *all, struct clean_file *f, uint64_t off,
		   struct wire_blob data);
/* The server has taken DATA from a write-back. */
void clean_written_back(struct clean_pages *all, struct clean_file *f, uint64_t off,
			struct wire_blob data);
/* The kernel zeroes this range in its pages. */
void clean_zeroed(struct clean_file *f, uint64_t off, uint64_t len);
/* The kernel has dropped the pages that it had when all->serial was SERIAL. */
void clean_dropped(struct clean_pages *all, struct clean_file *f, uint64_t serial);

/* Has a thread other than THREAD (0: any) filled a page of this range after SERIAL? */
bool clean_filled_since(const struct clean_pages *all, const struct clean_file *f, uint64_t off,
			uint64_t len, uint64_t serial, uint32_t thread);
/*
 * Puts the clean bytes for a write-back of DATA into BUF. A page without a copy gets the
 * complement of DATA, so all of it counts as stored. Returns how many bytes had a copy.
 */
size_t clean_get(const struct clean_pages *all, const struct clean_file *f, uint64_t off,
		 struct wire_blob data, uint8_t *buf);

#endif
