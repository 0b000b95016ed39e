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
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/pids/keeper.h"
#include "migrate/process/tree.h"

#define SOCKET_SUFFIX ".pids"

enum { RETRY_MS = 500, CALL_TIMEOUT_MS = 15000, SOCKET_PATH_MAX = 256 };

struct pids_link {
	struct pids_links *links;
	char path[SOCKET_PATH_MAX];
	int sock; /* -1: cfs-pids has ended */
	uv_poll_t poll;
	uv_timer_t retry;
	unsigned users; /* the two handles, and calls under way */
	pids_link_ready ready;
	void *ctx;
	bool is_watching, has_signal, is_signalling;
	bool is_stale; /* cfs-pids has not got this table yet */
	struct keeper_signal signal;
	struct pid_table table; /* home 0: not known yet */
	struct pids_link *next;
};

static void on_retry(uv_timer_t *timer);

static void link_put(struct pids_link *l)
{
	if (--l->users == 0)
		free(l);
}

static void handle_closed(uv_handle_t *handle)
{
	link_put(handle->data);
}

static void report(struct pids_link *l, int error)
{
	const pids_link_ready ready = l->ready;

	l->ready = NULL;
	if (ready)
		ready(l->ctx, error);
}

static void link_close(struct pids_link *l)
{
	/* cfs-pids removes its socket when it ends in order. */
	if (unlink(l->path) == 0)
		log_error("migrate",
			  "cfs-pids of %s has died: that job no longer sees processes at home end, "
			  "and cannot signal them",
			  l->path);
	LL_DELETE(l->links->list, l);
	uv_close((uv_handle_t *)&l->poll, handle_closed);
	uv_close((uv_handle_t *)&l->retry, handle_closed);
	close(TAKE_FD(l->sock));
	report(l, -ECONNRESET);
}

static bool tell(const struct pids_link *l, enum keeper_op op)
{
	const struct keeper_packet packet = { .op = op, .table = l->table };

	return send(l->sock, &packet, sizeof(packet), MSG_NOSIGNAL) >= 0;
}

/* ---- calls to home ---- */

static void call_ended(struct pids_link *l, int status)
{
	if (l->sock >= 0)
		uv_timer_start(&l->retry, on_retry, status ? RETRY_MS : 0, 0);
	link_put(l);
}

/* Without an answer the table stays: the processes may still run. */
static void watch_answered(void *ctx, int status, const void *msg)
{
	const struct msg_pids_watch_rep *rep = msg;
	struct pids_link *l = ctx;

	if (!status)
		status = pid_table_unpack(rep->table.p, rep->table.len, &l->table);
	l->is_stale |= !status;
	l->is_watching = false;
	call_ended(l, status);
}

static void watch(struct pids_link *l)
{
	uint8_t bytes[PID_TABLE_PACKED_MAX];
	const struct msg_pids_watch_req req = { { bytes,
						  (uint32_t)pid_table_pack(&l->table, bytes) } };

	l->is_watching = true;
	l->users++;
	service_call(l->links->svc, l->table.home, MSG_pids_watch, &req, CALL_TIMEOUT_MS,
		     watch_answered, l);
}

static void finish_signal(struct pids_link *l)
{
	l->has_signal = l->sock >= 0 && !tell(l, KEEPER_SIGNAL);
}

/* kill(2) has returned long ago, so nobody is left to hear of an error in the reply. */
static void signal_answered(void *ctx, int status, const void *rep)
{
	struct pids_link *l = ctx;

	(void)rep;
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
						 .by = s->by };

	l->is_signalling = true;
	l->users++;
	service_call(l->links->svc, l->table.home, MSG_pids_signal, &req, CALL_TIMEOUT_MS,
		     signal_answered, l);
}

static void proceed(struct pids_link *l)
{
	const bool is_removed = config_node_was_removed(l->links->svc->config, l->table.home);

	if (is_removed) {
		l->is_stale |= l->table.nr > 0;
		l->table.nr = 0;
		if (l->has_signal && !l->is_signalling)
			finish_signal(l);
	}
	if (l->is_stale)
		l->is_stale = !tell(l, KEEPER_TABLE);
	if (!is_removed && l->has_signal && !l->is_signalling)
		send_signal(l);
	if (!is_removed && !l->is_watching)
		watch(l);
}

static void on_retry(uv_timer_t *timer)
{
	proceed(timer->data);
}

/* ---- cfs-pids ---- */

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct pids_link *l = poll->data;
	struct keeper_packet packet;
	const ssize_t n = status ? 0 : recv(l->sock, &packet, sizeof(packet), 0);

	(void)events;
	if (n < 0 && errno == EAGAIN)
		return;
	if (n != sizeof(packet) || packet.table.nr > PID_TABLE_MAX) {
		link_close(l);
		return;
	}
	if (packet.op == KEEPER_TABLE) {
		l->table = packet.table;
		report(l, packet.error);
	} else if (packet.op == KEEPER_SIGNAL) {
		l->signal = packet.signal;
		l->has_signal = true;
	}
	proceed(l);
}

static int link_connect(struct pids_links *links, const char *path, struct pids_link **ret_link)
{
	_cleanup_close_ int sock = unix_connect(SOCK_SEQPACKET | SOCK_NONBLOCK, "%s", path);
	struct pids_link *l;

	if (sock < 0)
		return sock;
	l = calloc(1, sizeof(*l));
	if (!l)
		return -ENOMEM;
	l->links = links;
	l->sock = TAKE_FD(sock);
	l->users = 2;
	snprintf(l->path, sizeof(l->path), "%s", path);
	uv_timer_init(links->svc->loop, &l->retry);
	uv_poll_init(links->svc->loop, &l->poll, l->sock);
	l->poll.data = l->retry.data = l;
	uv_poll_start(&l->poll, UV_READABLE, on_readable);
	LL_PREPEND(links->list, l);
	*ret_link = l;
	return 0;
}

/* Named after the cfs-job, because a move that is tried again has the same job id. */
static void path_of(const struct guest *g, char ret_path[SOCKET_PATH_MAX])
{
	snprintf(ret_path, SOCKET_PATH_MAX, "%s/%d" SOCKET_SUFFIX, g->svc->jobs_dir, g->job.root);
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

static int spawn(const struct guest *g, const char *path, pid_t parent)
{
	_cleanup_close_ int listener = unix_listen(SOCK_SEQPACKET | SOCK_NONBLOCK, 0600, 4, "%s",
						   path);
	_cleanup_close_ int ns = open(PROC_PATH("%d/ns/pid", g->job.root), O_RDONLY | O_CLOEXEC);
	int pair[2], r;

	if (listener < 0)
		return listener;
	if (ns < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -errno;
	r = jobctl_ask(g->jc, JOB_PIDS, NULL, pair[0], NULL, NULL);
	if (!r)
		r = service_spawn(g->svc,
				  (struct spawn_options){
					  SPAWN_ARGS(KEEPER_PROGRAM, path,
						     SPAWN_NUMBER("%d", parent)),
					  SPAWN_FDS(-1, -1, STDERR_FILENO, listener, ns, pair[1]),
					  .is_detached = true });
	close(pair[0]);
	close(pair[1]);
	if (r > 0 && g->cgroup[0])
		r = cgroup_join_daemons(g->cgroup, r);
	return r < 0 ? r : 0;
}

int pids_link_new(struct pids_links *links, const struct guest *g, const struct pid_table *table,
		  pids_link_ready ready, void *ctx)
{
	char path[SOCKET_PATH_MAX];
	struct pids_link *l;
	int r;

	path_of(g, path);
	r = spawn(g, path, find_parent(g, table->home));
	if (!r)
		r = link_connect(links, path, &l);
	if (r) {
		unlink(path);
		return r;
	}
	l->table = *table;
	if (!tell(l, KEEPER_TABLE))
		return -errno;
	l->ready = ready;
	l->ctx = ctx;
	return 0;
}

const struct pid_table *pids_link_table(const struct pids_links *links, const struct guest *g)
{
	char path[SOCKET_PATH_MAX];
	const struct pids_link *l;

	path_of(g, path);
	LL_FOREACH(links->list, l)
		if (!strcmp(l->path, path))
			return l->table.home ? &l->table : NULL;
	return NULL;
}

void pids_links_start(struct pids_links *links, struct service *svc)
{
	_cleanup_dir_ DIR *dir = opendir(svc->jobs_dir);

	links->svc = svc;
	DIR_FOREACH(dir, e) {
		const char *suffix = strrchr(e->d_name, '.'),
			   *path = PATH_JOIN(svc->jobs_dir, e->d_name);
		struct pids_link *l;

		if (suffix && !strcmp(suffix, SOCKET_SUFFIX) &&
		    link_connect(links, path, &l) == -ECONNREFUSED)
			unlink(path);
	}
}
