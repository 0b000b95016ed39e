/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The intent log's file and key (docs/design/disk.md), and the replay. intent_log.h says when they
 * are written. */
#ifndef CFS_CFSD_INTENT_FILE_H
#define CFS_CFSD_INTENT_FILE_H

#include "cfsd/store/store.h"
#include "fs/inode/inode.h"

/* The root directory has no contents, so the log is its backing file. */
#define INTENT_INO INODE_ROOT

enum { INTENT_PAGE = 4096, INTENT_SIZE_MAX = 16 << 20 };

struct intent_file {
	struct meta *meta;
	struct data *data;
	uint64_t boot;
	uint64_t generation; /* only entries with this number count; 0: the store has no log */
	uint64_t size_limit; /* of a new file; at most INTENT_SIZE_MAX */
	uint64_t size, end; /* of the file, and of its last entry */
};

/*
 * Reads the key. If writes may have been lost since the entries were made, replays them and begins
 * a new generation. 1: entries remain. -EBADMSG: the log is damaged. Before the store is loaded.
 */
int intent_file_open(struct intent_file *f);
/* Makes the file, or finds it. -ENODEV: the disk has too little space. */
int intent_file_create(struct intent_file *f);
/* Adds to B the end of all entries. It must be durable before another is appended. */
int intent_file_restart(struct intent_file *f, struct batch *b);
/* For store_mend(): after a repair nothing tells which entries are current. */
int intent_file_drop_key(const struct fs_view *view, struct txn *txn);

/* Adds a record to ENTRY, which begins empty. BATCH is all that the store has applied for it. */
int intent_entry_add(struct wire_writer *entry, const struct record *rec,
		     const struct batch *batch);
bool intent_file_fits(const struct intent_file *f, const struct wire_writer *entry);
/* Writes and syncs ENTRY. */
int intent_file_append(struct intent_file *f, struct wire_writer *entry);

#endif
