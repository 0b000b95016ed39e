/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A page that programs can store into may lack a change of the file: another mount's, if no token
 * stands for the page, or that of a write(2) here which raced with its READ. A write-back of the
 * whole page would undo that change. So such pages have a clean copy (cluster/local/clean.h), and
 * the server writes only the bytes that differ from it.
 *
 * A file that one node uses in one way, by a mapping or by write(2), has no copies.
 */
#ifndef CFS_FUSE_MERGE_H
#define CFS_FUSE_MERGE_H

#include "fuse/state/request.h"

/*
 * The READ RQ has brought bytes up to END, which may be beyond the kernel's size. A write-back
 * would zero those in the page, and that looks like a store. True: GO(RQ) is called when the size
 * has had time to follow, and the READ is to be sent again.
 */
bool merge_fill_waits(struct request *rq, struct vnode *in, uint64_t end, mailbox_fn go);
/* The READ RQ is about to fill pages with DATA. KEPT: a token stands for them. */
void merge_fill(struct request *rq, struct vnode *in, struct wire_blob data, bool kept);
/* The WRITE RQ has come. IS_OWNED: no other mount can change the file. 0 or -ENOMEM. */
int merge_write_begins(struct request *rq, struct vnode *in, bool is_owned);
/* It turns out to be an append, so its bytes may not belong where the kernel has put them. */
void merge_write_appends(struct request *rq, struct vnode *in);
/*
 * The server has written its bytes. KEPT: a token came with the reply. True: the kernel may have
 * pages that lack bytes of the file.
 */
bool merge_write_done(struct request *rq, struct vnode *in, const struct msg_write_rep *rep,
		      bool kept);
/* Drops the pages that may lack the bytes of RQ, then calls GO(RQ). False: GO is not called. */
bool merge_write_settle(struct request *rq, struct vnode *in, mailbox_fn go);

#endif
