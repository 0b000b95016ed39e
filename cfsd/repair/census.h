/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Counts the names in repaired metadata, and tells what an inode lacks: a name refers to an inode,
 * and an inode counts its names, entries and attributes. It takes memory for every inode.
 */
#ifndef CFS_CFSD_CENSUS_H
#define CFS_CFSD_CENSUS_H

#include <uthash.h>

#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"

/* What the directory entries say about an inode. */
struct mention {
	uint64_t ino, parent;
	uint32_t nr_names, nr_entries, nr_subdirs;
	uint8_t type;
	UT_hash_handle hh;
};

struct census {
	struct fs_view view;
	struct mention *mentions; /* by inode */
};

#define CENSUS_SCOPE(name, of) \
	__attribute__((cleanup(census_release))) struct census name = { .view = (of) }

/* The kinds of keys that belong to an inode and that it can lack. */
enum { CENSUS_PARTS = 4 };
extern const uint8_t census_parts[CENSUS_PARTS];

/* Counts all names anew. */
int census_take(struct census *c);
void census_release(struct census *c);
int census_add_name(struct census *c, uint64_t parent, struct dentry d);
void census_remove_name(struct census *c, uint64_t parent, struct dentry d);
struct mention census_of(const struct census *c, uint64_t ino);

/*
 * Adds to B the removal of each entry that a repair may have brought back (store_repair.h), if its
 * inode has more names than links and OTHER lacks the entry. Without OTHER this is the last call,
 * and the notes of the repair go too. Returns the number of entries, or -errno.
 */
int census_drop_old_names(struct census *c, const struct fs_view *other, struct batch *b);

/* These give 1, 0 if it is missing or torn, or -errno. */
int census_find_entry(const struct fs_view *view, const struct meta_key *k, struct dentry *ret_d);
int census_find_inode(const struct fs_view *view, uint64_t ino, struct inode *ret_inode);
int64_t census_count_keys(const struct fs_view *view, uint8_t kind, uint64_t ino);
/* The length of the inline part; 0: there is none; more than CONTENT_HEAD: it is lost. */
int64_t census_content_length(const struct fs_view *view, const struct inode *in);
/* 1: a repair has marked the inline part as lost. */
int census_lacks_content(const struct fs_view *view, const struct inode *in);
/* The inode's sum of its keys of this KIND; not every kind has one. */
struct inode_sum census_sum(const struct inode *in, uint8_t kind);
/* What the key K adds to such a sum. */
uint32_t census_hash(const struct batch_item *k);
/* The XOR of the inode's sum and that of its keys; 0 if they match or it has none; or -errno. */
int64_t census_sum_error(const struct fs_view *view, const struct inode *in, uint8_t kind);
/* 1: the inode lacks keys of this KIND, or of any, or they are outdated. */
int census_lacks(const struct census *c, const struct inode *in, uint8_t kind);
int census_lacks_any(const struct census *c, const struct inode *in);
/* 1: a directory lacks entries, or an entry its inode. */
int census_lacks_names(const struct fs_view *view);

#endif
