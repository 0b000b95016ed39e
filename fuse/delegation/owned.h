/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a mount owns of one filesystem (fs/ops/own.h), and the operations of fs/ over it. Pure: no clock, socket or kernel.
 *
 * Of an owned inode all keys are here, but for the names of a directory that was taken: of those only some stretches may be known.
 * An operation that reads anything else does not happen, and says what it lacks. Nothing is ever evicted, so what is marked at the
 * server is what is here; a mount that owns too much ends its tenure and begins another.
 */
#ifndef CFS_FUSE_OWNED_H
#define CFS_FUSE_OWNED_H

#include "common/table.h"
#include "fs/ops/op.h"

struct owned;

struct owned_inode {
	struct table_link link; /* first */
	struct owned_inode *prev, *next;
	uint64_t ino;
	uint32_t granted;   /* tokens that the mount has given its cache, and the server does not know of */
	bool is_made;	    /* This tenure has made it, so no other mount knows it. */
	bool held;	    /* it is open here, and the server does not know that either */
	uint64_t linger_ms; /* it has no name, and stays until then for who is on the way to it */
	uint64_t ship;	    /* The number of the ship that has its last change. */
	uint32_t nr_changes; /* of a directory's names, since some of them were asked for */

	struct owned_key **keys; /* in their order */
	size_t nr_keys;
	size_t nr_names; /* So many of the keys are names, the first ones. */
	bool first_known; /* no name comes before the first that is here */
};

struct owned_lack {
	enum {
		LACKS_NOTHING,
		LACKS_INODE,   /* ino */
		LACKS_NAME,    /* of the directory ino */
		LACKS_NUMBERS, /* for a new inode */
		LACKS_QUOTA,   /* owned_needed_quota() */
		LACKS_SERVER,  /* nothing that could be taken would help */
	} what;
	uint64_t ino;
};

/* 0 or -ENOMEM. */
int owned_new(uint64_t tenure, struct owned **ret_o);
void owned_free(struct owned *o);
/* The same in steps, each of at most N inodes. Returns O while something is left, and that is good for nothing else. */
struct owned *owned_free_some(struct owned *o, size_t n);

/* NULL: it is not owned. */
struct owned_inode *owned_find(const struct owned *o, uint64_t ino);
/* The first, or the next after IN. */
struct owned_inode *owned_next(const struct owned *o, const struct owned_inode *in);
/* What the name leads to; 0: nothing, or it is not known. */
uint64_t owned_child(struct owned *o, uint64_t dir, const char *name);
/* Is it known whether there is such a name? */
bool owned_knows(struct owned *o, uint64_t dir, const char *name);
bool owned_is_orphan(const struct owned_inode *in);
bool owned_is_full(const struct owned *o);
/* No inode that is made from now on has a lower number. */
uint64_t owned_next_ino(const struct owned *o);
void owned_use_numbers(struct owned *o, uint64_t first, uint64_t end);
/* How many are left. */
uint64_t owned_numbers_left(const struct owned *o);

/* Adds what the server has given. 0 or -errno: then O is of no more use. */
int owned_take(struct owned *o, const struct msg_take_req *req, const struct msg_take_rep *rep);
void owned_give_back(struct owned *o, struct owned_inode *in);

/*
 * Runs an operation, and changes nothing. The caller fills `now_ns`, `is_open` and `scratch` of ENV. The result counts only if
 * *ret_lack is LACKS_NOTHING.
 */
int owned_run(struct owned *o, struct op_env *env, enum msg_type type, const void *req, void *rep, struct txn *txn, struct owned_lack *ret_lack);
/* The same for the end of an orphan. */
int owned_reap(struct owned *o, uint64_t ino, struct txn *txn);
/* After LACKS_QUOTA: what TXN needs, as a take asks for it. */
int owned_needed_quota(const struct owned *o, const struct txn *txn, struct batch *b);
/* TXN has happened, and will leave with SHIP. 1: it has freed an inode; 0; or -ENOMEM: O is of no more use. */
int owned_apply(struct owned *o, const struct txn *txn, uint64_t ship);

#endif
