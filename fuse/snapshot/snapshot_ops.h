/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel's requests for `.snapshots` and what is below it. Nothing there ever changes, so they
 * go to the primary without tokens, and the kernel may cache the answers. Any other request for
 * such a node gets EROFS from request_new().
 */
#ifndef CFS_FUSE_SNAPSHOT_OPS_H
#define CFS_FUSE_SNAPSHOT_OPS_H

#include "fuse/snapshot/views.h"

/* Seconds. A removed snapshot disappears at once all the same, because its top is not cached. */
#define SNAPSHOT_CACHE_S 60.0

/* RQ is the lookup of a name that its live directory lacks. True: it is answered from here. */
bool snapshot_takes_lookup(struct request *rq);
/* Gives the kernel a reference. */
struct fuse_entry_param snapshot_entry(struct request *rq, struct kept_view *v,
				       const struct wire_attr *attr, double timeout);

void snapshot_op_lookup(fuse_req_t req, fuse_ino_t ino, const char *name);
void snapshot_op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void snapshot_op_readlink(fuse_req_t req, fuse_ino_t ino);
void snapshot_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
void snapshot_op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size);
void snapshot_op_statfs(fuse_req_t req, fuse_ino_t ino);

void snapshot_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void snapshot_op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		      struct fuse_file_info *fi);
void snapshot_op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence,
		       struct fuse_file_info *fi);
void snapshot_op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void snapshot_op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void snapshot_op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi);
void snapshot_op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi,
		       struct flock *lock);
void snapshot_op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi,
		       struct flock *lock, int waits);
void snapshot_op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op);

void snapshot_op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void snapshot_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
			 struct fuse_file_info *fi);
void snapshot_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
			     struct fuse_file_info *fi);
void snapshot_op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void snapshot_listings_release(struct mount *m);

#endif
