/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The operations of filesystems, one file per family: each takes a request of the kernel and answers it, at once from
 * the cache or later with the server's reply. Most have libfuse's signature and stand in the table of ops.c themselves.
 */
#ifndef CFS_FUSE_OPS_H
#define CFS_FUSE_OPS_H

#include "fuse/state/fstree.h"

/* For fuse_session_new(); userdata is the struct mount. */
extern const struct fuse_lowlevel_ops ops_table;

/* op_lookup.c */
void fuse_op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void fuse_op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets);
void fuse_op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t n);
/* op_handle.c */
/* NAME is "." or "..". */
void fuse_op_lookup_handle(fuse_req_t req, fuse_ino_t ino, const char *name);
/* d_ino of an entry. A junction that the kernel may search for has the number of its filesystem's top. */
uint64_t fuse_op_listed_ino(const struct fstree *t, uint64_t ino);
/* op_attr.c */
/* FI is set when the kernel asks for the sake of a read or a seek, and NULL for stat(2). */
void fuse_op_getattr(fuse_req_t req, fuse_ino_t ino, const struct fuse_file_info *fi);
/* Has the attributes of INO fetched for the cache. */
void fuse_op_getattr_ahead(struct fstree *t, uint64_t ino);
void fuse_op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set, struct fuse_file_info *fi);
void fuse_op_statfs(fuse_req_t req, fuse_ino_t ino);
/* op_create.c */
void fuse_op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi);
void fuse_op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev);
void fuse_op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
void fuse_op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name);
void fuse_op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name);
void fuse_op_junction(fuse_req_t req, fuse_ino_t parent, bool make, const struct junction_ioctl *what, size_t len);
/* op_unlink.c */
void fuse_op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name);
void fuse_op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name);
void fuse_op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent, const char *new_name,
		    unsigned int flags);
/* op_io.c */
void fuse_op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void fuse_op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off, struct fuse_file_info *fi);
void fuse_op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi);
void fuse_op_seek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi);
void fuse_op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len, struct fuse_file_info *fi);
void fuse_op_copy(fuse_req_t req, fuse_ino_t from, off_t from_off, fuse_ino_t ino, off_t off, size_t len);
/* FROM is an inode of that snapshot of INO's filesystem. */
void fuse_op_copy_snapshot(fuse_req_t req, uint32_t snapshot, uint64_t from, off_t from_off, fuse_ino_t ino, off_t off, size_t len);
void fuse_op_readlink(fuse_req_t req, fuse_ino_t ino);
/* op_dir.c */
void fuse_op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void fuse_op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void fuse_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void fuse_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
/* op_acl.c */
void fuse_op_get_acl(fuse_req_t req, fuse_ino_t ino, size_t size);
/* The caller could not set this access ACL, because the cluster's level is too low. */
void fuse_op_note_refused_acl(fuse_req_t req, fuse_ino_t ino, struct wire_blob acl);
/* Is RQ a chmod(2) that stands in for such an ACL, and would grant more than it does? */
bool fuse_op_widens_refused_acl(const struct request *rq, mode_t mode);
/* op_flags.c */
bool fuse_op_is_flags_ioctl(unsigned int cmd);
void fuse_op_flags_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, const void *in, size_t len);
/* op_xattr.c */
/* Has the cluster FILEOP_LEVEL_POSIX? If not, the caller refuses to set WHAT, and the log gives the remedy once. */
bool fuse_op_has_posix_level(struct mount *m, const char *what);
void fuse_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
void fuse_op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags);
void fuse_op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size);
void fuse_op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name);
/* op_open.c */
/* Set in the number of an open file that bypasses the page cache. */
#define FH_DIRECT (UINT64_C(1) << 63)
/* Set if execve(2) has opened it. */
#define FH_PROGRAM (UINT64_C(1) << 62)
/* Its locks count as those of another process (LOCK_IOCTL_APART). */
#define FH_APART (UINT64_C(1) << 61)
/* Reading it sets the atime. */
#define FH_TOUCHES (UINT64_C(1) << 60)
/* A program has used the open file FH, so its open(2) has returned. */
void fuse_op_note_used(struct vnode *in, uint64_t fh);
void fuse_op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void fuse_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
/* The reply to a create has brought an inode and a hold of it: counts the open and answers. */
void fuse_op_adopt_open(struct request *rq, const struct wire_attr *attr);
/* If nobody has INO open, the server shall not hold it any more. True: it is being told. */
bool fuse_op_let_go(struct fstree *t, uint64_t ino);
/* A session that opens anew holds only what is open: without tokens it would not hear that the name of an idle file goes. */
void fuse_op_forget_idle(struct fstree *t);
/* op_lock.c */
void fuse_op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl);
void fuse_op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl, int wait);
void fuse_op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op);
void fuse_op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
/* The open file FH is closed for good. */
void fuse_op_unlock_file(struct fstree *t, struct vnode *in, uint64_t fh);
/* Goes on with the locks of an earlier daemon, and notes those to come (kept.h). After vnodes_keep(). */
int locks_keep(struct fstree *t);
/* The part of locks in the session. */
void locks_encode(struct fstree *t, struct wire_writer *w);
void locks_recall(struct fstree *t, uint64_t ino, struct rpc_req *rq);
void locks_confirm(struct fstree *t, uint64_t ino, struct rpc_req *rq);
void locks_lost(struct fstree *t, const struct wire_blob *inos);
int locks_refuse(struct fstree *t, const struct client_op *op);
/* op_lock_move.c: does THREAD open INO for a move that keeps its descriptors apart? */
bool locks_are_apart(const struct fstree *t, uint64_t ino, uint32_t thread);
/* op_lock_move.c: CMD is one of cluster/local/lock_ioctl.h, on the open file FH. */
void locks_ioctl(struct fstree *t, fuse_req_t req, uint64_t ino, uint64_t fh, unsigned int cmd, const void *in, size_t len);

#endif
