/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The jobs of cfs run: start, stdio, signals, the end. Each request is passed to the job's cfs-job; see chan.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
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
#include "migrate/move/supervisor.h"
#include "migrate/net/guest/address_acquire.h"
#include "migrate/guest/guest.h"
#include "migrate/guest/guest_lease.h"
#include "migrate/deputy/order.h"
#include "migrate/pair/pair.h"
#include "migrate/plan/plan.h"
#include "migrate/process/inherit.h"
#include "migrate/process/mobility.h"
#include "migrate/run.h"
#include "migrate/job/job_tty.h"
#include "migrate/job/spec.h"
#include "migrate/start/start.h"
#include "wire/errors.h"

/* Longer than a cfs run looks for its job (LOST_MS of cli/process/cmd_run.c), and than it takes it to notice that it must. */
#define ALONE_MS 60000
#define START_MS 60000

struct run_call {
	struct service *svc;
	struct rpc_req *rq;
	char id[JOB_ID_MAX];
	bool with_address;  /* the request is job_start_ip */
	bool is_supervised; /* the request is job_start_supervised */
	struct wire_writer allowed; /* for its reply */
	bool goes_on;
	uint32_t epoch_ms;
	const struct rpc_conn *conn; /* of the request, until start_job() returns */
};

static struct run_call *call_new(struct service *svc, struct rpc_req *rq, const char *id)
{
	struct run_call *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->svc = svc;
	c->rq = rq;
	snprintf(c->id, sizeof(c->id), "%s", id);
	return c;
}

/* ---- start ---- */

static void reply_start(void *ctx, int error, const char *reason, uint32_t cpid)
{
	struct run_call *c = ctx;
	struct msg_job_start_rep rep = { .error = wire_status_from_errno(error), .reason = reason, .job = c->id, .cpid = cpid };
	struct msg_job_start_ip_rep with_address = { rep.error, rep.reason, rep.job, rep.cpid };
	struct msg_job_start_supervised_rep supervised = { rep.error, rep.reason, rep.job, rep.cpid, { c->allowed.buf, (uint32_t)c->allowed.len } };

	rpc_reply(c->rq, 0, c->is_supervised ? &supervised : c->with_address ? (const void *)&with_address : &rep);
	wire_writer_release(&c->allowed);
	free(c);
}

static void spawned(void *ctx, struct guest *g)
{
	const struct run_call *c = ctx;

	g->reader = c->conn;
	g->goes_on = c->goes_on;
	guest_lease_begin(g);
	guest_address_release_earlier(g);
	supervisor_watch(g);
	if (c->epoch_ms)
		pair_set(g, &(struct pair_wish){ c->epoch_ms });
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
	const bool has_terminal = req->in.kind == STDFD_TTY || req->out.kind == STDFD_TTY || req->err.kind == STDFD_TTY;
	struct run_call *c = call_new(svc, rq, "");

	if (!c) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	c->conn = conn;
	c->epoch_ms = req->epoch_ms ? MIN(MAX(req->epoch_ms, PAIR_EPOCH_MIN_MS), PAIR_EPOCH_MAX_MS) : 0;
	c->with_address = addresses != NULL;
	c->is_supervised = supervised != NULL;
	/* A job with an address must outlive the node on which cfs run waits. A job without its terminal is of no use. */
	c->goes_on = supervised ? supervised->has_standby : addresses && !has_terminal;
	if (supervised)
		pack_allowed(c, &req->inherited);
	if (supervised)
		snprintf(c->id, sizeof(c->id), "%s", supervised->job);
	else
		snprintf(c->id, sizeof(c->id), "run-%u-%016llx", svc->conf.node_id, (unsigned long long)service_random());
	start_job(svc, &(struct start_params){ c->id, *req, { addresses, req->cred, req->groups }, .spawned = spawned, .done = reply_start, .ctx = c });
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
	out.out_cuts = (uint64_t)rep->args.news.out_cuts;
	out.err_cuts = (uint64_t)rep->args.news.err_cuts;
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
	guest_keep(g, g->last_move, 0, guest_warn_if_not_kept, NULL);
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
		if (g->running && guest_has_lost_caller(g))
			guest_kill(g);
		outlive_drained_node(g);
		if (guest_is_supervised(g) || guest_is_declared(g))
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
