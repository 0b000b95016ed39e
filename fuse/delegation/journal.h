/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The calls behind the changes in a cargo. A cargo's records say only what became of the inodes,
 * and that fits nothing once another node has changed them. So each change also leaves an entry:
 * its request, and what it found. The mount repeats the changes from these if a fence ends its
 * tenure (reapply.h). Entries are never sent. Pure.
 */
#ifndef CFS_FUSE_JOURNAL_H
#define CFS_FUSE_JOURNAL_H

#include "fs/ops/op.h"
#include "fuse/restart/cargo.h"

enum journal_flag {
	JOURNAL_NAMELESS = 1, /* The subject had no name, and could not get one. */
	JOURNAL_LOCK_LOST = 2, /* Its user has lost a lock since, or its job its lease. */
	JOURNAL_RULED_OUT = 4, /* In a cargo's first entry: changes before the cargo are lost. */
};

/* It follows the encoded request, in memory that outlives the daemon, so its layout is frozen. */
struct __attribute__((packed)) journal_entry {
	uint8_t stage; /* enum reapply_stage; 0 at first */
	uint8_t flags;
	uint16_t type; /* 0: there is nothing to repeat */
	uint32_t uid;
	uint32_t job; /* as leased_job_of() says */
	uint64_t made, named, new_named; /* as in a reapply_guard */
	/* The inode that the call changed, or the file that lost a name, as it was before. */
	uint64_t subject, change, parent;
	uint32_t rights;
	uint64_t conflict_dir, conflict_file; /* These are set later. */
	/* A write's bytes are not kept twice. The first are in the inode's head, and the others end
	 * the cargo's extents so far. */
	uint32_t head_len, rest_len, extents_end;
};

/* An entry in its cargo. */
struct journal_item {
	struct journal_entry *entry;
	struct wire_blob request;
	const uint8_t *head, *rest; /* HEAD is the file's byte 0. */
};

struct journal_call {
	enum msg_type type;
	const union op_request *req;
	const union op_reply *rep;
	uint32_t job;
};

/* Adds the entry of CALL to TXN, which is its result. VIEW does not have that yet. 0 or -errno. */
int journal_add(struct txn *txn, const struct fs_view *view, const struct journal_call *call,
		struct wire_writer *buffer);
/* The same for a change that no call has asked for. */
int journal_add_blank(struct txn *txn);

/* Steps through the entries of C from *POS, which is 0 at first. False at their end. */
bool journal_next(struct cargo *c, size_t *pos, struct journal_item *ret_item);
typedef void (*journal_inode_fn)(void *ctx, uint64_t ino);
/* Calls FN for the inodes that the changes of C touch. False: C has only changes that no program
 * would miss, such as access times. */
bool journal_each_changed(struct cargo *c, journal_inode_fn fn, void *ctx);
/* *RET_REQ borrows from the cargo, and the result from that. A write has no bytes yet. */
struct op_reapply journal_decode(const struct journal_item *item, union op_request *ret_req);

#endif
