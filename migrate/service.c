/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The messages that anybody may send: goto, cantmove, where. A process is found here, or the question goes on to the
 * node it left to, or was born on.
 */
#include "migrate/guest/away_check.h"
#include "migrate/service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/client/doors.h"
#include "cluster/config/node_name.h"
#include "cluster/local/process.h"
#include "common/input.h"
#include "common/log.h"
#include "migrate/move/cpu_check.h"
#include "migrate/plan/digest.h"
#include "migrate/dump/images.h"
#include "migrate/context/context.h"
#include "migrate/context/quorum.h"
#include "migrate/door.h"
#include "migrate/guest/guest.h"
#include "migrate/guest/home_serve.h"
#include "migrate/holds.h"
#include "migrate/move/load.h"
#include "migrate/move/source.h"
#include "migrate/move/target.h"
#include "migrate/move/transfer.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/tree.h"
#include "migrate/run.h"
#include "migrate/deputy/order.h"
#include "wire/errors.h"

#define HOPS_MAX 3
#define TICK_MS 500
#define CONNECT_MS 3000
#define FORWARD_TIMEOUT_MS 0 /* as long as the connection lives: a move of much memory takes its time */

/* Where a process is: here (pid != 0), or perhaps on another node. */
struct place {
	pid_t pid;
	struct guest *guest;
	uint32_t node;
};

/* A plain pid is one of this node's, and stays the name of who has left: it becomes a cluster pid. -ESRCH: nowhere that we know of. */
static int locate(struct service *svc, uint32_t *cpid, struct place *ret)
{
	struct guest *guest = NULL;
	struct process_place at;
	struct tree_proc proc;

	if (!cpid_is_cluster(svc->conf.pid_bits, *cpid))
		*cpid = cpid_make(svc->conf.pid_bits, svc->conf.node_id, *cpid);
	jobs_refresh(svc->registry);
	at = process_find(svc->registry, svc->conf.pid_bits, svc->conf.node_id, *cpid, (uint32_t)guest_find_cpid(svc, *cpid, &guest));
	if (at.node == svc->conf.node_id && !guest) {
		if (!at.pid || tree_proc_read((pid_t)at.pid, &proc))
			return -ESRCH;
		/* ps(1) of this node shows the processes of jobs by such pids, so users name them that way. */
		guest = guest_by_pidns(svc, tree_namespace((pid_t)at.pid, "pid"));
	}
	*ret = (struct place){ (pid_t)at.pid, guest, at.node };
	return 0;
}

static uint32_t cpid_of(struct service *svc, const struct place *p)
{
	struct tree_proc proc;

	if (p->guest && tree_proc_read(p->pid, &proc) == 0)
		return job_cpid(&p->guest->job, svc->conf.pid_bits, svc->conf.node_id, (uint32_t)proc.nspid, (uint32_t)p->pid);
	return cpid_make(svc->conf.pid_bits, svc->conf.node_id, (uint32_t)p->pid);
}

/* ---- passing on ---- */

struct forward {
	struct rpc_req *rq;
	enum msg_type type;
	union {
		struct msg_goto_req go;
		struct msg_goto_flags_req go_flags;
		struct msg_cantmove_req cantmove;
		struct msg_where_req where;
	} req;
};

/* The replies all begin with the error, and say no more when there is one. */
static void reply_error(struct rpc_req *rq, enum msg_type type, int error, const char *reason)
{
	uint32_t status = wire_status_from_errno(error);
	struct msg_goto_rep go = { .error = status, .reason = reason };
	struct msg_cantmove_rep cantmove = { .error = status, .reasons = { reason, (uint32_t)strlen(reason) } };
	struct msg_where_rep where = { .error = status };

	switch ((int)type) {
	case MSG_goto: rpc_reply(rq, 0, &go); break;
	case MSG_goto_flags: rpc_reply(rq, 0, &(struct msg_goto_flags_rep){ .error = status, .reason = reason }); break;
	case MSG_cantmove: rpc_reply(rq, 0, &cantmove); break;
	default: rpc_reply(rq, 0, &where);
	}
}

static void forwarded(void *ctx, int status, const void *rep)
{
	struct forward *f = ctx;

	if (status == -ENXIO)
		reply_error(f->rq, f->type, -ESRCH, "there is no such process: its pid belongs to no node of the cluster");
	else if (status)
		reply_error(f->rq, f->type, status, "the node of the process cannot be reached: see cfs status");
	else
		rpc_reply(f->rq, 0, rep);
	free(f);
}

static void forward_ready(void *ctx, int status, struct rpc_conn *conn)
{
	struct forward *f = ctx;

	if (!status)
		status = rpc_call(conn, f->type, &f->req, FORWARD_TIMEOUT_MS, forwarded, f);
	if (status)
		forwarded(f, status, NULL);
}

static void forward(struct service *svc, uint32_t node, struct rpc_req *rq, enum msg_type type, const void *req, size_t size,
		    unsigned hops)
{
	struct forward *f = hops < HOPS_MAX ? calloc(1, sizeof(*f)) : NULL;

	if (!f) {
		reply_error(rq, type, hops < HOPS_MAX ? -ENOMEM : -ELOOP, "cannot find the node on which the process runs");
		return;
	}
	f->rq = rq;
	f->type = type;
	memcpy(&f->req, req, size); /* its strings live until the reply */
	service_connect(svc, node, forward_ready, f);
}

/* ---- goto ---- */

static const struct config_node *named_node(struct service *svc, const char *name, const struct place *p)
{
	if (!strcmp(name, "home"))
		return service_node(svc, p->guest ? p->guest->job.home : svc->conf.node_id);
	return config_node_called(svc->config, name);
}

static void goto_done(void *ctx, int error, const char *reason)
{
	reply_error(ctx, MSG_goto, error, reason);
}

static void goto_flags_done(void *ctx, int error, const char *reason)
{
	reply_error(ctx, MSG_goto_flags, error, reason);
}

static void goto_here(struct service *svc, struct rpc_req *rq, const struct msg_goto_req *req, uint32_t flags, source_done done,
		      const struct place *p)
{
	const struct config_node *n = named_node(svc, req->node, p);
	struct source_params params = { .root = p->pid, .guest = p->guest, .uid = req->uid };
	char text[REASON_MAX];

	/* Who may kill it may move it. */
	if (process_may_signal("/proc", p->pid, req->uid) < 0) {
		done(rq, -EPERM, "only root and its owner may move or save a process");
	} else if (*req->save) {
		params.cpid = cpid_of(svc, p);
		params.save = req->save;
		source_start(svc, &params, done, rq);
	} else if (!n) {
		char why[NODE_NAME_WHY_MAX];

		done(rq, -ENOENT, node_name_explain(svc->config, input_of(req->node), why));
	} else if (n->id == svc->conf.node_id) {
		done(rq, 0, "");
	} else if (n->state != NODE_UP) {
		snprintf(text, sizeof(text), "%s cannot be reached: it is %s", n->name, node_state_name(n->state));
		done(rq, -EHOSTUNREACH, text);
	} else {
		params.cpid = cpid_of(svc, p);
		params.writer = cpid_node(svc->conf.pid_bits, req->writer) == svc->conf.node_id ? (pid_t)cpid_pid(svc->conf.pid_bits, req->writer) : 0;
		params.target = n->id;
		params.dry = flags & GOTO_DRY;
		params.lazy = flags & GOTO_LAZY;
		source_start(svc, &params, done, rq);
	}
}

/* A copy that waits here for its source's word: only who knows that this will never come may let it run. */
static void goto_held(struct rpc_req *rq, const struct msg_goto_req *req, struct target *t)
{
	char text[REASON_MAX];

	if (!req->force) {
		snprintf(text, sizeof(text), "the process is suspended until %s confirms the move: start that node, or use "
			 "--force if it is off for good", target_source_name(t));
		reply_error(rq, MSG_goto, -EBUSY, text);
	} else if (req->uid) {
		reply_error(rq, MSG_goto, -EPERM, "only root may use --force");
	} else {
		target_force(t);
		reply_error(rq, MSG_goto, 0, "");
	}
}

static void on_goto(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_goto_req *req = msg;
	struct service *svc = ctx;
	struct msg_goto_req next = *req;
	struct target *held = target_held(svc, req->cpid);
	struct place p;

	(void)conn;
	if (held || req->force) {
		if (held)
			goto_held(rq, req, held);
		else
			reply_error(rq, MSG_goto, -ESRCH, "--force: this node has no suspended migration of that process");
		return;
	}
	if (locate(svc, &next.cpid, &p)) {
		reply_error(rq, MSG_goto, -ESRCH, "there is no such process");
		return;
	}
	if (p.pid) {
		goto_here(svc, rq, req, req->dry ? GOTO_DRY : 0, goto_done, &p);
		return;
	}
	next.hops++;
	forward(svc, p.node, rq, MSG_goto, &next, sizeof(next), req->hops);
}

static void on_goto_flags(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_goto_flags_req *req = msg;
	const struct msg_goto_req go = { .cpid = req->cpid, .node = req->node, .uid = req->by.uid, .writer = req->writer, .save = "" };
	struct msg_goto_flags_req next = *req;
	struct service *svc = ctx;
	struct place p;

	(void)conn;
	next.hops++;
	if (req->flags & ~(uint32_t)GOTO_KNOWN)
		goto_flags_done(rq, -ENOSYS, "");
	else if (target_held(svc, req->cpid))
		goto_flags_done(rq, -EBUSY, "the process is being moved already");
	else if (locate(svc, &next.cpid, &p))
		goto_flags_done(rq, -ESRCH, "there is no such process");
	else if (p.pid)
		goto_here(svc, rq, &go, req->flags, goto_flags_done, &p);
	else
		forward(svc, p.node, rq, MSG_goto_flags, &next, sizeof(next), req->hops);
}

/* ---- cantmove, where ---- */

static void cantmove_planned(void *ctx, int error, struct tree *tree, const struct plan_logs *logs, char *reasons)
{
	(void)tree;
	(void)logs;
	reply_error(ctx, MSG_cantmove, error, reasons ? reasons : "");
}

static void cantmove_here(struct service *svc, struct rpc_req *rq, const struct place *p)
{
	struct source_params params = { .root = p->pid, .guest = p->guest };
	int r = source_plan(svc, &params, cantmove_planned, rq);

	if (r)
		reply_error(rq, MSG_cantmove, r, "");
}

static void on_cantmove(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_cantmove_req *req = msg;
	struct msg_cantmove_req next = *req;
	struct service *svc = ctx;
	struct target *held = target_held(svc, req->cpid);
	char text[REASON_MAX];
	struct place p;

	(void)conn;
	if (held) {
		snprintf(text, sizeof(text), "held until %s confirms the move: wait for that node\n", target_source_name(held));
		reply_error(rq, MSG_cantmove, 0, text);
		return;
	}
	if (locate(svc, &next.cpid, &p)) {
		reply_error(rq, MSG_cantmove, -ESRCH, "there is no such process");
		return;
	}
	if (p.pid) {
		cantmove_here(svc, rq, &p);
		return;
	}
	next.hops++;
	forward(svc, p.node, rq, MSG_cantmove, &next, sizeof(next), req->hops);
}

static void on_where(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_where_req *req = msg;
	struct msg_where_req next = *req;
	struct msg_where_rep rep = { 0 };
	struct service *svc = ctx;
	struct place p;

	(void)conn;
	if (locate(svc, &next.cpid, &p)) {
		reply_error(rq, MSG_where, -ESRCH, "");
	} else if (p.pid) {
		rep.node = svc->conf.node_id;
		rpc_reply(rq, 0, &rep);
	} else {
		next.hops++;
		forward(svc, p.node, rq, MSG_where, &next, sizeof(next), req->hops);
	}
}

/* ---- life ---- */

static void accepted_up(void *ctx, struct rpc_conn *conn)
{
	(void)ctx;
	(void)conn;
}

static void accepted_down(void *ctx, struct rpc_conn *conn, int err)
{
	const struct rpc_peer *peer = rpc_conn_peer(conn);

	(void)err;
	run_conn_down(ctx, conn);
	home_conn_down(ctx, conn);
	if (peer->role == RPC_ROLE_NODE && peer->node_id)
		target_peer_lost(ctx, peer->node_id);
}

static const struct rpc_conn_events accepted = { .up = accepted_up, .down = accepted_down };

static const struct guest_events guest_events = {
	.gone = sources_guest_gone,
	.down_while_received = target_guest_down,
	.adopted_while_received = target_adopt,
	.all_adopted = sources_restart,
};

static void dialled_down(void *ctx, uint32_t node, int err)
{
	log_debug("migrate", "connection to %s: %s", service_node_name(ctx, node), wire_error_text(err));
	source_peer_lost(ctx, node);
}

static void on_tick(uv_timer_t *timer)
{
	struct service *svc = timer->data;
	char jobs[CGROUP_PATH_MAX];

	quorum_tick(svc);
	sources_tick(svc);
	targets_tick(svc);
	away_check_tick(svc);
	holds_update(svc);
	if (cgroup_jobs(jobs) == 0)
		cgroup_sweep(jobs);
	run_tick(svc);
	home_tick(svc);
	door_tick(svc);
}

static int make_dirs(struct service *svc)
{
	int r;

	snprintf(svc->images_dir, sizeof(svc->images_dir), "%s/images", svc->conf.run_dir);
	snprintf(svc->jobs_dir, sizeof(svc->jobs_dir), "%s/jobs", svc->conf.run_dir);
	if ((mkdir(svc->conf.run_dir, 0755) && errno != EEXIST) || (mkdir(svc->jobs_dir, 0700) && errno != EEXIST))
		return -errno;
	r = images_base(svc->images_dir);
	if (r)
		log_error("migrate", "cannot prepare %s: %s", svc->images_dir, strerror(-r));
	return r;
}

int service_new(uv_loop_t *loop, struct rpc *rpc, const struct service_conf *conf, struct service **ret_svc)
{
	struct service *svc = calloc(1, sizeof(*svc));
	int r;

	if (!svc)
		return -ENOMEM;
	svc->loop = loop;
	svc->rpc = rpc;
	svc->conf = *conf;
	svc->guest_events = &guest_events;
	r = make_dirs(svc);
	if (!r)
		r = jobs_new(conf->state_dir, &svc->registry);
	if (!r)
		r = digests_new(&svc->digests);
	if (!r)
		r = peers_new(&(struct peers_conf){ rpc, PORT_MIGRATE, CONNECT_MS, dialled_down, svc }, &svc->peers);
	if (r) {
		free(svc);
		return r;
	}
	service_follow_config(svc);
	quorum_handle(svc, MSG_goto, on_goto);
	quorum_handle(svc, MSG_goto_flags, on_goto_flags);
	rpc_handle(rpc, MSG_cantmove, on_cantmove, svc);
	rpc_handle(rpc, MSG_where, on_where, svc);
	rpc_on_accept(rpc, &accepted, svc);
	target_handlers(svc);
	away_check_handlers(svc);
	cpu_check_handlers(svc);
	transfers_handlers(svc);
	run_handlers(svc);
	guest_handlers(svc);
	home_handlers(svc);
	load_handlers(svc);
	uv_timer_init(loop, &svc->tick);
	svc->tick.data = svc;
	uv_timer_start(&svc->tick, on_tick, TICK_MS, TICK_MS);
	r = door_open(svc);
	if (r)
		log_warn("migrate", "users cannot start jobs: %s/" ORDER_SOCKET ": %s", conf->run_dir, strerror(-r));
	guests_adopt(svc);
	*ret_svc = svc;
	return 0;
}

void service_follow_config(struct service *svc)
{
	config_set(&svc->config, confwatch_config(svc->conf.watch));
	doors_set_config(svc->rpc, &svc->config);
}
