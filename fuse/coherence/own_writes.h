/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel drops all pages of a file when it learns of a new mtime, although its own writes have
 * left them correct. So while those are the only changes of an open file, it does not learn of it:
 *
 * - The GETATTR of a read or a seek names a file handle, and no program sees the answer. It gets
 *   the old mtime.
 * - Any other GETATTR or LOOKUP gets the true attributes, behind a notification. The kernel then
 *   passes them on to stat(2), and keeps its own.
 *
 * Neither reply has a timeout, so each read costs a request. That ends when the requests since
 * the last write have cost about as much as reading the file again.
 */
#ifndef CFS_FUSE_OWN_WRITES_H
#define CFS_FUSE_OWN_WRITES_H

#include <sys/stat.h>

#include "fuse/state/request.h"

/* The READ RQ is about to fill pages. */
void own_writes_note_fill(const struct request *rq, struct vnode *in);
/* The write RQ begins. True: its pages may lack it, and are to be dropped before it returns. */
bool own_writes_begin(const struct request *rq, struct vnode *in);
/* A write has led to AFTER, which is not in the cache yet. */
void own_writes_done(struct fstree *t, struct vnode *in, const struct wire_attr *after);
/* The pages may differ from the file, so the kernel has to learn of the next mtime. */
void own_writes_spoil(struct vnode *in);

/*
 * ST is about to answer RQ, and may be changed for that. True: the pages stay, and the attributes
 * must have no timeout.
 */
bool own_writes_keep_pages(const struct request *rq, const struct wire_attr *attr, struct stat *st);

#endif
