/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Asks this node's cfs-migrated: the requests of 0x06xx about a process, on its own port. Dials when there is something to ask.
 * Thread: the loop's.
 */
#ifndef CFS_PROCFS_MOVER_H
#define CFS_PROCFS_MOVER_H

#include <stdint.h>

#include "wire/rpc/rpc.h"

struct mover;

/* HOST is copied. PORT: of cfs-migrated (base + 2). */
int mover_new(struct rpc *rpc, const char *host, uint16_t port, struct mover **ret_m);
/* What is under way ends with -ECANCELED. NULL is fine. */
void mover_free(struct mover *m);

/* STATUS 0 or a negative errno; TEXT, LEN: the content of a file, or why goto failed (borrowed until return). Called exactly once. */
typedef void (*mover_done)(void *ctx, int status, const char *text, size_t len);

/* Moves the tree of CPID to the node of that name, or "home"; or, with SAVE, saves it in that directory. Done when it runs there, or here
   again, or has failed; WRITER: see the message goto. */
void mover_goto(struct mover *m, uint32_t cpid, uint32_t uid, uint32_t writer, const char *node, const char *save, mover_done done,
		void *ctx);
/* The file cantmove, depends or progress. TYPE is MSG_cantmove, MSG_depends or MSG_move_progress. */
void mover_read(struct mover *m, enum msg_type type, uint32_t cpid, mover_done done, void *ctx);
/* The strings of REQ must live until DONE. */
void mover_balance_file(struct mover *m, const struct msg_balance_file_req *req, mover_done done, void *ctx);
/* Cancels the move that mover_goto() has begun for the same UID and WRITER. The errors are those of the message move_cancel. */
void mover_cancel(struct mover *m, uint32_t cpid, uint32_t uid, uint32_t writer, mover_done done, void *ctx);

#endif
