/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps a spare socket for each connection to a node with several addresses, and returns to the
 * preferred address. See "Several addresses" in docs/design/wire.md. Loop thread only.
 *
 * The end that dialled the connection also dials the spare socket, as a connection of its own. Once
 * TLS has shown who is there, both ends take the socket out of that connection.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "wire/rpc/rpc_internal.h"

enum {
	PATHS_LEVEL = 9,
	FIRST_DIAL_MS = 50, /* Most commands have finished by then. */
	DIAL_MS = 1500,
	RETRY_MS = 1000,
	/* An address that has failed is used again after a pause, which doubles with each failure.
	 */
	PAUSE_MIN_MS = 2000,
	PAUSE_MAX_MS = 64000,
	FORGIVE_MS = 600000,
};

struct rpc_paths {
	struct rpc_due due; /* first member */
	struct rpc_conn *conn;
	struct host_list hosts;
	struct rpc_conn *joining;
	size_t turn; /* The next dial starts its choice at this address. */
	size_t rank; /* of the address in use */
	uint64_t left_ms; /* when it last left an address for a worse one */
	uint32_t pause_ms;
};

static size_t rank_of(const struct rpc_paths *ps, const char *host)
{
	return host ? host_list_find(&ps->hosts, host) : SIZE_MAX;
}

static void step_later(struct rpc_paths *ps, uint32_t ms)
{
	rpc_due_remove(ps->conn->rpc, &ps->due);
	rpc_due_add(ps->conn->rpc, &ps->due, ms);
}

/* Gives the socket of SPARE to the stream of OWNER. 0 or -errno. */
static int move_socket(struct rpc_conn *spare, struct rpc_conn *owner)
{
	int fd;

	if (spare->proven != owner->proven)
		return -ENOENT;
	fd = spare->ops->descriptor(spare->stream);
	return fd < 0 ? fd : owner->ops->paths->add_spare(owner->stream, fd, owner->dialled);
}

/* ---- the end that dialled ---- */

static void join_failed(void *ctx, struct rpc_conn *spare, int err)
{
	struct rpc_paths *ps = ctx;

	(void)spare, (void)err;
	ps->joining = NULL;
	step_later(ps, RETRY_MS);
}

static void join_answered(void *ctx, int status, const void *msg)
{
	struct rpc_conn *spare = ctx;
	struct rpc_paths *ps;

	(void)msg;
	if (spare->state == CONN_OVER)
		return;
	ps = spare->owner->paths;
	status = status ?: move_socket(spare, spare->owner);
	rpc_conn_close(TAKE_PTR(ps->joining));
	step_later(ps, status ? RETRY_MS : 0);
}

void rpc_paths_join(struct rpc_conn *spare)
{
	const struct msg_path_join_req req = { spare->owner->ticket };
	int r = spare->proven == spare->owner->proven ?
			rpc_start_call(spare, MSG_path_join, &req, 0, join_answered, spare) :
			-EHOSTUNREACH;

	if (r < 0)
		rpc_conn_fail(spare, r);
}

static void dial_spare(struct rpc_paths *ps, size_t rank)
{
	static const struct rpc_conn_events events = { .down = join_failed };
	struct rpc_conn *conn = ps->conn;

	ps->turn = rank + 1;
	if (rpc_dial_only(conn->rpc, ps->hosts.v[rank], conn->port, DIAL_MS, &events, ps,
			  &ps->joining) < 0) {
		step_later(ps, RETRY_MS);
		return;
	}
	ps->joining->owner = conn;
	ps->joining->expected = conn->proven;
	ps->joining->recipient = conn->recipient;
	ps->joining->via = conn->recipient != 0;
}

static void step(struct rpc_due *due)
{
	struct rpc_paths *ps = (struct rpc_paths *)due;
	struct rpc_conn *conn = ps->conn;
	size_t spare = rank_of(ps, conn->ops->paths->spare_host(conn->stream));
	uint64_t now = uv_now(conn->rpc->loop), back_ms = ps->left_ms + ps->pause_ms;

	if (ps->joining || conn->err)
		return;
	if (conn->state != CONN_UP) {
		step_later(ps, FIRST_DIAL_MS);
	} else if (spare < ps->rank && now < back_ms) {
		step_later(ps, (uint32_t)(back_ms - now));
	} else if (spare < ps->rank) {
		conn->ops->paths->use_spare(conn->stream);
	} else {
		/* A spare socket is replaced only by one that is better than the one in use. */
		for (size_t i = 0; i < ps->hosts.nr; i++) {
			size_t rank = (ps->turn + i) % ps->hosts.nr;

			if (rank < ps->rank || (rank != ps->rank && spare == SIZE_MAX)) {
				dial_spare(ps, rank);
				return;
			}
		}
	}
}

static void serve_offer(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_path_offer_req *req = msg;
	struct rpc_paths *ps;

	(void)ctx, (void)rq;
	if (!conn->ops->paths || conn->via || conn->is_detour || conn->owner || conn->paths)
		return;
	ps = calloc(1, sizeof(*ps));
	if (!ps || conn->ops->paths->enable(conn->stream) < 0) {
		free(ps);
		return;
	}
	ps->due.expired = step;
	ps->conn = conn;
	ps->hosts = host_list_of(req->host, req->other_hosts);
	ps->rank = rank_of(ps, conn->ops->paths->host(conn->stream));
	conn->ticket = req->ticket;
	conn->paths = ps;
	step_later(ps, FIRST_DIAL_MS);
}

void rpc_paths_release(struct rpc_conn *conn)
{
	struct rpc_paths *ps = TAKE_PTR(conn->paths);

	if (!ps)
		return;
	rpc_due_remove(conn->rpc, &ps->due);
	rpc_conn_close(ps->joining);
	free(ps);
}

/* ---- the end that accepted ---- */

void rpc_paths_offer(struct rpc_conn *conn)
{
	const struct rpc_self *self = &conn->rpc->self;
	struct msg_path_offer_req req = { 0, self->host, self->other_hosts };

	if (!conn->ops->paths || !self->other_hosts || !*self->other_hosts ||
	    conn->rpc->level < PATHS_LEVEL ||
	    getrandom(&req.ticket, sizeof(req.ticket), 0) != sizeof(req.ticket) ||
	    conn->ops->paths->enable(conn->stream) < 0)
		return;
	conn->ticket = req.ticket;
	rpc_start_send(conn, MSG_path_offer, &req);
}

static void serve_join(void *ctx, struct rpc_conn *spare, struct rpc_req *rq, const void *msg)
{
	const struct msg_path_join_req *req = msg;
	struct rpc_conn *owner = spare->rpc->conns;

	(void)ctx;
	while (owner && (owner->dialled || !owner->ticket || owner->ticket != req->ticket))
		owner = owner->next;
	rpc_reply(rq, owner ? move_socket(spare, owner) : -ENOENT, NULL);
	/* At once, because the next bytes that arrive are the owner's. */
	rpc_conn_close(spare);
}

/* ---- both ---- */

static void log_failure(struct rpc_conn *conn, const char *failure)
{
	struct rpc *rpc = conn->rpc;

	if (uv_now(rpc->loop) < rpc->paths_complain_ms)
		return;
	rpc->paths_complain_ms = uv_now(rpc->loop) + RPC_COMPLAIN_MS;
	log_warn("wire", "the connection to %s has failed on one network (%s), and moves to %s",
		 conn->peer.node_name, failure, conn->ops->paths->host(conn->stream));
}

void rpc_paths_changed(void *ctx, const char *failure)
{
	struct rpc_conn *conn = ctx;
	struct rpc_paths *ps = conn->paths;
	uint64_t now = uv_now(conn->rpc->loop);
	size_t rank;

	if (failure && conn->state == CONN_UP)
		log_failure(conn, failure);
	if (!ps)
		return;
	rank = rank_of(ps, conn->ops->paths->host(conn->stream));
	if (rank > ps->rank) {
		ps->pause_ms = ps->pause_ms && now < ps->left_ms + FORGIVE_MS ?
				       MIN(2 * ps->pause_ms, PAUSE_MAX_MS) :
				       PAUSE_MIN_MS;
		ps->left_ms = now;
	}
	step_later(ps, rank == ps->rank ? RETRY_MS : 0);
	ps->rank = rank;
	ps->turn = 0;
}

void rpc_paths_serve(struct rpc *rpc)
{
	rpc_handle(rpc, MSG_path_offer, serve_offer, NULL);
	rpc_handle(rpc, MSG_path_join, serve_join, NULL);
}
