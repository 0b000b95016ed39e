/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The extended attributes of an inode (keys X), and what the inode counts of them. */
#ifndef CFS_FS_XATTR_H
#define CFS_FS_XATTR_H

#include "fs/inode/inode.h"

#define XATTR_CAPABILITY "security.capability"

/* -ENODATA: IN has no such attribute. */
int xattr_load(const struct fs_view *view, const struct inode *in, const char *name,
	       struct view_value *ret_val);

/*
 * These change IN, which the caller saves afterwards. OLD is the value that xattr_load() gave, or
 * NULL if there was none. -ENOSPC: the inode has too many attributes.
 */
int xattr_store(struct txn *txn, struct inode *in, const char *name, const struct view_value *old,
		struct wire_blob value);
int xattr_delete(struct txn *txn, struct inode *in, const char *name, const struct view_value *old);
/* A write, a truncation and a change of the owner remove the file's capabilities, if it has any. */
int xattr_drop_capability(const struct fs_view *view, struct inode *in, struct txn *txn);

#endif
