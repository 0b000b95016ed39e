/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The locks of one filesystem at its server: which mount decides about which file, and the locks of those that more than
 * one mount is interested in.
 *
 * Pure core. Every (file, mount) that may hold a lock is a claim, and noted in the store, so that a new server knows whom
 * to wait for. A claim is
 *
 *   YOURS     the mount decides alone: its locks, taken again and again, cost no message
 *   RECALLED  somebody else has asked: the mount was told to say what it holds
 *   SHARED    it asks for each lock; what it holds is here
 *   AWAITED   noted by an earlier server: what it holds is known when the mount has come back
 *
 * A file has one claim that is YOURS, or any number of others. While the locks of one are not known, requests of the
 * other mounts wait in the file's queue. Who waits for a lock waits here (a mount that would wait gives its file back), so
 * that every circle of waiting processes is seen.
 *
 * A mount hears of the last close of a file only after close(2) has returned. So an flock or OFD lock refuses a request that does
 * not wait only when its mount has confirmed, after the request came, that it has sent the unlocks of all closed files.
 *
 * A mount whose node is down is asked the same for every kind of lock, and is fenced if it does not answer. A request that does not
 * wait is never refused for the lock of a mount that is away: it waits until that mount is back or the lock is void. So a job that
 * restarts elsewhere does not meet the locks of its last run.
 *
 * A mount that is away keeps its locks for keep_ms, then until somebody wants one of the file, or its session ends; taking
 * the claim from the store is what makes its locks void, for this server and for later ones.
 */
#ifndef CFS_CFSD_LOCK_H
#define CFS_CFSD_LOCK_H

#include "fs/lock/filelock.h"

struct locks;

struct lock_conf {
	uint32_t recall_ms; /* 1000: to answer a recall */
	uint32_t keep_ms;   /* 5000: longer than a mount decides without having heard from its server (fuse/ops/op_lock.c) */
	uint32_t quiet;	    /* 16: requests in a row after which a file that others used, too, is one mount's again */
	bool (*is_node_down)(void *ctx, uint64_t session); /* NULL: none is */
	void *ctx;
};

enum lock_action_kind {
	LOCK_NOTE,   /* may_hold: the store notes the claim, else forgets it; before any answer that follows */
	LOCK_ANSWER, /* op is done: status, yours, lock (what stands against one that was only asked about) */
	LOCK_RECALL, /* ask the session for its locks of ino; not before it has the answers that came earlier */
	LOCK_CONFIRM, /* ask the session to unlock its closed files of ino; then lock_confirmed(), even if that fails */
	LOCK_FENCE,  /* the session has not answered: lock_detach() it */
};

struct lock_action {
	enum lock_action_kind kind;
	uint64_t session, ino;
	uint64_t yours; /* ANSWER: not 0: the session decides alone, under this number; RECALL: which it had */
	uint64_t number; /* CONFIRM */
	bool may_hold;
	int status;
	void *op;
	struct wire_filelock lock;
};

struct lock_request {
	struct wire_filelock lock; /* valid; its session is who asks */
	bool wait;		   /* for it, when something stands against it */
	bool test;		   /* only ask */
	void *op;
};

int locks_new(const struct lock_conf *conf, struct locks **ret_t);
void locks_free(struct locks *t);
/* What is to be done, in order; after every call of the functions below. NULL: nothing (more). Borrowed until the next call. */
const struct lock_action *lock_next_action(struct locks *t);
void lock_action_done(struct locks *t);

void lock_ask(struct locks *t, const struct lock_request *rq, uint64_t now_ms);
/* Forgets OP. False: it has its answer, which is among the actions. */
bool lock_cancel(struct locks *t, void *op, uint64_t now_ms);
/* What SESSION holds of a file that it decided about alone, under the number YOURS. */
void lock_returned(struct locks *t, uint64_t session, uint64_t ino, uint64_t yours, const struct wire_filelock *locks,
		   size_t n, uint64_t now_ms);
/* The LOCK_CONFIRM with this NUMBER has been answered, or will not be. */
void lock_confirmed(struct locks *t, uint64_t session, uint64_t ino, uint64_t number, uint64_t now_ms);
/* It has closed the file. */
void lock_released(struct locks *t, uint64_t session, uint64_t ino, uint64_t now_ms);

/* A claim found in the store at start of serving. 0 or -ENOMEM. */
int lock_restore(struct locks *t, uint64_t session, uint64_t ino, uint64_t now_ms);
/* SESSION is here, and says what it holds. LOST is told each file whose locks are void: its claim is gone. */
void lock_attach(struct locks *t, uint64_t session, const struct wire_filelock *locks, size_t n,
		 void (*lost)(void *ctx, uint64_t ino), void *ctx, uint64_t now_ms);
/* It is away; what it has asked for is to be cancelled. */
void lock_detach(struct locks *t, uint64_t session, uint64_t now_ms);
/* A process that held locks has moved for good: its locks are void in all sessions but the target's. */
void lock_moved(struct locks *t, uint64_t move, bool (*is_target)(void *ctx, uint64_t session),
		void *ctx, uint64_t now_ms);
/* It has ended, or was forgotten. */
void lock_end(struct locks *t, uint64_t session, uint64_t now_ms);
void lock_tick(struct locks *t, uint64_t now_ms);
/* False: no deadline is running. */
bool locks_need_tick(const struct locks *t, uint64_t now_ms);

#endif
