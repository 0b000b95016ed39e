/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The intent log's file and key (docs/design/disk.md). intent_log.h says when they are written. */
#ifndef CFS_CFSD_INTENT_FILE_H
#define CFS_CFSD_INTENT_FILE_H

#include "cfsd/store/intent_format.h"
#include "fs/inode/inode.h"

/* The root directory has no contents, so the log is its backing file. */
#define INTENT_INO INODE_ROOT
#define INTENT_KEY_GENERATION KEY_LOCAL('I', 0)

enum { INTENT_SIZE_MAX = 16 << 20 };

struct async_write;

struct intent_file {
	struct meta *meta;
	struct data *data;
	uint64_t boot; /* the present one */
	struct intent_format format; /* of the entries that count, as the key says */
	bool has_sectors; /* the file is prepared for that format */
	uint64_t size_limit; /* of a new file; at most INTENT_SIZE_MAX */
	uint64_t size, end; /* of the file, and of its last entry */

	atomic_bool is_async; /* `async_fd` is open */
	int async_fd;
	struct async_write *write; /* of the entry at `end`, which is in `pages`; or NULL */
	uint8_t *pages;
	size_t pages_len;
};

/* Reads the key, and the entries that it names. */
int intent_file_open(struct intent_file *f, struct intent_contents *ret_c);
/* Reads the entries from the disk again. 1: the file is damaged. */
int intent_file_check(const struct intent_file *f);
/* Makes the file, or finds it. No entry may count. -ENODEV: the disk has too little space. */
int intent_file_create(struct intent_file *f, bool has_sectors);
/*
 * Adds to B the end of all entries. It must be durable before another is appended. Unless
 * CONTINUES, none will be, and the file may be removed.
 */
int intent_file_restart(struct intent_file *f, bool continues, struct batch *b);
/* For a repair, after a replay that has found a gap. */
int intent_file_end_entries(const struct fs_view *view, struct txn *txn);

bool intent_file_fits(const struct intent_file *f, const struct wire_writer *entry);
/* Writes and syncs ENTRY. */
int intent_file_append(struct intent_file *f, struct wire_writer *entry);
/* The same in two steps, if `is_async`: see common/disk/async_write.h. */
int intent_file_start_append(struct intent_file *f, struct wire_writer *entry, int notify);
int intent_file_finish_append(struct intent_file *f, bool waits);
/* No append may be under way. */
void intent_file_close(struct intent_file *f);

#endif
