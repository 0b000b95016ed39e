/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-lease lives as long as this node has the lease for declared jobs at one epoch, and each such
 * job ends with it. A timer of the kernel kills it, so a stopped one cannot outlive the lease.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "cluster/config/times.h"
#include "cluster/local/job_lease.h"
#include "common/boot.h"
#include "common/log.h"

static int bind_socket(void)
{
	static const struct sockaddr_un name = { AF_UNIX, JOB_LEASE_SOCKET };
	const int sock = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	unlink(JOB_LEASE_SOCKET);
	return sock < 0 || bind(sock, (const struct sockaddr *)&name, sizeof(name)) ? -1 : sock;
}

static int open_pipe(void)
{
	int ends[2];

	return pipe(ends) ? -1 : dup2(ends[0], JOB_LEASE_PIPE_FD);
}

static int die_at(timer_t timer, uint64_t ms)
{
	const struct itimerspec when = { .it_value = { (time_t)(ms / 1000),
						       (long)(ms % 1000) * 1000000 } };

	return timer_settime(timer, TIMER_ABSTIME, &when, NULL);
}

/* Returns false with errno, or true when the leader grants at a later epoch. */
static bool hold(timer_t timer, int sock, int lock)
{
	struct job_lease held = { 0 }, grant;

	while (recv(sock, &grant, sizeof(grant), 0) == sizeof(grant)) {
		if (held.epoch && grant.epoch > held.epoch)
			return true;
		/* Answers can arrive late and out of order. */
		if (grant.epoch < held.epoch || grant.until_ms <= held.until_ms)
			continue;
		if (die_at(timer, grant.until_ms) ||
		    (!held.epoch &&
		     fcntl(lock, F_SETLK,
			   &(struct flock){
				   .l_type = F_WRLCK, .l_start = (off_t)grant.epoch, .l_len = 1 })))
			return false;
		held = grant;
	}
	return false;
}

int main(int argc, char **argv)
{
	struct sigevent death = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL };
	timer_t timer;
	int sock, lock;

	(void)argv;
	if (argc != 1 || geteuid()) {
		fprintf(stderr,
			"cfs-lease: only cfs-migrated starts this program; see cfs-migrated(8)\n");
		return 2;
	}
	umask(077);
	lock = open(JOB_LEASE_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	/* The one that an earlier cfs-migrated has started must keep the socket. */
	if (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB))
		return 0;
	/* Load on the node must not end its jobs. */
	sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){ 1 });
	mlockall(MCL_CURRENT | MCL_ONFAULT);
	sock = lock < 0 || open_pipe() < 0 ? -1 : bind_socket();
	if (sock >= 0 && !timer_create(CLOCK_BOOTTIME, &death, &timer) &&
	    !die_at(timer, boot_time_ms() + TIME_JOB_LEASE_MS) && hold(timer, sock, lock))
		return 0;
	log_error("job", "cfs-lease cannot hold the lease of the declared jobs: %s",
		  strerror(errno));
	return 1;
}
