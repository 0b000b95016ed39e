/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-shmd: accepts the connections of libcfs-shm, and forks for each. The child passes the
 * connection to its segment's agent, or becomes that agent. cfsd starts this program on demand.
 */
#include <argp.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <utlist.h>

#include "cluster/identity/state_dir.h"
#include "common/cleanup.h"
#include "common/process/daemon.h"
#include "common/escape.h"
#include "common/unix.h"
#include "shm/agent/agent.h"
#include "shm/launcher.h"
#include "shm/local.h"

enum { IDLE_MS = 2000, CHILDREN_PER_USER = 256 };

struct child {
	pid_t pid;
	uid_t uid;
	struct child *next;
};

static void refuse(int connection, int status)
{
	struct shm_reply reply = { .status = status };

	unix_send_fds(connection, &reply, sizeof(reply), NULL, 0);
}

/* An agent holds users' data, so it does not keep cfsd's protection from the OOM killer. */
static void reset_oom_score(void)
{
	_cleanup_close_ int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

	if (fd >= 0)
		dprintf(fd, "0");
}

static _Noreturn void run_child(int connection, uid_t uid)
{
	struct shm_segment segment;
	int r;

	close(SHM_LISTENER_FD);
	r = shm_segment_admit(connection, uid, &segment);
	if (r < 0)
		refuse(connection, r);
	if (r <= 0)
		_exit(0);
	/* It outlives cfsd, and at a shutdown it must outlive its processes. */
	setsid();
	signal(SIGTERM, SIG_IGN);
	reset_oom_score();
	daemon_raise_file_limit();
	r = shm_agent_run(&segment, state_dir_choose(NULL), connection);
	refuse(connection, r);
	shm_segment_require(&segment, r, "start its agent");
	_exit(1);
}

static int start_child(struct child **children, int connection)
{
	_cleanup_free_ struct child *c = calloc(1, sizeof(*c));
	struct ucred peer;
	socklen_t len = sizeof(peer);
	unsigned nr = 0;

	if (!c || getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
		return -errno;
	for (const struct child *other = *children; other; other = other->next)
		nr += other->uid == peer.uid;
	if (nr >= CHILDREN_PER_USER)
		return -EUSERS;
	*c = (struct child){ fork(), peer.uid, *children };
	if (c->pid < 0)
		return -errno;
	if (!c->pid)
		run_child(connection, peer.uid);
	*children = TAKE_PTR(c);
	return 0;
}

static void accept_one(struct child **children)
{
	_cleanup_close_ int connection = accept4(SHM_LISTENER_FD, NULL, NULL, SOCK_CLOEXEC);
	int r = connection < 0 ? 0 : start_child(children, connection);

	if (r < 0)
		refuse(connection, r);
}

static void reap(struct child **children, int signals)
{
	struct signalfd_siginfo info;
	struct child *c;
	pid_t pid;

	if (read(signals, &info, sizeof(info)) < 0)
		return;
	while ((pid = waitpid(-1, NULL, WNOHANG)) > 0) {
		LL_SEARCH_SCALAR(*children, c, pid, pid);
		if (c)
			LL_DELETE(*children, c);
		free(c);
	}
}

static int serve(void)
{
	struct pollfd fds[] = { { SHM_LISTENER_FD, POLLIN }, { -1, POLLIN } };
	struct child *children = NULL;
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigprocmask(SIG_BLOCK, &set, NULL);
	fds[1].fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	if (fds[1].fd < 0) {
		perror("cfs-shmd: signalfd");
		return 1;
	}
	while (poll(fds, 2, children ? -1 : IDLE_MS)) {
		reap(&children, fds[1].fd);
		if (fds[0].revents)
			accept_one(&children);
	}
	return 0;
}

const char *argp_program_version = "cfs-shmd (" PACKAGE_NAME ") " PACKAGE_VERSION;

int main(int argc, char **argv)
{
	static const struct argp argp = { .doc = "Serves memory that is shared across nodes; cfsd "
						 "starts it.\vSee cfs-shmd(8)." };
	int is_listener = 0;
	socklen_t len = sizeof(is_listener);

	escape_stderr();
	argp_parse(&argp, argc, argv, 0, NULL, NULL);
	getsockopt(SHM_LISTENER_FD, SOL_SOCKET, SO_ACCEPTCONN, &is_listener, &len);
	if (!is_listener) {
		print_error("cfs-shmd: only cfsd starts this program; see cfs-shmd(8)\n");
		return 2;
	}
	prctl(PR_SET_PDEATHSIG, SIGTERM);
	return serve();
}
