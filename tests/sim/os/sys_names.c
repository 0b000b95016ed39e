/* SPDX-License-Identifier: GPL-2.0-or-later */
/* System calls about names, as fs/namei.c and fs/fuse/dir.c of the kernel go about them. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "tests/sim/os/kernel_impl.h"
#include "tests/sim/os/syscalls.h"

/* K9: the second attempt believes no cached name. The last parameter of FN says which attempt it is. */
#define TWICE_IF_STALE(fn, ...) ({ int r_ = fn(__VA_ARGS__, false); r_ == -ESTALE ? fn(__VA_ARGS__, true) : r_; })

/* ---- looking ---- */

static int do_stat(struct kernel *k, struct inode *dir, const char *name, struct fuse_attr *ret_attr, bool again)
{
	_cleanup_inode_ struct inode *in = NULL;
	int r = path_walk(k, dir, name, again, &in);

	return r < 0 ? r : attr_get(k, in, ret_attr);
}

int sys_stat(struct kernel *k, int at, const char *name, struct fuse_attr *ret_attr)
{
	return TWICE_IF_STALE(do_stat, k, inode_of_fd(k, at), name, ret_attr);
}

static int open_inode(struct kernel *k, struct inode *in, int flags)
{
	struct fuse_open_in arg = { .flags = (uint32_t)(flags & ~(O_CREAT | O_EXCL)) };
	struct fuse_open_out out;
	int r = attr_refresh(k, in); /* default_permissions */

	if (!r)
		r = ASK(k, flags & O_DIRECTORY ? FUSE_OPENDIR : FUSE_OPEN, in->nodeid, &out, sizeof(out), PART(arg));
	return r < 0 ? r : file_opened(k, in, &out, flags);
}

static int open_name(struct kernel *k, struct inode *dir, const char *name, int flags, bool again)
{
	_cleanup_inode_ struct inode *in = NULL;
	int r = path_walk(k, dir, name, again, &in);

	return r < 0 ? r : open_inode(k, in, flags);
}

int sys_opendir(struct kernel *k, int at, const char *name)
{
	struct inode *dir = inode_of_fd(k, at);

	return strcmp(name, ".") ? TWICE_IF_STALE(open_name, k, dir, name, O_DIRECTORY) : open_inode(k, dir, O_DIRECTORY);
}

int sys_readdir(struct kernel *k, int fd, void (*fn)(void *ctx, const char *name, uint64_t ino), void *ctx)
{
	struct fuse_read_in arg = { .fh = k->fds[fd].fh, .size = PAGE };
	struct inode *dir = k->fds[fd].inode;
	uint64_t buf[PAGE / sizeof(uint64_t)];
	int len;

	do {
		rwsem_read(&dir->sem);
		len = ASK(k, FUSE_READDIR, dir->nodeid, buf, sizeof(buf), PART(arg));
		rwsem_up(&dir->sem);
		for (int at = 0; at < len;) {
			const struct fuse_dirent *d = (const void *)((const char *)buf + at);
			char name[NAME_BYTES];

			snprintf(name, sizeof(name), "%.*s", (int)d->namelen, d->name);
			fn(ctx, name, d->ino);
			arg.offset = d->off;
			at += (int)FUSE_DIRENT_SIZE(d);
		}
	} while (len > 0);
	return len;
}

/* ---- new names ---- */

/* Checks the right to change DIR, and locks it if there is one. */
static int begin_change(struct kernel *k, struct inode *dir)
{
	int r = attr_refresh(k, dir);

	if (!r)
		rwsem_write(&dir->sem);
	return r;
}

/* The attributes of a reply that makes a name are always believed. Returns a reference. */
static struct inode *name_made(struct kernel *k, struct inode *dir, const char *name, const struct fuse_entry_out *e)
{
	struct inode *in = inode_of_entry(k, e, UINT64_MAX);

	name_set(dir, name, in, valid_until(k, e->entry_valid, e->entry_valid_nsec));
	dir_changed(dir);
	return in;
}

static int create(struct kernel *k, struct inode *dir, const char *name, int flags)
{
	struct fuse_create_in arg = { .flags = (uint32_t)flags, .mode = S_IFREG | 0666 };
	_cleanup_inode_ struct inode *in = NULL;
	struct {
		struct fuse_entry_out e;
		struct fuse_open_out o;
	} out;
	int r = ASK(k, FUSE_CREATE, dir->nodeid, &out, sizeof(out), PART(arg), PART_NAME(name));

	if (r < 0)
		return r;
	in = name_made(k, dir, name, &out.e);
	return file_opened(k, in, &out.o, flags);
}

static int open_or_create(struct kernel *k, struct inode *dir, const char *name, int flags, bool again)
{
	_cleanup_inode_ struct inode *in = NULL;
	int r = begin_change(k, dir);

	if (r < 0)
		return r;
	r = name_look_up(k, dir, name, again || flags & O_EXCL, &in);
	if (r == -ENOENT)
		r = create(k, dir, name, flags);
	rwsem_up(&dir->sem);
	if (!in)
		return r;
	return flags & O_EXCL ? -EEXIST : open_inode(k, in, flags);
}

int sys_open(struct kernel *k, int at, const char *name, int flags)
{
	struct inode *dir = inode_of_fd(k, at);

	return flags & O_CREAT ? TWICE_IF_STALE(open_or_create, k, dir, name, flags) : TWICE_IF_STALE(open_name, k, dir, name, flags);
}

/* Another name for LINKED, or a directory if that is NULL. */
static int ask_for_name(struct kernel *k, struct inode *dir, const char *name, struct inode *linked)
{
	struct fuse_link_in link = { .oldnodeid = linked ? linked->nodeid : 0 };
	struct fuse_mkdir_in mkdir = { .mode = 0777 };
	struct fuse_entry_out out;
	int r;

	if (linked) {
		rwsem_write(&linked->sem);
		r = ASK(k, FUSE_LINK, dir->nodeid, &out, sizeof(out), PART(link), PART_NAME(name));
	} else {
		r = ASK(k, FUSE_MKDIR, dir->nodeid, &out, sizeof(out), PART(mkdir), PART_NAME(name));
	}
	if (r >= 0)
		inode_unref(name_made(k, dir, name, &out));
	if (linked)
		rwsem_up(&linked->sem);
	return r < 0 ? r : 0;
}

static int make_name(struct kernel *k, struct inode *dir, const char *name, struct inode *linked, bool again)
{
	_cleanup_inode_ struct inode *in = NULL;
	int r = begin_change(k, dir);

	(void)again; /* K3: both attempts ask */
	if (r < 0)
		return r;
	r = name_look_up(k, dir, name, true, &in);
	if (r == -ENOENT && !(r = attr_refresh(k, dir)))
		r = ask_for_name(k, dir, name, linked);
	rwsem_up(&dir->sem);
	return in ? -EEXIST : r;
}

int sys_mkdir(struct kernel *k, int at, const char *name)
{
	return TWICE_IF_STALE(make_name, k, inode_of_fd(k, at), name, NULL);
}

int sys_link(struct kernel *k, int fd, int at, const char *name)
{
	return TWICE_IF_STALE(make_name, k, inode_of_fd(k, at), name, inode_of_fd(k, fd));
}

/* ---- names that go ---- */

/* A file that loses a name is locked meanwhile (vfs_unlink(), vfs_rename()), so no link(2) of this machine crosses that. */
static void lock_file(struct inode *in, void (*take_or_give)(struct rwsem *s))
{
	if (in && !S_ISDIR(in->attr.mode))
		take_or_give(&in->sem);
}

static int remove_name(struct kernel *k, struct inode *dir, const char *name, uint32_t opcode, bool again)
{
	_cleanup_inode_ struct inode *in = NULL;
	int r = begin_change(k, dir);

	if (r < 0)
		return r;
	r = name_look_up(k, dir, name, again, &in);
	if (!r)
		r = attr_refresh(k, dir); /* the right to change it is checked under its lock */
	if (!r) {
		lock_file(in, rwsem_write);
		r = ASK(k, opcode, dir->nodeid, NULL, 0, PART_NAME(name));
		lock_file(in, rwsem_up);
	}
	if (!r) {
		attr_invalidate(k, in);
		dir_changed(dir);
	}
	if (in && (!r || r == -ENOENT))
		name_drop(dir, name);
	rwsem_up(&dir->sem);
	return r;
}

int sys_unlink(struct kernel *k, int at, const char *name)
{
	return TWICE_IF_STALE(remove_name, k, inode_of_fd(k, at), name, FUSE_UNLINK);
}

int sys_rmdir(struct kernel *k, int at, const char *name)
{
	return TWICE_IF_STALE(remove_name, k, inode_of_fd(k, at), name, FUSE_RMDIR);
}

struct place {
	struct inode *dir;
	const char *name;
};

static int rename_locked(struct kernel *k, struct place from, struct place to, uint64_t *ret_same, bool again)
{
	_cleanup_inode_ struct inode *in = NULL, *target = NULL;
	struct fuse_rename_in arg = { .newdir = to.dir->nodeid };
	int r = name_look_up(k, from.dir, from.name, again, &in);

	if (r < 0)
		return r;
	r = name_look_up(k, to.dir, to.name, true, &target);
	if (r < 0 && r != -ENOENT)
		return r;
	if (in == target) {
		*ret_same = in->attr.ino;
		return 0;
	}
	lock_file(target, rwsem_write);
	r = ASK(k, FUSE_RENAME, from.dir->nodeid, NULL, 0, PART(arg), PART_NAME(from.name), PART_NAME(to.name));
	lock_file(target, rwsem_up);
	if (r < 0)
		return r;
	name_move(from.dir, from.name, to.dir, to.name);
	in->old_times = true;
	if (target)
		attr_invalidate(k, target);
	dir_changed(from.dir);
	dir_changed(to.dir);
	return 0;
}

/* Only one at a time takes the locks of two directories, so their order does not matter. */
static int do_rename(struct kernel *k, struct place from, struct place to, uint64_t *ret_same, bool again)
{
	bool across = from.dir != to.dir;
	int r = attr_refresh(k, from.dir);

	if (!r && across)
		r = attr_refresh(k, to.dir);
	if (r < 0)
		return r;
	if (across) {
		rwsem_write(&k->renames);
		rwsem_write(&to.dir->sem);
	}
	rwsem_write(&from.dir->sem);
	r = rename_locked(k, from, to, ret_same, again);
	rwsem_up(&from.dir->sem);
	if (across) {
		rwsem_up(&to.dir->sem);
		rwsem_up(&k->renames);
	}
	return r;
}

int sys_rename(struct kernel *k, int at, const char *from, int to_at, const char *to, uint64_t *ret_same)
{
	struct place a = { inode_of_fd(k, at), from }, b = { inode_of_fd(k, to_at), to };

	*ret_same = 0;
	return TWICE_IF_STALE(do_rename, k, a, b, ret_same);
}
