/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/guest/jobctl.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <linux/sched.h>
#include <sched.h>
#include <stdbool.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/local/pid_max.h"
#include "common/cleanup.h"
#include "common/unix.h"
#include "migrate/job/job_check.h"

#define LISTENER_FD 3

struct call {
	uint32_t seq;
	jobctl_done done;
	void *ctx;
	struct call *next;
};

struct jobctl {
	uv_poll_t sock_poll, pid_poll;
	int sock, pidfd, handles;
	pid_t pid;
	jobctl_down down;
	void *ctx;
	uint32_t seq;
	struct call *calls;
	bool broken; /* nothing comes over the socket any more */
	bool over, freed;
	struct job_packet in;
};

/* Between clone and exec: other threads of ours do not exist here, so nothing that takes a lock. */
static void child_exec(const char *program, const char *path, enum jobctl_stay stay, unsigned pid_bits, int listener)
{
	/* An older cfs-migrated says "moved" on every node, and expects the node's IPC namespace. */
	static const char *const words[] = { [JOBCTL_HOME] = "moved", [JOBCTL_AWAY] = "away" };
	sigset_t none;

	/* A new pid namespace may have a limit of its own, and a greater pid in it would be taken for a cluster pid. */
	if (pid_max_lower("/proc", pid_bits) < 0)
		_exit(126);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	if (listener == LISTENER_FD) {
		/* dup2 onto itself would leave close-on-exec set */
		listener = dup(listener);
		if (listener < 0)
			_exit(126);
	}
	if (dup2(listener, LISTENER_FD) < 0)
		_exit(126);
	close_range(LISTENER_FD + 1, ~0u, 0);
	execl(program, "cfs-job", path, words[stay], (char *)NULL);
	_exit(127);
}

int jobctl_spawn(const char *program, const char *sock_path, enum jobctl_stay stay, unsigned pid_bits, int mounts, pid_t *ret_pid)
{
	_cleanup_close_ int listener = unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0600, 4, "%s", sock_path);
	struct clone_args args = { .flags = CLONE_NEWPID | CLONE_NEWNS, .exit_signal = SIGCHLD };
	pid_t pid;

	if (listener < 0)
		return listener;
	pid = (pid_t)syscall(SYS_clone3, &args, sizeof(args));
	if (pid < 0)
		return -errno;
	if (pid == 0 && mounts >= 0 && (setns(mounts, CLONE_NEWNS) || unshare(CLONE_NEWNS)))
		_exit(126);
	if (pid == 0)
		child_exec(program, sock_path, stay, pid_bits, listener);
	*ret_pid = pid;
	return 0;
}

static void exec_check(const char *program, const char *path, int listener, int target)
{
	sigset_t none;

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	listener = fcntl(listener, F_DUPFD, JOB_CHECK_TARGET_FD + 1);
	target = fcntl(target, F_DUPFD, JOB_CHECK_TARGET_FD + 1);
	if (dup2(listener, LISTENER_FD) < 0 || dup2(target, JOB_CHECK_TARGET_FD) < 0)
		_exit(126);
	close_range(JOB_CHECK_TARGET_FD + 1, ~0u, 0);
	execl(program, "cfs-job", path, "check", (char *)NULL);
	_exit(127);
}

int jobctl_spawn_check(const char *program, const char *sock_path, const struct jobctl *target, pid_t *ret_pid)
{
	_cleanup_close_ int listener = unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0600, 4, "%s", sock_path);
	_cleanup_close_ int own = open("/proc/self/ns/pid", O_RDONLY | O_CLOEXEC);
	struct clone_args args = { .exit_signal = SIGCHLD };
	int r;

	if (listener < 0)
		return listener;
	if (own < 0 || setns(target->pidfd, CLONE_NEWPID))
		return -errno;
	*ret_pid = (pid_t)syscall(SYS_clone3, &args, sizeof(args));
	if (*ret_pid == 0)
		exec_check(program, sock_path, listener, target->pidfd);
	r = *ret_pid < 0 ? -errno : 0;
	/* All later children would start in that job. */
	if (setns(own, CLONE_NEWPID))
		abort();
	return r;
}

static void handle_closed(uv_handle_t *h)
{
	struct jobctl *jc = h->data;

	if (--jc->handles > 0)
		return;
	close(jc->sock);
	close(jc->pidfd);
	free(jc);
}

static struct call *take_call(struct jobctl *jc, uint32_t seq)
{
	struct call *c;

	LL_FOREACH(jc->calls, c)
	{
		if (c->seq == seq) {
			LL_DELETE(jc->calls, c);
			return c;
		}
	}
	return NULL;
}

static void fail_calls(struct jobctl *jc)
{
	struct call *c;

	while (!jc->freed && (c = jc->calls)) {
		LL_DELETE(jc->calls, c);
		c->done(c->ctx, -ECONNRESET, NULL, -1);
		free(c);
	}
}

static void sock_readable(uv_poll_t *h, int status, int events)
{
	struct jobctl *jc = h->data;
	struct call *c;
	int fd = -1, r = status < 0 ? -ECONNRESET : chan_recv(jc->sock, &jc->in, &fd);

	(void)events;
	if (r == -EAGAIN)
		return;
	if (r) {
		/* It is ending, as a rule; it is down when it has ended, and can be waited for. */
		uv_poll_stop(h);
		jc->broken = true;
		fail_calls(jc);
		return;
	}
	c = jc->in.reply ? take_call(jc, jc->in.seq) : NULL;
	if (!c) {
		if (fd >= 0)
			close(fd);
		return;
	}
	if (jc->in.status && fd >= 0)
		close(TAKE_FD(fd));
	c->done(c->ctx, jc->in.status, &jc->in, fd);
	free(c);
}

/* Its last answers may be there at the same moment as its end. */
static void read_rest(struct jobctl *jc)
{
	struct pollfd p = { jc->sock, POLLIN, 0 };

	while (!jc->broken && !jc->freed && jc->calls && poll(&p, 1, 0) > 0)
		sock_readable(&jc->sock_poll, 0, 0);
}

static void pid_ended(uv_poll_t *h, int status, int events)
{
	struct jobctl *jc = h->data;

	(void)status;
	(void)events;
	waitpid(jc->pid, NULL, WNOHANG | __WALL); /* when it was our child */
	jc->over = true;
	uv_poll_stop(&jc->sock_poll);
	uv_poll_stop(&jc->pid_poll);
	read_rest(jc);
	fail_calls(jc);
	if (!jc->freed)
		jc->down(jc->ctx);
}

static int connect_to(const char *path, pid_t *pid)
{
	struct ucred cred;
	socklen_t len = sizeof(cred);
	int fd = unix_connect(SOCK_SEQPACKET | SOCK_NONBLOCK, "%s", path);

	/* listen(2) was called by the one who started it: those are the credentials, unless cfs-job listened itself. */
	if (fd >= 0 && *pid == 0 && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len) == 0)
		*pid = cred.pid;
	return fd;
}

int jobctl_connect(uv_loop_t *loop, const char *sock_path, pid_t pid, jobctl_down down, void *ctx, struct jobctl **ret_jc)
{
	struct jobctl *jc = calloc(1, sizeof(*jc));
	int r;

	if (!jc)
		return -ENOMEM;
	jc->sock = connect_to(sock_path, &pid);
	if (jc->sock < 0) {
		r = jc->sock;
		goto err_free;
	}
	jc->pid = pid;
	jc->pidfd = unix_pidfd_open(pid);
	if (jc->pidfd < 0) {
		r = -errno;
		goto err_close;
	}
	jc->down = down;
	jc->ctx = ctx;
	jc->sock_poll.data = jc->pid_poll.data = jc;
	jc->handles = 2;
	uv_poll_init(loop, &jc->sock_poll, jc->sock);
	uv_poll_init(loop, &jc->pid_poll, jc->pidfd);
	uv_poll_start(&jc->sock_poll, UV_READABLE, sock_readable);
	uv_poll_start(&jc->pid_poll, UV_READABLE, pid_ended);
	*ret_jc = jc;
	return 0;

err_close:
	close(jc->sock);
err_free:
	free(jc);
	return r;
}

void jobctl_kill(struct jobctl *jc)
{
	if (jc && !jc->over)
		unix_pidfd_send_signal(jc->pidfd, SIGKILL, NULL);
}

void jobctl_free(struct jobctl *jc)
{
	struct call *c, *tmp;

	if (!jc)
		return;
	jc->over = jc->freed = true;
	LL_FOREACH_SAFE(jc->calls, c, tmp)
	{
		LL_DELETE(jc->calls, c);
		free(c);
	}
	uv_close((uv_handle_t *)&jc->sock_poll, handle_closed);
	uv_close((uv_handle_t *)&jc->pid_poll, handle_closed);
}

pid_t jobctl_pid(const struct jobctl *jc)
{
	return jc->pid;
}

static void ignore_answer(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)ctx, (void)status, (void)rep;
	cleanup_close_p(&fd);
}

int jobctl_call(struct jobctl *jc, struct job_packet *req, int fd, jobctl_done done, void *ctx)
{
	struct call *c;
	int r;

	if (jc->over || jc->broken)
		return -ECONNRESET;
	c = calloc(1, sizeof(*c));
	if (!c)
		return -ENOMEM;
	req->seq = c->seq = ++jc->seq;
	req->reply = 0;
	c->done = done ? done : ignore_answer;
	c->ctx = ctx;
	r = chan_send(jc->sock, req, fd);
	if (r) {
		free(c);
		return r;
	}
	LL_APPEND(jc->calls, c);
	return 0;
}

int jobctl_ask(struct jobctl *jc, enum job_op op, const union job_args *args, int fd, jobctl_done done, void *ctx)
{
	_cleanup_free_ struct job_packet *req = calloc(1, sizeof(*req));

	if (!req)
		return -ENOMEM;
	req->op = op;
	if (args)
		req->args = *args;
	return jobctl_call(jc, req, fd, done, ctx);
}
