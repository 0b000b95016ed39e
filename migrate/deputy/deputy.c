/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/deputy.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/proc.h"
#include "common/unix.h"
#include "migrate/files/unclaimed.h"
#include "migrate/job/chan.h"
#include "migrate/deputy/order.h"
#include "migrate/process/inherit.h"
#include "migrate/process/rights.h"
#include "migrate/deputy/stub.h"
#include "migrate/process/tree.h"
#include "wire/tls/tls.h"

/* ---- the process, for the stub ---- */

/*
 * A stopped stub reads no order. The job can be continued or killed where it runs, so the deputy
 * continues a stub whose stop no longer shows the job's state.
 */
static void continue_stub_if_due(struct deputy *d)
{
	if (!d->stopped || !(d->told_to_end || (d->mirrors && !d->job_is_stopped)))
		return;
	d->mirrors = false;
	unix_pidfd_send_signal(d->pidfd, SIGCONT, NULL);
}

/* Who reads what it wrote must see its end before anybody sees its status. */
static void close_streams(struct deputy *d)
{
	for (int i = 0; i < 3; i++) {
		if (d->fd[i] < 0)
			continue;
		follow_forget_fd(d->follow, d->fd[i]);
		close(TAKE_FD(d->fd[i]));
	}
}

static void started(void *ctx, int status, const struct msg_job_start_rep *rep)
{
	struct deputy *d = ctx;

	d->started(d, status, rep);
}

static void over(void *ctx, int status, bool output_lost)
{
	struct deputy *d = ctx;
	char text[1024];

	/* As a command that cannot write its output does. */
	if (d->started && output_lost && !status)
		status = W_EXITCODE(EXIT_LOST, 0);
	if (d->unclaimed && unclaimed_remove(TAKE_PTR(d->unclaimed), text, sizeof(text)))
		deputy_say(d, "cfs restart", text);
	close_streams(d);
	if (follow_is_emptied(d->follow))
		descendants_end(d);
	deputy_tell(d, STUB_END, status);
	d->told_to_end = true;
	continue_stub_if_due(d);
}

static void group_ended(void *ctx)
{
	deputy_signals_end_group(ctx);
}

static void emptied(void *ctx)
{
	struct deputy *d = ctx;

	descendants_end(d);
	d->over = true;
	if (d->gone)
		uv_stop(&d->loop);
}

int deputy_become_user(const struct wire_cred *user, const struct wire_u32s *groups, const uint8_t *inherited)
{
	signal(SIGXFSZ, SIG_IGN);
	inherit_oom(inherited);
	inherit_limit(inherited, RLIMIT_FSIZE);
	inherit_limit(inherited, RLIMIT_NPROC);
	if (setgroups(groups->n, groups->v) || setresgid(user->gid, user->gid, user->gid) || setresuid(user->uid, user->uid, 0) ||
	    prctl(PR_SET_DUMPABLE, 0))
		return -errno;
	return 0;
}

void deputy_be_root(bool yes)
{
	uid_t real, now, saved;

	if (getresuid(&real, &now, &saved) || !real)
		return;
	/* Neither half may be done with the other's rights. And each change lets the kernel write core files again. */
	if (seteuid(yes ? 0 : real) || prctl(PR_SET_DUMPABLE, 0))
		abort();
}

bool deputy_stub_is_his(const struct deputy *d)
{
	struct rights rights;

	return rights_of_plain(d->root, d->user, &rights) == 0 && unix_pidfd_send_signal(d->pidfd, 0, NULL) == 0;
}

/* -1: it has none. */
static int take_fd(const struct deputy *d, int fd)
{
	int taken = -1;

	deputy_be_root(true);
	if (!d->started || deputy_stub_is_his(d))
		taken = unix_pidfd_getfd(d->pidfd, fd);
	deputy_be_root(false);
	return taken;
}

/* With the rights of whose descriptor it is: the kernel may ask only now what he may do with the file. */
void deputy_say(struct deputy *d, const char *prefix, const char *text)
{
	_cleanup_close_ int taken = d->fd[2] < 0 ? take_fd(d, STDERR_FILENO) : -1;
	uid_t now = geteuid();
	char shown[ESCAPE_SIZE(PATH_MAX)];

	escape(text, strlen(text), 0, shown, sizeof(shown));
	/* In a file its own output has gone on from where this descriptor still stands. */
	if (taken >= 0)
		lseek(taken, 0, SEEK_END);
	if (!now && seteuid(d->user))
		return;
	dprintf(d->fd[2] < 0 ? taken : d->fd[2], "%s: %s\n", prefix, shown);
	if (!now && seteuid(now))
		abort();
}

static void say(void *ctx, const char *text)
{
	struct deputy *d = ctx;
	char prefix[64] = "cfs run";

	if (d->root)
		snprintf(prefix, sizeof(prefix), "cfs: process %d, which runs on another node", d->root);
	deputy_say(d, prefix, text);
}

static void lost(void *ctx, const char *text)
{
	say(ctx, text);
	descendants_end(ctx);
	group_ended(ctx);
	over(ctx, SIGKILL, false);
	emptied(ctx);
}

static void job_stopped(void *ctx, int signo)
{
	struct deputy *d = ctx;

	d->job_is_stopped = signo != 0;
	continue_stub_if_due(d);
	if (!signo || d->stopped || signal_merge_has(&d->signals.merge, SIGCONT))
		return;
	d->obeys = true;
	deputy_tell(d, STUB_STOP, signo);
}

static void has_settings(void *ctx, const struct wire_blob *settings)
{
	struct deputy *d = ctx;

	if (d->terminal)
		terminal_set(d->terminal, settings);
}

static void resized(void *ctx, uint16_t rows, uint16_t cols)
{
	struct deputy *d = ctx;

	if (!d->plain)
		follow_resize(d->follow, rows, cols);
}

static void hung_up(void *ctx)
{
	struct deputy *d = ctx;

	if (!d->plain)
		follow_hang_up(d->follow);
}

static const struct follow_events events = {
	.started = started, .over = over, .group_ended = group_ended, .emptied = emptied,
	.lost = lost, .stopped = job_stopped, .settings = has_settings, .say = say
};

/* ---- the stub, for the process ---- */

/* Either told to end, or killed: there is no other way to end it. */
static void stub_gone(struct deputy *d)
{
	if (d->gone)
		return;
	d->gone = true;
	uv_poll_stop(&d->from_stub);
	close_streams(d);
	if (d->over) {
		uv_stop(&d->loop);
		return;
	}
	if (d->root && !d->told_to_end)
		log_info("deputy", "the stub of process %d has ended, so the process gets SIGKILL", d->root);
	deputy_signals_from_stub(d, &(struct signalfd_siginfo){ .ssi_signo = SIGKILL });
}

/* False: the stub has nothing more to say now. */
static bool read_stub(struct deputy *d)
{
	struct signalfd_siginfo si;
	ssize_t n = recv(d->sock, &si, sizeof(si), MSG_DONTWAIT);

	if (n == sizeof(si) && si.ssi_signo == SIGCONT) {
		d->nr_continued++;
		d->obeys = false;
		if (si.ssi_code == SI_USER && (pid_t)si.ssi_pid == getpid())
			return true;
	}
	if (n == sizeof(si))
		deputy_signals_from_stub(d, &si);
	else if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
		stub_gone(d);
	return n > 0;
}

static void stub_says(uv_poll_t *p, int status, int what)
{
	(void)status;
	(void)what;
	read_stub(p->data);
}

/* With PTRACE_LISTEN it stays stopped, as everybody else sees it, until its SIGCONT. */
static void stub_stopped(struct deputy *d, int signo)
{
	d->stopped = signo != SIGTRAP;
	ptrace(d->stopped ? PTRACE_LISTEN : PTRACE_CONT, d->root, 0, 0);
	if (d->stopped && !d->obeys)
		deputy_signals_from_stub(d, &(struct signalfd_siginfo){ .ssi_signo = (uint32_t)signo });
	d->mirrors = d->stopped && d->obeys;
	if (d->stopped)
		d->obeys = false;
	continue_stub_if_due(d);
}

static void on_child(uv_signal_t *s, int signo)
{
	struct deputy *d = s->data;
	int status;
	pid_t pid;

	(void)signo;
	while ((pid = waitpid(-1, &status, WNOHANG | __WALL)) > 0) {
		/* What the stub has reported came first: before its stop, before the watcher's birth. */
		while (!d->gone && read_stub(d))
			;
		if (descendants_changed(d, pid, status))
			continue;
		if (pid != d->root)
			deputy_signals_tracee_changed(d, pid, status);
		else if (!WIFSTOPPED(status))
			continue; /* its parent's to wait for; the socket says so, too */
		else if (status >> 16 == PTRACE_EVENT_EXEC && d->started && !deputy_stub_is_his(d))
			ptrace(PTRACE_DETACH, d->root, 0, 0); /* nothing of ours any more */
		else if (status >> 16 == PTRACE_EVENT_STOP)
			stub_stopped(d, WSTOPSIG(status));
		else
			ptrace(PTRACE_CONT, d->root, 0, status >> 16 ? 0 : WSTOPSIG(status));
	}
}

/* So has whoever has his number there: programs look whether their parent lives. */
static void parent_ended(struct deputy *d)
{
	follow_signal(d->follow, &(struct msg_job_signal_req){ .signo = SIGKILL, .whom = JOB_TO_PARENT });
}

static void on_parent(uv_poll_t *p, int status, int what)
{
	(void)status;
	(void)what;
	uv_poll_stop(p);
	parent_ended(p->data);
}

void deputy_watch_parent(struct deputy *d)
{
	pid_t parent = tree_parent(d->root);
	int pidfd = parent > 1 ? unix_pidfd_open(parent) : -1;

	if (pidfd < 0) {
		parent_ended(d);
		return;
	}
	uv_poll_init(&d->loop, &d->parent, pidfd);
	d->parent.data = d;
	uv_poll_start(&d->parent, UV_READABLE, on_parent);
}

/* ---- beginning ---- */

int deputy_find_stub(char *ret_path, size_t size)
{
	const char name[] = "cfs-stub";
	ssize_t n = readlink("/proc/self/exe", ret_path, size - sizeof(name));

	if (n <= 0)
		return -errno;
	ret_path[n] = 0;
	strcpy(strrchr(ret_path, '/') + 1, name);
	return 0;
}

int deputy_load(struct deputy *d)
{
	int r = node_client_load(&d->client);

	if (r)
		return r;
	tls_identity_reload_as_root(d->client.tls, deputy_be_root);
	return config_file_load(d->client.state_dir, &d->client.config);
}

static int load_config(const char *state_dir, const struct config **slot)
{
	int r;

	deputy_be_root(true);
	r = config_file_load(state_dir, slot);
	deputy_be_root(false);
	return r;
}

/* A job without its terminal is of no use. */
static bool job_outlives_node(struct deputy *d)
{
	const struct config_node *own;

	if (d->has_standby)
		return true;
	load_config(d->client.state_dir, &d->client.config);
	own = config_node_by_id(d->client.config, d->client.id.id);
	return own && own->use == NODE_DRAINED && (!d->tty || d->plain);
}

/* One stream may be open for reading or for writing only, as after `</dev/pts/3`. */
static int open_both_ways(int tty)
{
	if ((fcntl(tty, F_GETFL) & O_ACCMODE) == O_RDWR)
		return fcntl(tty, F_DUPFD_CLOEXEC, 3);
	return open(FD_PATH(tty), O_RDWR | O_NOCTTY | O_CLOEXEC);
}

/* The terminal at the stub's standard streams, for reading and writing if possible. -1: none. */
static int take_terminal(const struct deputy *d)
{
	_cleanup_close_ int one_way = -1;

	for (int i = 0; i < 3; i++) {
		_cleanup_close_ int fd = d->fd[i] >= 0 ? dup(d->fd[i]) : take_fd(d, i);
		int both_ways;

		if (!isatty(fd))
			continue;
		both_ways = open_both_ways(fd);
		if (both_ways >= 0)
			return both_ways;
		if (one_way < 0)
			one_way = TAKE_FD(fd);
	}
	return TAKE_FD(one_way);
}

/* It stays the stub's, too: who looks at the session's processes sees it there. */
static int open_terminal(struct deputy *d, struct follow_conf *follow)
{
	struct terminal_conf conf = {
		.loop = &d->loop, .tty = take_terminal(d), .plain = d->plain, .member = d->root,
		.resized = resized, .hung_up = hung_up, .ctx = d
	};
	int input, r;

	r = conf.tty < 0 ? -ENOTTY : terminal_new(&conf, &d->terminal, &input);
	if (r)
		return r;
	if (!d->started && (getsid(d->root) == d->root || d->had_foreground))
		deputy_tell(d, STUB_FRONT, 0);
	*(d->tty & 1 << 0 ? &follow->fd[0] : &follow->typed) = input;
	for (int i = 1; i < 3; i++)
		if (d->tty & 1u << i)
			follow->fd[i] = conf.tty;
	follow->screen = conf.tty;
	return 0;
}

int deputy_open(struct deputy *d)
{
	struct follow_conf conf = {
		.loop = &d->loop,
		.home = d->client.id.id,
		.state_dir = d->client.state_dir,
		.load_config = load_config,
		.config = &d->client.config,
		.fd = { d->fd[0], d->fd[1], d->fd[2] },
		.typed = -1,
		.screen = -1,
		.events = &events,
		.ctx = d,
	};
	int r;

	uv_loop_init(&d->loop);
	r = node_client_open(&d->client, &d->loop);
	if (r)
		return r;
	conf.rpc = d->client.rpc;
	if (d->tty && open_terminal(d, &conf))
		log_warn("deputy", "cannot relay the terminal of process %d to the node where it runs", d->root);
	d->follow = follow_new(&conf);
	if (!d->follow)
		return -ENOMEM;
	deputy_signals_init(d);
	d->signals.job_outlives_node = job_outlives_node;
	if (!d->root)
		return 0;
	uv_signal_init(&d->loop, &d->child);
	uv_poll_init(&d->loop, &d->from_stub, d->sock);
	d->child.data = d->from_stub.data = d;
	uv_signal_start(&d->child, on_child, SIGCHLD);
	uv_poll_start(&d->from_stub, UV_READABLE, stub_says);
	return 0;
}

void deputy_serve(struct deputy *d)
{
	if (d->terminal)
		terminal_look(d->terminal);
	uv_run(&d->loop, UV_RUN_DEFAULT);
}
