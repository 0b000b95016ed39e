/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The operations of a rollback: undo_check and undo_revert. */
#ifndef CFS_FS_UNDO_REVERT_H
#define CFS_FS_UNDO_REVERT_H

#include "fs/ops/op.h"

/* op_conflicts() for the record that REQ would revert. */
size_t undo_revert_tokens(const struct fs_view *view, const struct msg_undo_revert_req *req,
			  struct op_conflict ret[OP_CONFLICTS_MAX]);

#endif
