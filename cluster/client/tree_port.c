/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/tree_port.h"

#include <errno.h>
#include <stdlib.h>

struct dialling {
	uv_loop_t *loop;
	enum msg_type type;
	const void *req;
	uint64_t deadline_ms;
	rpc_done done;
	void *ctx;
};

static const struct config *port_config(void *ctx)
{
	return *((struct tree_port *)ctx)->config;
}

static uint64_t port_now_ms(void *ctx)
{
	return uv_now(((struct tree_port *)ctx)->loop);
}

static void dialled(void *ctx, int status, struct rpc_conn *conn)
{
	struct dialling *d = ctx;
	uint64_t now = uv_now(d->loop);
	uint32_t left_ms = d->deadline_ms > now ? (uint32_t)(d->deadline_ms - now) : 1;

	if (!status)
		status = rpc_call(conn, d->type, d->req, left_ms, d->done, d->ctx);
	if (status)
		d->done(d->ctx, status == -ECANCELED ? status : -EHOSTUNREACH, NULL);
	free(d);
}

static void port_call(void *ctx, uint32_t node, enum msg_type type, const void *req,
		      uint32_t timeout_ms, rpc_done done, void *done_ctx)
{
	struct dialling *d = malloc(sizeof(*d));
	struct tree_port *p = ctx;

	if (!d) {
		done(done_ctx, -ENOMEM, NULL);
		return;
	}
	*d = (struct dialling){ p->loop, type, req, uv_now(p->loop) + timeout_ms, done, done_ctx };
	peers_get(p->peers, config_node_by_id(*p->config, node), dialled, d);
}

static void reply(void *rq, int status, const void *rep)
{
	rpc_reply(rq, status, rep);
}

static void on_forward(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct tree_port *p = ctx;

	if (rpc_conn_peer(conn)->role != p->role)
		rpc_reply(rq, -EPERM, NULL);
	else if (!*p->config)
		rpc_reply(rq, -EAGAIN, NULL);
	else
		tree_forward(&p->host, msg, reply, rq);
}

int tree_port_init(struct tree_port *p)
{
	p->host = (struct tree_host){ port_config, port_now_ms, port_call, p };
	p->calls = tree_calls_new(&p->host);
	if (!p->calls)
		return -ENOMEM;
	rpc_handle(p->listener, MSG_forward, on_forward, p);
	return 0;
}

void tree_port_release(struct tree_port *p)
{
	rpc_handle(p->listener, MSG_forward, NULL, NULL);
	tree_calls_free(p->calls);
}
