/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/client/run_output.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/kcmp.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/dir.h"
#include "common/proc.h"

void run_output_make_log(int fd)
{
	const int flags = fcntl(fd, F_GETFL);
	struct stat st;

	if ((flags & O_ACCMODE) == O_WRONLY && !fstat(fd, &st) &&
	    lseek(fd, 0, SEEK_CUR) == st.st_size)
		fcntl(fd, F_SETFL, flags | O_APPEND);
}

/* 1 if PID has the open file of our FD, 0 if not, or -errno. */
static int shares(pid_t pid, int fd)
{
	_cleanup_dir_ DIR *fds = opendir(PROC_PATH("%d/fd", pid));
	const pid_t self = getpid();

	if (!fds)
		return -errno;
	DIR_FOREACH_NUMBER(fds, other) {
		long order = syscall(SYS_kcmp, self, pid, KCMP_FILE, fd, other);

		if (!order)
			return 1;
		if (order < 0 && errno != EBADF)
			return -errno;
	}
	return 0;
}

/* Other users' processes are hidden. They can have the file if one of them has started this one. */
bool run_output_is_private(int fd)
{
	const pid_t self = getpid(), parent = getppid();
	_cleanup_dir_ DIR *proc = NULL;

	if (parent != 1 && (!parent || shares(parent, fd)))
		return false;
	proc = opendir("/proc");
	DIR_FOREACH_NUMBER(proc, pid)
		if (pid != self && shares(pid, fd) > 0)
			return false;
	return proc && !syscall(SYS_kcmp, self, self, KCMP_FILE, fd, fd);
}
