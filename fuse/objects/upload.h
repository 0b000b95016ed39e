/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Stores the large writes of a write-back batch as an object, so that they bypass the primary. */
#ifndef CFS_FUSE_OBJECTS_UPLOAD_H
#define CFS_FUSE_OBJECTS_UPLOAD_H

#include "fs/kv/txn.h"
#include "fs/ops/op_row.h"
#include "fuse/state/fstree.h"

struct upload;

/* Does the filesystem spread, and does TXN write what could go into an object? */
bool upload_is_bulk(const struct fstree *t, const struct txn *txn);
/* The bytes of a request that is a large write to a filesystem that spreads; else 0. */
uint64_t upload_bytes(const struct fstree *t, const struct op_needs *needs);
/*
 * NULL: MSG is to be sent as it is. Otherwise DONE is called later. If the object was stored, MSG
 * names it by then, and borrows from the upload.
 */
struct upload *upload_begin(struct fstree *t, struct msg_ship_req *msg, void (*done)(void *ctx),
			    void *ctx);
/* DONE is not called afterwards. NULL is fine. */
void upload_free(struct upload *u);

#endif
