/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The notifier: the threads that tell the kernel to drop what it caches. A notification can block until a request
 * of the same inode is answered, so it must never come from the thread that answers, and never be sent under a lock.
 */
#ifndef CFS_FUSE_INVAL_H
#define CFS_FUSE_INVAL_H

#include <stdbool.h>
#include <stdint.h>

#include "common/mailbox.h"

struct fuse_session;
struct inval;
struct prune;
struct statx;

/* Starts the thread. DIR is where the session is mounted; DONE functions run on MB's loop. 0 or -errno. */
int inval_new(struct fuse_session *se, const char *dir, struct mailbox *mb, struct inval **ret_inval);
/* No tree has this tag any more, so the threads that worked for it end. Those that are still at work stay. */
void inval_dismiss(struct inval *iv, uint32_t tag);
/* After the mount is gone (else a blocked notification is waited for). What is queued is dropped, its DONE not run. */
void inval_free(struct inval *iv);
/* Drops the pages and attributes of the inode, dirty pages written back first; then DONE (may be NULL). */
void inval_pages(struct inval *iv, uint64_t fuse_ino, mailbox_fn done, void *ctx);
/* The same for the pages from START to before END. An empty range only takes its turn. */
void inval_range(struct inval *iv, uint64_t fuse_ino, uint64_t start, uint64_t end, mailbox_fn done,
		 void *ctx);
/* Drops the attributes alone. This one never blocks, so it is sent at once, from the caller's thread. False: the kernel lacks the inode. */
bool inval_attr(struct inval *iv, uint64_t fuse_ino);
/* The kernel shall look NAME up before it uses it again; then DONE, until which NAME stays. 0 or -ENOMEM. */
int inval_name(struct inval *iv, uint64_t fuse_dir, const char *name, mailbox_fn done, void *ctx);
/*
 * The file ends at SIZE now, further on than the kernel knows. Then DONE. Not RET_KNOWN: the kernel has no
 * such inode, or not yet.
 */
void inval_grown(struct inval *iv, uint64_t fuse_ino, uint64_t size, bool *ret_known, mailbox_fn done, void *ctx);
/* Lowers the size of the inval_grown() with this CTX, even to 0. False: a thread has taken it already. */
bool inval_lower_growth(struct inval *iv, uint64_t fuse_ino, uint64_t size, const void *ctx);
/*
 * Makes the kernel ask for the inode's attributes, in turn with the other notifications. Then DONE. RET_BELIEVED may be NULL. It
 * becomes false if the kernel has ignored the size, as it does when a program takes an older reply meanwhile.
 */
void inval_ask(struct inval *iv, uint64_t fuse_ino, bool *ret_believed, mailbox_fn done, void *ctx);
/*
 * The same out of turn, for an inode whose notifications may wait for a READ. They can overtake the answer, and DONE may wait for
 * that READ as well.
 */
void inval_ask_now(struct inval *iv, uint64_t fuse_ino, mailbox_fn done, void *ctx);
/* Finds out, out of turn and without waiting for a page, which size the kernel has now; 0 if it does not tell. Then DONE. */
void inval_peek(struct inval *iv, uint64_t fuse_ino, uint64_t *ret_size, mailbox_fn done, void *ctx);
/* The same for all attributes that the kernel has; zeros if it does not tell. */
void inval_stat(struct inval *iv, uint64_t fuse_ino, struct statx *ret_st, mailbox_fn done,
		void *ctx);
/* Is it one of these that THREAD asks for? Nothing may be waited for then. */
bool inval_is_asking(struct inval *iv, uint32_t thread);
/* Calls prune_name() out of turn. */
void inval_prune(struct inval *iv, const struct prune *p);
/* Does THREAD do that? It is answered like any program, but must not wait for a server. */
bool inval_is_pruning(const struct inval *iv, uint32_t thread);
/* Detaches the mount point: from here because it may write back pages or wait for the mount's end, which the loop has to serve. */
void inval_unmount(struct inval *iv, mailbox_fn done, void *ctx);

#endif
