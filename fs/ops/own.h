/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Owned inodes, as the server's store sees them. A mount that owns an inode has its keys, runs operations on them by itself, and
 * ships what has become of them. Nobody else reads or changes it meanwhile.
 *
 * An inode names its owner by a tenure: one stretch of time in which a session owns things. The mark is replicated with the inode, so
 * every server knows it, and it means nothing once the tenure has ended: to end one costs the same however much was owned.
 * Which tenures are alive is the server's business (cfsd/core/tenure.h).
 */
#ifndef CFS_FS_OWN_H
#define CFS_FS_OWN_H

#include "fs/inode/inode.h"
#include "fs/ops/op.h"

enum {
	OWN_NUMBERS = 4096,   /* inode numbers that a mount gets at a time; those that it does not use are lost */
	OWN_NAMES_MAX = 256,  /* names that one take tells of: a directory with no more is told whole */
	OWN_SHIP_BYTES = 1 << 20, /* a mount closes a ship when its contents may take so much of a disk */
	OWN_LARGE_SHIP_BYTES = 4 << 20, /* the same for a ship that begins with bulk data for an object */
	OWN_SHIPS_MAX = 8,    /* so many of a mount's ships with contents may be under way */
};

enum { TENURE_VALUE_LEN = 36 }; /* of a tenure's key in the store */

/* Does nobody but the taker use the inode, and does no living tenure own it? */
typedef bool (*own_is_free)(void *ctx, const struct inode *in);

/*
 * Marks what the request wants and may have with its tenure, and fills the reply. env->session is promised quota. 1: some of that has
 * a limit; 0; -EBUSY: the inode that it names cannot be owned. After an error TXN is to be cleared.
 */
int own_take(struct op_env *env, const struct msg_take_req *req, struct msg_take_rep *rep, own_is_free is_free, void *ctx, struct txn *txn);
/*
 * The record of a ship. Quota and the count of inodes are worked out here, from the inodes as they were and as they come. -ESTALE: it
 * has something of an inode that is not its tenure's. The inodes have to come in the order of their numbers. After an error TXN is to be cleared.
 */
int own_ship(struct op_env *env, const struct msg_ship_req *req, struct txn *txn);
/* The bytes that TXN truncates or punches. A snapshot may have to copy them, so they count as what a ship takes of a disk. */
uint64_t own_cut_bytes(const struct txn *txn);
/* Takes the next one off HANDOVERS. 1; 0 at their end; -EBADMSG. */
int own_next_handover(struct wire_blob *handovers, struct wire_handover *ret_h);

#endif
