/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Open files of snapshots. They have no state, here or at the primary. */
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "fuse/request/reply.h"
#include "fuse/snapshot/snapshot_ops.h"

/* The kernel's __FMODE_EXEC, among the flags of an open. */
enum { OPEN_FOR_EXEC = 0x20 };

/* An old program keeps its mode for backups, but a flaw that was mended must not give privileges.
 */
static void open_checked(struct request *rq, int status, const void *rep)
{
	const struct wire_attr *attr = status ? NULL : &((const struct msg_getattr_rep *)rep)->attr;

	if (attr && rq->fi.flags & OPEN_FOR_EXEC &&
	    (attr->mode & (S_ISUID | S_ISGID) || attr->flags & ATTR_CAPABILITY))
		status = -EACCES;
	if (status < 0)
		reply_err(rq, status);
	else
		reply_open(rq);
}

void snapshot_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct request *rq = view_request(req, ino);

	if (!rq)
		return;
	rq->fi = (struct fuse_file_info){ .flags = fi->flags, .keep_cache = 1, .noflush = 1 };
	if ((fi->flags & O_ACCMODE) != O_RDONLY || fi->flags & O_TRUNC)
		reply_err(rq, -EROFS);
	else if (fi->flags & OPEN_FOR_EXEC)
		view_call(rq, MSG_getattr, &(struct msg_getattr_req){ .ino = rq->ino },
			  open_checked);
	else
		reply_open(rq);
}

static void read_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_read_rep *rep = rep_;

	if (status < 0)
		reply_err(rq, status);
	else
		reply_buf(rq, rep->data.p, rep->data.len);
}

void snapshot_op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		      struct fuse_file_info *fi)
{
	struct request *rq = view_request(req, ino);

	(void)fi;
	if (!rq)
		return;
	rq->bytes = (uint32_t)size;
	view_call(rq, MSG_read,
		  &(struct msg_read_req){ .ino = rq->ino, .off = (uint64_t)off, .len = rq->bytes },
		  read_done);
}

static void seek_done(struct request *rq, int status, const void *rep)
{
	if (status < 0)
		reply_err(rq, status);
	else
		reply_lseek(rq, ((const struct msg_seek_rep *)rep)->off);
}

void snapshot_op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence,
		       struct fuse_file_info *fi)
{
	struct request *rq = view_request(req, ino);

	(void)fi;
	if (rq)
		view_call(rq, MSG_seek,
			  &(struct msg_seek_req){ .ino = rq->ino,
						  .off = (uint64_t)off,
						  .hole = whence == SEEK_HOLE },
			  seek_done);
}

void snapshot_op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino, (void)fi;
	reply_raw_err(req, 0);
}

void snapshot_op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	snapshot_op_flush(req, ino, fi);
}

void snapshot_op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	(void)datasync;
	snapshot_op_flush(req, ino, fi);
}

/* Nobody gets an exclusive lock, so shared ones never conflict and need no record. */
void snapshot_op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi,
		       struct flock *lock)
{
	(void)ino, (void)fi;
	lock->l_type = F_UNLCK;
	fuse_reply_lock(req, lock);
}

void snapshot_op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi,
		       struct flock *lock, int waits)
{
	(void)ino, (void)fi, (void)waits;
	reply_raw_err(req, lock->l_type == F_WRLCK ? -ENOLCK : 0);
}

void snapshot_op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	(void)ino, (void)fi;
	reply_raw_err(req, op & LOCK_EX ? -ENOLCK : 0);
}
