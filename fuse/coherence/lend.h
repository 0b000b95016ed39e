/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel's caches of names and attributes: the shell around loans.h. A reply gets a timeout only for what the mount's own
 * cache holds under a token at that moment, and only for what is left of its freshness. So a kernel stops using it in time
 * even when its daemon is stopped or dead. The option `longcache` adds the long loans of loans.h, L7.
 */
#ifndef CFS_FUSE_LEND_H
#define CFS_FUSE_LEND_H

#include "fuse/state/request.h"

/* Makes t->lender; t->cache is there. 0 or -ENOMEM. */
int lend_start(struct fstree *t);
void lend_stop(struct fstree *t);

/* RQ has just come from the kernel. */
void lend_heard(struct request *rq);
/* Timeouts in seconds for the reply to RQ that is written next. NUMBER: the kernel's for the inode. ATTR NULL: no such name. */
double lend_attr(struct request *rq, const struct wire_attr *attr, fuse_ino_t number);
double lend_name(struct request *rq, const struct wire_attr *attr);
/* Would a listing get no timeouts, or soon none, until the server has answered again? */
bool lend_needs_renewal(struct fstree *t);
/* May the listing RQ give the kernel INO as rq->name, as a look-up from memory would? */
bool lend_may_list(struct request *rq, uint64_t ino, struct wire_attr *ret_attr);
/* The kernel shall ask for the attributes of INO before it uses them again. */
void lend_end_attr(struct fstree *t, uint64_t ino);
/* A change is about to be sent (0 or -ENOMEM), and has ended. */
int lend_change_begins(struct request *rq);
void lend_change_ends(struct request *rq, int status, const void *rep);
/* May one of NAME be under way? The cache forgets that with a revoke, and can learn the old name again meanwhile. */
bool lend_is_changing(const struct fstree *t, uint64_t dir, const char *name);

/* These return 0 when the caller may go on, 1 when GO(CTX) will tell him to, or -ENOMEM. */
/* TOKENS of INO are taken back. */
int lend_recall(struct fstree *t, uint64_t ino, uint32_t tokens, mailbox_fn go, void *ctx);
/* BATCH: packed handovers, as in revoke_batch. */
int lend_recall_batch(struct fstree *t, struct wire_blob batch, mailbox_fn go, void *ctx);
int lend_recall_all(struct fstree *t, mailbox_fn go, void *ctx);
/* The kernel asks for the attributes of INO, and may use names in it afterwards. */
int lend_enter(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx);
/* The server has answered that question. A session may have been lost meanwhile, with names in INO that do not run out soon. */
int lend_enter_again(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx);
/* INO is being opened, and counts as open already. Its descriptor will reach the attributes without a path walk. */
int lend_open(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx);
/* Waits until the timeout of the name has run out. That needs no lock of its directory. */
int lend_outlast_name(struct fstree *t, uint64_t dir, const char *name, mailbox_fn go, void *ctx);
/* Before an open, or the GETATTR of a directory, is answered: waits for the long loans of an earlier daemon. */
int lend_outlast_inherited(struct fstree *t, uint64_t ino, mailbox_fn go, void *ctx);

/*
 * There is no session: all loans are recalled. Opening one voids the old tokens at once, so it has to wait until this returns 0,
 * else for so many milliseconds.
 */
uint64_t lend_wind_up(struct fstree *t);

#endif
