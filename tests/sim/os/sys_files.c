/* SPDX-License-Identifier: GPL-2.0-or-later */
/* System calls about open files, as fs/fuse/file.c of the kernel goes about them. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "tests/sim/os/kernel_impl.h"
#include "tests/sim/os/syscalls.h"

/* ---- descriptors ---- */

int file_opened(struct kernel *k, struct inode *in, const struct fuse_open_out *o, int flags)
{
	int fd = 0;

	while (fd < FDS && k->fds[fd].inode)
		fd++;
	assert(fd < FDS);
	k->fds[fd] = (struct open_file){ inode_ref(in), o->fh, flags, o->open_flags };
	if (!(o->open_flags & FOPEN_KEEP_CACHE))
		cached_pages_drop(in, 0, PAGES);
	return fd;
}

struct inode *inode_of_fd(struct kernel *k, int fd)
{
	return fd == SYS_ROOT ? k->root : k->fds[fd].inode;
}

uint64_t sys_ino(struct kernel *k, int fd)
{
	struct inode *in = inode_of_fd(k, fd);

	return in == k->root ? FUSE_ROOT_ID : in->attr.ino;
}

/* Whether the file bypasses the pages stays as its open has decided. */
void sys_set_flags(struct kernel *k, int fd, int flags)
{
	k->fds[fd].flags = flags;
}

/* FLUSH ends the locks of the process and is waited for; RELEASE is not. */
int sys_close(struct kernel *k, int fd)
{
	struct open_file *f = &k->fds[fd];
	struct fuse_flush_in flush = { .fh = f->fh, .lock_owner = task_tag() };
	struct fuse_release_in arg = { .fh = f->fh, .flags = (uint32_t)f->flags };
	bool is_dir = f->flags & O_DIRECTORY;
	int r = is_dir || f->fopen & FOPEN_NOFLUSH ? 0 : ASK(k, FUSE_FLUSH, f->inode->nodeid, NULL, 0, PART(flush));

	if (!k->aborted)
		kernel_queue(k, is_dir ? FUSE_RELEASEDIR : FUSE_RELEASE, f->inode->nodeid, (struct part[]){ PART(arg), { 0 } }, NULL);
	inode_unref(f->inode);
	f->inode = NULL;
	return r;
}

/* ---- attributes ---- */

int sys_fstat(struct kernel *k, int fd, struct fuse_attr *ret_attr)
{
	return attr_get(k, inode_of_fd(k, fd), ret_attr);
}

/* The reply is always believed. Pages are dropped only when it brings another size. */
static int set_attr(struct kernel *k, struct inode *in, struct fuse_setattr_in arg)
{
	struct fuse_attr_out out;
	int r;

	rwsem_write(&in->sem);
	in->resizing = arg.valid & FATTR_SIZE;
	in->recent_growth = 0;
	r = ASK(k, FUSE_SETATTR, in->nodeid, &out, sizeof(out), PART(arg));
	if (r >= 0) {
		bool resized = in->attr.size != out.attr.size;

		if (in->resizing) {
			in->was_truncated = true;
			in->growth_limit = MAX(out.attr.size, in->recent_growth);
		}
		attr_set(k, in, &out.attr, valid_until(k, out.attr_valid, out.attr_valid_nsec));
		if (resized)
			cached_pages_drop(in, 0, PAGES);
	}
	in->resizing = false;
	rwsem_up(&in->sem);
	return r < 0 ? r : 0;
}

int sys_fchmod(struct kernel *k, int fd, uint32_t mode)
{
	return set_attr(k, inode_of_fd(k, fd), (struct fuse_setattr_in){ .valid = FATTR_MODE, .mode = mode });
}

int sys_ftruncate(struct kernel *k, int fd, unsigned size)
{
	struct fuse_setattr_in arg = { .valid = FATTR_SIZE | FATTR_FH, .fh = k->fds[fd].fh, .size = size };

	return set_attr(k, k->fds[fd].inode, arg);
}

/* ---- reading ---- */

/* Page I, as soon as no request holds it. */
static struct page *unlocked_page(struct inode *in, unsigned i)
{
	assert(i < PAGES);
	if (!in->pages[i])
		in->pages[i] = calloc(1, sizeof(struct page));
	assert(in->pages[i]);
	while (in->pages[i]->locked)
		waiters_wait(&in->unlocked);
	return in->pages[i];
}

static void unlock_page(struct inode *in, struct page *p)
{
	p->locked = false;
	waiters_wake(&in->unlocked);
}

static int ask_read(struct kernel *k, const struct open_file *f, void *buf, unsigned len, unsigned off)
{
	struct fuse_read_in arg = { .fh = f->fh, .offset = off, .size = len, .flags = (uint32_t)f->flags };
	int r = ASK(k, FUSE_READ, f->inode->nodeid, buf, len, PART(arg));

	f->inode->old_times = true; /* atime */
	return r;
}

/* Makes page I good, if need be by a READ that holds it locked meanwhile (K7). A short one tells where the file ends. */
static int fill_page(struct kernel *k, const struct open_file *f, unsigned i)
{
	struct inode *in = f->inode;
	struct page *p = in->pages[i] && in->pages[i]->valid ? in->pages[i] : unlocked_page(in, i);
	uint64_t asked = k->version;
	int r;

	if (p->valid)
		return 0;
	p->locked = true;
	r = ask_read(k, f, p->bytes, PAGE, i * PAGE);
	p->valid = r >= 0;
	unlock_page(in, p);
	if (r < 0)
		return r;
	memset(p->bytes + r, 0, PAGE - (size_t)r);
	if (r < PAGE && i * PAGE + (unsigned)r < in->attr.size && in->version <= asked && !in->resizing) {
		in->attr.size = i * PAGE + (unsigned)r;
		in->version = ++k->version;
	}
	return 0;
}

int sys_peek(struct kernel *k, int fd, void *buf, unsigned len, unsigned off)
{
	struct inode *in = k->fds[fd].inode;
	/* SIGBUS beyond the page that the file ends in, as far as is known here. */
	int r = off / PAGE * PAGE < in->attr.size ? fill_page(k, &k->fds[fd], off / PAGE) : -EFAULT;

	if (r < 0)
		return r;
	memcpy(buf, in->pages[off / PAGE]->bytes + off % PAGE, len);
	return (int)len;
}

int sys_read(struct kernel *k, int fd, void *buf, unsigned len, unsigned off)
{
	struct open_file *f = &k->fds[fd];
	struct inode *in = f->inode;
	unsigned at = off;
	int r;

	if (f->fopen & FOPEN_DIRECT_IO)
		return ask_read(k, f, buf, len, off);
	r = k->auto_inval || off + len > in->attr.size ? attr_refresh_open(k, f) : 0; /* K6 */
	while (!r && at < MIN(off + len, in->attr.size)) {
		unsigned end;

		r = fill_page(k, f, at / PAGE);
		end = MIN(MIN(off + len, (unsigned)in->attr.size), at / PAGE * PAGE + PAGE);
		if (r < 0 || end <= at)
			break;
		memcpy((char *)buf + (at - off), in->pages[at / PAGE]->bytes + at % PAGE, end - at);
		at = end;
	}
	return r < 0 ? r : (int)(at - off);
}

/* ---- writing ---- */

/* K8: readers here see the data before the daemon does. A last page that is not good thereby stays locked, and is returned. */
static struct page *copy_to_pages(struct inode *in, const uint8_t *buf, unsigned len, unsigned off)
{
	struct page *p = NULL;

	assert(off % PAGE == 0 || off % PAGE + len <= PAGE);
	for (unsigned at = 0; at < len; at += PAGE) {
		p = unlocked_page(in, (off + at) / PAGE);
		memcpy(p->bytes + off % PAGE, buf + at, MIN(len - at, PAGE));
		p->valid |= len - at >= PAGE;
		p->locked = !p->valid;
	}
	return p && p->locked ? p : NULL;
}

int sys_write(struct kernel *k, int fd, const void *buf, unsigned len, unsigned off)
{
	struct open_file *f = &k->fds[fd];
	struct inode *in = f->inode;
	struct fuse_write_in arg = { .fh = f->fh, .size = len, .flags = (uint32_t)f->flags };
	struct fuse_write_out out;
	struct page *held = NULL;
	int r;

	rwsem_write(&in->sem);
	if (f->flags & O_APPEND)
		off = (unsigned)in->attr.size; /* as cached, even if that is old (K8) */
	arg.offset = off;
	if (f->fopen & FOPEN_DIRECT_IO) {
		arg.write_flags = FUSE_WRITE_LOCKOWNER;
		arg.lock_owner = task_tag();
		cached_pages_drop(in, off / PAGE, (off + len - 1) / PAGE);
	} else {
		in->resizing = off + len > in->attr.size;
		held = copy_to_pages(in, buf, len, off);
	}
	r = ASK(k, FUSE_WRITE, in->nodeid, &out, sizeof(out), PART(arg), { buf, len });
	if (held)
		unlock_page(in, held);
	if (r < 0)
		cached_pages_drop(in, off / PAGE, (off + len - 1) / PAGE);
	else
		in->attr.size = MAX(in->attr.size, off + out.size);
	attr_invalidate(k, in);
	in->resizing = false;
	rwsem_up(&in->sem);
	return r < 0 ? r : (int)out.size;
}

int sys_fsync(struct kernel *k, int fd)
{
	struct open_file *f = &k->fds[fd];
	struct fuse_fsync_in arg = { .fh = f->fh };
	int r;

	rwsem_write(&f->inode->sem);
	r = ASK(k, f->flags & O_DIRECTORY ? FUSE_FSYNCDIR : FUSE_FSYNC, f->inode->nodeid, NULL, 0, PART(arg));
	rwsem_up(&f->inode->sem);
	return r;
}

int sys_syncfs(struct kernel *k)
{
	struct fuse_syncfs_in arg = { 0 };

	return ASK(k, FUSE_SYNCFS, FUSE_ROOT_ID, NULL, 0, PART(arg));
}

int sys_ioctl(struct kernel *k, int fd, unsigned cmd, const void *buf, unsigned len)
{
	struct fuse_ioctl_in arg = { .fh = k->fds[fd].fh, .cmd = cmd, .in_size = len };
	struct fuse_ioctl_out out;
	int r = ASK(k, FUSE_IOCTL, k->fds[fd].inode->nodeid, &out, sizeof(out), PART(arg), { buf, len });

	return r < 0 ? r : out.result;
}

/* ---- locks: the kernel keeps none itself ---- */

int sys_setlk(struct kernel *k, int fd, uint32_t type, uint64_t first, uint64_t last, bool wait)
{
	struct fuse_lk_in arg = { .fh = k->fds[fd].fh, .owner = task_tag(), .lk = { first, last, type, task_tag() } };

	return ASK(k, wait ? FUSE_SETLKW : FUSE_SETLK, k->fds[fd].inode->nodeid, NULL, 0, PART(arg));
}

int sys_flock(struct kernel *k, int fd, uint32_t type, bool wait)
{
	uint64_t fh = k->fds[fd].fh;
	struct fuse_lk_in arg = { .fh = fh, .owner = ~fh, .lk = { 0, INT64_MAX, type, task_tag() }, .lk_flags = FUSE_LK_FLOCK };

	return ASK(k, wait ? FUSE_SETLKW : FUSE_SETLK, k->fds[fd].inode->nodeid, NULL, 0, PART(arg));
}
