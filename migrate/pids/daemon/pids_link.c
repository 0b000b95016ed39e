/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/daemon/pids_link.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/log.h"
#include "common/proc.h"
#include "common/process/sock_link.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/files/home_pids.h"
#include "migrate/pids/keeper.h"
#include "migrate/pids/proc_copy.h"
#include "migrate/process/tell_user.h"
#include "migrate/process/tree.h"
#include "wire/errors.h"

#define SOCKET_SUFFIX ".pids"

enum { RETRY_MS = 500, CALL_TIMEOUT_MS = 15000, SOCKET_PATH_MAX = 256 };

struct waiter {
	uint32_t serial;
	pids_link_ready ready;
	void *ctx;
	struct waiter *next;
};

struct pids_link {
	struct pids_links *links;
	pid_t job; /* its cfs-job */
	struct sock_link keeper; /* to cfs-pids */
	struct sock_link listener; /* of home_pids.h */
	bool is_open, is_listening;
	int copies; /* of proc_copy.h; -1: none */
	unsigned users; /* the sockets, and calls under way */
	struct waiter *waiters;
	const struct watch *watch; /* the call whose answer counts; NULL: none */
	bool has_namespaces; /* cfs-job has made them its own */
	bool is_restored;
	dev_t proc; /* the job's /proc, once it is watched for searches; else 0 */
	bool has_warned; /* of a search beyond the limits */
	bool has_missed; /* a signal has gone to an expected pid that had no process */
	bool has_signal, is_signalling;
	uint32_t serial, told_serial, done_serial; /* the table's; sent; in effect */
	uint32_t move_serial; /* of the table that a move has set */
	int error; /* that cfs-pids has reported */
	pid_t parent; /* for the next packet */
	struct keeper_signal signal;
	struct pid_table table; /* home 0: not known yet */
	struct pids_link *next;
};

struct pids_question {
	struct sock_link link;
	struct pids_links *links;
	pid_t job;
	struct home_pids_question text;
};

struct watch {
	struct pids_link *link;
	uint32_t only;
	struct pids_question *question; /* with `only` */
};

static void proceed(void *ctx);

static void link_put(void *ctx)
{
	struct pids_link *l = ctx;

	if (--l->users == 0)
		free(l);
}

static void answer_question(struct pids_question *q, int32_t answer)
{
	send(q->link.fd, &answer, sizeof(answer), MSG_NOSIGNAL);
	sock_link_close(&q->link, free);
}

static void report(struct pids_link *l)
{
	struct waiter *w;

	while ((w = l->waiters) && (!l->is_open || (int32_t)(l->done_serial - w->serial) >= 0)) {
		LL_DELETE(l->waiters, w);
		w->ready(w->ctx, l->error);
		free(w);
	}
}

static void await_serial(struct pids_link *l, uint32_t serial, pids_link_ready ready, void *ctx)
{
	const bool is_done = !l->is_open || (int32_t)(l->done_serial - serial) >= 0;
	struct waiter *w = is_done ? NULL : malloc(sizeof(*w));

	if (!w) {
		ready(ctx, is_done ? l->error : -ENOMEM);
		return;
	}
	*w = (struct waiter){ serial, ready, ctx, NULL };
	LL_APPEND(l->waiters, w);
}

/* Home's first update brings its next pids, whose placeholders must not prolong the pause. */
void pids_link_await(struct pids_link *l, pids_link_ready ready, void *ctx)
{
	await_serial(l, l->move_serial, ready, ctx);
}

/* Named after the cfs-job, because a move that is tried again has the same job id. */
static const char *path_of(const struct service *svc, pid_t job, char buf[SOCKET_PATH_MAX])
{
	snprintf(buf, SOCKET_PATH_MAX, "%s/%d" SOCKET_SUFFIX, svc->jobs_dir, job);
	return buf;
}

#define PATH_OF(svc, job) path_of(svc, job, (char[SOCKET_PATH_MAX]){ 0 })

static void link_close(struct pids_link *l)
{
	/* cfs-pids removes its socket when it ends in order. */
	if (unlink(PATH_OF(l->links->svc, l->job)) == 0)
		log_error("migrate",
			  "cfs-pids of cfs-job %d has died: that job no longer sees processes at "
			  "home "
			  "end, and cannot signal them",
			  l->job);
	LL_DELETE(l->links->list, l);
	sock_link_close(&l->keeper, link_put);
	l->is_open = false;
	if (l->is_listening) {
		unlinkat(l->copies, HOME_PIDS_SOCKET, 0);
		sock_link_close(&l->listener, link_put);
	}
	if (l->copies >= 0)
		close(TAKE_FD(l->copies));
	l->error = -ECONNRESET;
	report(l);
}

static bool tell(const struct pids_link *l, enum keeper_op op)
{
	const struct keeper_packet packet = {
		.op = op, .serial = l->serial, .parent = l->parent, .table = l->table
	};

	return l->is_open && send(l->keeper.fd, &packet, sizeof(packet), MSG_NOSIGNAL) >= 0;
}

static void tell_table(struct pids_link *l)
{
	if (l->told_serial == l->serial || !l->has_namespaces || !tell(l, KEEPER_TABLE))
		return;
	l->told_serial = l->serial;
	l->parent = 0;
}

/* The copies are there before cfs-pids looks for them. */
static int set_table(struct pids_link *l, const struct pid_table *table,
		     const struct wire_blob *copies)
{
	int r = 0;

	if (l->copies >= 0) {
		proc_copies_prune(l->copies, &l->table, table);
		r = proc_copies_unpack(l->copies, table, copies);
	}
	if (l->is_restored && !l->proc && pid_table_hampers_search(table))
		l->proc = pids_searches_watch(&l->links->searches, l->job);
	l->table = *table;
	l->serial++;
	tell_table(l);
	return r;
}

/* cfs-job itself lists /proc to find the job's processes. */
static void warn_of_search(void *ctx, dev_t proc, pid_t by)
{
	const struct pids_links *links = ctx;
	struct pids_link *l;

	LL_SEARCH_SCALAR(links->list, l, proc, proc);
	if (!l || by == l->job || l->has_warned || !pid_table_hampers_search(&l->table))
		return;
	l->has_warned = true;
	tell_user("migrate", tell_user_of_job(l->job),
		  "the job has listed processes, and does not see all those of its home node: "
		  "use globalview ps or globalview pgrep");
}

/* ---- calls to home ---- */

static void call_ended(struct pids_link *l, int status)
{
	if (l->is_open)
		sock_link_set_timer(&l->keeper, status ? RETRY_MS : 0, proceed);
	link_put(l);
}

static void update(struct pids_link *l, const struct pid_table *table,
		   const struct wire_blob *copies)
{
	const int r = set_table(l, table, copies);

	if (r)
		log_warn("migrate", "cannot show cfs-job %d the names of the processes at home: %s",
			 l->job, strerror(-r));
}

static void learnt(void *question, int error)
{
	(void)error;
	answer_question(question, 0);
}

/* A watch that is under way has a table without the process, so its answer no longer counts. */
static void take_one(const struct watch *w, const struct pid_table *answer,
		     const struct wire_blob *copies)
{
	struct pids_link *l = w->link;
	struct pid_table table = l->table;
	const int r = pid_table_copy_entry(&table, answer, w->only);
	const struct pid_entry *old = pid_table_find(&l->table, w->only),
			       *e = pid_table_find(&table, w->only);

	if (r > 0 && (!old || !e || old->start_ticks != e->start_ticks || old->flags != e->flags))
		l->watch = NULL;
	if (r > 0)
		update(l, &table, copies);
	if (r < 0)
		answer_question(w->question, r);
	else
		await_serial(l, l->serial, learnt, w->question);
}

/* Without an answer the table stays: the processes may still run. */
static void watch_answered(void *ctx, int status, const void *msg)
{
	const struct msg_pids_watch_rep *rep = msg;
	_cleanup_free_ struct watch *w = ctx;
	struct pids_link *l = w->link;
	struct pid_table table;

	if (!status)
		status = pid_table_unpack(rep->table.p, rep->table.len, &table);
	if (w->only && status)
		answer_question(w->question, 0);
	else if (w->only)
		take_one(w, &table, &rep->copies);
	else if (w == l->watch && !status)
		update(l, &table, &rep->copies);
	if (w == l->watch)
		l->watch = NULL;
	call_ended(l, status);
}

/* ONLY and QUESTION as in struct watch. False: no memory. */
static bool watch(struct pids_link *l, const struct pid_table *table, uint32_t only,
		  struct pids_question *question)
{
	uint8_t bytes[PID_TABLE_PACKED_MAX];
	const struct msg_pids_watch_req req = { { bytes, (uint32_t)pid_table_pack(table, bytes) },
						only };
	struct watch *w = malloc(sizeof(*w));

	if (!w)
		return false;
	*w = (struct watch){ l, only, question };
	if (!only)
		l->watch = w;
	l->users++;
	service_call(l->links->svc, table->home, MSG_pids_watch, &req, CALL_TIMEOUT_MS,
		     watch_answered, w);
	return true;
}

static void finish_signal(struct pids_link *l)
{
	l->has_signal = l->is_open && !tell(l, KEEPER_SIGNAL);
}

static void warn_of_missed_signal(struct pids_link *l)
{
	if (!l->has_missed)
		tell_user("migrate", tell_user_of_job(l->job),
			  "signal %u to pid %u seemed to succeed, but the job's home node has no "
			  "such "
			  "process: pass pids in a local file",
			  l->signal.signo, l->signal.pid);
	l->has_missed = true;
}

/* kill(2) has returned long ago, so its caller cannot get the error in the reply. */
static void signal_answered(void *ctx, int status, const void *msg)
{
	const struct msg_pids_signal_rep *rep = msg;
	struct pids_link *l = ctx;

	if (!status && l->signal.is_ahead && wire_status_to_errno((uint16_t)rep->error) == -ESRCH)
		warn_of_missed_signal(l);
	l->is_signalling = false;
	if (!status || status == -ENOSYS)
		finish_signal(l);
	call_ended(l, status);
}

static void send_signal(struct pids_link *l)
{
	const struct keeper_signal *s = &l->signal;
	const struct msg_pids_signal_req req = { .boot = s->boot,
						 .pid = s->pid,
						 .start_ticks = s->start_ticks,
						 .signo = s->signo,
						 .value = s->value,
						 .sender = s->sender,
						 .by = s->by,
						 .is_ahead = s->is_ahead };

	l->is_signalling = true;
	l->users++;
	service_call(l->links->svc, l->table.home, MSG_pids_signal, &req, CALL_TIMEOUT_MS,
		     signal_answered, l);
}

static void proceed(void *ctx)
{
	struct pids_link *l = ctx;
	const bool is_removed = config_node_was_removed(l->links->svc->config, l->table.home);

	if (is_removed && l->table.nr) {
		struct pid_table none = l->table;

		none.nr = 0;
		update(l, &none, &(struct wire_blob){ 0 });
	}
	if (is_removed && l->has_signal && !l->is_signalling)
		finish_signal(l);
	tell_table(l);
	if (!is_removed && l->has_signal && !l->is_signalling)
		send_signal(l);
	if (!is_removed && l->is_restored && !l->watch && !watch(l, &l->table, 0, NULL))
		sock_link_set_timer(&l->keeper, RETRY_MS, proceed);
}

/* ---- pids that the job reads and writes ---- */

static struct pids_link *link_of(const struct pids_links *links, pid_t job)
{
	struct pids_link *l;

	LL_SEARCH_SCALAR(links->list, l, job, job);
	return l;
}

static bool is_in_job(const struct pids_link *l, uint32_t pid)
{
	return pid != l->table.spare && !pid_table_find(&l->table, pid) &&
	       !access(PROC_PATH("%d/root/proc/%u", l->job, pid), F_OK);
}

/* Home keeps the pids of the processes that were born there. */
static bool is_known_at_home(const struct pids_link *l, uint32_t pid)
{
	const struct service *svc = l->links->svc;
	const struct guest *g;

	LL_SEARCH_SCALAR(svc->guests, g, job.root, l->job);
	return !g || job_cpid(&g->job, svc->conf.pid_bits, 0, pid, 0) ==
			     cpid_make(svc->conf.pid_bits, l->table.home, pid);
}

static bool ask_for(struct pids_link *l, uint32_t pid, struct pids_question *q)
{
	struct pid_table one = l->table;

	/* It has come with the job, and its stub outlives it for a moment. */
	if (!pid_table_find(&l->table, pid) && is_known_at_home(l, pid))
		return false;
	one.nr = 0;
	pid_table_copy_entry(&one, &l->table, pid);
	return pid > 1 && watch(l, &one, pid, q);
}

static void decide_question(void *ctx, int error)
{
	struct pids_question *q = ctx;
	struct pids_link *l = link_of(q->links, q->job);
	const struct home_pids_question text = q->text;

	(void)error;
	if (!l)
		answer_question(q, 0);
	else if (is_in_job(l, text.pid))
		answer_question(q, text.event == HOME_PIDS_PUBLISHES &&
						   !is_known_at_home(l, text.pid) ?
					   -ESRCH :
					   0);
	else if (text.event != HOME_PIDS_LEARNS || !ask_for(l, text.pid, q))
		answer_question(q, 0);
}

/* Until cfs-pids has the newest table, a placeholder that it lacks looks like the job's process. */
static void on_question(void *ctx, bool is_broken)
{
	struct pids_question *q = ctx;
	struct pids_link *l = link_of(q->links, q->job);

	sock_link_stop_reading(&q->link);
	if (is_broken || recv(q->link.fd, &q->text, sizeof(q->text), 0) != sizeof(q->text) || !l ||
	    !l->is_restored)
		answer_question(q, 0);
	else if (is_in_job(l, q->text.pid))
		await_serial(l, l->serial, decide_question, q);
	else
		decide_question(q, 0);
}

static void on_connection(void *ctx, bool is_broken)
{
	struct pids_link *l = ctx;
	struct pids_question *q = is_broken ? NULL : malloc(sizeof(*q));

	if (!q)
		return;
	*q = (struct pids_question){ .links = l->links, .job = l->job };
	if (sock_link_accept(&q->link, &l->listener, on_question, q))
		free(q);
}

/* Takes COPIES. */
static void take_copies(struct pids_link *l, int copies)
{
	const int listener = unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0600, 16,
					 "/proc/self/fd/%d/" HOME_PIDS_SOCKET, copies);
	const int r = sock_link_open(&l->listener, l->links->svc->loop, listener, on_connection, l);

	l->copies = copies;
	l->is_listening = !r;
	l->users += l->is_listening;
	if (r)
		log_warn("migrate", "cannot listen for the pid files of cfs-job %d: %s", l->job,
			 strerror(-r));
}

/* ---- cfs-pids ---- */

static void take_table(struct pids_link *l, const struct keeper_packet *packet)
{
	if (!l->table.home) {
		l->table = packet->table;
		l->serial = l->told_serial = packet->serial;
		l->has_namespaces = l->is_restored = true;
	}
	l->done_serial = packet->serial;
	l->error = packet->error;
	report(l);
}

static void on_readable(void *ctx, bool is_broken)
{
	struct pids_link *l = ctx;
	struct keeper_packet packet;
	_cleanup_close_ int copies = -1;
	const ssize_t n =
		is_broken ? 0 : unix_recv_fds(l->keeper.fd, &packet, sizeof(packet), 0, &copies, 1);

	if (n == -EAGAIN)
		return;
	if (n != sizeof(packet) || packet.table.nr > PID_TABLE_MAX) {
		link_close(l);
		return;
	}
	if (copies >= 0 && l->copies < 0)
		take_copies(l, TAKE_FD(copies));
	if (packet.op == KEEPER_TABLE) {
		take_table(l, &packet);
	} else if (packet.op == KEEPER_SIGNAL) {
		l->signal = packet.signal;
		l->has_signal = true;
	}
	proceed(l);
}

static int link_connect(struct pids_links *links, pid_t job, struct pids_link **ret_link)
{
	_cleanup_close_ int sock = unix_connect(SOCK_SEQPACKET | SOCK_NONBLOCK, "%s",
						PATH_OF(links->svc, job));
	_cleanup_free_ struct pids_link *l = calloc(1, sizeof(*l));
	const int r = l ? sock_link_open(&l->keeper, links->svc->loop, TAKE_FD(sock), on_readable,
					 l) :
			  -ENOMEM;

	if (r)
		return r;
	l->links = links;
	l->job = job;
	l->is_open = true;
	l->copies = -1;
	l->users = 1;
	LL_PREPEND(links->list, l);
	*ret_link = TAKE_PTR(l);
	return 0;
}

/* The placeholder of job_parent.h, if it stands for the process of its pid at HOME; else 0. */
static pid_t find_parent(const struct guest *g, uint32_t home)
{
	const struct job_pid *parent = &g->job.parent;
	_cleanup_tree_ struct tree tree = { 0 };

	if (parent->cpid != cpid_make(g->svc->conf.pid_bits, home, parent->nspid) ||
	    tree_read(&tree, g->job.root))
		return 0;
	for (size_t i = 1; i < tree.nr; i++)
		if ((uint32_t)tree.procs[i].nspid == parent->nspid &&
		    tree_runs(tree.procs[i].pid, "cfs-job"))
			return tree.procs[i].pid;
	return 0;
}

static int spawn(const struct guest *g, int job_socket, int copies)
{
	const char *path = PATH_OF(g->svc, g->job.root);
	_cleanup_close_ int listener = unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0600, 4, "%s",
						   path);
	_cleanup_close_ int pids = open(PROC_PATH("%d/ns/pid", g->job.root), O_RDONLY | O_CLOEXEC);
	_cleanup_close_ int mounts = open(PROC_PATH("%d/ns/mnt", g->job.root),
					  O_RDONLY | O_CLOEXEC);
	int r;

	if (listener < 0)
		return listener;
	if (pids < 0 || mounts < 0)
		return -errno;
	r = service_spawn(g->svc,
			  (struct spawn_options){ SPAWN_ARGS(KEEPER_PROGRAM, path),
						  SPAWN_FDS(-1, -1, STDERR_FILENO, listener, pids,
							    mounts, job_socket, copies),
						  .is_detached = true });
	if (r > 0 && g->cgroup[0])
		r = cgroup_join_daemons(g->cgroup, r);
	return r < 0 ? r : 0;
}

/* Before its first answer, a mount in the job could reach the node. After an error cfs-pids ends.
 */
static void job_answered(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct pids_link *l = ctx;

	(void)rep;
	(void)fd;
	l->has_namespaces = !status;
	tell_table(l);
	link_put(l);
}

static int link_new(struct pids_links *links, const struct guest *g, struct pids_link **ret_link)
{
	_cleanup_close_ int copies = proc_copies_new();
	struct pids_link *l = NULL;
	int pair[2], r;

	if (copies < 0)
		return copies;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -errno;
	r = spawn(g, pair[1], copies);
	if (!r)
		r = link_connect(links, g->job.root, &l);
	if (!r)
		r = jobctl_ask(g->jc, JOB_PIDS, NULL, pair[0], job_answered, l);
	close(pair[0]);
	close(pair[1]);
	if (r) {
		unlink(PATH_OF(g->svc, g->job.root));
		return r;
	}
	l->users++;
	take_copies(l, TAKE_FD(copies));
	*ret_link = l;
	return 0;
}

struct pids_link *pids_link_of(const struct pids_links *links, const struct guest *g)
{
	return link_of(links, g->job.root);
}

int pids_link_set(struct pids_links *links, const struct guest *g, const struct pid_table *table,
		  const struct wire_blob *copies, bool is_restored)
{
	struct pids_link *l = pids_link_of(links, g);
	const int r = l ? 0 : link_new(links, g, &l);

	if (r)
		return r;
	l->is_restored = is_restored;
	l->parent = is_restored ? find_parent(g, table->home) : 0;
	l->move_serial = l->serial + 1;
	return set_table(l, table, copies);
}

void pids_link_vacate(struct pids_link *l)
{
	for (size_t i = 0; i < l->table.nr; i++)
		l->table.v[i].flags |= PID_HELD_BACK;
	l->table.spare = 0;
	l->move_serial = ++l->serial;
	tell_table(l);
}

const struct pid_table *pids_link_table(const struct pids_link *l)
{
	return l->table.home ? &l->table : NULL;
}

int pids_link_copies(const struct pids_link *l)
{
	return l->copies;
}

void pids_links_start(struct pids_links *links, struct service *svc)
{
	_cleanup_dir_ DIR *dir = opendir(svc->jobs_dir);

	links->svc = svc;
	links->searches = (struct pids_searches){ svc->loop, warn_of_search, links };
	DIR_FOREACH(dir, e) {
		char *suffix;
		const pid_t job = (pid_t)strtol(e->d_name, &suffix, 10);
		struct pids_link *l;

		if (!strcmp(suffix, SOCKET_SUFFIX) && link_connect(links, job, &l) == -ECONNREFUSED)
			unlink(PATH_OF(svc, job));
	}
}
