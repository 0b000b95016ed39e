/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Answers to the kernel. Each answers a request and ends it (the request is gone when they return), so that
 * a second answer is an assertion and a missing one a leak the tests see.
 */
#ifndef CFS_FUSE_REPLY_H
#define CFS_FUSE_REPLY_H

#include "fuse/request/request.h"

/* STATUS: 0 or a negative errno. */
void reply_err(struct request *rq, int status);
/* For a fuse request that has no struct request. */
void reply_raw_err(fuse_req_t freq, int status);
void reply_fill_stat(const struct fstree *t, const struct wire_attr *attr, struct stat *ret_st);
/* A name's inode; the kernel holds one more lookup of it. */
void reply_entry(struct request *rq, const struct wire_attr *attr);
/* The same for an entry of a READDIRPLUS, if the mount holds all of it. Otherwise E stays as it is. */
void reply_fill_listed(struct request *rq, uint64_t ino, const char *name, struct fuse_entry_param *e);
void reply_listing(struct request *rq, const char *buf, size_t len);
/* As reply_entry() for "." and "..", which put the inode at no place in the kernel's tree. */
void reply_handle(struct request *rq, const struct wire_attr *attr);
/* There is no such name. */
/* The name is the JUNCTION of a shared filesystem. Its number never changes, or the kernel would drop the mount on it. */
void reply_foreign(struct request *rq, const struct wire_attr *junction);
void reply_no_entry(struct request *rq);
void reply_attr(struct request *rq, const struct wire_attr *attr);
/* An opened file or directory as rq->fi says. False: the kernel has given up on it, it is not open. */
bool reply_open(struct request *rq);
bool reply_create(struct request *rq, const struct wire_attr *attr);
void reply_lseek(struct request *rq, uint64_t off);
void reply_write(struct request *rq, size_t written);
void reply_buf(struct request *rq, const void *buf, size_t len);
/* An xattr value or list, as getxattr(2) wants it: its length for SIZE 0, -ERANGE when it does not fit. */
void reply_xattr(struct request *rq, const void *value, size_t len, size_t size);
/* The list of a listxattr for rq->size, without the names that the caller may not see. */
void reply_xattr_names(struct request *rq, struct wire_blob names);
void reply_readlink(struct request *rq, const char *target);
void reply_statfs(struct request *rq, const struct msg_statfs_rep *rep);
/* An ioctl(2) that succeeded, and what it returns. */
void reply_ioctl(fuse_req_t freq, const void *buf, size_t len);
/* The same for one that became a request, or its error. */
void reply_ioctl_end(struct request *rq, int status, const void *buf, size_t len);
void reply_lock(struct request *rq, const struct flock *lock);

/* As request_call(), but an error goes straight to the kernel. */
void reply_after(struct request *rq, enum msg_type type, void (*succeeded)(struct request *rq, const void *rep));

#endif
