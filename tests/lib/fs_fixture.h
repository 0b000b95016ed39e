/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A filesystem on memory stores for tests: requests in, replies out, and a standby that applies every record, too.
 * No session, no replication: a request is executed and applied at once.
 *
 * Every request also runs over a view that is no store, and has to give the same status, reply and records there.
 */
#ifndef CFS_TESTS_LIB_FS_FIXTURE_H
#define CFS_TESTS_LIB_FS_FIXTURE_H

#include "cfsd/store/store.h"
#include "fs/ops/walk.h"
#include "tests/lib/plain_view.h"

struct fs_fixture {
	struct store *store, *standby;
	struct plain_view *plain;
	struct wire_writer scratch;
	struct txn txn;	 /* the last one, as it was applied */
	uint64_t now_ns; /* advances by 1000 with each request; tests may turn it back */
	uint64_t epoch;
	unsigned level; /* the cluster's; LEVEL_FIRST at first */
	struct counting counting; /* surveyed anew for every request */
	struct walk walk;
	bool linked_across; /* trees began between the names of a file: it may have stayed in that of one that is gone */
	uint64_t open_inos[16]; /* what somebody holds open; 0: free */
};

/* CAPACITY: bytes of file data. Criterion assertions inside: for tests only. */
void fs_fixture_init(struct fs_fixture *f, uint64_t capacity);
/* The same on a disk store in DIR, without standby and plain view. */
void fs_fixture_init_disk(struct fs_fixture *f, const char *dir);
void fs_fixture_release(struct fs_fixture *f);
/* For a test that changes the store behind the back of the operations: the plain view could not follow. */
void fs_fixture_store_only(struct fs_fixture *f);
/* *REP is cleared, and valid until the next call. */
int fs_fixture_run(struct fs_fixture *f, enum msg_type type, const void *req, void *rep);
int fs_fixture_reap(struct fs_fixture *f, uint64_t ino);
/* The next part of what is to be done to many inodes (fs/ops/walk.h): 1, or 0 when there is nothing to do. */
int fs_fixture_walk(struct fs_fixture *f);
/* A directory begins a tree, or (END) does not any more. Returns the tree's number, or -errno. */
int fs_fixture_tree(struct fs_fixture *f, uint64_t dir, bool end);
void fs_fixture_limit(struct fs_fixture *f, enum quota_type type, uint32_t id, uint64_t blocks, uint64_t inodes);
struct op_env fs_fixture_env(struct fs_fixture *f);
/* f->txn becomes the next record. */
void fs_fixture_apply(struct fs_fixture *f);
/* The standby has the same keys, values and file contents, byte for byte. */
void fs_fixture_check_standby(struct fs_fixture *f);

/* No key without its inode, no inode without its name (or orphan key), blocks are size without holes; counters and quotas are right. */
void fs_fixture_check_keys(struct fs_fixture *f);

#define FS_RUN(f, name, rep, ...) fs_fixture_run(f, MSG_##name, &(struct msg_##name##_req){ __VA_ARGS__ }, rep)

#endif
