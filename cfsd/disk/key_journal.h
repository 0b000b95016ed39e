/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A replica's list of the keys that its recent records have changed, without their values. A
 * replica that returns fetches only those keys (cfsd/replica/catch_up.h).
 *
 * Each entry is a local key in the batch that it describes, and names the positions before and
 * after that batch. Whatever changes keys in another way adds no entry. That breaks the chain of
 * entries, and so causes a full resync. Keys S are left out, because a catch-up fetches all of
 * them.
 */
#ifndef CFS_CFSD_DISK_KEY_JOURNAL_H
#define CFS_CFSD_DISK_KEY_JOURNAL_H

#include "fs/kv/view.h"
#include "wire/message.h"

enum { KEY_JOURNAL_LEVEL = 10 };

/* All zero at first. Offsets count the bytes of all entries so far. */
struct key_journal {
	bool is_on;
	uint64_t end;
	struct journal_start {
		uint64_t lsn, offset; /* The oldest entry is here or later. */
	} start;
	struct wire_writer entry;
};

/* The replica is at POS. */
int key_journal_load(struct key_journal *j, const struct fs_view *view, struct wire_logpos pos);
void key_journal_release(struct key_journal *j);

/* Adds to B the entry for the batch CHANGES, which leads from PREV to POS. */
int key_journal_add(struct key_journal *j, struct wire_logpos prev, struct wire_logpos pos,
		    struct wire_blob changes, struct batch *b);
/* The same for a recovery, after which the data of these inodes may differ between replicas. */
int key_journal_add_recovery(struct key_journal *j, struct wire_logpos prev, struct wire_logpos pos,
			     const uint64_t *inodes, size_t nr, struct batch *b);

/* The position before the entry that has record LSN. -ENODATA: there is no such entry. */
int key_journal_position_before(const struct fs_view *view, uint64_t lsn,
				struct wire_logpos *ret_pos);
/*
 * Lists the keys of the entries after *AT, until UNTIL or until KEYS has MAX_BYTES, and advances
 * *AT. A changed key becomes a deletion in KEYS, and an inode of a recovery a put without bytes.
 * -ENODATA: *AT is not in this replica's history, or the entries do not lead from there to UNTIL.
 */
int key_journal_read(const struct fs_view *view, struct wire_logpos *at, struct wire_logpos until,
		     size_t max_bytes, struct batch *keys);

/* An entry goes if more than MAX_BYTES follow it, or more than KEPT_BYTES and it is expired. */
struct journal_trim {
	struct journal_start start; /* is advanced */
	uint64_t end, max_bytes, kept_bytes, expired_lsn;
};

/* Adds the deletions of some of the oldest entries to B. 1: there may be more. */
int key_journal_trim(const struct fs_view *view, struct journal_trim *t, struct batch *b);

#endif
