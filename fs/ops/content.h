/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Contents of a regular file, wherever they are kept. The first CONTENT_HEAD bytes are in the key F (one batch with the
 * rest of the change, no system call beyond LevelDB's), what follows is in a backing file. A file whose first write goes
 * beyond the head has all of it in the backing file. Bytes never move from one to the other: a power loss can take what was
 * written to files since the last sync, so a move would put at risk what was synced long before. What was never written
 * reads as zeros. Only the packer (cfsd/objects/packer.h) ends a head, when a durable object has its bytes.
 */
#ifndef CFS_FS_CONTENT_H
#define CFS_FS_CONTENT_H

#include "fs/inode/inode.h"
#include "fs/ops/op.h"

enum { CONTENT_HEAD = 4096 };

/* LEN bytes at OFF, which lie below the inode's size. */
int content_read(struct op_env *env, const struct inode *in, void *buf, size_t len, uint64_t off);
/*
 * Changes: into TXN, and size, blocks, stamp and layout of IN, which the caller saves with the times it sets. Limits of the size
 * are the caller's.
 */
int content_write(struct op_env *env, struct inode *in, const void *buf, size_t len, uint64_t off, struct txn *txn);
/* LEN bytes at FROM_OFF of FROM, below its size, go to OFF; within one file the ranges are apart. */
int content_copy(struct op_env *env, const struct inode *from, uint64_t from_off, struct inode *in, uint64_t off, uint64_t len,
		 struct txn *txn);
int content_set_size(struct op_env *env, struct inode *in, uint64_t size, struct txn *txn);
/* Room for LEN bytes at OFF, which the file goes up to at least. */
int content_reserve(struct op_env *env, struct inode *in, uint64_t off, uint64_t len, struct txn *txn);
/* Room from the end of the file up to END. The size stays; a truncation gives the room back. */
int content_reserve_beyond(struct op_env *env, struct inode *in, uint64_t end, struct txn *txn);
int content_punch(struct op_env *env, struct inode *in, uint64_t off, uint64_t len, struct txn *txn);
/* The range reads as zeros afterwards, and is reserved as above. */
int content_zero(struct op_env *env, struct inode *in, uint64_t off, uint64_t len, struct txn *txn);
/* The inode goes. */
int content_free(struct op_env *env, struct inode *in, struct txn *txn);

/* Finds and notes the holes of a file that has none noted, from where its contents are. */
int content_measure(const struct fs_view *view, struct inode *in, struct txn *txn);

/* The head gives EIO until it is written anew. */
int content_lose_head(struct inode *in, struct txn *txn);
/* After a repair of the metadata: files whose beginning may have been lost give EIO there until that is written anew, and
   no zeros. */
int content_mark_lost(const struct fs_view *view, struct txn *txn);

#endif
