/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The way to a filesystem's primary, for code that sends or applies a stream. */
#ifndef CFS_FS_STREAM_CALLS_H
#define CFS_FS_STREAM_CALLS_H

#include "fs/ops/op_row.h"

struct fs_calls {
	/* Fills in the header of REQ, and puts the encoded reply into REPLY, which is empty. */
	int (*call)(void *ctx, enum msg_type type, void *req, struct wire_writer *reply);
	void *ctx;
};

#define REPLY_SCOPE(name) \
	__attribute__((cleanup(wire_writer_release))) struct wire_writer name = { 0 }

#define SNAPSHOT_LIVE UINT32_MAX /* in place of a snapshot's id */

/* Runs an operation on the live files, or on snapshot ID. REP borrows from BYTES. */
int fs_call(const struct fs_calls *c, uint32_t id, enum msg_type type, void *req, void *rep,
	    struct wire_writer *bytes);
/* For one whose reply borrows nothing. */
int fs_call_plain(const struct fs_calls *c, uint32_t id, enum msg_type type, void *req, void *rep);

/* A mode of 0 means that there is no such inode or name. An inode without a name counts as none. */
int fs_call_getattr(const struct fs_calls *c, uint32_t id, uint64_t ino,
		    struct wire_attr *ret_attr);
int fs_call_lookup(const struct fs_calls *c, uint32_t id, uint64_t dir, const char *name,
		   struct wire_attr *ret_attr);

/* As the message snapshot_range. An older primary knows no such range. */
int fs_call_range(const struct fs_calls *c, struct msg_snapshot_range_req req,
		  struct msg_snapshot_range_rep *ret_range);

/* The following stop when FN returns other than 0, and return that. */
typedef int (*fs_entry_fn)(void *ctx, uint64_t dir, const char *name, const struct wire_attr *attr);
int fs_call_list(const struct fs_calls *c, uint32_t id, uint64_t dir, fs_entry_fn fn, void *ctx);
int fs_call_xattr_names(const struct fs_calls *c, uint32_t id, uint64_t ino,
			int (*fn)(void *ctx, const char *name), void *ctx);
/* Repeats a snapshot_query to its end. FN may be NULL, and so may RET_BYTES. */
struct batch_item;
int fs_call_query(const struct fs_calls *c, struct msg_snapshot_query_req req,
		  int (*fn)(void *ctx, const struct batch_item *item), void *ctx,
		  uint64_t *ret_bytes);

#endif
