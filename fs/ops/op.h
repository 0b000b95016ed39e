/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * File operations: request + view -> reply + txn. They know no clock, socket, session or store. An operation that fails leaves
 * the txn empty and returns a negative errno. The server adds the reply record, replicates the txn and then replies.
 */
#ifndef CFS_FS_OP_H
#define CFS_FS_OP_H

#include "fs/quota/cap.h"
#include "fs/ops/op_row.h"
#include "fs/quota/room.h"
#include "fs/kv/txn.h"

/* Is an unlinked inode still held open by some session? Provided by the session part. */
typedef bool (*op_is_open)(void *ctx, uint64_t ino);

struct op_env {
	const struct fs_view *view;
	unsigned level;		/* the cluster's; only changes look at it */
	uint64_t session;	/* whose promises it may use; 0: nobody's */
	uint64_t tenure;	/* who owns the inodes that are made (own.h); 0: nobody */
	uint64_t made;		/* the number of a new inode that a mount has made before (fs/reapply/guard.h); 0: the next one */
	struct wire_logpos pos; /* the position a change made now will have */
	uint64_t now_ns;	/* realtime */
	uint64_t served_ms;	/* the filesystem's own clock, fs/quota/quota.h */
	op_is_open is_open;
	void *is_open_ctx;
	bool keeps_removed; /* op_keeps_removed() */
	struct undo_header *undo; /* op_execute() sets it while an undo log records the change. */
	uint64_t author;	  /* of the change (cluster/local/authors.h); op_run() sets it. */
	struct room room;
	struct quota_id refused; /* by -EDQUOT */
	const struct caps *caps; /* NULL: the cluster has no limits of its own. */
	struct cap_lack lack;	 /* This is why the result is -EINPROGRESS: a larger cap has to be asked for. */
	bool has_pools;		 /* The limits of the cluster are kept in this filesystem. */
	bool is_late;		 /* The stores of a write-back may be older than what others wrote, and must not replace that. */
	bool ignores_quota;	 /* A snapshot is being restored. */
	struct {
		uint64_t total, free;
	} spread; /* what its data volumes can take; zeros: it does not spread */
	bool reserves_nothing; /* A fallocate sets it: its blocks count, and get no disk space. */
	uint64_t owed;	       /* With that: the bytes of those blocks (fs/objects/reserved.h). */
	const struct snapshot_table *snapshots; /* NULL: there has never been one. */
	struct counting *counting; /* NULL: the quota rows have all inodes (counting.h). */
	uint8_t tree_percent;	 /* At least so much of the trees is counted, for quota_list. */
	struct wire_writer *scratch; /* empty at first; the reply borrows its bytes (names, data, entries) from here */
};

/* The tokens that other clients must give up before the operation runs, by the names as they are now. */
size_t op_conflicts(struct op_env *env, enum msg_type type, const void *req, struct op_conflict ret[OP_CONFLICTS_MAX]);
/* Fills *REP, which the caller has zeroed. Only a change needs TXN. -ENOSYS: the message has no row. */
int op_execute(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn);
/* The same without quota and room, which are the caller's to see to: the charges are left in TXN, also after an error. */
int op_run(struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn);
/* Frees an inode that has no name, in the same way. -ENOENT: INO is no such inode. */
int op_free_orphan(struct op_env *env, uint64_t ino, struct txn *txn);
/* The same, unless an undo log keeps it. */
int op_free_unclaimed(struct op_env *env, uint64_t ino, struct txn *txn);
/*
 * Does IN become an orphan with its last name, even if nobody has it open? A kernel may refer to it, and cannot do without its
 * contents. Of other inodes it has all that there is.
 */
bool op_keeps_removed(const struct op_env *env, const struct inode *in);
/* The last holder let an unlinked inode go: frees it. Also run for leftovers after recovery. */
int op_reap(struct op_env *env, uint64_t ino, struct txn *txn);
/* Unlinked inodes still kept (O| keys): calls fn for each, until it returns something else than 0: that is the result, too. */
int op_orphans(const struct fs_view *view, int (*fn)(void *ctx, uint64_t ino), void *ctx);

#endif
