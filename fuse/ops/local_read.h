/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reads from the replica on the mount's own node, when another node is the server. The replica
 * serves as a cache: the mount must hold the file's attributes and its DATA token, and the replica
 * must have the file with the same change count. See docs/design/coherence.md.
 */
#ifndef CFS_FUSE_LOCAL_READ_H
#define CFS_FUSE_LOCAL_READ_H

#include "fuse/request/request.h"

/*
 * True: the replica is asked for rq->msg.read. Then DONE gets the answer as from request_call(),
 * or the request goes to the server after all. The same holds for objects whose parts the mount
 * knows; if it has to wait for them, it calls AGAIN.
 */
bool local_read_begin(struct request *rq, request_done done, void (*again)(void *rq));
/* Requests that are under way are left, as client_free() leaves its own. */
void local_reads_stop(struct fstree *t);

#endif
