/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table libfuse calls: what it hands out is turned into the operations of ops.h. */
#include "fuse/ops.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/snap_ioctl.h"
#include "fuse/channel.h"
#include "fuse/reply.h"
#include "fuse/snap.h"

static struct mount *mount_of(fuse_req_t req)
{
	return fuse_req_userdata(req);
}

/*
 * "proc" in the root directory leads to the mount of the cluster's processes (attach.h). It is there whatever the server
 * says, also while none is reached, and nothing in the filesystem can take its place. It is not listed: what goes through
 * all of /cluster, to copy it or to make it empty, has no business with it.
 */
#define PROC_INO (UINT64_C(1) << 63) /* filesystems never use such numbers */
#define PROC_TIMEOUT 1e9

static bool is_proc(fuse_ino_t parent, const char *name)
{
	return parent == FUSE_ROOT_ID && !strcmp(name, "proc");
}

static struct stat proc_stat(const struct mount *m)
{
	return (struct stat){
		.st_ino = PROC_INO, .st_mode = S_IFLNK | 0777, .st_nlink = 1, .st_size = (off_t)strlen(m->proc_dir)
	};
}

static void ll_init(void *userdata, struct fuse_conn_info *conn)
{
	(void)userdata;
	channel_negotiate(conn, MOUNT_MAX_IO);
}

static void ll_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct mount *m = mount_of(req);

	if (is_proc(parent, name))
		fuse_reply_entry(req, &(struct fuse_entry_param){ .ino = PROC_INO,
								  .attr = proc_stat(m),
								  .attr_timeout = PROC_TIMEOUT,
								  .entry_timeout = PROC_TIMEOUT });
	else
		fuse_op_lookup(m, req, parent, name);
}

static void ll_forget(fuse_req_t req, fuse_ino_t ino, uint64_t n)
{
	fuse_op_forget(mount_of(req), ino, n);
	reply_none(req);
}

static void ll_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
	for (size_t i = 0; i < count; i++)
		fuse_op_forget(mount_of(req), forgets[i].ino, forgets[i].nlookup);
	reply_none(req);
}

static void ll_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct mount *m = mount_of(req);
	struct stat st;

	(void)fi;
	if (ino != PROC_INO) {
		fuse_op_getattr(m, req, ino);
		return;
	}
	st = proc_stat(m);
	fuse_reply_attr(req, &st, PROC_TIMEOUT);
}

/* True, and answered: it is that link itself, which belongs to nobody. */
static bool refuse_proc_link(fuse_req_t req, fuse_ino_t ino, int status)
{
	if (ino != PROC_INO)
		return false;
	reply_raw_err(req, status);
	return true;
}

static void ll_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set, struct fuse_file_info *fi)
{
	(void)fi;
	if (!refuse_proc_link(req, ino, -EPERM))
		fuse_op_setattr(mount_of(req), req, ino, st, to_set);
}

static void ll_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct mount *m = mount_of(req);

	if (ino == PROC_INO)
		fuse_reply_readlink(req, m->proc_dir);
	else
		fuse_op_readlink(m, req, ino);
}

/* True, and answered: it is "proc", which cannot be made, removed or replaced. */
static bool refuse_proc(fuse_req_t req, fuse_ino_t parent, const char *name, int status)
{
	if (!is_proc(parent, name))
		return false;
	reply_raw_err(req, status);
	return true;
}

static void ll_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	struct mount *m = mount_of(req);

	if (!refuse_proc(req, parent, name, -EEXIST))
		fuse_op_mknod(m, req, parent, name, mode, rdev);
}

static void ll_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	struct mount *m = mount_of(req);

	if (!refuse_proc(req, parent, name, -EEXIST))
		fuse_op_mknod(m, req, parent, name, mode | S_IFDIR, 0);
}

static void ll_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi)
{
	struct mount *m = mount_of(req);

	if (!refuse_proc(req, parent, name, -EEXIST))
		fuse_op_create(m, req, parent, name, mode | S_IFREG, fi);
}

static void ll_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
	struct mount *m = mount_of(req);

	if (!refuse_proc(req, parent, name, -EEXIST))
		fuse_op_symlink(m, req, target, parent, name);
}

static void ll_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
	struct mount *m = mount_of(req);

	if (!refuse_proc(req, parent, name, -EEXIST) && !refuse_proc_link(req, ino, -EPERM))
		fuse_op_link(m, req, ino, parent, name);
}

static void ll_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct mount *m = mount_of(req);

	if (!refuse_proc(req, parent, name, -EBUSY))
		fuse_op_unlink(m, req, parent, name);
}

static void ll_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct mount *m = mount_of(req);

	if (!refuse_proc(req, parent, name, -ENOTDIR))
		fuse_op_rmdir(m, req, parent, name);
}

static void ll_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent, const char *new_name,
		      unsigned int flags)
{
	struct mount *m = mount_of(req);

	if (!refuse_proc(req, parent, name, -EBUSY) && !refuse_proc(req, new_parent, new_name, -EBUSY))
		fuse_op_rename(m, req, parent, name, new_parent, new_name, flags);
}

static void ll_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	fuse_op_open(mount_of(req), req, ino, fi);
}

static void ll_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	(void)fi;
	fuse_op_read(mount_of(req), req, ino, size, off);
}

static void ll_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
		     struct fuse_file_info *fi)
{
	fuse_op_write(mount_of(req), req, ino, buf, size, off, fi);
}

static void ll_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	fuse_op_release(mount_of(req), req, ino, fi);
}

static void ll_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	fuse_op_flush(mount_of(req), req, ino, fi->lock_owner);
}

static void ll_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock)
{
	fuse_op_getlk(mount_of(req), req, ino, fi, lock);
}

static void ll_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock, int sleep)
{
	fuse_op_setlk(mount_of(req), req, ino, fi, lock, sleep);
}

static void ll_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	fuse_op_flock(mount_of(req), req, ino, fi, op);
}

static void ll_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	(void)fi;
	fuse_op_fsync(mount_of(req), req, ino, datasync);
}

static void ll_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	fuse_op_opendir(mount_of(req), req, ino, fi);
}

static void ll_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	fuse_op_readdir(mount_of(req), req, ino, size, off, fi, false);
}

static void ll_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	fuse_op_readdir(mount_of(req), req, ino, size, off, fi, true);
}

static void ll_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino;
	fuse_op_releasedir(mount_of(req), req, fi);
}

static void ll_statfs(fuse_req_t req, fuse_ino_t ino)
{
	fuse_op_statfs(mount_of(req), req, ino);
}

static void ll_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags)
{
	if (!refuse_proc_link(req, ino, -EPERM))
		fuse_op_setxattr(mount_of(req), req, ino, name, value, size, flags);
}

static void ll_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	if (!refuse_proc_link(req, ino, -ENODATA))
		fuse_op_getxattr(mount_of(req), req, ino, name, size);
}

static void ll_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	if (ino != PROC_INO)
		fuse_op_listxattr(mount_of(req), req, ino, size);
	else if (size)
		fuse_reply_buf(req, NULL, 0);
	else
		fuse_reply_xattr(req, 0);
}

static void ll_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	if (!refuse_proc_link(req, ino, -EPERM))
		fuse_op_removexattr(mount_of(req), req, ino, name);
}

static void ll_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len, struct fuse_file_info *fi)
{
	(void)fi;
	fuse_op_fallocate(mount_of(req), req, ino, mode, off, len);
}

static void ll_copy_file_range(fuse_req_t req, fuse_ino_t from, off_t from_off, struct fuse_file_info *from_fi, fuse_ino_t ino, off_t off,
			       struct fuse_file_info *fi, size_t len, int flags)
{
	(void)from_fi;
	(void)fi;
	(void)flags;
	fuse_op_copy(mount_of(req), req, from, from_off, ino, off, len);
}

static void ll_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg, struct fuse_file_info *fi, unsigned int flags,
		     const void *in, size_t len, size_t out_len)
{
	(void)arg;
	(void)flags;
	(void)out_len;
	if (cmd == SNAP_IOCTL_BEGIN || cmd == SNAP_IOCTL_STEP)
		snaps_ioctl(mount_of(req), req, mount_ino(mount_of(req), ino), fi->fh, cmd, in, len);
	else
		fuse_op_ioctl(mount_of(req), req, ino, fi, cmd, in, len);
}

static void ll_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi)
{
	(void)fi;
	fuse_op_seek(mount_of(req), req, ino, off, whence == SEEK_HOLE);
}

const struct fuse_lowlevel_ops *ops_table(void)
{
	static const struct fuse_lowlevel_ops table = {
		.init = ll_init,
		.lookup = ll_lookup,
		.forget = ll_forget,
		.forget_multi = ll_forget_multi,
		.getattr = ll_getattr,
		.setattr = ll_setattr,
		.readlink = ll_readlink,
		.mknod = ll_mknod,
		.mkdir = ll_mkdir,
		.unlink = ll_unlink,
		.rmdir = ll_rmdir,
		.symlink = ll_symlink,
		.rename = ll_rename,
		.link = ll_link,
		.create = ll_create,
		.open = ll_open,
		.read = ll_read,
		.write = ll_write,
		/* Nothing waits here to be written: flush only tells whose locks end. */
		.flush = ll_flush,
		.release = ll_release,
		.getlk = ll_getlk,
		.setlk = ll_setlk,
		.flock = ll_flock,
		.fsync = ll_fsync,
		.opendir = ll_opendir,
		.readdir = ll_readdir,
		.readdirplus = ll_readdirplus,
		.releasedir = ll_releasedir,
		.fsyncdir = ll_fsync,
		.statfs = ll_statfs,
		.setxattr = ll_setxattr,
		.getxattr = ll_getxattr,
		.listxattr = ll_listxattr,
		.removexattr = ll_removexattr,
		.fallocate = ll_fallocate,
		.copy_file_range = ll_copy_file_range,
		.ioctl = ll_ioctl,
		.lseek = ll_lseek,
	};

	return &table;
}
