/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who answers a request: this mount, from what it owns (owned.h), or the server. Operations do not see the difference; they get the same
 * reply, with tokens for the cache, either way.
 *
 * Rules
 *  O1 The mount answers only while it is fresh, as from its cache. Then a read goes to the server, and a change waits.
 *  O2 A change is in the cargo of a ship before it is answered (ships.h).
 *  O3 What goes to the server comes behind all changes that it could see or must follow.
 *  O4 Before the server changes an inode, the mount gives it back. One that it has overlooked costs the tenure, not the truth.
 *  O5 What the mount has given itself, tokens and holds, is handed over with the inode. So to end a tenure the kernel need not be told
 *     anything, and a recall is answered at once.
 *  O6 A tenure ends with its session: the next one, or the next daemon, only delivers its ships.
 *  O7 The mount asks for what it has changed a few times in a row, and leaves alone for longer what it was refused or had to give back.
 */
#ifndef CFS_FUSE_TENURE_H
#define CFS_FUSE_TENURE_H

#include "fuse/state/request.h"

/* Makes t->tenure and t->ships; t->client is there. 0 or -ENOMEM. */
int tenure_start(struct fstree *t);
void tenure_stop(struct fstree *t);

/* As client_submit() for rq->op. */
void tenure_submit(struct request *rq);
/* False: the mount or the filesystem has ack=copies. */
bool tenure_is_allowed(const struct fstree *t);
bool tenure_owns(const struct fstree *t, uint64_t ino);
/* Is INO owned, with a change that the server has not answered yet? */
bool tenure_is_ahead(const struct fstree *t, uint64_t ino);
/* Ships all and owns nothing any more, if there is a tenure. */
void tenure_give_up(struct fstree *t);
/* The same, and then DONE(CTX) when the server has it all. 0, or -ENOMEM: DONE is not called. */
int tenure_settle(struct fstree *t, mailbox_fn done, void *ctx);
/* The server wants the tenure ID back, for the sake of INO. 0, or -ENOENT: it is not this mount's. */
int tenure_recalled(struct fstree *t, uint64_t id, uint64_t ino);
/* The kernel has given references to INO back. */
void tenure_note_forget(struct fstree *t, uint64_t ino);
/* Another mount changes IN. */
void tenure_note_revoke(struct vnode *in);

#endif
