/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The keys k, which list the conflict files for the status. */
#ifndef CFS_FS_REAPPLY_CONFLICT_H
#define CFS_FS_REAPPLY_CONFLICT_H

#include "fs/kv/txn.h"
#include "fs/kv/view.h"
#include "wire/message.h"

int conflict_save(struct txn *txn, const struct wire_conflict *c);
/* 1; 0: its name has been removed or renamed; -errno. *RET_C borrows from IT. */
int conflict_load(const struct fs_view *view, const struct batch_item *it,
		  struct wire_conflict *ret_c);
/* Is INO an empty directory? Its user cannot remove it from the top of the filesystem. */
bool conflict_is_settled(const struct fs_view *view, uint64_t ino);

#endif
