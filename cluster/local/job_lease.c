/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/local/job_lease.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "common/unix.h"

void job_lease_renew(uint32_t epoch, uint64_t until_ms)
{
	static const struct sockaddr_un to = { AF_UNIX, JOB_LEASE_SOCKET };
	static int sock = -1;
	const struct job_lease lease = { until_ms, epoch };

	if (sock < 0)
		sock = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	sendto(sock, &lease, sizeof(lease), MSG_NOSIGNAL, (const struct sockaddr *)&to, sizeof(to));
}

/* Its pid is 0 if nobody has a lock. */
static struct flock lock_on(int file)
{
	struct flock lock = { .l_type = F_WRLCK };

	return fcntl(file, F_GETLK, &lock) || lock.l_type == F_UNLCK ? (struct flock){ 0 } : lock;
}

int job_lease_open(uint32_t *ret_epoch)
{
	_cleanup_close_ int file = open(JOB_LEASE_LOCK, O_RDONLY | O_CLOEXEC), pidfd = -1;
	const struct flock lock = lock_on(file);

	if (lock.l_pid <= 0)
		return -ESRCH;
	pidfd = unix_pidfd_open(lock.l_pid);
	if (pidfd < 0)
		return -errno;
	/* Otherwise the pid may have gone to another process. */
	if (lock_on(file).l_pid != lock.l_pid)
		return -ESRCH;
	*ret_epoch = (uint32_t)lock.l_start;
	return TAKE_FD(pidfd);
}

int job_lease_open_alarm(int pidfd)
{
	_cleanup_close_ int shared = unix_pidfd_getfd(pidfd, JOB_LEASE_PIPE_FD);
	const int own = shared < 0 ? -1 : open(FD_PATH(shared), O_RDONLY | O_NONBLOCK | O_CLOEXEC);

	return own < 0 ? -errno : own;
}

/* SIGKILL would not do: the first process of a pid namespace ignores it if a pipe sends it. */
int job_lease_set_alarm(int alarm)
{
	if (fcntl(alarm, F_SETOWN, getpid()) || fcntl(alarm, F_SETSIG, SIGCONT) ||
	    fcntl(alarm, F_SETFL, O_ASYNC | O_NONBLOCK))
		return -errno;
	return 0;
}
