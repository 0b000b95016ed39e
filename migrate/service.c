/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The start of cfs-migrated's parts, and the requests about a process: goto, cantmove, depends, where. */
#include "common/proc.h"
#include "migrate/guest/away_check.h"
#include "migrate/files/daemon/guest_home.h"
#include "migrate/guest/pins.h"
#include "migrate/service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/client/doors.h"
#include "cluster/config/node_name.h"
#include "cluster/local/process.h"
#include "common/cleanup.h"
#include "common/input.h"
#include "common/fault.h"
#include "common/log.h"
#include "migrate/balance/balancer.h"
#include "migrate/balance/best.h"
#include "migrate/balance/files.h"
#include "migrate/declared/daemon/declared.h"
#include "migrate/events/disk_events.h"
#include "migrate/move/cpu_check.h"
#include "migrate/move/mount_check.h"
#include "migrate/pair/control.h"
#include "migrate/pair/pair.h"
#include "migrate/plan/digest.h"
#include "migrate/dump/images.h"
#include "migrate/guest/context.h"
#include "migrate/guest/quorum.h"
#include "migrate/door.h"
#include "migrate/events/events.h"
#include "migrate/guest/guest.h"
#include "migrate/files/daemon/home_serve.h"
#include "migrate/holds.h"
#include "migrate/inventory.h"
#include "migrate/move/load.h"
#include "migrate/move/source.h"
#include "migrate/move/source_depends.h"
#include "migrate/move/target.h"
#include "migrate/transfers/transfer_list.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/limits_v1.h"
#include "migrate/process/tree.h"
#include "migrate/plan/depends.h"
#include "migrate/progress.h"
#include "migrate/route.h"
#include "migrate/run.h"
#include "migrate/standby.h"
#include "migrate/deputy/order.h"
#include "migrate/vm/disk_guard.h"
#include "migrate/vm/vm.h"
#include "wire/errors.h"

#define TICK_MS 500
#define SWEEP_TICKS 10
#define IDLE_SWEEP_TICKS 120
#define CONNECT_MS 3000

/* ---- goto ---- */

static const struct config_node *named_node(struct service *svc, const char *name, const struct location *p)
{
	if (!strcmp(name, "home"))
		return service_node(svc, p->guest ? p->guest->job.home : svc->conf.node_id);
	return config_node_called(svc->config, name);
}

static void goto_done(void *ctx, int error, const char *reason)
{
	route_reply(ctx, MSG_goto, error, reason);
}

/* A goto or goto_flags to `best`. Once the node is chosen, its handler runs again with that name. */
struct goto_best {
	struct service *svc;
	struct rpc_req *rq;
	enum msg_type type;
	rpc_handler handler;
	struct msg_goto_req plain;
	struct msg_goto_flags_req with_flags;
};

static void best_chosen(void *ctx, int error, uint32_t node, const char *reason)
{
	_cleanup_free_ struct goto_best *g = ctx;
	struct location p;

	g->plain.node = g->with_flags.node = service_node_name(g->svc, node);
	if (error)
		route_reply(g->rq, g->type, error, reason);
	else if (!route_locate(g->svc, g->type == MSG_goto ? &g->plain.cpid : &g->with_flags.cpid, &p) && !p.pid)
		route_reply(g->rq, g->type, -EBUSY, "the process is being moved already");
	else
		g->handler(g->svc, NULL, g->rq, g->type == MSG_goto ? (void *)&g->plain : &g->with_flags);
}

static bool asks_for_best(struct service *svc, const char *node, const struct location *p, uint32_t uid)
{
	return p->pid && node_name_is_best(svc->config, input_of(node)) && process_may_signal("/proc", p->pid, uid) == 0;
}

static void goto_best(const struct goto_best *request, const struct location *p, bool is_dry)
{
	struct goto_best *g = malloc(sizeof(*g));

	if (!g) {
		route_reply(request->rq, request->type, -ENOMEM, "out of memory");
		return;
	}
	*g = *request;
	best_choose(g->svc, &(struct best_request){ .root = p->pid, .cpid = route_cpid(g->svc, p), .is_dry = is_dry }, best_chosen, g);
}

/* PARAMS has the flags and `depends`; the rest comes from REQ and P. */
static void goto_here(struct service *svc, const struct msg_goto_req *req, const struct location *p, struct source_params params,
		      source_done done, void *ctx)
{
	const struct config_node *n = named_node(svc, req->node, p);
	char text[REASON_MAX];

	params.root = p->pid;
	params.guest = p->guest;
	params.uid = req->uid;
	params.asker = req->writer;
	/* Who may kill it may move it. */
	if (process_may_signal("/proc", p->pid, req->uid) < 0) {
		done(ctx, -EPERM, "only root and its owner may move or save a process");
	} else if (*req->save) {
		params.cpid = route_cpid(svc, p);
		params.kind = SOURCE_CHECKPOINT;
		params.save = req->save;
		params.save_ends = req->ends;
		params.save_files = req->files && *req->files ? req->files : NULL;
		source_start(svc, &params, done, ctx);
	} else if (!n) {
		char why[NODE_NAME_WHY_MAX];

		done(ctx, -ENOENT, node_name_explain(svc->config, input_of(req->node), why));
	} else if (n->id == svc->conf.node_id) {
		done(ctx, 0, "");
	} else if (n->state != NODE_UP) {
		snprintf(text, sizeof(text), "%s cannot be reached: it is %s", n->name, node_state_name(n->state));
		done(ctx, -EHOSTUNREACH, text);
	} else {
		params.cpid = route_cpid(svc, p);
		params.writer = cpid_node(svc->conf.pid_bits, req->writer) == svc->conf.node_id ? (pid_t)cpid_pid(svc->conf.pid_bits, req->writer) : 0;
		params.target = n->id;
		source_start(svc, &params, done, ctx);
	}
}

static const char *held_reason(struct target *t, char text[REASON_MAX])
{
	snprintf(text, REASON_MAX, "the process is suspended until %s confirms the move: start that node, or use "
		 "--force if it is off for good", target_source_name(t));
	return text;
}

/* A copy that waits here for its source's word: only who knows that this will never come may let it run. */
static void goto_held(struct rpc_req *rq, const struct msg_goto_req *req, struct target *t)
{
	char text[REASON_MAX];

	if (!req->force) {
		route_reply(rq, MSG_goto, -EBUSY, held_reason(t, text));
	} else if (req->uid) {
		route_reply(rq, MSG_goto, -EPERM, "only root may use --force");
	} else {
		target_force(t);
		route_reply(rq, MSG_goto, 0, "");
	}
}

static void on_goto(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_goto_req *req = msg;
	struct service *svc = ctx;
	struct msg_goto_req next = *req;
	struct target *held = target_held(svc, req->cpid);
	struct location p;

	(void)conn;
	if (held || req->force) {
		if (held)
			goto_held(rq, req, held);
		else
			route_reply(rq, MSG_goto, -ESRCH, "--force: this node has no suspended migration of that process");
		return;
	}
	if (route_locate(svc, &next.cpid, &p)) {
		route_reply(rq, MSG_goto, -ESRCH, "there is no such process");
		return;
	}
	if (asks_for_best(svc, req->node, &p, req->uid)) {
		goto_best(&(struct goto_best){ svc, rq, MSG_goto, on_goto, .plain = *req }, &p, req->dry);
		return;
	}
	if (p.pid) {
		goto_here(svc, req, &p, (struct source_params){ .dry = req->dry }, goto_done, rq);
		return;
	}
	next.hops++;
	route_forward(svc, p.node, rq, MSG_goto, &next, sizeof(next), req->hops);
}

/* A request whose answer lists dependencies. */
struct listing {
	struct service *svc;
	struct rpc_req *rq;
	struct depends depends;
	bool is_brief; /* without the details */
	uint32_t target; /* of a dry run */
};

static struct listing *listing_new(struct service *svc, struct rpc_req *rq, enum msg_type type)
{
	struct listing *l = malloc(sizeof(*l));

	if (l)
		*l = (struct listing){ .svc = svc, .rq = rq };
	else
		route_reply(rq, type, -ENOMEM, "out of memory");
	return l;
}

static void listing_reply(struct listing *l, enum msg_type type, int error, const char *reason)
{
	_cleanup_free_ char *text = error ? NULL : source_depends_format(l->svc, &l->depends, l->target, l->is_brief);
	struct wire_blob lines = { text, text ? (uint32_t)strlen(text) : 0 };

	if (!text)
		route_reply(l->rq, type, error ? error : -ENOMEM, error ? reason : "out of memory");
	else if (type == MSG_depends)
		rpc_reply(l->rq, 0, &(struct msg_depends_rep){ .lines = lines });
	else
		rpc_reply(l->rq, 0, &(struct msg_goto_flags_rep){ .reason = reason, .depends = lines });
	depends_release(&l->depends);
	free(l);
}

static void goto_flags_done(void *ctx, int error, const char *reason)
{
	route_reply(ctx, MSG_goto_flags, error, reason);
}

static void dry_run_done(void *ctx, int error, const char *reason)
{
	listing_reply(ctx, MSG_goto_flags, error, reason);
}

/* The kernel's rule for /proc/PID/fd: the files of a process that is not dumpable belong to root. */
static bool may_inspect(pid_t pid, const struct wire_cred *by)
{
	struct stat st;

	return !by->uid || (!stat(PROC_PATH("%d/fd", pid), &st) && st.st_uid == by->uid && st.st_gid == by->gid);
}

static void goto_flags_here(struct service *svc, struct rpc_req *rq, const struct msg_goto_flags_req *req, const struct location *p)
{
	const struct msg_goto_req go = { .node = req->node, .uid = req->by.uid, .writer = req->writer, .save = "" };
	struct source_params params = { .dry = req->flags & GOTO_DRY, .lazy = req->flags & GOTO_LAZY };
	const struct config_node *target = named_node(svc, req->node, p);
	struct listing *l;

	if (!params.dry) {
		goto_here(svc, &go, p, params, goto_flags_done, rq);
		return;
	}
	l = listing_new(svc, rq, MSG_goto_flags);
	if (!l)
		return;
	l->is_brief = !may_inspect(p->pid, &req->by);
	l->target = target ? target->id : 0;
	params.depends = &l->depends;
	goto_here(svc, &go, p, params, dry_run_done, l);
}

static void on_goto_flags(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_goto_flags_req *req = msg;
	struct msg_goto_flags_req next = *req;
	struct service *svc = ctx;
	struct target *held = target_held(svc, req->cpid);
	char text[REASON_MAX];
	struct location p;

	(void)conn;
	next.hops++;
	if (req->flags & ~(uint32_t)GOTO_KNOWN)
		goto_flags_done(rq, -ENOSYS, "");
	else if (held)
		goto_flags_done(rq, -EBUSY, held_reason(held, text));
	else if (route_locate(svc, &next.cpid, &p))
		goto_flags_done(rq, -ESRCH, "there is no such process");
	else if (asks_for_best(svc, req->node, &p, req->by.uid))
		goto_best(&(struct goto_best){ svc, rq, MSG_goto_flags, on_goto_flags, .with_flags = *req }, &p, req->flags & GOTO_DRY);
	else if (p.pid)
		goto_flags_here(svc, rq, req, &p);
	else
		route_forward(svc, p.node, rq, MSG_goto_flags, &next, sizeof(next), req->hops);
}

/* ---- depends ---- */

static void depends_planned(void *ctx, int error, struct tree *tree, const struct plan_logs *logs, char *reasons)
{
	(void)tree;
	(void)logs;
	(void)reasons;
	listing_reply(ctx, MSG_depends, error, "");
}

static void depends_here(struct service *svc, struct rpc_req *rq, const struct location *p)
{
	struct listing *l = listing_new(svc, rq, MSG_depends);
	struct source_params params = { .root = p->pid, .guest = p->guest };
	int r;

	if (!l)
		return;
	params.depends = &l->depends;
	r = source_plan(svc, &params, depends_planned, l);
	if (r)
		listing_reply(l, MSG_depends, r, "");
}

static void on_depends(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_depends_req *req = msg;
	struct msg_depends_req next = *req;
	struct service *svc = ctx;
	struct location p;

	(void)conn;
	fault_hit(FAULT_depends_asked);
	next.hops++;
	if (route_locate(svc, &next.cpid, &p))
		route_reply(rq, MSG_depends, -ESRCH, "");
	else if (p.pid)
		depends_here(svc, rq, &p);
	else
		route_forward(svc, p.node, rq, MSG_depends, &next, sizeof(next), req->hops);
}

/* ---- cantmove, where ---- */

static void cantmove_planned(void *ctx, int error, struct tree *tree, const struct plan_logs *logs, char *reasons)
{
	(void)tree;
	(void)logs;
	route_reply(ctx, MSG_cantmove, error, reasons ? reasons : "");
}

static void cantmove_here(struct service *svc, struct rpc_req *rq, const struct location *p)
{
	struct source_params params = { .root = p->pid, .guest = p->guest };
	int r = source_plan(svc, &params, cantmove_planned, rq);

	if (r)
		route_reply(rq, MSG_cantmove, r, "");
}

static void on_cantmove(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_cantmove_req *req = msg;
	struct msg_cantmove_req next = *req;
	struct service *svc = ctx;
	struct target *held = target_held(svc, req->cpid);
	char text[REASON_MAX];
	struct location p;

	(void)conn;
	if (held) {
		snprintf(text, sizeof(text), "held until %s confirms the move: wait for that node\n", target_source_name(held));
		route_reply(rq, MSG_cantmove, 0, text);
		return;
	}
	if (route_locate(svc, &next.cpid, &p)) {
		route_reply(rq, MSG_cantmove, -ESRCH, "there is no such process");
		return;
	}
	if (p.pid) {
		cantmove_here(svc, rq, &p);
		return;
	}
	next.hops++;
	route_forward(svc, p.node, rq, MSG_cantmove, &next, sizeof(next), req->hops);
}

static void on_where(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_where_req *req = msg;
	struct msg_where_req next = *req;
	struct msg_where_rep rep = { 0 };
	struct service *svc = ctx;
	struct location p;

	(void)conn;
	if (route_locate(svc, &next.cpid, &p) || (p.pid && tree_has_ended(p.pid))) {
		route_reply(rq, MSG_where, -ESRCH, "");
	} else if (p.pid) {
		struct tree_proc proc;

		rep.node = svc->conf.node_id;
		rep.start = p.guest || tree_proc_read(p.pid, &proc) ? 0 : proc.start;
		rpc_reply(rq, 0, &rep);
	} else {
		next.hops++;
		route_forward(svc, p.node, rq, MSG_where, &next, sizeof(next), req->hops);
	}
}

static void on_balance_file(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_balance_file_req *req = msg;
	struct msg_balance_file_req next = *req;
	struct location p;

	(void)conn;
	next.hops++;
	if (!req->cpid)
		balance_cluster_file(ctx, rq, req);
	else if (route_locate(ctx, &next.cpid, &p))
		rpc_reply(rq, -ESRCH, NULL);
	else if (!p.pid)
		route_forward(ctx, p.node, rq, MSG_balance_file, &next, sizeof(next), req->hops);
	else if (!strcmp(req->file, "pair"))
		pair_control_file(ctx, rq, req, &(struct source_params){ p.pid, p.guest, route_cpid(ctx, &p) });
	else
		balance_process_file(ctx, rq, req, p.pid, p.guest);
}

/* ---- life ---- */

static void accepted_up(void *ctx, struct rpc_conn *conn)
{
	(void)ctx;
	(void)conn;
}

static void accepted_down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)err;
	run_conn_down(ctx, conn);
	home_conn_down(ctx, conn);
	target_peer_lost(ctx, conn);
}

static const struct rpc_conn_events accepted = { .up = accepted_up, .down = accepted_down };

static void guest_gone(struct guest *g)
{
	g->svc->ticks_since_job_end = 0;
	sources_guest_gone(g);
	vm_guest_gone(g);
	declared_guest_gone(g);
}

static void all_adopted(struct service *svc)
{
	sources_restart(svc);
	vms_adopt(svc);
	pairs_adopt(svc);
	declared_adopt(svc);
}

static const struct guest_events guest_events = {
	.spawned = declared_guest_spawned,
	.ended = guest_give_back_at_end,
	.gone = guest_gone,
	.down_while_received = target_guest_down,
	.adopted_while_received = target_adopt,
	.all_adopted = all_adopted,
};

static void dialled_down(void *ctx, uint32_t node, int err)
{
	log_debug("migrate", "connection to %s: %s", service_node_name(ctx, node), wire_error_text(err));
	source_peer_lost(ctx, node);
}

/* The target of a move or of a restart discards the job when the source's connection ends. */
static bool is_connection_needed(void *ctx, uint32_t node)
{
	return source_moves_to(ctx, node) || load_goes_to(ctx, node);
}

/* This costs more than all the rest of a tick, so it becomes rare soon after the last end of a job. */
static void sweep_cgroups(struct service *svc)
{
	unsigned ticks = ++svc->ticks_since_job_end;
	char jobs[CGROUP_PATH_MAX];

	if ((ticks <= SWEEP_TICKS || ticks % IDLE_SWEEP_TICKS == 0) && !declared_needs_empty_cgroup(svc) &&
	    cgroup_jobs(jobs) == 0) {
		cgroup_sweep(jobs);
		limits_v1_sweep();
	}
}

static void on_tick(uv_timer_t *timer)
{
	struct service *svc = timer->data;

	quorum_tick(svc);
	sources_tick(svc);
	targets_tick(svc);
	away_check_tick(svc);
	holds_update(svc);
	balancer_tick(svc);
	sweep_cgroups(svc);
	run_tick(svc);
	disk_guard_tick(svc);
	vms_tick(svc);
	standby_tick(svc);
	pairs_tick(svc);
	declared_tick(svc);
	home_tick(svc);
	door_tick(svc);
}

static int make_dirs(struct service *svc)
{
	int r;

	pins_init(svc->conf.run_dir);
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
		r = peers_new(&(struct peers_conf){ rpc, PORT_MIGRATE, CONNECT_MS, dialled_down, svc, is_connection_needed }, &svc->peers);
	if (!r)
		r = balancer_start(svc);
	svc->tree = (struct tree_port){ loop, rpc, svc->peers, RPC_ROLE_NODE, &svc->config };
	if (!r)
		r = tree_port_init(&svc->tree);
	if (r) {
		free(svc);
		return r;
	}
	service_follow_config(svc);
	r = events_start(svc);
	if (r)
		return r;
	disk_events_start(svc);
	quorum_handle(svc, MSG_goto, on_goto);
	quorum_handle(svc, MSG_goto_flags, on_goto_flags);
	rpc_handle(rpc, MSG_cantmove, on_cantmove, svc);
	rpc_handle(rpc, MSG_depends, on_depends, svc);
	rpc_handle(rpc, MSG_where, on_where, svc);
	rpc_handle(rpc, MSG_balance_file, on_balance_file, svc);
	rpc_on_accept(rpc, &accepted, svc);
	progress_handlers(svc);
	target_handlers(svc);
	away_check_handlers(svc);
	cpu_check_handlers(svc);
	mount_check_handlers(svc);
	transfers_start(svc, transfer_list);
	run_handlers(svc);
	declared_start(svc);
	standby_handlers(svc);
	inventory_handlers(svc);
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
	declared_wake(svc);
}
