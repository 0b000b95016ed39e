/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/tell_user.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/escape.h"
#include "common/log.h"
#include "migrate/process/held.h"
#include "migrate/process/rights.h"
#include "migrate/process/tree.h"

enum { WRITE_S = 10 };

/* A file that is also read may be a database that has got the number of a closed stream. */
static bool takes_messages(int fd)
{
	struct stat st;

	return !fstat(fd, &st) &&
	       (!S_ISREG(st.st_mode) || (fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY);
}

/* The descriptor is the user's, so this writes with the user's rights. Closing TAKEN is the sign.
 */
static _Noreturn void write_line(pid_t pid, const char *text, int taken)
{
	struct rights user;
	sigset_t none;
	int fd;

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	signal(SIGALRM, SIG_DFL);
	alarm(WRITE_S);
	if (dup2(taken, 0) < 0 || close_range(1, ~0U, 0) || rights_of_user(pid, &user))
		_exit(1);
	fd = held_dup(&(struct held){ .pid = pid, .fd = STDERR_FILENO });
	close(0);
	_exit(fd < 0 || rights_become(&user) || !takes_messages(fd) ||
	      dprintf(fd, "cfs: warning: %s\n", text) < 0);
}

void tell_user(const char *part, pid_t pid, const char *fmt, ...)
{
	char text[1024];
	pid_t child;
	va_list ap;
	int ends[2];

	va_start(ap, fmt);
	vformat_line(text, sizeof(text), fmt, ap);
	va_end(ap);
	log_warn(part, "process %d: %s", pid, text);
	if (pid <= 0 || pipe2(ends, O_CLOEXEC))
		return;
	child = fork();
	if (!child && !fork())
		write_line(pid, text, ends[1]);
	if (!child)
		_exit(0);
	close(ends[1]);
	while (read(ends[0], text, 1) < 0 && errno == EINTR)
		;
	if (child > 0)
		waitpid(child, NULL, 0);
	close(ends[0]);
}

pid_t tell_user_of_job(pid_t init)
{
	_cleanup_tree_ struct tree job = { 0 };

	for (size_t i = 1, nr = tree_read(&job, init) ? 0 : job.nr; i < nr; i++)
		if (job.procs[i].state != 'Z' && !tree_runs(job.procs[i].pid, "cfs-job"))
			return job.procs[i].pid;
	return 0;
}
