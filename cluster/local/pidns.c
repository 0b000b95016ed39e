/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/pidns.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/proc.h"

#ifndef NS_GET_PID_IN_PIDNS
#define NS_GET_PID_IN_PIDNS _IOR(NSIO, 0x8, int)
#endif

/* FD is the result of the last system call. */
static int take_fd(int fd, struct pidns *ret_ns)
{
	struct stat st;

	if (fd < 0)
		return -errno;
	if (fstat(fd, &st) < 0) {
		close(fd);
		return -EIO;
	}
	*ret_ns = (struct pidns){ fd, st.st_ino };
	return 0;
}

bool pidns_is_initial(void)
{
	struct stat st;

	return !stat("/proc/self/ns/pid", &st) && st.st_ino == 0xeffffffc; /* PROC_PID_INIT_INO */
}

int pidns_open(uint32_t thread, struct pidns *ret_ns)
{
	return take_fd(open(PROC_PATH("%u/ns/pid", thread), O_RDONLY | O_CLOEXEC), ret_ns);
}

uint64_t pidns_outermost(uint32_t thread)
{
	struct pidns at = { .fd = -1 }, parent = at;
	uint64_t ino = 0;

	if (pidns_open(thread, &at) < 0)
		return 0;
	/* The kernel refuses the parent of our own namespace. */
	for (; !take_fd(ioctl(at.fd, NS_GET_PARENT), &parent); at = parent) {
		ino = at.ino;
		close(at.fd);
	}
	close(at.fd);
	return ino;
}

int pidns_contains_by_proc(const struct pidns *ns, uint32_t thread)
{
	struct pidns at = { .fd = -1 };
	int r = pidns_open(thread, &at);

	if (r < 0)
		return r == -ENOENT || r == -ESRCH ? 0 : r;
	while (at.ino != ns->ino) {
		int child = at.fd;

		r = take_fd(ioctl(child, NS_GET_PARENT), &at);
		close(child);
		if (r < 0)
			return r == -EPERM ? 0 : r; /* EPERM: that was our own namespace. */
	}
	close(at.fd);
	return 1;
}

int pidns_contains(const struct pidns *ns, uint32_t thread)
{
	if (ioctl(ns->fd, NS_GET_PID_IN_PIDNS, (unsigned long)thread) > 0)
		return 1;
	return errno == ESRCH ? 0 : pidns_contains_by_proc(ns, thread);
}
