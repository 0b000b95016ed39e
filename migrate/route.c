/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/route.h"

#include <errno.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/local/process.h"
#include "migrate/guest/guest.h"
#include "migrate/process/tree.h"
#include "wire/errors.h"

#define HOPS_MAX 3
#define PROBE_TIMEOUT_MS 3000
#define PROBES_AT_ONCE 32
/* As long as the connection lives: a move of much memory takes its time. */
#define FORWARD_TIMEOUT_MS 0

int route_locate(struct service *svc, uint32_t *cpid, struct location *ret)
{
	struct guest *guest = NULL;
	struct process_place at;
	struct tree_proc proc;

	if (!cpid_is_cluster(svc->conf.pid_bits, *cpid))
		*cpid = cpid_make(svc->conf.pid_bits, svc->conf.node_id, *cpid);
	jobs_refresh(svc->registry);
	at = process_find(svc->registry, svc->conf.pid_bits, svc->conf.node_id, *cpid,
			  (uint32_t)guest_find_cpid(svc, *cpid, &guest));
	if (at.node == svc->conf.node_id && !guest) {
		if (!at.pid || tree_proc_read((pid_t)at.pid, &proc))
			return -ESRCH;
		/* ps(1) of this node shows the processes of jobs by such pids, so users name them
		 * that way. */
		guest = guest_by_pidns(svc, tree_namespace((pid_t)at.pid, "pid"));
	}
	*ret = (struct location){ (pid_t)at.pid, guest, at.node };
	return 0;
}

uint32_t route_cpid(struct service *svc, const struct location *p)
{
	struct tree_proc proc;

	if (p->guest && tree_proc_read(p->pid, &proc) == 0)
		return job_cpid(&p->guest->job, svc->conf.pid_bits, svc->conf.node_id,
				(uint32_t)proc.nspid, (uint32_t)p->pid);
	return cpid_make(svc->conf.pid_bits, svc->conf.node_id, (uint32_t)p->pid);
}

void route_reply(struct rpc_req *rq, enum msg_type type, int error, const char *reason)
{
	const uint32_t status = wire_status_from_errno(error);
	const struct wire_blob lines = { reason, (uint32_t)strlen(reason) };
	const struct msg_move_progress_rep progress = {
		.error = status, .phase = "", .from = "", .to = ""
	};

	switch ((int)type) {
	case MSG_goto:
		rpc_reply(rq, 0, &(struct msg_goto_rep){ status, reason });
		break;
	case MSG_goto_flags:
		rpc_reply(rq, 0, &(struct msg_goto_flags_rep){ .error = status, .reason = reason });
		break;
	case MSG_move_cancel:
		rpc_reply(rq, 0, &(struct msg_move_cancel_rep){ status, reason });
		break;
	case MSG_move_progress:
		rpc_reply(rq, 0, &progress);
		break;
	case MSG_cantmove:
		rpc_reply(rq, 0, &(struct msg_cantmove_rep){ status, lines });
		break;
	case MSG_balance_file:
		rpc_reply(rq, 0, &(struct msg_balance_file_rep){ status, lines });
		break;
	case MSG_depends:
		rpc_reply(rq, 0, &(struct msg_depends_rep){ .error = status });
		break;
	default:
		rpc_reply(rq, 0, &(struct msg_where_rep){ .error = status });
	}
}

struct forward {
	struct service *svc;
	uint32_t node; /* that gets the request; 0: none, because of ERROR */
	int error;
	size_t nr_probes;
	uint32_t last_probed, skipped; /* node ids */
	bool is_found, is_starting;
	uv_timer_t pause;
	struct rpc_req *rq;
	enum msg_type type;
	alignas(max_align_t) char req[];
};

static void forwarded(void *ctx, int status, const void *rep)
{
	struct forward *f = ctx;

	if (status == -ENXIO)
		route_reply(f->rq, f->type, -ESRCH,
			    "there is no such process: its pid belongs to no node of the cluster");
	else if (status)
		route_reply(f->rq, f->type, status,
			    "the node of the process cannot be reached: see cfs status");
	else
		rpc_reply(f->rq, 0, rep);
	free(f);
}

static void send_request(void *ctx, int status, struct rpc_conn *conn)
{
	struct forward *f = ctx;

	if (!status)
		status = rpc_call(conn, f->type, f->req, FORWARD_TIMEOUT_MS, forwarded, f);
	if (status)
		forwarded(f, status, NULL);
}

/* ---- the search: the node that knows where the process went is down, or the trail is long ---- */

static void probe_more(struct forward *f);

static void probed(void *ctx, int status, const void *msg)
{
	const struct msg_where_rep *rep = msg;
	struct forward *f = ctx;

	if (!status && !rep->error) {
		f->node = rep->node;
		f->is_found = true;
	}
	f->nr_probes--;
	if (!f->is_starting)
		probe_more(f);
}

/* Asks a node about its own processes only. */
static int ask_where(struct forward *f, struct rpc_conn *conn, rpc_done done)
{
	struct msg_where_req req = { .hops = HOPS_MAX + 1 };

	memcpy(&req.cpid, f->req, sizeof(req.cpid));
	return rpc_call(conn, MSG_where, &req, PROBE_TIMEOUT_MS, done, f);
}

static void probe(void *ctx, int status, struct rpc_conn *conn)
{
	struct forward *f = ctx;

	if (!status)
		status = ask_where(f, conn, probed);
	if (status)
		probed(f, status, NULL);
}

static void probe_more(struct forward *f)
{
	const struct config *c = f->svc->config;

	/* A probe may fail before service_connect() returns. */
	f->is_starting = true;
	while (!f->is_found && f->nr_probes < PROBES_AT_ONCE && f->last_probed < c->next_node_id) {
		const struct config_node *n = config_node_by_id(c, ++f->last_probed);

		if (!n || n->state != NODE_UP || n->id == f->skipped ||
		    n->id == f->svc->conf.node_id)
			continue;
		f->nr_probes++;
		service_connect(f->svc, n->id, probe, f);
	}
	f->is_starting = false;
	if (f->nr_probes)
		return;
	if (f->node)
		service_connect(f->svc, f->node, send_request, f);
	else
		forwarded(f, f->error, NULL);
}

/* Asks the nodes that are up, except SKIPPED, until one runs the process. */
static void search(struct forward *f, uint32_t skipped)
{
	f->skipped = skipped;
	probe_more(f);
}

static void forward_ready(void *ctx, int status, struct rpc_conn *conn)
{
	struct forward *f = ctx;
	const uint32_t node = f->node;

	if (!status || (status == -ENXIO && !config_node_was_removed(f->svc->config, node))) {
		send_request(f, status, conn);
		return;
	}
	f->error = status;
	f->node = 0;
	search(f, node);
}

/*
 * ---- the test of the connection ----
 * After a cut, the other node may have dropped a connection that still looks alive here. A move
 * must not be sent twice, so a harmless request goes first, and ends such a connection.
 */

static void connect_again(uv_handle_t *pause)
{
	struct forward *f = pause->data;

	service_connect(f->svc, f->node, forward_ready, f);
}

/* A failed connection is forgotten only after its calls have ended, so the loop must turn once. */
static void connection_tested(void *ctx, int status, const void *rep)
{
	struct forward *f = ctx;

	(void)status;
	(void)rep;
	uv_timer_init(f->svc->loop, &f->pause);
	f->pause.data = f;
	uv_close((uv_handle_t *)&f->pause, connect_again);
}

static void test_connection(void *ctx, int status, struct rpc_conn *conn)
{
	if (status || ask_where(ctx, conn, connection_tested))
		forward_ready(ctx, status, conn);
}

void route_forward(struct service *svc, uint32_t node, struct rpc_req *rq, enum msg_type type,
		   const void *req, size_t size, unsigned hops)
{
	struct forward *f = hops <= HOPS_MAX ? calloc(1, sizeof(*f) + size) : NULL;
	const struct config_node *next = service_node(svc, node);

	if (!f) {
		route_reply(rq, type, hops <= HOPS_MAX ? -ENOMEM : -ELOOP,
			    "cannot find the node on which the process runs");
		return;
	}
	f->svc = svc;
	f->rq = rq;
	f->type = type;
	f->node = node;
	memcpy(f->req, req, size);
	if (hops == HOPS_MAX || (next && next->state != NODE_UP))
		search(f, 0);
	else
		service_connect(svc, node, test_connection, f);
}
