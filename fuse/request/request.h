/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Creates, sends and frees requests. fuse/state/request.h describes their life. */
#ifndef CFS_FUSE_REQUEST_H
#define CFS_FUSE_REQUEST_H

#include "fuse/state/request.h"

/* For what the kernel asks about INO. NULL: it was answered with an error. */
struct request *request_new(fuse_req_t freq, fuse_ino_t ino);
/* The same for NODE, which is the server's inode INO in T. T NULL: ESTALE. */
struct request *request_in(fuse_req_t freq, struct fstree *t, fuse_ino_t node, uint64_t ino);
/* As request_new(), with a copy of NAME. */
struct request *request_named(fuse_req_t freq, fuse_ino_t ino, const char *name);
/* For what the mount itself asks about the server's inode INO. NULL: no memory. */
struct request *request_own(struct fstree *t, uint64_t ino);
/*
 * Such a one that asks for the attributes. Without memory nothing is asked, and DONE is not called.
 */
void request_own_getattr(struct fstree *t, uint64_t ino, request_done done);
/* It goes on in another tree. */
void request_move(struct request *rq, struct fstree *t);
/* Ends one of those; reply_*() do it for the others. */
void request_free(struct request *rq);
/* The request_done of one whose answer does not matter. */
void request_ignore(struct request *rq, int status, const void *rep);
/* The caller's effective ids. When they turn out not to be enough for the server, the rest follows
 * by itself. */
struct wire_cred request_cred(const struct request *rq);
/* Has rq->msg answered, by the server or from what the mount owns (tenure.h); DONE may come before
 * this returns. A change happens exactly once. */
void request_call(struct request *rq, enum msg_type type, request_done done);

#endif
