/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/real_step.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/text_file.h"
#include "migrate/resume/identity.h"

/* It lists the process groups of the steps. */
#define LOCK_FILE "cfs-bin/real-steps"

enum { EXIT_NOT_RUN = 2, ASK_TRIES = 3, ASK_AGAIN_S = 5, RECENT_GROUPS = 8192 };

static int fail(const char *program)
{
	print_error("%s: error: %s\n", basename(program), strerror(errno));
	return EXIT_NOT_RUN;
}

/* PATH may also lead to the directories of the jobs that have submitted this one. */
static int execute(char **argv)
{
	_cleanup_free_ char *dirs = strdup(getenv("PATH") ?: "");
	char real[PATH_MAX];

	for (char *rest = dirs; rest;) {
		const char *path = PATH_JOIN(strsep(&rest, ":"), basename(*argv));

		if (realpath(path, real) && strcmp(basename(real), "cfs") != 0)
			execv(path, argv);
	}
	return fail(*argv);
}

/* The variables are those of the job's first run. srun asks Slurm for the nodes that they lack. */
static void update_environment(const struct resume_owner *owner)
{
	char number[24];

	unsetenv("SLURM_NODELIST");
	unsetenv("SLURM_JOB_NODELIST");
	unsetenv("SLURM_STEPMGR");
	if (!owner->number)
		return;
	snprintf(number, sizeof(number), "%" PRIu64, owner->number);
	setenv("SLURM_JOB_ID", number, true);
	setenv("SLURM_JOBID", number, true);
}

/* The child has a process group of its own, so that it gets no signal twice. */
static int run_and_pass_signals(int lock, char **argv)
{
	const pid_t parent = getpid();
	sigset_t all, before;
	int status = 0;
	pid_t child;

	signal(SIGCHLD, SIG_DFL);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	child = fork();
	if (!child) {
		const pid_t group = getpid();

		if (setpgid(0, 0) || prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
			_exit(EXIT_NOT_RUN);
		if (write(lock, &group, sizeof(group)) != sizeof(group))
			_exit(fail(*argv));
		sigprocmask(SIG_SETMASK, &before, NULL);
		_exit(execute(argv));
	}
	if (child < 0)
		return fail(*argv);
	while (!waitpid(child, &status, WNOHANG)) {
		const int signo = sigwaitinfo(&all, NULL);

		if (signo > 0 && signo != SIGCHLD)
			kill(child, signo);
	}
	sigprocmask(SIG_SETMASK, &before, NULL);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* The status tells nothing, because a task may exit with 0 after SIGTERM. */
static void wait_while_job_ends(const struct resume_owner *owner)
{
	struct slurm_job job = { owner->number, .submitted = owner->submitted,
				 .nr_restarts = owner->nr_restarts };
	bool is_ending = false;

	memcpy(job.id, owner->id, sizeof(job.id));
	for (int i = 0; is_ending || i < ASK_TRIES; i++) {
		const struct slurm_state state = slurm_ask(&job);

		if (state.phase && !slurm_is_interrupting(&state))
			return;
		is_ending |= state.phase != SLURM_UNKNOWN;
		if (is_ending)
			sleep(ASK_AGAIN_S);
	}
}

int real_step_run(const char *dir, char **argv)
{
	_cleanup_close_ int lock = -1;
	struct resume_owner owner;
	int status;

	if (!dir)
		return execute(argv);
	lock = open(PATH_JOIN(dir, LOCK_FILE), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	if (lock < 0 || flock(lock, LOCK_SH))
		return fail(*argv);
	owner = identity_owner(dir);
	update_environment(&owner);
	status = run_and_pass_signals(lock, argv);
	wait_while_job_ends(&owner);
	return status;
}

bool real_step_is_running(const char *dir)
{
	_cleanup_close_ int lock = open(PATH_JOIN(dir, LOCK_FILE), O_RDONLY | O_CLOEXEC);

	return lock >= 0 && flock(lock, LOCK_EX | LOCK_NB);
}

bool real_step_has_started(const char *dir, pid_t group)
{
	_cleanup_close_ int fd = open(PATH_JOIN(dir, LOCK_FILE), O_RDONLY | O_CLOEXEC);
	const off_t size = lseek(fd, 0, SEEK_END);
	pid_t groups[RECENT_GROUPS];
	const ssize_t len = pread(fd, groups, sizeof(groups), MAX(size - (off_t)sizeof(groups), 0));

	for (ssize_t i = 0; i < len / (ssize_t)sizeof(*groups); i++)
		if (groups[i] == group)
			return true;
	return false;
}
