/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_LOCK_IO_H
#define CFS_CFSD_LOCK_IO_H

#include "cfsd/volume/request.h"

/* Hands R, a `lock`, to the core, whose answer is among its actions some time. 0 or -EINVAL. */
int lock_io_ask(struct request *r);
void lock_io_cancel(struct request *r);
void lock_io_moved(struct request *r);
/* Does the next thing that the core wants done. False: there is none, or it has to wait for a commit. */
bool lock_io_step(struct volume *v);
/* For struct lock_conf. CTX: the volume. */
bool lock_io_is_node_down(void *ctx, uint64_t session);
/* Takes up a note of an earlier server. CTX: the volume. */
int lock_io_restore(void *ctx, const void *key, size_t klen, const void *val, size_t vlen);
/* The session is here with what it holds; ret_lost: packed le64 inodes whose locks it has lost. */
int lock_io_attach(struct volume *v, const struct msg_session_open_req *m, struct wire_writer *ret_lost);

#endif
