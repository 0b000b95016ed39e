/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table libfuse calls: the operations of ops.h, and before some of them what is no matter of one filesystem. */
#include "fuse/ops/ops.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/local/barrier.h"
#include "cluster/local/name_reports.h"
#include "cluster/client/confwatch.h"
#include "fs/inode/acl.h"
#include "fuse/kernel/channel.h"
#include "fuse/kernel/statx.h"
#include "fuse/request/foreign.h"
#include "fuse/request/reply.h"
#include "fuse/ops/loss_mark.h"
#include "fuse/ops/settle.h"
#include "fuse/snapshot/snapshot_ops.h"
#include "fuse/snapshot/views.h"
#include "wire/snapshot.h"

/*
 * "proc" in the root directory leads to the mount of the cluster's processes (attach.h). It is there whatever the server
 * says, also while none is reached, and nothing in the filesystem can take its place. It is not listed: what goes through
 * all of /cluster, to copy it or to make it empty, has no business with it. The kernel itself refuses to make a name that it
 * has found, and request_new() refuses all else that is not answered here.
 */
#define PROC_TIMEOUT 1e9

static bool is_proc(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	return parent == FUSE_ROOT_ID && !strcmp(name, "proc") && mount_of(req)->top->fs == JUNCTION_ROOT_FS;
}

static struct stat proc_stat(const struct mount *m)
{
	return (struct stat){
		.st_ino = m->conf.inode32 && !m->alone ? INODE32_PROC : MOUNT_PROC_INO,
		.st_mode = S_IFLNK | 0777, .st_nlink = 1, .st_size = (off_t)strlen(m->proc_dir)
	};
}

static void ll_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	if (is_proc(req, parent, name))
		fuse_reply_entry(req, &(struct fuse_entry_param){ .ino = MOUNT_PROC_INO,
								  .attr = proc_stat(mount_of(req)),
								  .attr_timeout = PROC_TIMEOUT,
								  .entry_timeout = PROC_TIMEOUT });
	else if (!strcmp(name, ".") || !strcmp(name, ".."))
		fuse_op_lookup_handle(req, parent, name);
	else
		fuse_op_lookup(req, parent, name);
}

static void ll_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct stat st;

	if (ino == MOUNT_PROC_INO) {
		st = proc_stat(mount_of(req));
		if (channel_is_statx(mount_of(req)->channel))
			statx_reply(req, &st, 0, PROC_TIMEOUT);
		else
			fuse_reply_attr(req, &st, PROC_TIMEOUT);
	} else if (foreign_fs_of(mount_of(req), ino)) {
		foreign_getattr(req, ino);
	} else {
		fuse_op_getattr(req, ino, fi);
	}
}

static void ll_readlink(fuse_req_t req, fuse_ino_t ino)
{
	if (ino == MOUNT_PROC_INO)
		fuse_reply_readlink(req, mount_of(req)->proc_dir);
	else
		fuse_op_readlink(req, ino);
}

static void ll_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
	if (ino == MOUNT_PROC_INO)
		reply_raw_err(req, -EPERM);
	else if (fstree_of(req, ino) != fstree_of(req, parent))
		reply_raw_err(req, -EXDEV);
	else
		fuse_op_link(req, ino, parent, name);
}

static void ll_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	if (is_proc(req, parent, name))
		reply_raw_err(req, -EBUSY);
	else
		fuse_op_unlink(req, parent, name);
}

static void ll_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent, const char *new_name,
		      unsigned int flags)
{
	if (is_proc(req, parent, name) || is_proc(req, new_parent, new_name))
		reply_raw_err(req, -EBUSY);
	else if (fstree_of(req, parent) != fstree_of(req, new_parent))
		reply_raw_err(req, -EXDEV);
	else
		fuse_op_rename(req, parent, name, new_parent, new_name, flags);
}

static void tell_filesystem(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = (mount_is_snapshot_node(ino) ? view_request : request_new)(req, ino);
	const struct config_fs *fs = rq ? config_fs_by_id(confwatch_config(rq->t->m->watch), rq->t->fs) : NULL;

	/* Programs that look for a mount of the filesystem must not take that of a snapshot. */
	if (rq && rq->t->m->conf.is_snapshot)
		reply_xattr(rq, SNAPSHOT_DIR_NAME, strlen(SNAPSHOT_DIR_NAME), size);
	else if (fs)
		reply_xattr(rq, fs->name, strlen(fs->name), size);
	else if (rq)
		reply_err(rq, -EAGAIN);
}

/* "1" if the mount's kernel evaluates ACLs. */
#define EVALUATES_ACLS_XATTR "system.cfs.acl"

static void tell_acl_support(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = request_new(req, ino);

	if (rq)
		reply_xattr(rq, channel_has_acls(rq->t->m->channel) ? "1" : "0", 1, size);
}

static void tell_level(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = request_new(req, ino);
	char text[16];

	if (!rq)
		return;
	snprintf(text, sizeof(text), "%u", confwatch_config(rq->t->m->watch)->level);
	reply_xattr(rq, text, strlen(text), size);
}

static void tell_inode(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = request_new(req, ino);
	char text[24];

	if (!rq)
		return;
	snprintf(text, sizeof(text), "%llu", (unsigned long long)junction_st_ino(rq->t->fs, rq->ino));
	reply_xattr(rq, text, strlen(text), size);
}

static void ll_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	ino = view_node_of(req, ino);
	if (ino == MOUNT_PROC_INO)
		reply_raw_err(req, -ENODATA);
	else if (mount_is_snapshot_node(ino) && strcmp(name, JUNCTION_XATTR))
		snapshot_op_getxattr(req, ino, name, size);
	else if (!strcmp(name, ACL_ACCESS_NAME))
		fuse_op_get_acl(req, ino, size);
	else if (!strcmp(name, EVALUATES_ACLS_XATTR))
		tell_acl_support(req, ino, size);
	else if (!strcmp(name, JUNCTION_XATTR))
		tell_filesystem(req, ino, size);
	else if (!strcmp(name, MOUNT_LEVEL_XATTR))
		tell_level(req, ino, size);
	else if (!strcmp(name, JUNCTION_INO_XATTR))
		tell_inode(req, ino, size);
	else if (!strcmp(name, BARRIER_XATTR))
		settle_op_barrier(req, size);
	else if (!strcmp(name, BARRIER_SYNC_XATTR))
		settle_op_sync(req, ino, size);
	else if (!strcmp(name, BARRIER_ACK_XATTR))
		settle_op_ack(req, ino, size);
	else if (!strcmp(name, BARRIER_OWNED_XATTR))
		settle_op_owned(req, ino, size);
	else
		fuse_op_getxattr(req, ino, name, size);
}

static void ll_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	if (ino != MOUNT_PROC_INO)
		fuse_op_listxattr(req, ino, size);
	else if (size)
		fuse_reply_buf(req, NULL, 0);
	else
		fuse_reply_xattr(req, 0);
}

static void ll_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	if (mount_of(req)->conf.is_snapshot)
		reply_raw_err(req, 0);
	/* After ENOSYS the kernel stops sending FUSE_SYNCFS, and reports no error. */
	else if (channel_syncs_all(mount_of(req)->channel) && mount_of(req)->conf.has_syncdev)
		fuse_reply_err(req, ENOSYS);
	else if (channel_syncs_all(mount_of(req)->channel))
		settle_op_syncfs(req, ino);
	else
		(mount_is_snapshot_node(ino) ? snapshot_op_fsync : fuse_op_fsync)(req, ino, datasync, fi);
}

static void ll_copy_file_range(fuse_req_t req, fuse_ino_t from, off_t from_off, struct fuse_file_info *from_fi, fuse_ino_t ino, off_t off,
			       struct fuse_file_info *fi, size_t len, int flags)
{
	const struct kept_view *view = mount_is_snapshot_node(from) ? view_of(mount_of(req), from) : NULL;
	const struct fstree *t = fstree_of(req, ino);

	(void)from_fi;
	(void)fi;
	(void)flags;
	if (view && t && view->fs == t->fs)
		fuse_op_copy_snapshot(req, view->snapshot, from & JUNCTION_INO_MAX, from_off, ino, off, len);
	/* Between filesystems the kernel then reads and writes by itself. */
	else if (fstree_of(req, from) != t)
		reply_raw_err(req, -EXDEV);
	else
		fuse_op_copy(req, from, from_off, ino, off, len);
}

static void ll_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg, struct fuse_file_info *fi, unsigned int flags,
		     const void *in, size_t len, size_t out_len)
{
	struct fstree *t = fstree_of(req, ino);

	(void)arg;
	(void)flags;
	(void)out_len;
	if (mount_is_snapshot_node(view_node_of(req, ino)))
		reply_raw_err(req, -ENOTTY);
	else if (cmd == JUNCTION_IOCTL_MAKE || cmd == JUNCTION_IOCTL_REMOVE)
		fuse_op_junction(req, ino, cmd == JUNCTION_IOCTL_MAKE, in, len);
	else if (fuse_op_is_flags_ioctl(cmd))
		fuse_op_flags_ioctl(req, ino, cmd, in, len);
	else
		locks_ioctl(t, req, fstree_ino(t, ino), fi->fh, cmd, in, len);
}

/* Defines either_NAME(), which passes a request to snapshot_op_NAME() or to LIVE. */
#define LIST(...) __VA_ARGS__
#define EITHER(name, live, params, args)                                                  \
	static void either_##name(fuse_req_t req, fuse_ino_t ino LIST params)             \
	{                                                                                 \
		ino = view_node_of(req, ino);                                             \
		(mount_is_snapshot_node(ino) ? snapshot_op_##name : live)(req, ino LIST args); \
	}
#define FI struct fuse_file_info *fi

EITHER(lookup, ll_lookup, (, const char *name), (, name))
EITHER(getattr, ll_getattr, (, FI), (, fi))
EITHER(readlink, ll_readlink, (), ())
EITHER(listxattr, ll_listxattr, (, size_t size), (, size))
EITHER(statfs, fuse_op_statfs, (), ())
EITHER(open, fuse_op_open, (, FI), (, fi))
EITHER(read, fuse_op_read, (, size_t size, off_t off, FI), (, size, off, fi))
EITHER(lseek, fuse_op_seek, (, off_t off, int whence, FI), (, off, whence, fi))
EITHER(flush, fuse_op_flush, (, FI), (, fi))
EITHER(release, fuse_op_release, (, FI), (, fi))
EITHER(fsync, fuse_op_fsync, (, int datasync, FI), (, datasync, fi))
EITHER(getlk, fuse_op_getlk, (, FI, struct flock *lock), (, fi, lock))
EITHER(setlk, fuse_op_setlk, (, FI, struct flock *lock, int waits), (, fi, lock, waits))
EITHER(flock, fuse_op_flock, (, FI, int op), (, fi, op))
EITHER(opendir, fuse_op_opendir, (, FI), (, fi))
EITHER(readdir, fuse_op_readdir, (, size_t size, off_t off, FI), (, size, off, fi))
EITHER(readdirplus, fuse_op_readdirplus, (, size_t size, off_t off, FI), (, size, off, fi))
EITHER(releasedir, fuse_op_releasedir, (, FI), (, fi))

/* Defines marked_NAME(), which passes a request to loss_mark_op_NAME() or to OTHER. */
#define MARKED(name, other, params, args)                                             \
	static void marked_##name(fuse_req_t req, fuse_ino_t ino LIST params)         \
	{                                                                             \
		(ino == LOSS_MARK_INO ? loss_mark_op_##name : other)(req, ino LIST args); \
	}

MARKED(lookup, either_lookup, (, const char *name), (, name))
MARKED(getattr, either_getattr, (, FI), (, fi))
MARKED(open, either_open, (, FI), (, fi))
MARKED(read, either_read, (, size_t size, off_t off, FI), (, size, off, fi))
MARKED(write, fuse_op_write, (, const char *buf, size_t size, off_t off, FI), (, buf, size, off, fi))

const struct fuse_lowlevel_ops ops_table = {
	.lookup = marked_lookup,
	.forget = fuse_op_forget,
	.forget_multi = fuse_op_forget_multi,
	.getattr = marked_getattr,
	.setattr = fuse_op_setattr,
	.readlink = either_readlink,
	.mknod = fuse_op_mknod,
	.mkdir = fuse_op_mkdir,
	.unlink = ll_unlink,
	.rmdir = fuse_op_rmdir,
	.symlink = fuse_op_symlink,
	.rename = ll_rename,
	.link = ll_link,
	.create = fuse_op_create,
	.open = marked_open,
	.read = marked_read,
	.write = marked_write,
	/* Nothing waits here to be written: flush only tells whose locks end. */
	.flush = either_flush,
	.release = either_release,
	.getlk = either_getlk,
	.setlk = either_setlk,
	.flock = either_flock,
	.fsync = either_fsync,
	.opendir = either_opendir,
	.readdir = either_readdir,
	.readdirplus = either_readdirplus,
	.releasedir = either_releasedir,
	.fsyncdir = ll_fsyncdir,
	.statfs = either_statfs,
	.setxattr = fuse_op_setxattr,
	.getxattr = ll_getxattr,
	.listxattr = either_listxattr,
	.removexattr = fuse_op_removexattr,
	.fallocate = fuse_op_fallocate,
	.copy_file_range = ll_copy_file_range,
	.ioctl = ll_ioctl,
	.lseek = either_lseek,
};
