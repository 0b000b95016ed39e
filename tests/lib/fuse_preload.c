/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * For LD_PRELOAD into mount.fuse.cfs: the kernel or libfuse behaves as $CFS_PRELOAD says.
 *
 *   no-resend  as Linux before 6.9: INIT lacks FUSE_HAS_RESEND, and FUSE_NOTIFY_RESEND is refused
 *   old-holder the same, and the holder has only the descriptors of version 0.4.0
 *   refuse     libfuse refuses the descriptor of /dev/fuse
 *   refuse-2   the same for the second mount only, when the first has been answered
 *   lag        a RELEASE is read late, and /proc shows a caller as running at every third look
 *   crash      the daemon dies there
 *
 * fuse_session_custom_io() always fails, as in libfuse 3.18.3.
 */
#undef _FORTIFY_SOURCE /* it would define read() in the headers */
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "fuse/kernel/handshake.h"

enum { NOTIFY_RESEND = 7, LAG_US = 5000 };

int fuse_session_custom_io(void);
int fuse_session_mount(void *session, const char *path);

static bool is_mode(const char *mode)
{
	const char *chosen = getenv("CFS_PRELOAD");

	return chosen && !strcmp(chosen, mode);
}

static bool is_device(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && st.st_rdev == makedev(10, 229);
}

static bool is_old_kernel(int fd)
{
	return (is_mode("no-resend") || is_mode("old-holder")) && is_device(fd);
}

__attribute__((constructor)) static void shorten_held(void)
{
	char *held = getenv("CFS_HELD");

	for (int i = 0; is_mode("old-holder") && i < 3 && held && (held = strchr(held, ':')); i++)
		*held = i < 2 ? ',' : '\0';
}

static bool is_syscall_file(int fd)
{
	char link[32], path[PATH_MAX] = "";

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	return readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, "/syscall");
}

static ssize_t lag(int fd, void *buf, ssize_t n)
{
	static const char running[] = "running\n";
	static unsigned nr_looks;
	const struct fuse_in_header *in = buf;

	if (n >= (ssize_t)sizeof(*in) && in->opcode == FUSE_RELEASE && is_device(fd))
		usleep(LAG_US);
	if (n < (ssize_t)sizeof(running) || !is_syscall_file(fd) || nr_looks++ % 3)
		return n;
	memcpy(buf, running, sizeof(running));
	return sizeof(running) - 1;
}

ssize_t read(int fd, void *buf, size_t len)
{
	ssize_t n = syscall(SYS_read, fd, buf, len);
	struct {
		struct fuse_in_header head;
		struct fuse_init_in arg;
	} *in = buf;

	if (n == sizeof(*in) && is_old_kernel(fd) && in->head.opcode == FUSE_INIT)
		in->arg.flags2 &= ~(uint32_t)(FUSE_HAS_RESEND >> 32);
	return n > 0 && is_mode("lag") ? lag(fd, buf, n) : n;
}

ssize_t write(int fd, const void *buf, size_t len)
{
	const struct fuse_out_header *out = buf;

	if (len == sizeof(*out) && out->error == NOTIFY_RESEND && is_old_kernel(fd)) {
		errno = EINVAL;
		return -1;
	}
	return syscall(SYS_write, fd, buf, len);
}

int fuse_session_custom_io(void)
{
	return -ENOTSUP;
}

int fuse_session_mount(void *session, const char *path)
{
	static int nr_calls;
	int (*real)(void *session, const char *path);

	if (is_mode("crash"))
		raise(SIGKILL);
	if (is_mode("refuse") || (is_mode("refuse-2") && ++nr_calls == 2))
		return -1;
	*(void **)&real = dlsym(RTLD_NEXT, "fuse_session_mount");
	return real(session, path);
}
