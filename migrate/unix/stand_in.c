/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes what a job gets in place of a real descriptor. The job end runs as the job's user, and
 * keeps root as its saved user for three things that the user could not do: to connect under the
 * name of the real client, to mount a /dev/pts, and to give a process the client's pid.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/pids/placeholder.h"
#include "migrate/process/unix_diag.h"
#include "migrate/unix/privilege.h"
#include "migrate/unix/relay.h"

enum { DEVPTS_MAX = 16, TERMINAL_NUMBER_MAX = 1000 };

/* ---- sockets and pipes ---- */

/* A message that the real socket has carried must fit. */
static void fit_messages(int sock, uint32_t type)
{
	int size = CHANNEL_MESSAGE_MAX;

	if (type != SOCK_STREAM)
		setsockopt(sock, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
}

static int make_socket_pair(struct relay_end *e, const struct channel *c, int ret_fds[2])
{
	int r;

	privilege_act_as(&c->spec.peer);
	r = socketpair(AF_UNIX, (int)c->spec.type | SOCK_CLOEXEC, 0, ret_fds) ? -errno : 0;
	privilege_drop(e);
	if (r)
		return r;
	fit_messages(ret_fds[0], c->spec.type);
	senders_ask(e, c, ret_fds[0]);
	return 0;
}

int stand_in_connect(struct relay_end *e, const struct channel *c)
{
	_cleanup_close_ int sock = socket(AF_UNIX, (int)c->spec.type | SOCK_CLOEXEC | SOCK_NONBLOCK,
					  0);
	struct sockaddr_un name = c->spec.name;
	socklen_t len = c->spec.name_len;
	struct unix_sock listener;
	int r;

	if (sock < 0)
		return -errno;
	if (c->file >= 0) {
		snprintf(name.sun_path, sizeof(name.sun_path), "/proc/self/fd/%d", c->file);
		len = sizeof(name);
	} else if (unix_sock_read(c->listener_ino, &listener) == -ENOENT) {
		return -ECONNREFUSED; /* Any user of this node may have the abstract name by now. */
	}
	fit_messages(sock, c->spec.type);
	senders_ask(e, c, sock);
	privilege_act_as(&c->spec.peer);
	setfsuid(0); /* The real socket has checked the client's permission. */
	r = connect(sock, (struct sockaddr *)&name, len) ? -errno : 0;
	privilege_drop(e);
	return r ? r : TAKE_FD(sock);
}

static int make_pipe(const struct channel *c, int ret_fds[2])
{
	bool job_reads = c->spec.access == O_RDONLY;
	int ends[2];

	if (pipe2(ends, O_CLOEXEC))
		return -errno;
	ret_fds[0] = ends[job_reads];
	ret_fds[1] = ends[!job_reads];
	return fcntl(ret_fds[0], F_SETFL, O_NONBLOCK) ? -errno : 0;
}

/* ---- terminals ---- */

/* The kernel gives out the lowest free number. Returns the master, -EEXIST or another -errno. */
static int open_numbered(int devpts, unsigned number)
{
	int below[TERMINAL_NUMBER_MAX + 1], fd;
	unsigned got = 0;
	size_t nr = 0;

	while ((fd = openat(devpts, "ptmx", O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC)) >= 0 &&
	       !ioctl(fd, TIOCGPTN, &got) && got < number)
		below[nr++] = fd;
	if (fd < 0)
		fd = -errno;
	while (nr)
		close(below[--nr]);
	if (fd < 0 || got == number)
		return fd;
	close(fd);
	return -EEXIST;
}

static int mount_devpts(struct relay_end *e)
{
	int fd = -1;

	privilege_raise();
	if (!mount("cfs-unix", "/dev/pts", "devpts", MS_NOSUID | MS_NOEXEC, "ptmxmode=666"))
		fd = open("/dev/pts", O_PATH | O_CLOEXEC);
	if (fd < 0)
		fd = -errno;
	privilege_drop(e);
	return fd;
}

/*
 * screen compares the name of a passed terminal with the name that its client states. So the
 * stand-in gets the real number, in a /dev/pts that only this process has mounted.
 */
static int open_master(struct relay_end *e, unsigned number)
{
	static int mounted[DEVPTS_MAX];
	static size_t nr_mounted;
	int fd = -EEXIST;

	for (size_t i = 0; i < DEVPTS_MAX && fd == -EEXIST; i++) {
		if (i == nr_mounted && (mounted[i] = mount_devpts(e)) < 0)
			return mounted[i];
		nr_mounted += i == nr_mounted;
		fd = open_numbered(mounted[i], number % (TERMINAL_NUMBER_MAX + 1));
	}
	return fd;
}

static int make_terminal(struct relay_end *e, struct channel *c, int ret_fds[2])
{
	struct winsize size = { .ws_row = (uint16_t)(c->spec.size >> 16),
				.ws_col = (uint16_t)c->spec.size };
	int master = open_master(e, c->spec.number), off = 0;

	if (master < 0)
		return master;
	ret_fds[0] = master;
	if (ioctl(master, TIOCSPTLCK, &off) || ioctl(master, TIOCSWINSZ, &size))
		return -errno;
	job_tty_set(master, c->spec.settings, sizeof(c->spec.settings));
	job_tty_settings(master, c->spec.settings);
	ret_fds[1] = ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);
	return ret_fds[1] < 0 ? -errno : 0;
}

/* ---- processes ---- */

/* Writes the number of each signal that it gets to SOCK, until SOCK is closed. */
static _Noreturn void report_signals(const struct relay_end *e, int sock)
{
	struct pollfd p[] = { { .fd = STDIN_FILENO }, { .events = POLLIN } };
	struct signalfd_siginfo info;
	sigset_t all;

	sigfillset(&all);
	if (dup2(sock, STDIN_FILENO) < 0 || close_range(1, ~0U, 0) ||
	    syscall(SYS_setresuid, e->user.uid, e->user.uid, e->user.uid))
		_exit(1);
	prctl(PR_SET_NAME, "cfs-client");
	p[1].fd = signalfd(-1, &all, 0);
	while (poll(p, 2, -1) > 0 && !p[0].revents && read(p[1].fd, &info, sizeof(info)) > 0)
		send(STDIN_FILENO, &(uint8_t){ (uint8_t)info.ssi_signo }, 1, MSG_NOSIGNAL);
	_exit(0);
}

static int make_process(struct relay_end *e, const struct channel *c, int ret_fds[2])
{
	_cleanup_close_ int own_pids = -1, far = -1;
	sigset_t all, before;
	pid_t child = -1;
	int r;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ret_fds))
		return -errno;
	far = TAKE_FD(ret_fds[1]);
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	privilege_raise();
	own_pids = open("/proc/self/ns/pid", O_RDONLY | O_CLOEXEC);
	if (own_pids >= 0 && !setns(e->job_pids, CLONE_NEWPID))
		child = placeholder_evict(e->job_pids, (pid_t)c->spec.number);
	r = child < 0 ? -errno : 0;
	if (child == 0)
		report_signals(e, far);
	setns(own_pids, CLONE_NEWPID);
	privilege_drop(e);
	sigprocmask(SIG_SETMASK, &before, NULL);
	return r;
}

int stand_in_make(struct relay_end *e, struct channel *c)
{
	int fds[2] = { -1, -1 }, r = -EBADMSG;

	if (c->spec.kind == CHANNEL_SOCKET)
		r = make_socket_pair(e, c, fds);
	else if (c->spec.kind == CHANNEL_PIPE || c->spec.kind == CHANNEL_FILE)
		r = make_pipe(c, fds);
	else if (c->spec.kind == CHANNEL_TERMINAL)
		r = make_terminal(e, c, fds);
	else if (c->spec.kind == CHANNEL_PROCESS)
		r = make_process(e, c, fds);
	c->given = fds[1];
	if (fds[0] >= 0)
		channel_attach(e, c, fds[0]);
	if (!r && c->given >= 0 && c->spec.kind != CHANNEL_SOCKET &&
	    fchmod(c->given, RELAYED_MARK | S_IRUSR | S_IWUSR))
		r = -errno;
	return r;
}
