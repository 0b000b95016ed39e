/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Somebody starts a command on another node, or what he has saved; or moves or saves a process. He has no key of the cluster, so his cfs command
 * asks here. As long as there is a job it waits as the stub of that. What the job may do is what he may, as the kernel says, and not he.
 *
 * His descriptors are used, and with whose rights a file is written the kernel often asks only then. So from the order on the deputy is his own
 * process: his user, groups, limits and cgroup. Only its saved user is still root, for the few things that deputy_be_root() is about.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/config/config_address.h"
#include "cluster/config/node_name.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "common/unix.h"
#include "migrate/deputy/deputy_pair.h"
#include "migrate/process/cgroup.h"
#include "migrate/deputy/deputy.h"
#include "migrate/deputy/deputy_caller.h"
#include "migrate/deputy/deputy_jobs.h"
#include "migrate/deputy/deputy_move.h"
#include "migrate/files/unclaimed.h"
#include "migrate/process/inherit.h"
#include "migrate/process/limits.h"
#include "migrate/process/mobility.h"
#include "migrate/deputy/order.h"
#include "migrate/deputy/supervisor.h"
#include "migrate/process/tree.h"
#include "wire/errors.h"
#include "wire/snapshot.h"

#define ORDER_S 10
#define PLACE_TIMEOUT_MS 20000
#define MOVE_TIMEOUT_MS (10u * 60 * 1000)

#ifndef SO_PEERPIDFD
#define SO_PEERPIDFD 77
#endif

struct asked {
	struct run_order order;
	struct ucred peer;
	struct caller caller;
	struct tree_proc bound_to; /* the peer, with ORDER_BOUND; else zero */
	uint32_t files_node; /* whose local files the caller sees */
	char drained_node[64], other_node[64]; /* as of struct run_answer */
	struct wire_u32s groups;
	uint8_t *request;
	struct wire_blob changes; /* of ORDER_JOBS, within REQUEST */
	uint32_t epoch_ms; /* of --pair; 0: none */
	const char *addresses; /* of job_start_ip, within REQUEST; NULL: none */
	struct msg_job_start_supervised_req supervised; /* of --restart; limit 0: none */
	union {
		struct msg_job_start_req start;
		struct msg_job_load_req load;
		struct msg_goto_req go;
	} msg;
	uint8_t inherited[INHERITED_LEN];
	char limits[LIMITS_LEN], cgroup[CGROUP_PATH_MAX];
	char reason[4096];
};

/* Returns ERROR. */
static int refuse(struct asked *a, int error, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static int refuse(struct asked *a, int error, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vformat_line(a->reason, sizeof(a->reason), fmt, ap);
	va_end(ap);
	return error;
}

static void answer(const struct deputy *d, int error, uint32_t cpid, const char *reason)
{
	const struct asked *a = d->ctx;
	struct run_answer out = { .error = error, .cpid = cpid };

	if (deputy_find_stub(out.stub, sizeof(out.stub)))
		out.stub[0] = 0;
	snprintf(out.other_node, sizeof(out.other_node), "%s", a->other_node);
	snprintf(out.drained_node, sizeof(out.drained_node), "%s", a->drained_node);
	snprintf(out.reason, sizeof(out.reason), "%s", reason);
	send(d->sock, &out, sizeof(out), MSG_NOSIGNAL);
}

/* ---- who asks ---- */

static int open_peer(int sock, pid_t pid)
{
	socklen_t len = sizeof(int);
	int fd;

	if (getsockopt(sock, SOL_SOCKET, SO_PEERPIDFD, &fd, &len) == 0)
		return fd;
	if (errno == ENOPROTOOPT) /* before Linux 6.5 */
		fd = unix_pidfd_open(pid);
	else
		fd = -1;
	return fd < 0 ? -errno : fd;
}

static int know_groups(struct asked *a, int sock)
{
	socklen_t size = sizeof(a->groups.v);

	if (getsockopt(sock, SOL_SOCKET, SO_PEERGROUPS, a->groups.v, &size))
		return refuse(a, -errno, "user %u is in too many groups", a->peer.uid);
	a->groups.n = size / sizeof(a->groups.v[0]);
	return 0;
}

static int refuse_sandbox(struct asked *a)
{
	return refuse(a, -EPERM, "this command does not work in a sandbox or a container, and only for root under globalview: run it outside");
}

/* In the end he must still be there, and what he was: else it was another one's that we read. What he sends us is in his cgroup's memory. */
static int know_peer(struct deputy *d, struct asked *a)
{
	socklen_t len = sizeof(a->peer);
	int r = getsockopt(d->sock, SOL_SOCKET, SO_PEERCRED, &a->peer, &len) ? -errno : know_groups(a, d->sock);

	if (r)
		return r;
	d->root = a->peer.pid;
	d->user = a->peer.uid;
	d->pidfd = open_peer(d->sock, a->peer.pid);
	if (d->pidfd < 0)
		return d->pidfd;
	r = caller_find(&a->caller, d->client.state_dir, &a->peer);
	if (r == -EPERM)
		return refuse_sandbox(a);
	if (r)
		return refuse(a, r, "cannot find out which job the calling process belongs to: %s", strerror(-r));
	r = inherit_read(a->peer.pid, a->inherited);
	if (!r && cgroup_top(a->cgroup) == 0)
		r = cgroup_of(a->peer.pid, a->cgroup);
	if (!r)
		r = cgroup_limits(a->peer.pid, a->limits);
	if (r)
		return refuse(a, r, "cannot read the limits of process %d: %s", a->peer.pid, strerror(-r));
	if (!deputy_stub_is_his(d))
		return refuse(a, -EPERM, "calling process %d was replaced or has changed its credentials", a->peer.pid);
	return *a->cgroup ? cgroup_join(a->cgroup, getpid()) : 0;
}

/* ---- what he wants ---- */

static int receive(struct deputy *d, struct asked *a, int *ret_file)
{
	struct timeval patience = { .tv_sec = ORDER_S };
	int fds[4], n = 0;

	setsockopt(d->sock, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	if (unix_recv_fds(d->sock, &a->order, sizeof(a->order), 0, fds, 4) != sizeof(a->order))
		return -EBADMSG;
	while (n < 4 && fds[n] >= 0)
		n++;
	*ret_file = fds[0];
	for (int i = 0, next = 1; i < 3; i++)
		if (a->order.streams & 1u << i)
			d->fd[i] = next < n ? fds[next++] : -1;
	a->order.node[sizeof(a->order.node) - 1] = 0;
	d->tty = a->order.tty & 7;
	d->plain = a->order.flags & 1;
	a->epoch_ms = a->order.type == MSG_goto ? 0 : a->order.flags >> ORDER_EPOCH_SHIFT;
	return n == 1 + __builtin_popcount(a->order.streams & 7) ? 0 : -EBADMSG;
}

/* From here on it is an order for the job_start that RD then holds. */
static int unwrap_start(struct asked *a, struct wire_reader *rd)
{
	struct msg_job_start_ip_req outer;
	int r = msg_info(MSG_job_start_ip)->decode_req(rd, &outer);

	if (r)
		return r;
	a->order.type = MSG_job_start;
	a->addresses = outer.addresses;
	*rd = wire_reader_of(&outer.start);
	return 0;
}

static int unwrap_supervised(struct asked *a, struct wire_reader *rd)
{
	int r = msg_info(MSG_job_start_supervised)->decode_req(rd, &a->supervised);

	if (r)
		return r;
	a->order.type = MSG_job_start;
	a->addresses = *a->supervised.addresses ? a->supervised.addresses : NULL;
	*rd = wire_reader_of(&a->supervised.start);
	return 0;
}

/* A copy: he could change it. */
static int read_request(struct asked *a, int file)
{
	struct wire_reader rd;
	struct stat st;

	if (fstat(file, &st) || !S_ISREG(st.st_mode) || st.st_size <= 0 || st.st_size > ORDER_SIZE_MAX)
		return refuse(a, -E2BIG, "the arguments and the environment are too long");
	a->request = malloc((size_t)st.st_size);
	if (!a->request || pread(file, a->request, (size_t)st.st_size, 0) != st.st_size)
		return -EBADMSG;
	rd = (struct wire_reader){ a->request, a->request + st.st_size };
	if (a->order.type == ORDER_JOBS) {
		a->changes = (struct wire_blob){ a->request + 1, (uint32_t)st.st_size - 1 };
		return 0;
	}
	if (a->order.type == MSG_job_start_ip && unwrap_start(a, &rd))
		return -EBADMSG;
	if (a->order.type == MSG_job_start_supervised && unwrap_supervised(a, &rd))
		return -EBADMSG;
	if (a->order.type != MSG_job_start && a->order.type != MSG_job_load && a->order.type != MSG_goto)
		return -EBADMSG;
	return msg_info((uint16_t)a->order.type)->decode_req(&rd, &a->msg);
}

static int take_binding(struct deputy *d, struct asked *a)
{
	if (a->caller.has_own_mounts && (a->order.type == MSG_goto ? !*a->msg.go.save : !(a->order.flags & ORDER_BOUND)))
		return refuse_sandbox(a);
	if (a->order.type == MSG_goto || !(a->order.flags & ORDER_BOUND))
		return 0;
	if (d->client.config->level < ORDER_BOUND_LEVEL)
		return refuse(a, -EOPNOTSUPP, "--resume needs cluster level %u: root must run cfs upgrade", ORDER_BOUND_LEVEL);
	/* The pid means nothing on another node. */
	if (*a->order.node || a->order.type == ORDER_JOBS || a->supervised.limit || a->epoch_ms)
		return -EBADMSG;
	d->signals.is_bound = true;
	a->limits[0] = 0;
	return !tree_proc_read(a->peer.pid, &a->bound_to) && deputy_stub_is_his(d) ? 0 : -ESRCH;
}

static int take_order(struct deputy *d, struct asked *a)
{
	_cleanup_close_ int file = -1;
	int r = know_peer(d, a);

	if (!r)
		r = receive(d, a, &file);
	if (!r)
		r = read_request(a, file);
	return r ?: deputy_load(d) ?: take_binding(d, a);
}

/* In place of what he says of himself. */
static void say_who(struct asked *a)
{
	const struct wire_cred cred = { a->peer.uid, a->peer.gid };

	if (a->order.type == MSG_goto) {
		a->msg.go.uid = a->peer.uid;
	} else if (a->order.type == MSG_job_load) {
		a->msg.load.by = cred;
		a->msg.load.groups = a->groups;
		a->msg.load.node = a->order.node;
		a->msg.load.caller = (uint32_t)a->bound_to.pid;
		a->msg.load.caller_start = a->bound_to.start;
	} else {
		a->msg.start.cred = cred;
		a->msg.start.groups = a->groups;
		a->msg.start.limits = a->limits;
		a->msg.start.caller = (uint32_t)a->bound_to.pid;
		a->msg.start.caller_start = a->bound_to.start;
		a->msg.start.inherited = (struct wire_blob){ a->inherited, sizeof(a->inherited) };
	}
}

/* A caller in a job names processes by the job's pids. */
static int resolve_pid(const struct deputy *d, struct asked *a)
{
	int r = a->order.type == MSG_goto ? caller_resolve_pid(&a->caller, &d->client.id, &a->msg.go.cpid) : 0;

	return r == -ESRCH ? refuse(a, r, "there is no such process") : r;
}

/* cfs-migrated writes and reads checkpoints, and does not see the /tmp of a job that has moved. */
static int check_directory(struct asked *a)
{
	_cleanup_free_ char *copy = NULL;
	const char *dir = NULL;

	if (a->order.type == MSG_job_load) {
		dir = a->msg.load.dir;
	} else if (a->order.type == MSG_goto && *a->msg.go.save) {
		copy = strdup(a->msg.go.save);
		if (!copy)
			return -ENOMEM;
		dir = dirname(copy);
	}
	if (a->caller.has_own_mounts && a->order.type == MSG_goto && a->msg.go.files && *a->msg.go.files &&
	    caller_has_own_dir(&a->caller, a->msg.go.files))
		return refuse_sandbox(a);
	if (!dir || !caller_has_own_dir(&a->caller, dir))
		return 0;
	if (a->caller.has_own_mounts)
		return refuse_sandbox(a);
	return refuse(a, -EXDEV, "%.800s is private to this shell or job, because it has moved: "
		      "use a directory on the cluster's filesystem", dir);
}

/* ---- the job ---- */

/* He waits for the answer; then he is the stub. When he is traced already, he is so by his own will: SIGSTOP then stops him alone. */
static void attach(struct deputy *d)
{
	deputy_be_root(true);
	d->traces = deputy_stub_is_his(d) && ptrace(PTRACE_SEIZE, d->root, 0, PTRACE_O_TRACEEXEC | DEPUTY_TRACE_OPTIONS) == 0;
	if (d->traces && !deputy_stub_is_his(d))
		ptrace(PTRACE_DETACH, d->root, 0, 0); /* another one that has his number by now */
	deputy_be_root(false);
}

/* With ssh, the node comes before the command. */
static void hint_at_node(const struct deputy *d, struct asked *a)
{
	const struct wire_blob *argv = &a->msg.start.argv;
	size_t len = strcspn(a->reason, "\n");
	const struct config_node *n;

	if (*a->order.node || !argv->len)
		return;
	n = node_name_find(d->client.config, text_of(argv->p, strnlen(argv->p, argv->len)));
	if (n)
		snprintf(a->reason + len, sizeof(a->reason) - len, "; to run a command on that node, use cfs run --node %s COMMAND", n->name);
}

static void started(struct deputy *d, int status, const struct msg_job_start_rep *rep)
{
	struct asked *a = d->ctx;
	int error = status ? -EHOSTUNREACH : rep->error ? wire_status_to_errno((uint16_t)rep->error) : 0;

	refuse(a, error, "%s", status ? wire_error_text(status) : rep->reason);
	if (!error && a->epoch_ms)
		error = deputy_pair(d, rep, a->epoch_ms, a->reason, sizeof(a->reason));
	if (!error)
		attach(d);
	if (error == -ENOENT)
		hint_at_node(d, a);
	answer(d, error, error ? 0 : rep->cpid, a->reason);
	if (error)
		exit(0);
	deputy_signals_watch_group(d);
	free(TAKE_PTR(a->request));
}

/* Replaces `best` in the order by a name, and has the job's node told which nodes the job may move to. */
static int place_job(struct deputy *d, struct asked *a)
{
	const struct config_node *own = config_node_by_id(d->client.config, d->client.id.id), *n = config_node_called(d->client.config, a->order.node);
	const struct msg_job_place_req req = { n ? n->id : 0, a->order.type == MSG_job_start ? mobility_of(a->peer.pid).list : 0, a->peer.uid };
	_cleanup_free_ void *out = NULL;
	const struct msg_job_place_rep *rep;
	int r;

	if (!own || (n ? !req.list || n->state == NODE_DOWN : !node_name_is_best(d->client.config, input_of(a->order.node))))
		return 0;
	r = node_client_call_migrated(&d->client, own, MSG_job_place, &req, PLACE_TIMEOUT_MS, &out);
	if (r)
		return refuse(a, -ECANCELED, "cfs-migrated does not answer on %s: %s", own->name, wire_error_text(r));
	rep = out;
	n = config_node_by_id(d->client.config, rep->node);
	if (!n)
		return refuse(a, rep->node ? -EAGAIN : -ECANCELED, "%s", rep->reason);
	snprintf(a->order.node, sizeof(a->order.node), "%s", n->name);
	return 0;
}

static int find_node(struct deputy *d, struct asked *a, uint32_t *ret_node)
{
	int r = a->order.type == MSG_goto ? 0 : place_job(d, a);
	const struct config_node *n = *a->order.node ? config_node_called(d->client.config, a->order.node) : config_node_by_id(d->client.config, d->client.id.id);
	char why[NODE_NAME_WHY_MAX];

	if (r)
		return r;
	if (!n)
		return refuse(a, -ENODEV, "%s", node_name_explain(d->client.config, input_of(a->order.node), why));
	if (n->state == NODE_DOWN)
		return refuse(a, -EHOSTDOWN, "%s is down: start it, or choose another node", n->name);
	if (n->id != a->files_node)
		snprintf(a->other_node, sizeof(a->other_node), "%s", n->name);
	if (n->use == NODE_DRAINED)
		snprintf(a->drained_node, sizeof(a->drained_node), "%s", n->name);
	*ret_node = n->id;
	return 0;
}

static int ask(struct deputy *d, struct asked *a, uint32_t node, void **ret_rep)
{
	const struct config_node *n = config_node_by_id(d->client.config, node);
	int r = node_client_call_migrated(&d->client, n, (enum msg_type)a->order.type, &a->msg, MOVE_TIMEOUT_MS, ret_rep);

	return r ? refuse(a, r, "cfs-migrated does not answer on %s: %s", n->name, wire_error_text(r)) : 0;
}

static int move(struct deputy *d, struct asked *a, uint32_t node)
{
	const char *target = node_name_target(d->client.config, input_of(a->msg.go.node));
	struct msg_goto_rep *rep;
	void *out = NULL;
	int r;

	/* The process may be on a node of an earlier release, which knows only exact names. */
	if (target)
		a->msg.go.node = target;
	if (!*a->msg.go.save && !a->msg.go.force)
		exit(deputy_move(d, node, &a->msg.go, a->peer.gid, a->order.flags));
	r = ask(d, a, node, &out);
	if (r)
		return r;
	rep = out;
	answer(d, rep->error ? wire_status_to_errno((uint16_t)rep->error) : 0, 0, rep->reason);
	exit(0);
}

static int load(struct deputy *d, struct asked *a)
{
	static struct private_base unclaimed;
	struct msg_job_load_rep *rep;
	void *out = NULL;
	int r = ask(d, a, d->client.id.id, &out);

	if (r)
		return r;
	rep = out;
	if (rep->error)
		return refuse(a, -ECANCELED, "%s", rep->reason);
	deputy_be_root(true);
	unclaimed_take(rep->job, d->unclaimed = &unclaimed);
	deputy_be_root(false);
	if (rep->tty) {
		d->tty = rep->tty;
		d->plain = false;
	}
	r = deputy_open(d);
	if (r)
		return r;
	attach(d);
	answer(d, 0, rep->cpid, rep->reason);
	deputy_signals_watch_group(d);
	follow_job(d->follow, rep->node, rep->job);
	return 0;
}

static int serve_jobs(struct deputy *d, struct asked *a)
{
	bool has_quorum = false;
	const int view = deputy_jobs(&d->client, &a->msg.start, &a->changes, &has_quorum);

	/* The command would take EAGAIN for a full door, and ask the same again. */
	if (view < 0)
		return refuse(a, view == -EAGAIN ? -ESTALE : view, "%s", wire_error_text(view));
	answer(d, 0, 0, "");
	exit(unix_send_fds(d->sock, &(uint8_t){ has_quorum }, 1, &view, 1) != 0);
}

static int begin(struct deputy *d, struct asked *a)
{
	uint32_t node = 0;
	int r = find_node(d, a, &node);

	if (!r && a->order.type == MSG_goto && a->msg.go.files && d->client.config->level < SNAPSHOT_LEVEL)
		return refuse(a, -EOPNOTSUPP, "--files needs cluster level %u: root must run cfs upgrade", SNAPSHOT_LEVEL);
	if (!r && a->order.type == MSG_goto)
		return move(d, a, node);
	if (!r && a->addresses && d->client.config->level < CONFIG_ADDRESS_LEVEL)
		return refuse(a, -EOPNOTSUPP,
			      "--ip needs cluster level %u and a range of addresses: root must run cfs upgrade, and then cfs ip add RANGE",
			      CONFIG_ADDRESS_LEVEL);
	if (!r && a->epoch_ms && deputy_pair_obstacle(d, node))
		return refuse(a, -EOPNOTSUPP, "%s", deputy_pair_obstacle(d, node));
	if (!r && a->order.type == MSG_job_load)
		return load(d, a);
	if (!r)
		r = deputy_open(d);
	if (!r && a->supervised.limit)
		return supervisor_start(d, node, &a->supervised, &a->msg.start);
	if (!r && a->addresses)
		follow_want_addresses(d->follow, a->addresses);
	if (!r)
		follow_start(d->follow, node, &a->msg.start);
	return r;
}

static int refused(const struct deputy *d, const struct asked *a, int error)
{
	answer(d, error, 0, *a->reason ? a->reason : strerror(-error));
	return 0;
}

/* The second process goes on: as many as he may have. */
int deputy_run(struct deputy *d, int sock)
{
	struct asked *a = calloc(1, sizeof(*a));
	pid_t pid;
	int r;

	if (!a)
		return 1;
	d->sock = sock;
	d->ctx = a;
	d->started = started;
	r = take_order(d, a);
	if (!r)
		r = resolve_pid(d, a);
	if (!r)
		r = deputy_become_user(&(struct wire_cred){ a->peer.uid, a->peer.gid }, &a->groups, a->inherited);
	if (r)
		return refused(d, a, r);
	pid = fork();
	if (pid)
		return pid < 0 ? refused(d, a, -errno) : 0;
	setsid();
	say_who(a);
	r = check_directory(a);
	a->files_node = a->caller.job ? a->caller.job->home : d->client.id.id;
	caller_release(&a->caller);
	if (!r)
		r = a->order.type == ORDER_JOBS ? serve_jobs(d, a) : begin(d, a);
	if (r)
		return refused(d, a, r);
	deputy_serve(d);
	return 0;
}
