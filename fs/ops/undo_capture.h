/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Adds undo records to the transaction of a change, from the keys that the change writes. */
#ifndef CFS_FS_UNDO_CAPTURE_H
#define CFS_FS_UNDO_CAPTURE_H

#include "fs/ops/op.h"
#include "fs/undo/undo_store.h"

/* The size of one log in one filesystem. Much more would stall LevelDB for all users. */
#define UNDO_BYTES_MAX ((uint64_t)256 << 20)

/* 1: the log records the change; 0: it has ended; UNDO_FENCED, or another -errno. */
int undo_admit(const struct fs_view *view, uint64_t id, struct undo_header *ret_log);
/* Shortens IN towards SIZE, as far as one transaction can record. The mount asks for the rest. */
int undo_truncate(struct op_env *env, struct inode *in, uint64_t size, struct txn *txn);
/* TXN has a change that is not applied yet, and may destroy BYTES. The log is env->undo. */
int undo_capture(struct op_env *env, const struct wire_undo_tag *tag, struct op_bytes bytes,
		 struct txn *txn);

#endif
