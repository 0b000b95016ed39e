/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-job: PID 1 of a moved (or `cfs run`) job's pid namespace. Reaps, relays stdio, keeps the exit status, starts CRIU
 * inside the job's namespaces. Serves one cfs-migrated at a time over a socket, and outlives it.
 *
 * Started by jobctl_spawn() in new pid and mount namespaces: cfs-job SOCKET [moved|away|check]. Its death kills everything in the job, so it
 * does little, allocates little, and treats every failure of a request as a failure of that request.
 * One poll(2) loop; only job_stat.h has a thread of its own.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/local/job_lease.h"
#include "common/array.h"
#include "common/boot.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/process/children.h"
#include "migrate/files/homefs/job_dirs.h"
#include "migrate/job/job_check.h"
#include "migrate/job/job_exec.h"
#include "migrate/process/job_ipc.h"
#include "migrate/net/job_net.h"
#include "migrate/job/job_owner.h"
#include "migrate/job/job_pages.h"
#include "migrate/job/job_pts.h"
#include "migrate/job/job_stat.h"
#include "migrate/job/job_vm.h"
#include "migrate/job/jobd.h"

/* How long an exit status, or the last output of a job that left, waits for somebody to fetch it. */
#define COLLECT_S 600
#define LISTENER_FD 3 /* made by the one who starts us, so that it can connect at once */

/* Not the date: somebody may set that. Never 0. */
static time_t now_s(void)
{
	return (time_t)(monotonic_ms() / 1000) + 1;
}

/* ---- the job ---- */

static void close_inherited(struct jobd *j)
{
	for (int i = 0; i < 3; i++)
		if (j->job_ends[i] >= 0)
			close(TAKE_FD(j->job_ends[i]));
	while (j->nr_criu_files)
		close(j->criu_files[--j->nr_criu_files]);
}

static void set_last_pid(int64_t last)
{
	_cleanup_close_ int fd = open("/proc/sys/kernel/ns_last_pid", O_WRONLY | O_CLOEXEC);

	/* A help, not a need: CRIU names the pids it wants; this keeps its own helpers off them. */
	if (fd < 0 || dprintf(fd, "%lld", (long long)last) < 0)
		log_warn("job", "cannot set ns_last_pid: %s", strerror(errno));
}

/* FILE: to be inherited, too; -1: none. */
static void criu_child(const struct jobd *j, int sock, int file)
{
	char num[16];
	sigset_t none;

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	fcntl(sock, F_SETFD, 0);
	if (file >= 0)
		fcntl(file, F_SETFD, 0);
	for (int i = 0; i < 3; i++)
		if (j->job_ends[i] >= 0)
			fcntl(j->job_ends[i], F_SETFD, 0);
	for (size_t i = 0; i < j->nr_criu_files; i++)
		fcntl(j->criu_files[i], F_SETFD, 0);
	/* It gives the tree its own session and, when the leader of the tree's stayed behind, its group: that must not be ours. From its
	   stdin it takes the terminal. */
	setpgid(0, 0);
	if (j->tty.slave >= 0)
		dup2(j->tty.slave, STDIN_FILENO);
	snprintf(num, sizeof(num), "%d", sock);
	execl(CFS_CRIU_PATH, "criu", "swrk", num, (char *)NULL);
	_exit(127);
}

static int open_to_inherit(const struct job_packet *rq)
{
	const char *path = (const char *)rq->data;

	return rq->len[0] && !path[rq->len[0] - 1] ? open(path, O_RDWR | O_CLOEXEC) : -1;
}

static void do_criu(struct jobd *j)
{
	_cleanup_close_ int file = open_to_inherit(&j->in);
	int pair[2];
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0) {
		reply_status(j, &j->in, -errno);
		return;
	}
	if (j->in.args.criu.last_pid > 0)
		set_last_pid(j->in.args.criu.last_pid);
	pid = job_parent_fork(&j->parent, (pid_t)j->in.args.criu.parent, (pid_t)j->in.args.criu.session);
	if (pid == 0)
		criu_child(j, pair[1], file);
	close(pair[1]);
	close_inherited(j);
	reply_begin(j);
	j->out.args.criu_fd = file;
	reply_fd(j, &j->in, pid < 0 ? -errno : 0, pair[0]);
	if (pid > 0 && j->in.args.criu.purpose == CRIU_FOR_RESTORE) {
		/* At pre-resume CRIU goes on when its socket breaks: our copy keeps it waiting if cfs-migrated dies. */
		j->criu_sock = pair[0];
		j->root = (pid_t)j->in.args.criu.root;
		j->state = JOB_HELD;
	} else {
		close(pair[0]);
	}
}

static void do_criu_file(struct jobd *j, int fd)
{
	int own = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	int r = own < 0 ? -errno : ARRAY_ADD(j->criu_files, j->nr_criu_files, own);

	if (r)
		cleanup_close_p(&own);
	reply_begin(j);
	j->out.args.criu_fd = r ? r : own;
	reply_fd(j, &j->in, r, -1);
}

static void do_exec(struct jobd *j, int spec_fd)
{
	const bool is_held = j->in.op == JOB_VM_RECEIVE;
	struct msg_job_start_req spec;
	const char *path = NULL;
	struct wire_reader rd;
	struct stat st;
	void *map = MAP_FAILED;
	int r = -EINVAL;

	reply_begin(j);
	if (j->state != JOB_EMPTY || spec_fd < 0 || fstat(spec_fd, &st) < 0 || st.st_size <= 0)
		goto out;
	map = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, spec_fd, 0);
	if (map == MAP_FAILED)
		goto out;
	rd = (struct wire_reader){ map, (const uint8_t *)map + st.st_size };
	r = msg_info(MSG_job_start)->decode_req(&rd, &spec);
	if (!r)
		r = job_exec(&spec, &j->relay, &j->tty, (pid_t)j->in.args.exec.pid, is_held, j->node_lease, &j->root, &path);
	if (j->is_vm)
		job_vm_close_files();
	if (path) {
		j->out.args.exec.is_command = path == spec.argv.p;
		/* What is longer is no path. */
		snprintf((char *)j->out.data, PATH_MAX, "%s", path);
		j->out.len[0] = (uint32_t)strlen((char *)j->out.data) + 1;
	}
	munmap(map, (size_t)st.st_size);
	if (!r) {
		j->state = is_held ? JOB_HELD : JOB_RUNNING;
		j->waited = j->children = true;
	}
out:
	j->out.args.exec.pid = j->root;
	reply_fd(j, &j->in, r, -1);
}

static void do_hello(struct jobd *j)
{
	reply_begin(j);
	j->out.args.hello.version = JOB_VERSION;
	j->out.args.hello.state = j->state;
	j->out.args.hello.root = j->root;
	j->out.args.hello.wait_status = j->exited ? j->status : -1;
	j->out.args.hello.waited = j->waited;
	j->out.args.hello.is_vm = j->is_vm;
	j->out.len[0] = j->keep_len;
	memcpy(j->out.data, j->keep, j->keep_len);
	reply_fd(j, &j->in, 0, j->state == JOB_HELD ? j->criu_sock : -1);
}

static void serve_exit(struct jobd *j)
{
	if (!j->exit_awaited || !j->exited || j->pair.term || j->state != JOB_RUNNING || supervisor_is_behind(j))
		return;
	reply_begin(j);
	j->out.op = JOB_AWAIT_EXIT;
	j->out.seq = j->exit_seq;
	j->out.args.wait_status = j->status;
	reply_fd(j, &j->out, j->exit_told ? -EALREADY : 0, -1);
	j->exit_awaited = false;
	j->exit_told |= j->conn >= 0;
}

static void do_keep(struct jobd *j)
{
	memcpy(j->keep, j->in.data, j->in.len[0]);
	j->keep_len = j->in.len[0];
}

static void do_resumed(struct jobd *j)
{
	j->root = (pid_t)j->in.args.resumed.root;
	j->waited = j->in.args.resumed.waited == 1;
	j->state = JOB_RUNNING;
	j->children = true;
	if (j->criu_sock >= 0)
		close(TAKE_FD(j->criu_sock));
	job_tty_pass_on(&j->tty); /* CRIU has made the settings of the image */
}

static void do_left(struct jobd *j)
{
	j->state = JOB_AWAY;
	j->ended_at = now_s();
	if (j->tty.slave >= 0) /* its output ends when nobody has it open */
		close(TAKE_FD(j->tty.slave));
}

/* Mounts of the node still arrive here; those that come in between are root's, as these are. */
static int set_links(const char *path, unsigned flags, bool follow)
{
	struct mount_attr attr = { 0 };

	*(follow ? &attr.attr_clr : &attr.attr_set) = MOUNT_ATTR_NOSYMFOLLOW;
	return mount_setattr(AT_FDCWD, path, flags, &attr, sizeof(attr)) ? -errno : 0;
}

/* Mounts that the administrator made nosymfollow keep that flag after the restore. */
static void restore_nosymfollow(struct mounts *before)
{
	for (size_t i = 0; i < before->nr; i++) {
		const struct mounts_entry *e = &before->v[i];

		if (mounts_has_option(e->flags, "nosymfollow") && mounts_at(before, e->dir) == e)
			set_links(e->dir, 0, false);
	}
	mounts_release(before);
}

/*
 * CRIU looks up, makes and changes files by their names, as root, in directories that belong to users. What /proc says of an
 * open file is a name without symbolic links, so while it restores none is followed. It needs those of the kernel itself.
 */
static int do_links(struct jobd *j)
{
	static const char *const kernels[] = { "/proc", "/dev", "/sys" };
	bool follow = j->in.args.follows_links == 1;
	int r = follow || j->before.nr ? 0 : mounts_read(&j->before, 0);

	if (!r)
		r = set_links("/", AT_RECURSIVE, follow);
	if (follow)
		restore_nosymfollow(&j->before);

	for (size_t i = 0; i < sizeof(kernels) / sizeof(kernels[0]) && !follow && !r; i++)
		set_links(kernels[i], 0, true); /* may be no mount of its own */
	if (follow)
		job_tty_to_front(&j->tty, j->root);
	if (follow && !r)
		r = job_owner_restore(j->root, &j->tty);
	return r;
}

static int do_network(struct jobd *j, int ns)
{
	int r = j->state == JOB_EMPTY ? job_net_enter(ns, (unsigned)j->in.args.net_flags) : -EBUSY;

	if (!r)
		j->has_address = j->in.args.net_flags & JOB_NET_OWN_ADDRESS;
	return r;
}

/* The requests whose reply is only a status. May take *FD. */
static int execute(struct jobd *j, int *fd)
{
	switch (j->in.op) {
	case JOB_KEEP: do_keep(j); return 0;
	case JOB_GUARD_PAGES:
		j->pages_guard = TAKE_FD(*fd);
		return j->pages_guard < 0 ? -EBADF : 0;
	case JOB_PIDS:
		j->pids = TAKE_FD(*fd);
		return j->pids < 0 ? -EBADF : 0;
	case JOB_NODE_LEASE:
		cleanup_close_p(&j->node_lease);
		j->node_lease = TAKE_FD(*fd);
		return j->node_lease < 0 ? -EBADF : 0;
	case JOB_LEASE_ALARM:
		cleanup_close_p(&j->lease_alarm);
		j->lease_alarm = TAKE_FD(*fd);
		return job_lease_set_alarm(j->lease_alarm);
	case JOB_STAT: return job_stat_cover(*fd);
	case JOB_SUPERVISOR: return supervisor_attach(j, fd);
	case JOB_VM_FILE:
		j->is_vm = true;
		return job_vm_add_file(*fd, (int)j->in.args.vm_fd);
	case JOB_VM_STREAMS: return job_vm_continue_streams(&j->relay, &j->tty, &j->in);
	case JOB_RESUMED: do_resumed(j); return 0;
	case JOB_STAY:
		j->state = JOB_RUNNING;
		return 0;
	case JOB_LEFT: do_left(j); return 0;
	case JOB_LINKS: return do_links(j);
	case JOB_SIGNAL: return signals_send(j);
	case JOB_HANGUP: return signals_hang_up(j);
	case JOB_TTY: return streams_set_tty(j);
	case JOB_FOREGROUND: return job_tty_set_foreground(&j->tty, (pid_t)j->in.args.group);
	case JOB_DIRS: return j->state == JOB_EMPTY ? job_dirs_mount(j->layers, *fd) : -EBUSY;
	case JOB_NETWORK: return do_network(j, *fd);
	case JOB_LEASE:
		j->lease_until = MAX(j->lease_until, (uint64_t)j->in.args.lease_until);
		return 0;
	case JOB_COLLECTED:
		j->waited = false;
		return 0;
	}
	return -ENOSYS;
}

static void do_request(struct jobd *j, int fd)
{
	switch (j->in.op) {
	case JOB_HELLO: do_hello(j); break;
	case JOB_CRIU: do_criu(j); break;
	case JOB_CRIU_FILE: do_criu_file(j, fd); break;
	case JOB_ASK_SUPERVISOR: supervisor_ask(j, fd); break;
	case JOB_AWAIT_EXIT:
		j->exit_awaited = true;
		j->exit_seq = j->in.seq;
		break;
	case JOB_PIPES: streams_open(j); break;
	case JOB_VM_RECEIVE:
	case JOB_EXEC: do_exec(j, fd); break;
	case JOB_READ: streams_read(j); break;
	case JOB_WRITE: streams_write(j); break;
	case JOB_LEAVE: streams_leave(j); break;
	case JOB_LAYERS:
		reply_begin(j);
		reply_fd(j, &j->in, 0, j->layers);
		break;
	case JOB_PAIR_SET ... JOB_PAIR_PAUSE:
		reply_begin(j);
		reply_fd(j, &j->in, job_pair_request(&j->pair, &j->relay, &j->in, fd, &j->out), -1);
		break;
	case JOB_QUIT:
		reply_status(j, &j->in, 0);
		if (j->is_check)
			children_kill_all();
		exit(0);
	default: reply_status(j, &j->in, execute(j, &fd));
	}
	if (fd >= 0)
		close(fd);
}

/* ---- the loop ---- */

static void child_changed(struct jobd *j, pid_t pid, int status)
{
	if (pid == j->parent.pid)
		j->parent.pid = 0;
	if (pid != j->root || j->exited)
		return;
	if (WIFSTOPPED(status) || WIFCONTINUED(status)) {
		j->stopped_by = WIFSTOPPED(status) ? WSTOPSIG(status) : 0;
		return;
	}
	j->exited = true;
	j->status = status;
	/* What it wrote is in the pipe by now; children that go on writing do not hold its status back. */
	relay_out_drain(&j->relay.out);
	relay_out_drain(&j->relay.err);
	for (enum job_input i = 0; i < JOB_INPUTS && j->state == JOB_RUNNING; i++)
		relay_in_finish(input(j, i)); /* nor does anybody follow them with input */
}

/* The root can change its group at any time, and nobody can ask once it has been reaped. */
static void note_group(struct jobd *j)
{
	pid_t group;

	if (j->root <= 1 || j->exited)
		return;
	group = getpgid(j->root);
	if (group > 1)
		j->group = group;
	else if (!j->group)
		j->group = j->root;
}

/* Whoever has the parent's number may have ended: then all that he had to tell is there. */
static void reap(struct jobd *j)
{
	int status;
	pid_t pid, its;

	while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED | __WALL)) > 0)
		child_changed(j, pid, status);
	while ((its = job_parent_wait(&j->parent, &status)) > 0)
		child_changed(j, its, status);
	j->children = pid == 0;
}

/* Over when nothing runs and nobody is owed anything, or nobody has come for it in a long time. */
static bool is_over(struct jobd *j)
{
	bool owed;

	if (j->state != JOB_RUNNING && j->state != JOB_AWAY && j->state != JOB_ENDED)
		return false;
	if (j->children || j->pair.term || (!j->exited && j->state == JOB_RUNNING))
		return false;
	if (!j->ended_at)
		j->ended_at = now_s();
	owed = j->state == JOB_AWAY ? !streams_empty(j) || !streams_ended(j) || (j->waited && !j->told_gone) : j->waited;
	return !owed || now_s() - j->ended_at > COLLECT_S;
}

/* Checked here, because cfs-migrated may be dead. */
static bool lease_has_expired(const struct jobd *j)
{
	if (!j->lease_until || boot_time_ms() < j->lease_until || j->state == JOB_AWAY || (j->exited && (!j->status || !j->children)))
		return false;
	/* First of all, because the log and the way out can block on a stalled disk. */
	if (!j->is_check)
		kill(-1, SIGKILL);
	/* cfs-migrated may be stopped, and then keeps the link. The next run needs its address. */
	if (j->lease_until == 1 && j->has_address)
		job_net_disconnect();
	log_warn("job", "process %d is killed: its lease has expired, so it may be restarted on another node", j->root);
	return true;
}

static void accept_conn(struct jobd *j)
{
	int fd = accept4(j->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd < 0)
		return;
	if (j->conn >= 0)
		drop_conn(j);
	j->conn = fd;
}

static void conn_readable(struct jobd *j)
{
	int fd = -1, r = chan_recv(j->conn, &j->in, &fd);

	if (r == -EAGAIN)
		return;
	if (r) {
		drop_conn(j);
		return;
	}
	do_request(j, fd);
}

static void drain_signals(struct jobd *j)
{
	struct signalfd_siginfo si;

	while (read(j->sigfd, &si, sizeof(si)) > 0)
		;
}

static void run(struct jobd *j)
{
	while (!is_over(j) && !lease_has_expired(j) && !(j->is_check && j->state != JOB_EMPTY && j->conn < 0)) {
		const int timeout_ms = j->ended_at || j->supervisor >= 0 || j->lease_until || (j->parent.pid && j->parent.is_dismissed) ? 1000 : -1;
		struct pollfd p[] = {
			{ .fd = j->listener, .events = POLLIN },
			{ .fd = j->sigfd, .events = POLLIN },
			{ .fd = j->conn, .events = POLLIN },
			{ .fd = streams_to_pull(j, &j->relay.out), .events = POLLIN },
			{ .fd = streams_to_pull(j, &j->relay.err), .events = POLLIN },
			{ .fd = streams_to_push(j, &j->relay.in), .events = POLLOUT },
			{ .fd = streams_to_push(j, &j->relay.typed), .events = POLLOUT },
			{ .fd = j->parent.pid ? j->parent.reports : -1, .events = POLLIN },
			{ .fd = j->pages_guard }, /* only its hang-up */
			{ .fd = j->node_lease, .events = POLLIN },
			{ .fd = j->pair.written.contents, .events = POLLIN },
			{ .fd = j->pair.written.names, .events = POLLIN },
			{ .fd = streams_tty_to_pull(j), .events = POLLIN },
			{ .fd = j->supervisor, .events = supervisor_events(j) },
		};

		if (poll(p, sizeof(p) / sizeof(p[0]), job_pair_enforce(&j->pair, timeout_ms)) < 0 && errno != EINTR)
			return;
		if (p[9].revents) {
			close(TAKE_FD(j->node_lease));
			j->lease_until = 1;
			continue;
		}
		if (p[1].revents)
			drain_signals(j);
		if (p[8].revents)
			job_pages_ended(TAKE_FD(j->pages_guard), &j->relay);
		if (p[10].revents || p[11].revents || j->supervisor >= 0)
			job_written_update(&j->pair.written);
		streams_pull(j, &j->relay.out);
		streams_pull(j, &j->relay.err);
		note_group(j);
		reap(j);
		supervisor_serve(j);
		if (j->state == JOB_RUNNING)
			job_parent_tend(&j->parent);
		if (p[2].revents)
			conn_readable(j);
		if (p[0].revents)
			accept_conn(j);
		if (p[5].revents || p[6].revents)
			streams_serve_write(j);
		serve_exit(j);
		streams_pull_tty(j, RELAY_BUFFER);
		streams_serve_read(j);
	}
}

/* Namespaces came with the clone; this makes them ours. Mounts of the node still arrive here, ours do not leave. HAS_MOVED: what is in
   this node's private directories is not the job's, which brings its own. */
static int setup_namespaces(struct jobd *j, bool has_moved, bool is_away)
{
	int r;

	if (mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) || mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL))
		return -errno;
	setsid();
	if (!has_moved)
		return 0;
	j->layers = job_dirs_make_layers();
	r = MIN(j->layers, 0);
	if (!r && is_away)
		r = job_ipc_isolate();
	return r ? r : job_pts_mount();
}

static int setup_signals(void)
{
	sigset_t set;
	int fd;

	/* PID 1 only gets signals it asks for, but the node's root can send SIGTERM to it: the job decides, not we. */
	sigfillset(&set);
	sigprocmask(SIG_SETMASK, &set, NULL);
	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	signal(SIGPIPE, SIG_IGN);
	return fd < 0 ? -errno : fd;
}

int main(int argc, char **argv)
{
	struct jobd *j = calloc(1, sizeof(*j));
	const bool is_check = argc == 3 && !strcmp(argv[2], "check");
	int r;

	if (argc < 2 || argc > 3 || !j || (getpid() == 1) == is_check) {
		fprintf(stderr, "cfs-job: only cfs-migrated starts this program; see cfs-migrated(8)\n");
		return 2;
	}
	j->is_check = is_check;
	j->layers = -1;
	r = is_check ? job_check_enter() : setup_namespaces(j, argc == 3, argc == 3 && !strcmp(argv[2], "away"));
	relay_init(&j->relay);
	j->tty = JOB_TTY_NONE;
	j->pair = JOB_PAIR_NONE;
	j->parent = JOB_PARENT_NONE;
	j->conn = j->criu_sock = j->pages_guard = j->pids = j->node_lease = j->lease_alarm = j->supervisor = -1;
	j->job_ends[0] = j->job_ends[1] = j->job_ends[2] = -1;
	j->path = argv[1];
	j->sigfd = r ? r : setup_signals();
	/* Listening again makes the credentials that connect(2) sees ours, and so tells our pid. */
	j->listener = LISTENER_FD;
	if (j->sigfd < 0 || fcntl(j->listener, F_SETFD, FD_CLOEXEC) || listen(j->listener, 4)) {
		log_error("job", "cannot start cfs-job: %s", strerror(j->sigfd < 0 ? -j->sigfd : errno));
		return 1;
	}
	run(j);
	if (j->is_check) {
		children_kill_all();
		exit(0);
	}
	if (!j->children)
		signals_flush(j);
	unlink(j->path);
	relay_release(&j->relay);
	wire_writer_release(&j->reports);
	free(j->criu_files);
	free(j);
	return 0;
}
