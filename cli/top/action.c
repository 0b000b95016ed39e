/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/top/action.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "cli/lib/bar.h"
#include "cli/lib/cluster_proc.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/worker.h"

__attribute__((format(printf, 2, 3))) static void report(struct action *a, const char *fmt, ...)
{
	const size_t len = strlen(a->result);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(a->result + len, sizeof(a->result) - len, fmt, ap);
	va_end(ap);
}

/* ---- moves ---- */

/*
 * A move is the work of cfs migrate, in a process group of its own: it goes on when the user
 * leaves cfs top, even with Ctrl-C. Returns the pid or -errno.
 */
static pid_t spawn_migrate(struct action *a, int output)
{
	char cfs[] = "cfs", verb[] = "migrate", cancel[] = "--cancel", end[] = "--", pid[16];
	const bool is_move = a->kind == ACTION_MOVE;
	char *argv[] = {
		cfs, verb, is_move ? end : cancel, pid, is_move ? a->argument : NULL, NULL
	};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	sigset_t none;
	pid_t child;
	int err;

	snprintf(pid, sizeof(pid), "%u", a->pid);
	sigemptyset(&none);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
	err = posix_spawn(&child, "/proc/self/exe", &files, &attr, argv, environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attr);
	return err ? -err : child;
}

static void read_progress(struct action *a, int proc)
{
	const char *figures;
	double sent, left;
	char text[512];

	cluster_proc_read(proc, text, sizeof(text), "%u/progress", a->pid);
	figures = strstr(text, "\nsent ");
	if (figures && sscanf(figures, " sent %lf left %lf", &sent, &left) == 2 && sent > 0)
		a->percent = (int)(100 * sent / (sent + left));
}

static int run_migrate(struct action *a, int proc)
{
	static const char prefix[] = "cfs migrate: ";
	_cleanup_close_ int output = memfd_create("cfs-migrate", MFD_CLOEXEC);
	const pid_t child = output < 0 ? -errno : spawn_migrate(a, output);
	char said[ACTION_RESULT_LEN] = "", node[128];
	int status;
	pid_t ended;

	if (child < 0)
		return child;
	while (!(ended = waitpid(child, &status, WNOHANG))) {
		poll(NULL, 0, BAR_INTERVAL_MS);
		read_progress(a, proc);
	}
	if (ended < 0 || pread(output, said, sizeof(said) - 1, 0) < 0)
		return -errno;
	a->has_failed = status != 0;
	if (WIFSIGNALED(status))
		report(a, "cfs migrate was killed; %u may still move", a->pid);
	else if (a->has_failed && a->kind == ACTION_CANCEL)
		report(a, "Cannot cancel the move of %u: ", a->pid);
	else if (a->has_failed)
		report(a, "Cannot move %u to %s: ", a->pid, a->argument);
	else if (a->kind == ACTION_MOVE)
		report(a, "%u now runs on %s\n", a->pid,
		       cluster_proc_read(proc, node, sizeof(node), "%u/where", a->pid) > 0 ?
			       node :
			       a->argument);
	report(a, "%s", said + (strncmp(said, prefix, strlen(prefix)) ? 0 : strlen(prefix)));
	return 0;
}

/* ---- control files ---- */

static void send_signal(struct action *a, int proc)
{
	char reason[1024];

	a->has_failed = cluster_proc_control(proc, a->pid, "signal", a->argument, reason,
					     sizeof(reason)) < 0;
	if (a->has_failed)
		report(a, "Cannot signal %u: %s", a->pid, reason);
	else
		report(a, "Sent signal %s to %u", a->argument, a->pid);
}

static int read_details(struct action *a, int proc)
{
	static const struct {
		const char *file, *label;
	} details[] = {
		{ "home", "Home node" },
		{ "nmigs", "Moves" },
		{ "cantmove", "Obstacles to a move" },
		{ "depends", "Dependencies" },
	};
	char text[ACTION_RESULT_LEN];

	for (size_t i = 0; i < ARRAY_LEN(details); i++) {
		int r = cluster_proc_read(proc, text, sizeof(text), "%u/%s", a->pid,
					  details[i].file);

		if (r < 0 && !i)
			return r == -ENOENT ? -ESRCH : r;
		report(a, "%s:%c%s\n", details[i].label, strchr(text, '\n') ? '\n' : ' ',
		       r < 0 ? cluster_proc_strerror(r) :
		       r     ? text :
			       "none");
	}
	return 0;
}

/* ---- the thread ---- */

static void *run(void *arg)
{
	_cleanup_close_ int proc = cluster_proc_open();
	struct action *a = arg;
	int r = 0;

	if (proc < 0)
		r = proc;
	else if (a->kind == ACTION_SIGNAL)
		send_signal(a, proc);
	else if (a->kind == ACTION_DETAILS)
		r = read_details(a, proc);
	else
		r = run_migrate(a, proc);
	if (r < 0) {
		a->has_failed = true;
		report(a, "Process %u: %s", a->pid, cluster_proc_strerror(r));
	}
	return NULL;
}

int action_start(enum action_kind kind, uint32_t pid, const char *argument, struct action **ret_a)
{
	_cleanup_free_ struct action *a = calloc(1, sizeof(*a));
	int r;

	if (!a)
		return -ENOMEM;
	a->kind = kind;
	a->pid = pid;
	snprintf(a->argument, sizeof(a->argument), "%s", argument);
	r = worker_start_plain(run, a, &a->thread);
	if (r < 0)
		return r;
	*ret_a = TAKE_PTR(a);
	return 0;
}

bool action_has_ended(struct action *a)
{
	return pthread_tryjoin_np(a->thread, NULL) == 0;
}
