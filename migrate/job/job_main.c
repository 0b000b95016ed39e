/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-job: PID 1 of a moved (or `cfs run`) job's pid namespace. Reaps, relays stdio, keeps the exit status, starts CRIU
 * inside the job's namespaces. Serves one cfs-migrated at a time over a socket, and outlives it.
 *
 * Started by jobctl_spawn() in new pid and mount namespaces: cfs-job SOCKET [moved|away]. Its death kills everything in the job, so it
 * does little, allocates little, and treats every failure of a request as a failure of that request.
 * One thread, one poll(2) loop.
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
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cluster/local/process.h"
#include "common/boot.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/mounts.h"
#include "migrate/job/chan.h"
#include "migrate/job/job_criu_files.h"
#include "migrate/files/homefs/job_dirs.h"
#include "migrate/job/job_exec.h"
#include "migrate/job/job_group.h"
#include "migrate/job/job_pair.h"
#include "migrate/process/job_ipc.h"
#include "migrate/net/job_net.h"
#include "migrate/job/job_pages.h"
#include "migrate/job/job_parent.h"
#include "migrate/files/overlay/job_private.h"
#include "migrate/job/job_pts.h"
#include "migrate/job/job_relay.h"
#include "migrate/job/job_vm.h"
#include "migrate/job/stream_cut.h"
#include "migrate/process/rights.h"

#define KEEP_MAX JOB_STREAM_CHUNK
/* How long an exit status, or the last output of a job that left, waits for somebody to fetch it. */
#define COLLECT_S 600
#define LISTENER_FD 3 /* made by the one who starts us, so that it can connect at once */

struct jobd {
	int listener, sigfd, conn;
	const char *path;
	enum job_state state;
	pid_t root;
	pid_t group;	  /* the root's, as last seen: it may outlive the root */
	struct job_parent parent;
	bool waited;	  /* somebody wants the exit status */
	int stopped_by;	  /* the signal, while the root is stopped; 0 */
	bool exited;	  /* the root has ended, with status */
	int status;
	bool exit_awaited, exit_told; /* JOB_AWAIT_EXIT */
	uint32_t exit_seq;
	bool has_address; /* JOB_NET_OWN_ADDRESS */
	bool is_vm;
	bool told_gone;	  /* who follows it knows that nothing more comes */
	bool children;	  /* there are any */
	time_t ended_at;  /* now_s() when the state became ENDED or AWAY, 0: not yet */
	int criu_sock;	  /* our copy of the restore's RPC socket while it is held; -1 */
	int job_ends[3];  /* the job's ends of its pipes until CRIU has them; -1 */
	struct job_criu_files criu_files;
	int pages_guard;  /* while cfs-pages fills the job's memory; -1 */
	uint64_t lease_until; /* of JOB_LEASE; 0: it needs none */
	struct job_pair pair;
	struct relay relay;
	int layers; /* -1: the job has not moved */
	struct job_private private;
	struct job_tty tty; /* when it came from one, or was given one */
	uint8_t keep[KEEP_MAX];
	uint32_t keep_len;
	struct mounts before; /* as they were before do_links() changed them */
	struct job_packet read_rq, write_rq[JOB_INPUTS]; /* parked requests; op 0: none */
	struct job_packet in, out;
};

/* Not the date: somebody may set that. Never 0. */
static time_t now_s(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec + 1;
}

static struct relay_in *input(struct jobd *j, enum job_input which)
{
	return which == JOB_TYPED ? &j->relay.typed : &j->relay.in;
}

/* Whoever does not take its answers asks again on a new connection. */
static void drop_conn(struct jobd *j)
{
	close(TAKE_FD(j->conn));
	j->exit_awaited = false;
	j->read_rq.op = j->write_rq[JOB_STDIN].op = j->write_rq[JOB_TYPED].op = 0;
}

static void reply_fd(struct jobd *j, const struct job_packet *rq, int status, int fd)
{
	j->out.op = rq->op;
	j->out.seq = rq->seq;
	j->out.reply = 1;
	j->out.status = status;
	if (j->conn >= 0 && chan_send(j->conn, &j->out, fd) < 0)
		drop_conn(j);
}

static void reply_begin(struct jobd *j)
{
	memset(&j->out, 0, offsetof(struct job_packet, data));
}

static void reply_status(struct jobd *j, const struct job_packet *rq, int status)
{
	reply_begin(j);
	reply_fd(j, rq, status, -1);
}

/* ---- stdio ---- */

static uint32_t part_of(const struct relay_out *o, uint64_t end)
{
	return end <= o->start ? 0 : (uint32_t)stream_cut(o->buf, MIN(o->len, end - o->start), JOB_STREAM_CHUNK);
}

static bool streams_empty(const struct jobd *j)
{
	return j->relay.out.len == 0 && j->relay.err.len == 0;
}

static bool streams_ended(const struct jobd *j)
{
	return relay_out_ended(&j->relay.out) && relay_out_ended(&j->relay.err);
}

/* Answers the parked read when there is something to say. The end is only said after all output was acknowledged. */
static void serve_read(struct jobd *j)
{
	struct relay_out *out = &j->relay.out, *err = &j->relay.err;
	const struct stream_marks visible = job_pair_visible(&j->pair, &j->relay);
	const uint32_t out_len = part_of(out, visible.out), err_len = part_of(err, visible.err);
	int64_t flags = 0;

	if (!j->read_rq.op)
		return;
	if (j->exited && !j->pair.term && j->state != JOB_LEAVING && j->state != JOB_AWAY && streams_empty(j))
		flags |= JOB_EXITED | (j->children ? 0 : JOB_EMPTIED);
	if (flags & JOB_EXITED && !job_group_has_members(j->group, j->root))
		flags |= JOB_GROUP_ENDED;
	if (j->state == JOB_AWAY && streams_empty(j) && streams_ended(j))
		flags |= JOB_GONE;
	j->told_gone |= flags & JOB_GONE;
	if (!out_len && !err_len && !flags && j->read_rq.arg[2] == j->stopped_by && j->read_rq.arg[3] == j->tty.changes)
		return;
	reply_begin(j);
	j->out.arg[0] = (int64_t)out->start;
	j->out.arg[1] = (int64_t)err->start;
	j->out.arg[2] = flags | (j->pair.epoch_ms ? JOB_PAIRED : 0);
	j->out.arg[3] = j->status;
	j->out.arg[4] = j->stopped_by;
	j->out.arg[5] = j->tty.changes;
	if (j->tty.master >= 0)
		job_tty_settings(j->tty.master, j->out.tty);
	j->out.len[0] = out_len;
	j->out.len[1] = err_len;
	memcpy(j->out.data, out->buf ? out->buf : j->out.data, j->out.len[0]);
	memcpy(j->out.data + j->out.len[0], err->buf ? err->buf : j->out.data, j->out.len[1]);
	reply_fd(j, &j->read_rq, 0, -1);
	j->read_rq.op = 0;
}

/* The reader may have found the job's next stay without asking this one, and asks here when the job returns. */
static int acknowledge(const struct jobd *j, struct relay_out *o, uint64_t off)
{
	bool is_past = j->state == JOB_AWAY && off > relay_out_end(o) && off < JOB_CONTINUE;

	return relay_out_ack(o, is_past ? relay_out_end(o) : off);
}

static void do_read(struct jobd *j)
{
	int r = acknowledge(j, &j->relay.out, (uint64_t)j->in.arg[0]);

	if (!r)
		r = acknowledge(j, &j->relay.err, (uint64_t)j->in.arg[1]);
	if (r) {
		reply_status(j, &j->in, r);
		return;
	}
	if (j->read_rq.op) /* the reader has a new connection; nobody waits for the old answer */
		reply_status(j, &j->read_rq, -ECANCELED);
	memcpy(&j->read_rq, &j->in, offsetof(struct job_packet, data));
}

static void answer_write(struct jobd *j, const struct job_packet *rq, int status)
{
	const struct relay_in *in = input(j, (enum job_input)rq->arg[2]);

	reply_begin(j);
	j->out.arg[0] = (int64_t)in->off;
	j->out.arg[1] = in->broken || j->state == JOB_AWAY ? JOB_BROKEN : 0;
	if (j->pair.term) { /* The writer keeps what the standby lacks. */
		j->out.arg[0] = (int64_t)j->pair.committed.in;
		j->out.arg[1] = j->pair.committed.in_broken ? JOB_BROKEN : 0;
		status = rq->arg[1] == 1 && !j->pair.committed.in_ended ? -EBUSY : status;
	}
	reply_fd(j, rq, status, -1);
}

static void serve_write(struct jobd *j)
{
	for (enum job_input i = 0; i < JOB_INPUTS; i++) {
		struct job_packet *rq = &j->write_rq[i];

		if (!relay_in_push(input(j, i)) && j->state == JOB_RUNNING)
			continue;
		if (rq->op)
			answer_write(j, rq, 0);
		rq->op = 0;
	}
}

static void do_write(struct jobd *j)
{
	enum job_input which = j->in.arg[2] == JOB_TYPED ? JOB_TYPED : JOB_STDIN;
	struct relay_in *in = input(j, which);
	int r;

	/* No offset could tell the writer that its end of the input was not taken. */
	if (j->state == JOB_LEAVING && j->in.arg[1] == 1 && !in->ended) {
		answer_write(j, &j->in, -EBUSY);
		return;
	}
	if (j->state != JOB_RUNNING || in->ended || in->broken) {
		answer_write(j, &j->in, 0);
		return;
	}
	r = relay_in_put(in, (uint64_t)j->in.arg[0], j->in.data, j->in.len[0], j->in.arg[1] == 1);
	if (r) {
		answer_write(j, &j->in, r == -EINVAL ? 0 : r);
		return;
	}
	memcpy(&j->write_rq[which], &j->in, offsetof(struct job_packet, data));
	serve_write(j);
}

/* ---- the job ---- */

static void close_job_ends(struct jobd *j)
{
	for (int i = 0; i < 3; i++)
		if (j->job_ends[i] >= 0)
			close(TAKE_FD(j->job_ends[i]));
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
	job_criu_files_pass(&j->criu_files);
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
	if (j->in.arg[1] > 0)
		set_last_pid(j->in.arg[1]);
	pid = job_parent_fork(&j->parent, (pid_t)j->in.arg[3]);
	if (pid == 0)
		criu_child(j, pair[1], file);
	close(pair[1]);
	close_job_ends(j);
	job_criu_files_close(&j->criu_files);
	reply_begin(j);
	j->out.arg[0] = file;
	reply_fd(j, &j->in, pid < 0 ? -errno : 0, pair[0]);
	if (pid > 0 && j->in.arg[0] == CRIU_FOR_RESTORE) {
		/* At pre-resume CRIU goes on when its socket breaks: our copy keeps it waiting if cfs-migrated dies. */
		j->criu_sock = pair[0];
		j->root = (pid_t)j->in.arg[2];
		j->state = JOB_HELD;
	} else {
		close(pair[0]);
	}
}

static void do_criu_file(struct jobd *j, int fd)
{
	int number = job_criu_files_add(&j->criu_files, fd);

	reply_begin(j);
	j->out.arg[0] = number;
	reply_fd(j, &j->in, number < 0 ? number : 0, -1);
}

static int open_in(struct jobd *j, const struct job_packet *rq)
{
	struct relay_in *in = &j->relay.in;
	bool is_tty = rq->arg[7] & 1 << 0;
	int r;

	if (!rq->arg[0] && !is_tty)
		return 0;
	r = is_tty ? relay_in_tty(in, &j->tty) : relay_in_open(in, &j->job_ends[0]);
	if (r)
		return r;
	/* What the job had not read goes first; the offset already counts it. */
	in->off = (uint64_t)rq->arg[3] - rq->len[0];
	r = relay_in_put(in, in->off, rq->data, rq->len[0], rq->arg[7] & JOB_IN_ENDED);
	relay_in_push(in);
	return r;
}

static int open_typed(struct jobd *j, const struct job_packet *rq)
{
	struct relay_in *in = &j->relay.typed;
	int r = relay_in_tty(in, &j->tty);

	in->off = (uint64_t)rq->arg[6] - rq->len[1];
	if (!r)
		r = relay_in_put(in, in->off, rq->data + rq->len[0], rq->len[1], false);
	relay_in_push(in);
	return r;
}

static int open_out(struct jobd *j, struct relay_out *o, const struct job_packet *rq, int stream)
{
	int r = 0;

	if (rq->arg[7] & 1 << stream)
		r = relay_out_tty(o, &j->tty);
	else if (rq->arg[stream])
		r = relay_out_open(o, &j->job_ends[stream]);
	o->start = (uint64_t)rq->arg[3 + stream];
	return r;
}

static void do_pipes(struct jobd *j)
{
	const struct job_packet *rq = &j->in;
	int64_t tty = rq->arg[7] & JOB_TTY_STREAMS;
	int r = tty ? job_pts_open_tty(&j->tty, (unsigned)(rq->arg[7] >> JOB_TTY_NUMBER_SHIFT)) : 0;

	job_tty_pass_on(&j->tty);
	if (!r)
		r = open_in(j, rq);
	if (!r && tty && !(tty & 1 << 0))
		r = open_typed(j, rq);
	if (!r)
		r = open_out(j, &j->relay.out, rq, 1);
	if (!r)
		r = open_out(j, &j->relay.err, rq, 2);
	reply_begin(j);
	for (int i = 0; i < 3; i++)
		j->out.arg[i] = j->job_ends[i];
	reply_fd(j, rq, r, -1);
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
		r = job_exec(&spec, &j->relay, &j->tty, (pid_t)j->in.arg[0], is_held, &j->root, &path);
	if (j->is_vm)
		job_vm_close_files();
	if (path) {
		j->out.arg[1] = path == spec.argv.p;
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
	j->out.arg[0] = j->root;
	reply_fd(j, &j->in, r, -1);
}

static void do_hello(struct jobd *j)
{
	reply_begin(j);
	j->out.arg[0] = JOB_VERSION;
	j->out.arg[1] = j->state;
	j->out.arg[2] = j->root;
	j->out.arg[3] = j->exited ? j->status : -1;
	j->out.arg[4] = j->waited;
	j->out.arg[7] = j->is_vm;
	j->out.len[0] = j->keep_len;
	memcpy(j->out.data, j->keep, j->keep_len);
	reply_fd(j, &j->in, 0, j->state == JOB_HELD ? j->criu_sock : -1);
}

static void serve_exit(struct jobd *j)
{
	if (!j->exit_awaited || !j->exited || j->pair.term || j->state != JOB_RUNNING)
		return;
	reply_begin(j);
	j->out.op = JOB_AWAIT_EXIT;
	j->out.seq = j->exit_seq;
	j->out.arg[0] = j->status;
	reply_fd(j, &j->out, j->exit_told ? -EALREADY : 0, -1);
	j->exit_awaited = false;
	j->exit_told |= j->conn >= 0;
}

static void do_keep(struct jobd *j)
{
	memcpy(j->keep, j->in.data, j->in.len[0]);
	j->keep_len = j->in.len[0];
	reply_status(j, &j->in, 0);
}

static void do_resumed(struct jobd *j)
{
	j->root = (pid_t)j->in.arg[0];
	j->waited = j->in.arg[1] == 1;
	j->state = JOB_RUNNING;
	j->children = true;
	if (j->criu_sock >= 0)
		close(TAKE_FD(j->criu_sock));
	job_tty_pass_on(&j->tty); /* CRIU has made the settings of the image */
	reply_status(j, &j->in, 0);
}

/* The processes are stopped: what is in the pipes is all that was ever written to them. */
static void do_leave(struct jobd *j)
{
	struct relay *r = &j->relay;
	int in = 0, typed = 0, err = relay_out_drain(&r->out);

	if (!err)
		err = relay_out_drain(&r->err);
	reply_begin(j);
	if (!err && (in = relay_in_unread(&r->in, j->out.data, JOB_STREAM_CHUNK)) < 0)
		err = in;
	if (!err && (typed = relay_in_unread(&r->typed, j->out.data + in, JOB_STREAM_CHUNK)) < 0)
		err = typed;
	if (!err) {
		j->state = JOB_LEAVING;
		serve_write(j); /* what is not in the pipe by now goes to the next node */
		r->in.len = r->in.pos = r->typed.len = r->typed.pos = 0;
		reply_begin(j);
		j->out.len[0] = (uint32_t)in;
		j->out.len[1] = (uint32_t)typed;
	}
	j->out.arg[0] = (int64_t)r->in.ino;
	j->out.arg[1] = (int64_t)r->out.ino;
	j->out.arg[2] = (int64_t)r->err.ino;
	j->out.arg[3] = (int64_t)r->in.off;
	j->out.arg[4] = (int64_t)relay_out_end(&r->out);
	j->out.arg[5] = (int64_t)relay_out_end(&r->err);
	j->out.arg[6] = (int64_t)r->typed.off;
	j->out.arg[7] = !!r->in.tty << 0 | !!r->out.tty << 1 | !!r->err.tty << 2 | (r->in.ended ? JOB_IN_ENDED : 0);
	reply_fd(j, &j->in, err, -1);
}

static void do_left(struct jobd *j)
{
	j->state = JOB_AWAY;
	j->ended_at = now_s();
	if (j->tty.slave >= 0) /* its output ends when nobody has it open */
		close(TAKE_FD(j->tty.slave));
	reply_status(j, &j->in, 0);
}

static int can_signal(const struct jobd *j)
{
	/* The image may be made already: what the original gets now would be lost with it. */
	if (j->state == JOB_LEAVING || j->state == JOB_AWAY || j->state == JOB_HELD)
		return -EBUSY;
	return j->root <= 1 || j->exited ? -ESRCH : 0;
}

static int signal_job(const struct jobd *j, int signo, uint32_t by)
{
	int r = can_signal(j);

	/* Who has the terminal may press its keys. */
	if (!r && j->tty.master >= 0 && (signo == SIGINT || signo == SIGQUIT || signo == SIGTSTP))
		return job_tty_signal(&j->tty, signo);
	return r ? r : job_group_signal(j->group, 0, signo, by);
}

static int signal_members(const struct jobd *j, bool with_root, int signo, uint32_t by)
{
	if (can_signal(j) == -EBUSY)
		return -EBUSY;
	return job_group_signal(j->group, with_root || j->exited ? 0 : j->root, signo, by);
}

/* Only the kernel may say that somebody called kill(2): what comes from elsewhere looks like sigqueue(3). */
static int signal_root(const struct jobd *j, int signo, const int64_t *from)
{
	siginfo_t info = { .si_signo = signo, .si_code = SI_QUEUE };
	int r = can_signal(j);

	info.si_pid = (pid_t)from[0];
	info.si_uid = (uid_t)from[1];
	info.si_value.sival_ptr = (void *)(uintptr_t)from[2];
	if (!r && process_may_signal("/proc", j->root, (uint32_t)from[3]) < 0)
		r = -EPERM;
	return !r && syscall(SYS_rt_sigqueueinfo, j->root, signo, &info) ? -errno : r;
}

static int signal_parent(const struct jobd *j, int signo)
{
	int r = can_signal(j);

	return !r && j->parent.pid && kill(j->parent.pid, signo) ? -errno : r;
}

static void do_signal(struct jobd *j)
{
	int signo = (int)j->in.arg[0], r = -EINVAL;
	uint32_t by = (uint32_t)j->in.arg[5];

	switch (j->in.arg[1]) {
	case JOB_TO_GROUP: r = signal_job(j, signo, by); break;
	case JOB_TO_MEMBERS: r = signal_members(j, true, signo, by); break;
	case JOB_TO_OTHERS: r = signal_members(j, false, signo, by); break;
	case JOB_TO_ROOT_OR_GROUP:
	case JOB_TO_ROOT: r = signal_root(j, signo, j->in.arg + 2); break;
	case JOB_TO_ALL: r = kill(-1, signo) ? -errno : 0; break;
	case JOB_TO_PARENT: r = signal_parent(j, signo); break;
	}
	reply_status(j, &j->in, r);
}

/* The kernel hangs up a pseudo-terminal when the last descriptor of its master is closed. */
static int hang_up_tty(struct jobd *j)
{
	if (j->state == JOB_EMPTY || j->state == JOB_HELD)
		return -EBUSY;
	relay_drop_tty(&j->relay);
	job_tty_close(&j->tty);
	serve_write(j);
	return 0;
}

static void do_tty(struct jobd *j)
{
	unsigned rows = (unsigned)j->in.arg[0], cols = (unsigned)j->in.arg[1];
	int r = -ENOTTY;

	if (!rows)
		r = hang_up_tty(j);
	else if (j->tty.master >= 0)
		r = job_tty_resize(&j->tty, rows, cols);
	reply_status(j, &j->in, r);
}

static void do_hangup(struct jobd *j)
{
	int r = j->in.arg[0] ? can_signal(j) : signal_job(j, SIGHUP, 0);

	if (r != -EBUSY) {
		if (!j->in.arg[0])
			signal_job(j, SIGCONT, 0); /* one that is stopped shall hear of it, too: as the kernel does */
		if ((j->has_address || j->pair.was_set) && j->in.arg[0])
			relay_hang_up_input(&j->relay);
		else
			relay_hang_up(&j->relay);
		job_tty_close(&j->tty);
		j->waited = false;
	}
	reply_status(j, &j->in, r);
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
static void do_links(struct jobd *j)
{
	static const char *const kernels[] = { "/proc", "/dev", "/sys" };
	bool follow = j->in.arg[0] == 1;
	int r = follow || j->before.nr ? 0 : mounts_read(&j->before, 0);

	if (!r)
		r = set_links("/", AT_RECURSIVE, follow);
	if (follow)
		restore_nosymfollow(&j->before);

	for (size_t i = 0; i < sizeof(kernels) / sizeof(kernels[0]) && !follow && !r; i++)
		set_links(kernels[i], 0, true); /* may be no mount of its own */
	if (follow)
		job_tty_to_front(&j->tty, j->root);
	reply_status(j, &j->in, r);
}

static void do_network(struct jobd *j, int ns)
{
	int r = j->state == JOB_EMPTY ? job_net_enter(ns, (unsigned)j->in.arg[0]) : -EBUSY;

	if (!r)
		j->has_address = j->in.arg[0] & JOB_NET_OWN_ADDRESS;
	reply_status(j, &j->in, r);
}

static void do_request(struct jobd *j, int fd)
{
	switch (j->in.op) {
	case JOB_HELLO: do_hello(j); break;
	case JOB_KEEP: do_keep(j); break;
	case JOB_CRIU: do_criu(j); break;
	case JOB_CRIU_FILE: do_criu_file(j, fd); break;
	case JOB_GUARD_PAGES:
		j->pages_guard = TAKE_FD(fd);
		reply_status(j, &j->in, j->pages_guard < 0 ? -EBADF : 0);
		break;
	case JOB_AWAIT_EXIT:
		j->exit_awaited = true;
		j->exit_seq = j->in.seq;
		break;
	case JOB_PIPES: do_pipes(j); break;
	case JOB_VM_FILE:
		j->is_vm = true;
		reply_status(j, &j->in, job_vm_add_file(fd, (int)j->in.arg[0]));
		break;
	case JOB_VM_STREAMS: reply_status(j, &j->in, job_vm_continue_streams(&j->relay, &j->tty, &j->in)); break;
	case JOB_VM_RECEIVE:
	case JOB_EXEC: do_exec(j, fd); break;
	case JOB_RESUMED: do_resumed(j); break;
	case JOB_READ: do_read(j); break;
	case JOB_WRITE: do_write(j); break;
	case JOB_LEAVE: do_leave(j); break;
	case JOB_STAY:
		j->state = JOB_RUNNING;
		reply_status(j, &j->in, 0);
		break;
	case JOB_LEFT: do_left(j); break;
	case JOB_LINKS: do_links(j); break;
	case JOB_SIGNAL: do_signal(j); break;
	case JOB_HANGUP: do_hangup(j); break;
	case JOB_TTY: do_tty(j); break;
	case JOB_FOREGROUND: reply_status(j, &j->in, job_tty_set_foreground(&j->tty, (pid_t)j->in.arg[0])); break;
	case JOB_LAYERS:
		reply_begin(j);
		reply_fd(j, &j->in, 0, j->layers);
		break;
	case JOB_DIRS: reply_status(j, &j->in, j->state == JOB_EMPTY ? job_dirs_mount(j->layers, fd) : -EBUSY); break;
	case JOB_SHOW: reply_status(j, &j->in, job_private_show(&j->private, j->layers, fd)); break;
	case JOB_NETWORK: do_network(j, fd); break;
	case JOB_LEASE:
		if ((uint64_t)j->in.arg[0] > j->lease_until)
			j->lease_until = (uint64_t)j->in.arg[0];
		reply_status(j, &j->in, 0);
		break;
	case JOB_PAIR_SET ... JOB_PAIR_RESTORE:
		reply_begin(j);
		reply_fd(j, &j->in, job_pair_request(&j->pair, &j->relay, &j->in, fd, &j->out), -1);
		break;
	case JOB_COLLECTED:
		j->waited = false;
		reply_status(j, &j->in, 0);
		break;
	case JOB_QUIT:
		reply_status(j, &j->in, 0);
		exit(0);
	default: reply_status(j, &j->in, -ENOSYS);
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
	log_warn("job", "process %d of cfs run --restart is killed: its lease has expired, so it may be restarted on another node", j->root);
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

/* A server that logs to a pipe must not die of SIGPIPE when the node of its cfs run is gone. */
static bool discards_output(const struct jobd *j)
{
	return (j->has_address || j->pair.was_set) && j->state == JOB_RUNNING && !j->waited && !j->exited;
}

static short out_events(const struct jobd *j, const struct relay_out *o)
{
	return o->fd >= 0 && (o->len < RELAY_BUFFER || discards_output(j)) ? POLLIN : 0;
}

static void pull(const struct jobd *j, struct relay_out *o)
{
	if (discards_output(j))
		relay_out_discard(o);
	else
		relay_out_pull(o);
}

/* Without wanted events a hang-up would still wake us, again and again. */
static int to_push(const struct jobd *j, const struct relay_in *in)
{
	return in->pos < in->len && j->state == JOB_RUNNING ? in->fd : -1;
}

static void run(struct jobd *j)
{
	while (!is_over(j) && !lease_has_expired(j)) {
		const int timeout_ms = j->ended_at || j->private.nr_mounts || j->lease_until ? 1000 : -1;
		struct pollfd p[] = {
			{ .fd = j->listener, .events = POLLIN },
			{ .fd = j->sigfd, .events = POLLIN },
			{ .fd = j->conn, .events = POLLIN },
			{ .fd = out_events(j, &j->relay.out) ? j->relay.out.fd : -1, .events = POLLIN },
			{ .fd = out_events(j, &j->relay.err) ? j->relay.err.fd : -1, .events = POLLIN },
			{ .fd = to_push(j, &j->relay.in), .events = POLLOUT },
			{ .fd = to_push(j, &j->relay.typed), .events = POLLOUT },
			{ .fd = j->parent.pid ? j->parent.reports : -1, .events = POLLIN },
			{ .fd = j->pages_guard }, /* only its hang-up */
		};

		if (poll(p, sizeof(p) / sizeof(p[0]), job_pair_enforce(&j->pair, timeout_ms)) < 0 && errno != EINTR)
			return;
		if (p[1].revents)
			drain_signals(j);
		if (p[8].revents)
			job_pages_ended(TAKE_FD(j->pages_guard), &j->relay);
		pull(j, &j->relay.out);
		pull(j, &j->relay.err);
		note_group(j);
		reap(j);
		if (p[2].revents)
			conn_readable(j);
		if (p[0].revents)
			accept_conn(j);
		if (p[5].revents || p[6].revents)
			serve_write(j);
		serve_exit(j);
		serve_read(j);
		job_private_refresh(&j->private, now_s());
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
	j->layers = -1;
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
	int r;

	if (argc < 2 || argc > 3 || !j || getpid() != 1) {
		fprintf(stderr, "cfs-job: only cfs-migrated starts this program; see cfs-migrated(8)\n");
		return 2;
	}
	r = setup_namespaces(j, argc == 3, argc == 3 && !strcmp(argv[2], "away"));
	relay_init(&j->relay);
	j->tty = JOB_TTY_NONE;
	j->pair = JOB_PAIR_NONE;
	j->parent = JOB_PARENT_NONE;
	j->conn = j->criu_sock = j->pages_guard = -1;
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
	unlink(j->path);
	relay_release(&j->relay);
	free(j);
	return 0;
}
