/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/disk/async_write.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/cleanup.h"

struct async_write {
	aio_context_t context;
	size_t len;
	struct async_write *next;
};

/* To destroy a context takes the kernel tens of milliseconds, so they are kept for reuse. */
static pthread_mutex_t unused_lock = PTHREAD_MUTEX_INITIALIZER;
static struct async_write *unused;

/* Btrfs, ZFS and others sync in the submitting thread. So does ext4 with data=journal. */
static bool writes_in_background(int fd)
{
	struct statfs fs;
	struct statx st;

	if (fstatfs(fd, &fs) < 0 || (fs.f_type != EXT4_SUPER_MAGIC && fs.f_type != XFS_SUPER_MAGIC))
		return false;
	return statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) == 0 &&
	       (!(st.stx_mask & STATX_DIOALIGN) || st.stx_dio_offset_align);
}

int async_write_open(int dir, const char *path)
{
	_cleanup_close_ int fd = openat(dir, path,
					O_WRONLY | O_DIRECT | O_DSYNC | O_CLOEXEC | O_NOFOLLOW);

	if (fd < 0)
		return -errno;
	return writes_in_background(fd) ? TAKE_FD(fd) : -EOPNOTSUPP;
}

static struct async_write *take_unused(void)
{
	LOCK_SCOPE(&unused_lock);
	struct async_write *w = unused;

	if (w)
		unused = w->next;
	return w;
}

static void keep_unused(struct async_write *w)
{
	LOCK_SCOPE(&unused_lock);

	w->next = unused;
	unused = w;
}

static struct async_write *get_context(void)
{
	struct async_write *w = take_unused();

	if (w)
		return w;
	w = calloc(1, sizeof(*w));
	if (w && syscall(SYS_io_setup, 1, &w->context) == 0)
		return w;
	free(w);
	return NULL;
}

int async_write_start(int fd, const void *buf, size_t len, uint64_t off, int notify,
		      struct async_write **ret_write)
{
	struct iocb request = { .aio_lio_opcode = IOCB_CMD_PWRITE,
				.aio_fildes = (uint32_t)fd,
				.aio_buf = (uintptr_t)buf,
				.aio_nbytes = len,
				.aio_offset = (int64_t)off,
				.aio_flags = IOCB_FLAG_RESFD,
				.aio_resfd = (uint32_t)notify };
	struct async_write *w = get_context();
	int r;

	if (!w)
		return -ENOMEM;
	if (syscall(SYS_io_submit, w->context, 1, (struct iocb *[]){ &request }) != 1) {
		r = -errno;
		keep_unused(w);
		return r;
	}
	w->len = len;
	*ret_write = w;
	return 0;
}

int async_write_finish(struct async_write *w, bool waits)
{
	struct timespec at_once = { 0 };
	struct io_event event;
	size_t len = w->len;
	long n;

	do
		n = syscall(SYS_io_getevents, w->context, 1, 1, &event, waits ? NULL : &at_once);
	while (n < 0 && errno == EINTR);
	if (n < 0)
		abort(); /* The kernel may still use the buffer. */
	if (!n)
		return -EINPROGRESS;
	keep_unused(w);
	if (event.res < 0)
		return (int)event.res;
	return (size_t)event.res == len ? 0 : -EIO;
}
