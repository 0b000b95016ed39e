/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The jobs of cfs run: start, stdio, signals, the end. Each request is passed to the job's cfs-job; see chan.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "common/boot.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "migrate/balance/best.h"
#include "migrate/balance/mignodes.h"
#include "migrate/guest/context.h"
#include "migrate/guest/jobctl.h"
#include "migrate/guest/quorum.h"
#include "migrate/events/job_events.h"
#include "migrate/net/guest/address_acquire.h"
#include "migrate/guest/guest.h"
#include "migrate/guest/guest_lease.h"
#include "migrate/job/message_file.h"
#include "migrate/plan/plan.h"
#include "migrate/process/inherit.h"
#include "migrate/process/limits.h"
#include "migrate/process/mobility.h"
#include "migrate/run.h"
#include "migrate/job/job_tty.h"
#include "migrate/job/spec.h"
#include "migrate/vm/launch.h"
#include "wire/errors.h"

/* Longer than a cfs run looks for its job (LOST_MS of cli/process/cmd_run.c), and than it takes it to notice that it must. */
#define ALONE_MS 60000
#define START_MS 60000

struct run_call {
	struct service *svc;
	struct rpc_req *rq;
	char id[JOB_ID_MAX];
	const char *limits; /* of job_start, for its cgroup; lives until the answer */
	bool with_address;  /* the request is job_start_ip */
	bool is_supervised; /* the request is job_start_supervised */
	struct wire_writer allowed; /* for its reply */
	bool has_terminal;
	struct msg_job_start_req start; /* what it points to lives until the answer */
	int spec;	    /* the encoded job_start, until cfs-job has it; -1 */
};

static struct run_call *call_new(struct service *svc, struct rpc_req *rq, const char *id)
{
	struct run_call *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->svc = svc;
	c->rq = rq;
	c->spec = -1;
	snprintf(c->id, sizeof(c->id), "%s", id);
	return c;
}

/* ---- start ---- */

static void reply_start(struct run_call *c, int error, const char *reason, uint32_t cpid)
{
	struct msg_job_start_rep rep = { .error = wire_status_from_errno(error), .reason = reason, .job = c->id, .cpid = cpid };
	struct msg_job_start_ip_rep with_address = { rep.error, rep.reason, rep.job, rep.cpid };
	struct msg_job_start_supervised_rep supervised = { rep.error, rep.reason, rep.job, rep.cpid, { c->allowed.buf, (uint32_t)c->allowed.len } };

	rpc_reply(c->rq, 0, c->is_supervised ? &supervised : c->with_address ? (const void *)&with_address : &rep);
	cleanup_close_p(&c->spec);
	wire_writer_release(&c->allowed);
	free(c);
}

static void kept(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)ctx;
	(void)rep;
	(void)fd;
	if (status)
		log_warn("migrate", "cannot store the state of a job in its cfs-job process: %s", strerror(-status));
}

static int started_as(struct guest *g, pid_t root, uint32_t cpid)
{
	uint8_t pair[8];
	struct wire_blob packed = { pair, sizeof(pair) };
	int r;

	put_le32(pair, (uint32_t)root);
	put_le32(pair + 4, cpid);
	g->root = root;
	g->cpid = cpid;
	g->running = g->waited = true;
	r = guest_set_pids(g, &packed);
	guest_keep(g, 0, 0, kept, NULL);
	return r ? r : guest_publish(g);
}

/*
 * Of a command that cannot be run, cfs run says so by its exit status, as env(1) does: it knows it by the error. So whatever
 * else is missing or forbidden has another one.
 */
static void reply_not_started(struct run_call *c, int error, const struct job_packet *rep)
{
	const char *path = rep && rep->len[0] ? (const char *)rep->data : NULL, *node = service_node_name(c->svc, c->svc->conf.node_id);
	bool is_command = path && rep->args.exec.is_command;
	char text[REASON_MAX];

	if (!path)
		snprintf(text, sizeof(text), "the job cannot be started on %s: %s", node, wire_error_text(error));
	else if (!is_command && error == -ENOENT)
		snprintf(text, sizeof(text), "%.*s does not exist on %s", REASON_MAX / 2, path, node);
	else
		snprintf(text, sizeof(text), "%.*s: %s", REASON_MAX / 2, path, strerror(-error));
	reply_start(c, is_command ? error : -ECANCELED, text, 0);
}

static void started(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct run_call *c = ctx;
	struct guest *g = guest_by_id(c->svc, c->id);
	char name[LIMIT_NAME_LEN], text[REASON_MAX];
	const struct guest_address *address;
	uint32_t cpid;
	int r = status;

	(void)fd;
	if (!g || r) {
		reply_not_started(c, r ? r : -ECHILD, rep);
		if (g)
			guest_kill(g);
		return;
	}
	r = *c->limits ? guest_limit(g, c->limits, name) : 0;
	if (r) {
		snprintf(text, sizeof(text), "the cgroup limit %s cannot be applied on %s: %s", name, service_node_name(c->svc, c->svc->conf.node_id),
			 strerror(-r));
		guest_kill(g);
		reply_start(c, -ECANCELED, text, 0);
		return;
	}
	/* cfs-job gave it the same number in both namespaces; or, when it could not, we name it by its own. */
	cpid = cpid_make(c->svc->conf.pid_bits, c->svc->conf.node_id, (uint32_t)rep->args.exec.pid);
	r = started_as(g, (pid_t)rep->args.exec.pid, cpid);
	if (r) {
		guest_kill(g);
		reply_start(c, r, "cannot record the job on the node that runs it", 0);
		return;
	}
	job_events_running(g, 0);
	address = guest_address_of(g);
	reply_start(c, 0, address ? JOB_IPS_TEXT(&address->ips) : "", cpid);
}

/* Before an instruction of it has run. Its cfs-job is under them until then, too. */
static bool may_begin(struct guest *g, const char *limits, char ret_reason[REASON_MAX])
{
	char name[LIMIT_NAME_LEN] = "";
	int r;

	if (!guest_check_limits(g, limits, ret_reason))
		return false;
	r = *limits ? limits_write(g->cgroup, limits, name) : 0;
	if (r)
		snprintf(ret_reason, REASON_MAX, "the cgroup limit %s cannot be applied on the target: %s", name, strerror(-r));
	return !r;
}

static void boot_vm(struct run_call *c, struct guest *g)
{
	char reason[REASON_MAX];

	if (vm_boot(g, &c->start, started, c, reason))
		return;
	guest_kill(g);
	reply_start(c, -ECANCELED, reason, 0);
}

static void exec_command(struct run_call *c, struct guest *g)
{
	_cleanup_close_ int spec = TAKE_FD(c->spec);
	int r;

	if (vm_spec_is_command(&c->start.argv)) {
		boot_vm(c, g);
		return;
	}
	r = jobctl_ask(g->jc, JOB_EXEC, JOB_ARGS(.exec.pid = g->job.root + 1), spec, started, c);
	if (r) {
		guest_kill(g);
		reply_not_started(c, r, NULL);
	}
}

static void got_address(void *ctx, const char *reason)
{
	struct run_call *c = ctx;
	struct guest *g = guest_by_id(c->svc, c->id);
	struct guest_address *address = guest_address_of(g);

	if (reason || !address) {
		if (g)
			guest_kill(g);
		reply_start(c, -ECANCELED, reason ? reason : "the job ended before it had its address", 0);
		return;
	}
	guest_address_serve(address);
	/* It must outlive the node on which cfs run waits. A job without its terminal is of no use. */
	if (!c->is_supervised)
		g->goes_on = !c->has_terminal;
	exec_command(c, g);
}

/* The supervisor keeps the job's list of allowed nodes, since all nodes that have it may die. */
static void pack_allowed(struct run_call *c, const struct wire_blob *inherited)
{
	const uint8_t *limits = inherited->p;
	const uint64_t id = inherited->len < INHERITED_LEN ? 0 : mobility_decode(get_le64(limits + 16 * RLIMIT_LOCKS)).list;
	struct mignodes list;

	if (id && !mignodes_load(c->svc->conf.run_dir, id, &list))
		mignodes_put(&c->allowed, &list);
}

/* ADDRESSES: of job_start_ip; NULL for job_start. */
static void start(struct service *svc, struct rpc_conn *conn, struct rpc_req *rq, const struct msg_job_start_req *req, const char *addresses,
		  const struct msg_job_start_supervised_req *supervised)
{
	struct run_call *c = call_new(svc, rq, "");
	struct guest *g = NULL;
	char reason[REASON_MAX];
	int r;

	if (!c) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	c->limits = req->limits;
	c->start = *req;
	c->with_address = addresses != NULL;
	c->has_terminal = req->in.kind == STDFD_TTY || req->out.kind == STDFD_TTY || req->err.kind == STDFD_TTY;
	c->is_supervised = supervised != NULL;
	if (supervised)
		pack_allowed(c, &req->inherited);
	c->spec = message_file(MSG_job_start, req, svc->config->level);
	if (supervised)
		snprintf(c->id, sizeof(c->id), "%s", supervised->job);
	else
		snprintf(c->id, sizeof(c->id), "run-%u-%016llx", svc->conf.node_id, (unsigned long long)service_random());
	r = c->spec < 0 ? c->spec : guest_spawn(svc, c->id, svc->conf.node_id, 0, &g);
	if (r) {
		reply_not_started(c, r, NULL);
		return;
	}
	if (!may_begin(g, c->limits, reason)) {
		guest_kill(g);
		reply_start(c, -ECANCELED, reason, 0);
		return;
	}
	g->reader = conn;
	g->starting_since = uv_now(svc->loop);
	job_events_starting(g, req);
	g->goes_on = supervised && supervised->has_standby;
	guest_lease_begin(g);
	guest_address_release_earlier(g);
	if (addresses)
		address_acquire(g, &(struct address_wish){ addresses, req->cred, req->groups }, got_address, c);
	else
		exec_command(c, g);
}

static void on_start(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	start(ctx, conn, rq, msg, NULL, NULL);
}

static void start_wrapped(struct service *svc, struct rpc_conn *conn, struct rpc_req *rq, const struct wire_blob *encoded,
			  const char *addresses, const struct msg_job_start_supervised_req *supervised)
{
	struct wire_reader rd = { encoded->p, (const uint8_t *)encoded->p + encoded->len };
	struct msg_job_start_req inner;

	if (msg_info(MSG_job_start)->decode_req(&rd, &inner))
		rpc_reply(rq, -EBADMSG, NULL);
	else
		start(svc, conn, rq, &inner, addresses, supervised);
}

/* Needs no quorum_handle(): the claim of the address needs the quorum. */
static void on_start_ip(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_start_ip_req *req = msg;

	start_wrapped(ctx, conn, rq, &req->start, req->addresses, NULL);
}

static void on_start_supervised(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_start_supervised_req *req = msg;

	start_wrapped(ctx, conn, rq, &req->start, *req->addresses ? req->addresses : NULL, req);
}

static void placed_again(void *rq, int error, uint32_t node, const char *reason)
{
	rpc_reply(rq, 0, &(struct msg_job_place_again_rep){ error ? 0 : node, reason });
}

static void on_place_again(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_place_again_req *req = msg;
	struct wire_reader rd = { req->allowed.p, (const uint8_t *)req->allowed.p + req->allowed.len };
	struct best_request request = { .uid = req->uid, .avoided = req->avoided };
	struct service *svc = ctx;
	struct mignodes list;
	int r = req->allowed.len ? mignodes_get(&rd, &list) : 0;

	(void)conn;
	if (!r && req->allowed.len)
		r = mignodes_store(svc->conf.run_dir, &list, req->uid, &request.list);
	if (r)
		rpc_reply(rq, r, NULL);
	else
		best_choose(svc, &request, placed_again, rq);
}

/* ---- stdio ---- */

static void reply_gone(struct service *svc, struct rpc_req *rq, const char *id, uint64_t out_off, uint64_t err_off)
{
	struct msg_job_read_rep rep = { .out_off = out_off, .err_off = err_off, .flags = JOB_GONE, .node = guest_went_to(svc, id) };

	if (rep.node)
		rpc_reply(rq, 0, &rep);
	else
		rpc_reply(rq, -ESRCH, NULL);
}

static void news(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct run_call *c = ctx;
	struct msg_job_read_rep out = { 0 };
	struct guest *g = guest_to_read(c->svc, c->id);

	(void)fd;
	/* The shutdown has ended the job with SIGTERM. Its supervisor must take it as lost, and not as finished. */
	if (!status && rep->args.news.flags & JOB_EXITED && g && guest_is_supervised(g) && machine_is_stopping()) {
		if (rep->args.news.flags & JOB_EMPTIED)
			guest_kill(g);
		status = -ESRCH;
	}
	if (status) {
		rpc_reply(c->rq, status, NULL);
		free(c);
		return;
	}
	out.out_off = (uint64_t)rep->args.news.out_off;
	out.err_off = (uint64_t)rep->args.news.err_off;
	out.flags = (uint32_t)rep->args.news.flags;
	out.status = (uint32_t)rep->args.news.wait_status;
	out.stopped = (uint32_t)rep->args.news.stopped_by;
	out.settings = (uint32_t)rep->args.news.tty_changes;
	out.tty = (struct wire_blob){ rep->tty, JOB_TTY_SETTINGS };
	out.out = (struct wire_blob){ rep->data, rep->len[0] };
	out.err = (struct wire_blob){ rep->data + rep->len[0], rep->len[1] };
	if ((out.flags & JOB_GONE) && g) {
		out.node = g->went_to;
		g->served = true;
	}
	rpc_reply(c->rq, 0, &out);
	free(c);
}

static void on_read(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_read_req *req = msg;
	struct service *svc = ctx;
	struct guest *g = guest_to_read(svc, req->job);
	const union job_args args = { .read = { (int64_t)req->out_off, (int64_t)req->err_off, req->stopped, req->settings } };
	struct run_call *c;
	int r;

	/* The output of an incoming virtual machine has no offsets until the job is published. */
	if (!g || !g->jc || (g->is_vm && g->target && !g->job.pidns)) {
		reply_gone(svc, rq, req->job, req->out_off, req->err_off);
		return;
	}
	g->reader = conn;
	g->alone_since = 0;
	c = call_new(svc, rq, req->job);
	r = c ? jobctl_ask(g->jc, JOB_READ, &args, -1, news, c) : -ENOMEM;
	if (r) {
		free(c);
		rpc_reply(rq, r, NULL);
	}
}

static void written(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct run_call *c = ctx;
	struct msg_job_write_rep out = { 0 };

	(void)fd;
	if (!status) {
		out.off = (uint64_t)rep->args.written.off;
		out.flags = (uint32_t)rep->args.written.flags;
	}
	rpc_reply(c->rq, status, &out);
	free(c);
}

static void on_write(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_write_req *req = msg;
	struct service *svc = ctx;
	struct guest *g = guest_by_id(svc, req->job);
	_cleanup_free_ struct job_packet *p = calloc(1, sizeof(*p));
	struct run_call *c = call_new(svc, rq, req->job);
	int r = p && c ? 0 : -ENOMEM;

	(void)conn;
	if (!r && (!g || !g->running))
		r = -EREMCHG;
	if (!r && req->data.len > JOB_STREAM_CHUNK)
		r = -EMSGSIZE;
	if (!r) {
		p->op = JOB_WRITE;
		p->args.write.off = (int64_t)req->off;
		p->args.write.is_end = req->eof;
		p->args.write.input = req->typed;
		p->len[0] = req->data.len;
		memcpy(p->data, req->data.p, req->data.len);
		r = jobctl_call(g->jc, p, -1, written, c);
	}
	if (r) {
		free(c);
		rpc_reply(rq, r, NULL);
	}
}

/* ---- signals, the end ---- */

static void op_done(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct run_call *c = ctx;

	(void)rep;
	(void)fd;
	rpc_reply(c->rq, status, NULL);
	free(c);
}

static void pass(struct service *svc, struct rpc_req *rq, const char *id, enum job_op op, const union job_args *args)
{
	struct guest *g = guest_by_id(svc, id);
	struct run_call *c = g ? call_new(svc, rq, id) : NULL;
	int r = !g || !g->running ? -EREMCHG : !c ? -ENOMEM : jobctl_ask(g->jc, op, args, -1, op_done, c);

	if (r) {
		free(c);
		rpc_reply(rq, r, NULL);
	}
}

static void on_signal(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_signal_req *req = msg;

	const union job_args args = { .signal = { req->signo, req->whom, req->pid, req->uid, (int64_t)req->value, req->by } };

	(void)conn;
	pass(ctx, rq, req->job, JOB_SIGNAL, &args);
}

static void on_tty(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_tty_req *req = msg;
	const union job_args args = { .window = { req->rows, req->cols } };

	(void)conn;
	pass(ctx, rq, req->job, JOB_TTY, &args);
}

static void on_end(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_job_end_req *req = msg;
	struct guest *g = guest_by_id(ctx, req->job);

	(void)conn;
	/* Who collects it has seen to its files. */
	if (g && g->layers >= 0)
		close(TAKE_FD(g->layers));
	pass(ctx, rq, req->job, JOB_COLLECTED, NULL);
}

/*
 * ---- who followed it is gone ----
 *
 * Known by its connection, which the kernel keeps up for one that is stopped or waits for its own output, and which one that lives
 * makes again when a daemon was restarted or a link was cut. Where no such connection was seen to end, as after a restart of our own or
 * when it still reads what the job left elsewhere, the job is not touched.
 */

void run_conn_down(struct service *svc, const struct rpc_conn *conn)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g)
	{
		if (g->reader != conn)
			continue;
		if (g->starting_since && !g->running)
			guest_kill(g);
		g->reader = NULL;
		g->alone_since = uv_now(svc->loop);
	}
}

static void hung_up(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct guest *g = ctx;

	(void)rep;
	(void)fd;
	if (status == -EBUSY)
		g->waited = true; /* it is moving: the next tick asks again, here or there */
	else
		log_info("migrate", "job %s: %s", g->job.id,
			 g->goes_on ? "its home node is unreachable, and the job continues without it" : "its cfs run command is gone, so the "
			 "job got SIGHUP");
}

static bool has_terminal(struct guest *g)
{
	const pid_t first = guest_find_cpid(g->svc, g->cpid, &g);

	return first && plan_tty_streams(first);
}

void run_outlive_node(struct guest *g, uint32_t node)
{
	if (!g->reader || rpc_conn_peer(g->reader)->node_id != node || g->goes_on || !g->running || g->went_to ||
	    guest_is_supervised(g) || has_terminal(g))
		return;
	g->goes_on = true;
	guest_keep(g, g->last_move, 0, kept, NULL);
}

static void outlive_drained_node(struct guest *g)
{
	const struct config_node *node = g->reader ? service_node(g->svc, rpc_conn_peer(g->reader)->node_id) : NULL;

	if (node && node->use == NODE_DRAINED)
		run_outlive_node(g, node->id);
}

void run_tick(struct service *svc)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g)
	{
		/* It waits for a file or a directory of its user's. */
		if (!g->running && g->starting_since && uv_now(svc->loop) - g->starting_since > START_MS)
			guest_kill(g);
		outlive_drained_node(g);
		if (guest_is_supervised(g))
			continue; /* its lease decides */
		if (!g->running || g->went_to || !g->waited || !g->alone_since || uv_now(svc->loop) - g->alone_since < ALONE_MS)
			continue;
		g->waited = jobctl_ask(g->jc, JOB_HANGUP, JOB_ARGS(.goes_on = g->goes_on), -1, hung_up, g) != 0;
	}
}

void run_handlers(struct service *svc)
{
	quorum_handle(svc, MSG_job_start, on_start);
	quorum_handle(svc, MSG_job_start_supervised, on_start_supervised);
	rpc_handle(svc->rpc, MSG_job_start_ip, on_start_ip, svc);
	rpc_handle(svc->rpc, MSG_job_place_again, on_place_again, svc);
	rpc_handle(svc->rpc, MSG_job_read, on_read, svc);
	rpc_handle(svc->rpc, MSG_job_write, on_write, svc);
	rpc_handle(svc->rpc, MSG_job_signal, on_signal, svc);
	rpc_handle(svc->rpc, MSG_job_end, on_end, svc);
	rpc_handle(svc->rpc, MSG_job_tty, on_tty, svc);
}
