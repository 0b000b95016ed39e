/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/step_signals.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/text_file.h"
#include "migrate/process/tree.h"

enum { END_WAIT_MS = 2000 };

/* srun's messages would land in the job's output. --mem=0 leaves all memory to the other steps. */
static _Noreturn void run_step(const struct resume_dir *d, int sock)
{
	sigset_t none;

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	setsid();
	dup2(sock, STDIN_FILENO);
	dup2(sock, STDOUT_FILENO);
	dup2(open("/dev/null", O_WRONLY), STDERR_FILENO);
	close_range(3, ~0U, 0);
	unsetenv("SLURM_LABELIO");
	execlp("srun", "srun", "--overlap", "--nodes=1", "--ntasks=1", "--cpus-per-task=1",
	       "--mem=0", "--gres=none", "--mpi=none", "--chdir=/",
	       "--job-name=" STEP_SIGNALS_PROGRAM,
	       PATH_JOIN(d->path, "cfs-bin/" STEP_SIGNALS_PROGRAM), NULL);
	_exit(127);
}

int step_signals_poll(struct step_signals *s, const struct resume_dir *d)
{
	char line[3] = "";
	int ends[2];

	if (!s->srun && !faccessat(d->fd, STEP_SIGNALS_WANTED, F_OK, 0) &&
	    !socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends)) {
		s->srun = fork();
		if (!s->srun)
			run_step(d, ends[1]);
		close(ends[1]);
		s->sock = ends[0];
	}
	if (s->sock >= 0 && !recv(s->sock, line, sizeof(line), MSG_DONTWAIT))
		close(TAKE_FD(s->sock));
	return line[2] == '\n' ? atoi(line) : 0;
}

static bool is_in_task(pid_t pid, const struct resume_dir *d)
{
	bool has_step = false, has_dir = false;

	/* The jobs that a task has submitted inherit its variables. */
	if (tree_namespace(pid, "pid") == tree_namespace(getpid(), "pid"))
		return false;
	TEXT_FILE_FOREACH(PROC_PATH("%d/environ", pid), 0, f) {
		const char *value = strchr(f.line, '=');

		has_step |= !strncmp(f.line, "CFS_RESUME_STEP=", strlen("CFS_RESUME_STEP="));
		has_dir |= !strncmp(f.line, "CFS_RESUME_DIR=", strlen("CFS_RESUME_DIR=")) &&
			   !strcmp(value + 1, d->path);
	}
	return has_step && has_dir;
}

void step_signals_send(const struct resume_dir *d, int signo)
{
	_cleanup_dir_ DIR *processes = opendir("/proc");

	DIR_FOREACH_NUMBER(processes, pid)
		if (is_in_task(pid, d))
			kill(pid, signo);
}

/* Slurm would record the step as cancelled if it outlived the script. */
void step_signals_end(struct step_signals *s)
{
	if (s->sock >= 0 && !shutdown(s->sock, SHUT_WR))
		poll(&(struct pollfd){ s->sock, POLLIN }, 1, END_WAIT_MS);
}

/* It ends after SIGTERM, or Slurm would wait for it. */
int step_signals_main(void)
{
	struct pollfd fds[] = { { STDIN_FILENO, POLLIN }, { -1, POLLIN } };
	struct signalfd_siginfo info = { 0 };
	sigset_t all;

	sigfillset(&all);
	sigdelset(&all, SIGCONT);
	sigprocmask(SIG_BLOCK, &all, NULL);
	fds[1].fd = signalfd(-1, &all, 0);
	while (info.ssi_signo != SIGTERM && poll(fds, ARRAY_LEN(fds), -1) > 0 && !fds[0].revents &&
	       read(fds[1].fd, &info, sizeof(info)) > 0)
		dprintf(STDOUT_FILENO, "%02u\n", info.ssi_signo);
	return 0;
}
