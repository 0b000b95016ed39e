/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel's pages of files. They are good while the DATA token is held: a process that has the file mapped reads them
 * without asking anybody, and may store into them without a word (TOKEN_STORE).
 *
 * A revoke is answered when the kernel has dropped them, dirty ones written back. What a READ brought that was sent before
 * that answer may be older than the change it made way for: it is asked for again. What came without a token though nobody
 * asked for one back (the server has given out too many) is dropped right after the reply.
 */
#ifndef CFS_FUSE_PAGES_H
#define CFS_FUSE_PAGES_H

#include "fuse/state/fstree.h"
#include "fuse/state/pages_end.h"
#include "wire/grown.h"

/* The server takes TOKENS back, the contents of IN among them: then DONE. It may ask again before that. */
void pages_revoke(struct fstree *t, struct vnode *in, uint32_t tokens, mailbox_fn done, void *ctx);
/* The same, but LATE is called instead if TOKEN_STORE goes while pages remain whose write-back could undo the changes of others. */
void pages_revoke_or_late(struct fstree *t, struct vnode *in, uint32_t tokens, mailbox_fn done, mailbox_fn late, void *ctx);
/* The session is lost, and with it the tokens of the open file IN. */
void pages_lost(struct fstree *t, struct vnode *in);
/* OP is about to be sent, maybe again. Sets or clears its READ_RENEWED or WRITE_RENEWED. */
void pages_note_renewed(struct fstree *t, struct client_op *op);
/* Can the servers merge a write-back (merge.h)? */
bool pages_can_merge(const struct fstree *t);
/* The same for all tokens, before another node serves. That server does not wait for progress. */
void pages_recall(struct fstree *t, struct vnode *in, mailbox_fn done, void *ctx);
/* A write to INO leaves for the server, which gives a revoke of TOKEN_STORE more time for it. */
void pages_write_sent(struct fstree *t, uint64_t ino, bool is_write_back);
/* Has a revoke of TOKEN_STORE used up much of its time? */
bool pages_revoke_is_slow(const struct fstree *t, const struct vnode *in);
/* A record (append.h) is complete: revokes that waited only for it are answered. */
void pages_record_ended(struct vnode *in);
/* The kernel has, or gets by a reply just written, pages of IN that no token stands for. */
void pages_drop(struct fstree *t, struct vnode *in);
/* A READ has been answered. KEPT: a token stands for its pages; else they are dropped. */
void pages_filled(struct fstree *t, struct vnode *in, bool kept);
/* A write(2) through the page cache begins (in->nr_writes): it may hold a page that the notifier waits for. */
void pages_write_begins(struct vnode *in);
/* THREAD asks for a truncation, and has just been answered. The kernel cuts the file only when the thread has taken that answer. */
void pages_truncation_begins(struct vnode *in, uint32_t thread);
void pages_truncation_ends(const struct fstree *t, struct vnode *in);
/* Do others change its contents just now? */
bool pages_contended(const struct fstree *t, const struct vnode *in);
/* The file has become longer at the server, or what KIND says. DONE: the kernel knows, or cannot be told before a write(2) or a truncation here has ended. */
void pages_resized(struct fstree *t, struct vnode *in, uint64_t size, enum grown_kind kind, mailbox_fn done, void *ctx);
/*
 * A notice of growth can wait long for its turn, and would then undo a later truncation. The file has at most SIZE bytes, according
 * to a request that was made when t->last_growth was LAST_GROWTH. The notices up to that one are lowered to SIZE.
 */
void pages_limit_growth(struct fstree *t, uint64_t ino, uint64_t size, uint64_t last_growth);
/* The largest size among the pending notices; 0 if there are none. */
uint64_t pages_growing_to(const struct fstree *t, uint64_t ino);
/* Can a pending notice raise the kernel's size above SIZE? */
bool pages_may_outgrow(const struct fstree *t, uint64_t ino, uint64_t size);
/*
 * The server says that the file has SIZE bytes. A reply does not always make the kernel believe it: that to an open has no
 * size, and the kernel ignores one to what it asked before a notification, and goes by the size it has. So that one is made right
 * first, by a question that no notification can overtake. GO(CTX) then. False: it is right, GO is not called.
 * For the same reason this also waits for the pages of a revoke that was answered before they were dropped.
 */
bool pages_tell_size(struct fstree *t, struct vnode *in, uint64_t size, mailbox_fn go, void *ctx);
/* The kernel has passed on such a question for INO. */
void pages_ask_heard(struct fstree *t, uint64_t ino);
/* Logs that programs may see an old state of INO, and WHY. It does so at most every few seconds. */
void pages_warn_of_stale(struct fstree *t, uint64_t ino, const char *why);

/*
 * The server's answer to a READ ends with the file, at SIZE. The kernel fills the rest of the pages with zeros, and if a notification has
 * overtaken the READ it also keeps the size that it has: up to there programs would get the zeros. So that size is made right first.
 * GO(CTX) then, and the READ is to be sent again. False: the answer may be given.
 */
bool pages_cut(struct fstree *t, struct vnode *in, uint64_t size, struct pages_end *end, mailbox_fn go, void *ctx);

#endif
