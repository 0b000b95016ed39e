/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/job_exec.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/process/inherit.h"
#include "migrate/job/job_parent.h"
#include "migrate/job/spec.h"

#define PID_TRIES 200
#define PID_FIRST 300 /* as the kernel: pids below are for the system */

/* NUL-ended strings, one after the other -> a NULL-ended vector of borrowed pointers. */
static char **strings_split(const struct wire_blob *b)
{
	const char *p = b->p;
	size_t n = 0;
	char **v;

	if (b->len && p[b->len - 1] != '\0')
		return NULL;
	for (uint32_t i = 0; i < b->len; i++)
		n += p[i] == '\0';
	v = calloc(n + 1, sizeof(*v));
	for (size_t i = 0; v && i < n; i++) {
		v[i] = (char *)(uintptr_t)p;
		p += strlen(p) + 1;
	}
	return v;
}

/* The same free number in both namespaces; should the kernel refuse all, any two numbers do. */
static pid_t clone_same_pid(pid_t first)
{
	for (int i = 0; i < PID_TRIES; i++) {
		pid_t want = first + i, pid;

		if (want < PID_FIRST)
			want += PID_FIRST;
		pid = job_clone_at(want, 2);
		if (pid < 0 && errno == EINVAL)
			pid = job_clone_at(PID_FIRST + i, 2); /* beyond pid_max */
		if (pid >= 0 || (errno != EEXIST && errno != EINVAL))
			return pid;
	}
	return fork();
}

/* As the user, and never waiting: what is no regular file is none that all nodes have. */
static int open_file(const struct wire_stdfd *f)
{
	int flags = ((int)f->flags & STDFD_SAME_FLAGS) | (f->flags & STDFD_DIRECT ? O_DIRECT : 0);
	int fd = open(f->path, flags | O_CLOEXEC | O_NOCTTY | O_NONBLOCK), r = fd < 0 ? -errno : 0;
	struct stat st;

	if (!r && fstat(fd, &st))
		r = -errno;
	if (!r && !S_ISREG(st.st_mode))
		r = -EINVAL;
	if (!r && !(flags & O_APPEND) && lseek(fd, (off_t)f->off, SEEK_SET) < 0)
		r = -errno;
	if (!r)
		fcntl(fd, F_SETFL, flags);
	if (r && fd >= 0)
		close(fd);
	return r ? r : fd;
}

static int open_null(void)
{
	int fd = open("/dev/null", O_RDWR | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

static int open_tty(const struct msg_job_start_req *spec, struct job_tty *tty)
{
	int r = job_tty_open(tty);

	if (!r && spec->rows)
		r = job_tty_resize(tty, spec->rows, spec->cols);
	if (!r && spec->settings.len)
		r = job_tty_set(tty->master, spec->settings.p, spec->settings.len);
	job_tty_pass_on(tty);
	return r;
}

/* Its output goes with that of one of the two: as of plan_tty_streams(). */
static int relay_tty(const struct msg_job_start_req *spec, struct relay *relay, struct job_tty *tty)
{
	int r = relay_in_tty(spec->in.kind == STDFD_TTY ? &relay->in : &relay->typed, tty);

	if (!r && spec->out.kind != STDFD_RELAY)
		r = relay_out_tty(&relay->out, tty);
	else if (!r && spec->err.kind != STDFD_RELAY)
		r = relay_out_tty(&relay->err, tty);
	return r;
}

/* Opens the job's ends of its stdio. */
static int open_stdio(const struct msg_job_start_req *spec, struct relay *relay, struct job_tty *tty, int fds[3])
{
	const struct wire_stdfd *want[3] = { &spec->in, &spec->out, &spec->err };

	for (int i = 0; i < 3; i++) {
		int r = -EINVAL;

		if (want[i]->kind == STDFD_RELAY)
			r = i == 0 ? relay_in_open(&relay->in, &fds[0]) :
				     relay_out_open(i == 1 ? &relay->out : &relay->err, &fds[i]);
		else if (want[i]->kind == STDFD_STDOUT && i == 2)
			r = 0; /* by the child */
		else if (want[i]->kind == STDFD_TTY && (r = tty->master < 0 ? open_tty(spec, tty) : 0) == 0)
			r = (fds[i] = fcntl(tty->slave, F_DUPFD_CLOEXEC, 3)) < 0 ? -errno : 0;
		else if (want[i]->kind == STDFD_FILE || want[i]->kind == STDFD_CLOSED)
			r = 0; /* by the child, as its user */
		else if (want[i]->kind == STDFD_NULL)
			r = (fds[i] = open_null()) < 0 ? fds[i] : 0;
		if (r)
			return r;
	}
	return tty->master < 0 ? 0 : relay_tty(spec, relay, tty);
}

/* Only their owner can open them again, as /dev/stderr does. */
static int give_streams(const struct msg_job_start_req *spec, const int fds[3])
{
	const struct wire_stdfd *want[3] = { &spec->in, &spec->out, &spec->err };

	for (int i = 0; i < 3; i++) {
		if (want[i]->kind == STDFD_RELAY && fchown(fds[i], spec->cred.uid, spec->cred.gid))
			return -errno;
		if (want[i]->kind == STDFD_TTY && fchown(fds[i], spec->cred.uid, (gid_t)-1))
			return -errno;
	}
	return 0;
}

static int become_user(const struct msg_job_start_req *spec)
{
	if (setgroups(spec->groups.n, spec->groups.v) || setresgid(spec->cred.gid, spec->cred.gid, spec->cred.gid) ||
	    setresuid(spec->cred.uid, spec->cred.uid, spec->cred.uid))
		return -errno;
	umask(spec->umask & 0777);
	return 0;
}

/* The child has a copy of our memory: its pointers into SPEC are good here. */
struct failure {
	int error;
	const char *path;
};

/* A group of our session, and not a session of its own: only those can be stopped from a terminal (SIGTSTP) that have somebody in it. */
static void take_place(const struct job_tty *tty)
{
	setpgid(0, 0);
	if (tty->slave >= 0)
		tcsetpgrp(tty->slave, getpid());
}

static struct failure take_streams(const struct msg_job_start_req *spec, int fds[3])
{
	const struct wire_stdfd *want[3] = { &spec->in, &spec->out, &spec->err };

	for (int i = 0; i < 3; i++) {
		if (want[i]->kind == STDFD_FILE)
			fds[i] = open_file(want[i]);
		if (want[i]->kind == STDFD_FILE && fds[i] < 0)
			return (struct failure){ fds[i], want[i]->path };
	}
	for (int i = 0; i < 3; i++) {
		if (want[i]->kind == STDFD_CLOSED)
			close(i);
		else if (dup2(want[i]->kind == STDFD_STDOUT ? STDOUT_FILENO : fds[i], i) < 0)
			return (struct failure){ -errno, NULL };
	}
	return (struct failure){ 0 };
}

/* In the child, after the clone. Returns only to report why not. */
static struct failure child_run(const struct msg_job_start_req *spec, const struct job_tty *tty, int fds[3], char **argv, char **envp)
{
	char **node_env = environ;
	struct failure f;
	sigset_t none;
	int r;

	take_place(tty); /* before a signal could stop us for it */
	sigemptyset(&none);
	r = inherit_use(&spec->inherited);
	sigprocmask(SIG_SETMASK, &none, NULL);
	if (!r)
		r = give_streams(spec, fds);
	if (!r)
		r = become_user(spec);
	if (r)
		return (struct failure){ r, NULL };
	if (chdir(spec->cwd))
		return (struct failure){ -errno, spec->cwd };
	f = take_streams(spec, fds);
	if (f.error)
		return f;
	/* execvpe() searches the PATH of the caller. The job's comes first, then the node's. */
	environ = envp;
	execvp(argv[0], argv);
	environ = node_env;
	if (errno == ENOENT)
		execvpe(argv[0], argv, envp);
	return (struct failure){ -errno, argv[0] };
}

/* Waits until the child has executed its command or has failed. */
static bool loses_lease(int said, int lease)
{
	struct pollfd p[] = { { .fd = said, .events = POLLIN }, { .fd = lease, .events = POLLIN } };

	while (poll(p, 2, -1) < 0 && errno == EINTR)
		;
	return p[1].revents;
}

int job_exec(const struct msg_job_start_req *spec, struct relay *relay, struct job_tty *tty, pid_t first, bool is_exact, int lease, pid_t *ret_pid, const char **ret_path)
{
	_cleanup_free_ char **argv = strings_split(&spec->argv), **envp = strings_split(&spec->env);
	_cleanup_close_ int in = -1, out = -1, err = -1, said = -1, says = -1;
	int fds[3] = { -1, -1, -1 }, pair[2], r;
	struct failure why;
	pid_t pid;

	if (!argv || !envp || !argv[0])
		return -EINVAL;
	r = open_stdio(spec, relay, tty, fds);
	in = fds[0];
	out = fds[1];
	err = fds[2];
	if (r || pipe2(pair, O_CLOEXEC) < 0)
		return r ? r : -errno;
	said = pair[0];
	says = pair[1];
	pid = is_exact ? job_clone_at(first, 1) : clone_same_pid(first);
	if (pid < 0)
		return -errno;
	if (pid == 0) {
		why = child_run(spec, tty, fds, argv, envp);
		if (write(says, &why, sizeof(why)) != sizeof(why))
			_exit(126);
		_exit(127);
	}
	close(TAKE_FD(says));
	if (loses_lease(said, lease)) {
		kill(pid, SIGKILL);
		return -ECANCELED;
	}
	if (read(said, &why, sizeof(why)) == sizeof(why)) {
		*ret_path = why.path;
		return why.error;
	}
	*ret_pid = pid;
	return 0;
}
