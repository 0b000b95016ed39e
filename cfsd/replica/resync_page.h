/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compares one page of the server's keys with this node's store, and lists what a resync has to do
 * for that page. */
#ifndef CFS_CFSD_RESYNC_PAGE_H
#define CFS_CFSD_RESYNC_PAGE_H

#include "cfsd/repair/block_transfer.h"
#include "cfsd/replica/catch_up.h"
#include "cfsd/replica/verify.h"
#include "fs/kv/meta_key.h"
#include "fs/kv/txn.h"

struct wanted_file {
	uint64_t ino, size;
	enum transfer_base base;
};

struct resync_page {
	struct store *store; /* set by the caller before each page */
	struct verify *verify;
	uint64_t nr_seen; /* keys, in all pages */
	uint8_t after[META_KEY_MAX]; /* the last key of a range */
	size_t after_len;
	bool eof;

	struct batch keys; /* to be applied when the data of its inodes is here */
	struct txn unsure; /* these inodes without their stamps, applied already */
	struct wanted_file *fetched; /* whose data is to be fetched */
	uint64_t *stale; /* whose data is to go before that */
	uint64_t *kept; /* whose data is here already, as far as the backing file is whole */
	size_t nr_fetched, nr_stale, nr_kept;
};

void resync_page_init(struct resync_page *p, struct verify *verify);
void resync_page_release(struct resync_page *p);

/* Each call replaces the previous page. A range has all keys behind p->after; values are those of
 * the keys that CU asked for. */
int resync_page_take_range(struct resync_page *p, const struct msg_copy_keys_rep *rep);
int resync_page_take_values(struct resync_page *p, struct catch_up *cu,
			    const struct msg_copy_values_rep *rep);

#endif
