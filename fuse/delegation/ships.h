/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The ships of one tree, from the first change in one (cargo.h) until the server has answered it: a few milliseconds, or as long as it
 * takes to find another server or to start another daemon.
 *
 * Ships are numbered, and every request says which it must not overtake, so the server sees a beginning of what the mount's programs
 * did. Only a session that opens anew can find that its tenure was taken away. The changes in the ships that are left are then
 * repeated one by one (reapply.h). If the servers have lost what came before them, they are lost too, and so is every change that was to
 * follow them.
 */
#ifndef CFS_FUSE_SHIPS_H
#define CFS_FUSE_SHIPS_H

#include "fs/kv/txn.h"
#include "fuse/state/fstree.h"

/*
 * Makes t->ships; t->client is there. What an earlier daemon has left goes out, and ends its tenure. ARRIVED(T) is called whenever
 * a ship is through. 0 or -ENOMEM.
 */
int ships_start(struct fstree *t, void (*arrived)(struct fstree *t));
void ships_stop(struct fstree *t);

/*
 * Is there room for TXN? 1; 0: when a ship has arrived; -ENOBUFS: there will be none. -EAGAIN: a ship was sent to make some, which
 * can have ended the tenure. Inodes are made from FIRST_INO up to END_INO.
 */
int ships_make_room(struct fstree *t, const struct txn *txn, uint64_t first_ino, uint64_t end_ino);
/* There is. ANSWER (may be NULL) is noted in the same step, for a daemon that is asked again. Returns the number of its ship. */
uint64_t ships_load(struct fstree *t, const struct txn *txn, const struct kept_answer *answer);
/* What an earlier daemon has answered to this request of the kernel, or was about to; NULL: it has not run it. */
const struct kept_answer *ships_answered(const struct fstree *t, uint64_t unique);
/* With the next ship. */
void ships_hand_over(struct fstree *t, const struct wire_handover *h);
/* Sends what there is. To send can lose the session, with all that follows from that. */
void ships_send(struct fstree *t);
void ships_send_if_full(struct fstree *t);
/* The handovers leave in a moment, even if no change comes. */
void ships_send_soon(struct fstree *t);
/* After ships_send(): the ship that ends the tenure, with the handovers that ADD gives. */
void ships_send_last(struct fstree *t, void (*add)(struct fstree *t));

/* Are there changes in ship NUMBER or an earlier one that the server has not answered? */
bool ships_owe(const struct fstree *t, uint64_t number);
/* Does the memory that outlives the daemon have a cargo of T? */
bool ships_are_kept(const struct fstree *t);

/* The session is open, and nothing has been sent under it yet. */
void ships_opened(struct fstree *t, const struct msg_session_open_rep *rep, bool servers_have_lost);
/* Appends what the session has to hold while changes are repeated. */
void ships_encode_holds(struct fstree *t, struct wire_writer *opens);
/* Another node has got a lock of INO that the user UID held here. */
void ships_note_lost_lock(struct fstree *t, uint32_t uid, uint64_t ino);
/* 0, or -EIO: OP follows what is lost, or is the first to use a file of which something is. */
int ships_refuse(struct fstree *t, const struct client_op *op);

#endif
