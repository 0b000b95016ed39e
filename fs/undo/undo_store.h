/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The keys of an undo log: its header, its records and its claims (docs/design/undo.md). */
#ifndef CFS_FS_UNDO_STORE_H
#define CFS_FS_UNDO_STORE_H

#include "cluster/local/undo_control.h"
#include "fs/inode/inode.h"

/* Records from `first` to before `end` exist, and those from `top` on have been reverted. */
#define UNDO_HEADER_FIELDS(F) \
	F(u8, is_fenced) \
	F(u8, is_closed) \
	F(u64, first) \
	F(u64, top) \
	F(u64, end) \
	F(u64, bytes) /* of the records */ \
	F(u64, floor) /* the earliest mark that a rollback can reach; the only one, if fenced */ \
	F(u32s, filesystems)

/* A claim keeps an orphan from being freed, and reveals another program's change of a file. */
#define UNDO_CLAIM_FIELDS(F) \
	F(u64, log) /* 0: there is no claim */ \
	F(u64, change) /* the inode's counter after the log's last change */ \
	F(u64, first) /* No other program has changed the inode since this record. */ \
	F(u64, last) /* The claim is dropped with this record. */ \
	F(u64, mark) /* of that record, if it covers later writes; else 0 */ \
	F(u64, size) /* what that record restores */

#define UNDO_MEMBER(type, name) wire_##type name;

struct undo_header {
	uint64_t id;
	UNDO_HEADER_FIELDS(UNDO_MEMBER)
};

struct undo_claim {
	UNDO_CLAIM_FIELDS(UNDO_MEMBER)
};

enum { UNDO_ITEMS_MAX = 8 };

/* An inode, a name or an extended attribute. A value whose `p` is NULL does not exist. */
struct undo_item {
	uint8_t kind; /* META_INODE, META_DENTRY or META_XATTR */
	uint64_t ino; /* of a name: its directory */
	const char *name;
	struct wire_blob before, after;
};

/* It has either the items of a change, or a range of a file that a change has destroyed. */
struct undo_record {
	struct view_value stored; /* first, for UNDO_RECORD(); a loaded record borrows from it */
	uint64_t seq, mark;
	uint64_t file; /* 0, or the file whose contents changed */
	uint64_t off, len;
	struct wire_blob data; /* empty: the range was a hole */
	uint8_t nr_items;
	struct undo_item items[UNDO_ITEMS_MAX];
};
#define UNDO_RECORD(name) _cleanup_free_ struct undo_record name = { 0 }

/* -ENOENT: there is no such log. */
int undo_header_load(const struct fs_view *view, uint64_t id, struct undo_header *ret_log);
int undo_header_save(struct txn *txn, const struct undo_header *log);
int undo_claim_load(const struct fs_view *view, uint64_t ino, struct undo_claim *ret_claim);
int undo_claim_save(struct txn *txn, uint64_t ino, const struct undo_claim *claim);
int undo_record_load(const struct fs_view *view, uint64_t id, uint64_t seq,
		     struct undo_record *rec);
/* The caller saves LOG afterwards. */
int undo_record_append(struct txn *txn, struct undo_header *log, const struct undo_record *rec);
/* Did the change make or remove a name in DIR? Others may use such a directory too. */
bool undo_record_has_name_in(const struct undo_record *rec, uint64_t dir);
/* One value of an inode's ITEM. If it does not exist, the mode is 0. */
int undo_item_inode(const struct undo_item *item, struct wire_blob value, struct inode *ret_inode);
/* The inode that a name's VALUE leads to, or 0. */
uint64_t undo_name_target(struct wire_blob value);
/* Have both the same mode, owners, flags and quota tree, and is neither or each an orphan? */
bool undo_same_rights(const struct inode *a, const struct inode *b);

#endif
