/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-job's requests to signal the job. Pids and groups are those of the job's own /proc. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "cluster/local/process.h"
#include "common/dir.h"
#include "migrate/job/jobd.h"

#define FLUSH_MS 10000

/* ---- process groups ---- */

/* 0: there are no more. */
static pid_t next_member(DIR *proc, pid_t group, pid_t except)
{
	DIR_FOREACH_NUMBER(proc, pid)
		if (pid > 1 && pid != except && getpgid(pid) == group)
			return pid;
	return 0;
}

/* SIGCONT may go to every process of the sender's session. */
static bool is_forbidden(pid_t pid, int signo, uint32_t by)
{
	int r = signo == SIGCONT ? 0 : process_may_signal("/proc", pid, by);

	return r < 0 && r != -ESRCH;
}

static bool may_signal_all(DIR *proc, pid_t group, int signo, uint32_t by)
{
	pid_t pid;

	while (by && (pid = next_member(proc, group, 0)))
		if (is_forbidden(pid, signo, by))
			return false;
	return true;
}

static int signal_each(DIR *proc, pid_t group, pid_t except, int signo, uint32_t by)
{
	int r = -ESRCH;
	pid_t pid;

	rewinddir(proc);
	while ((pid = next_member(proc, group, except))) {
		if (is_forbidden(pid, signo, by))
			r = r ? -EPERM : 0;
		else if (kill(pid, signo) == 0)
			r = 0;
	}
	return r;
}

/* As killpg(2) called by user BY, but without process EXCEPT (0: none). */
static int signal_group(pid_t group, pid_t except, int signo, uint32_t by)
{
	_cleanup_dir_ DIR *proc = NULL;

	if (group <= 1)
		return -ESRCH;
	proc = opendir("/proc");
	if (!proc)
		return -errno;
	/* Only killpg(2) also reaches a child that is being born. */
	if (!except && may_signal_all(proc, group, signo, by))
		return killpg(group, signo) ? -errno : 0;
	return signal_each(proc, group, except, signo, by);
}

bool signals_group_has_others(const struct jobd *j)
{
	_cleanup_dir_ DIR *proc = opendir("/proc");

	return !proc || next_member(proc, j->group, j->root);
}

/* ---- requests ---- */

static int can_signal(const struct jobd *j)
{
	/* The image may be made already: what the original gets now would be lost with it. */
	if (j->state == JOB_LEAVING || j->state == JOB_AWAY || j->state == JOB_HELD)
		return -EBUSY;
	return j->root <= 1 || j->exited ? -ESRCH : 0;
}

static int signal_job(const struct jobd *j, int signo, uint32_t by)
{
	int r = can_signal(j);

	/* Who has the terminal may press its keys. */
	if (!r && j->tty.master >= 0 && (signo == SIGINT || signo == SIGQUIT || signo == SIGTSTP))
		return job_tty_signal(&j->tty, signo);
	return r ? r : signal_group(j->group, 0, signo, by);
}

static int signal_members(const struct jobd *j, bool with_root, int signo, uint32_t by)
{
	if (can_signal(j) == -EBUSY)
		return -EBUSY;
	return signal_group(j->group, with_root || j->exited ? 0 : j->root, signo, by);
}

/* Only the kernel may say that somebody called kill(2): what comes from elsewhere looks like
 * sigqueue(3). */
static int signal_root(const struct jobd *j, int signo, const struct job_signal *from)
{
	siginfo_t info = { .si_signo = signo, .si_code = SI_QUEUE };
	int r = can_signal(j);

	info.si_pid = (pid_t)from->pid;
	info.si_uid = (uid_t)from->uid;
	info.si_value.sival_ptr = (void *)(uintptr_t)from->value;
	if (!r && process_may_signal("/proc", j->root, (uint32_t)from->by) < 0)
		r = -EPERM;
	return !r && syscall(SYS_rt_sigqueueinfo, j->root, signo, &info) ? -errno : r;
}

static bool tell_pids(const struct jobd *j, char word)
{
	return j->pids >= 0 && send(j->pids, &word, 1, MSG_DONTWAIT | MSG_NOSIGNAL) == 1;
}

void signals_flush(const struct jobd *j)
{
	if (tell_pids(j, JOB_PIDS_JOB_ENDS))
		poll(&(struct pollfd){ .fd = j->pids, .events = POLLIN }, 1, FLUSH_MS);
}

static int dismiss_parent(struct jobd *j)
{
	const int r = can_signal(j);

	if (r || !j->parent.pid)
		return r;
	tell_pids(j, JOB_PIDS_PARENT_ENDS);
	j->parent.is_dismissed = true;
	job_parent_tend(&j->parent);
	return 0;
}

int signals_send(struct jobd *j)
{
	int signo = (int)j->in.args.signal.signo;
	uint32_t by = (uint32_t)j->in.args.signal.by;

	switch (j->in.args.signal.whom) {
	case JOB_TO_GROUP:
		return signal_job(j, signo, by);
	case JOB_TO_MEMBERS:
		return signal_members(j, true, signo, by);
	case JOB_TO_OTHERS:
		return signal_members(j, false, signo, by);
	case JOB_TO_ROOT_OR_GROUP:
	case JOB_TO_ROOT:
		return signal_root(j, signo, &j->in.args.signal);
	case JOB_TO_ALL:
		return kill(-1, signo) ? -errno : 0;
	case JOB_TO_PARENT:
		return dismiss_parent(j);
	default:
		return -EINVAL;
	}
}

int signals_hang_up(struct jobd *j)
{
	int r = j->in.args.goes_on ? can_signal(j) : signal_job(j, SIGHUP, 0);

	if (r == -EBUSY)
		return r;
	/* As the kernel does, so that a stopped process gets the signal too. */
	if (!j->in.args.goes_on)
		signal_job(j, SIGCONT, 0);
	if ((j->has_address || j->pair.was_set) && j->in.args.goes_on)
		relay_hang_up_input(&j->relay);
	else
		relay_hang_up(&j->relay);
	job_tty_close(&j->tty);
	j->waited = false;
	return r;
}
