/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/launcher.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/client/peers.h"
#include "common/process/child.h"
#include "common/log.h"
#include "vip/changes.h"
#include "vip/flows.h"

enum { LIST_MS = 3000, LOOK_MS = 500 };

struct launcher {
	uv_loop_t *loop;
	struct rpc *rpc;
	uint32_t node;
	const struct config *config;
	struct peers *cluster_port;
	struct child *child;
	uv_timer_t timer; /* runs while the child only removes what is left */
	bool is_stopping, is_missing;
};

/* ---- service_list: a mount has no connection to the cluster port that it can lend ---- */

static void on_listed(void *rq, int status, const void *rep)
{
	rpc_reply(rq, status ? -EHOSTUNREACH : 0, rep);
}

static void on_connected(void *rq, int status, struct rpc_conn *conn)
{
	if (status || rpc_call(conn, MSG_service_list, &(struct msg_service_list_req){}, LIST_MS,
			       on_listed, rq))
		rpc_reply(rq, -EHOSTUNREACH, NULL);
}

static void serve_list(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct launcher *l = ctx;

	(void)conn, (void)msg;
	peers_get(l->cluster_port, l->config ? config_node_by_id(l->config, l->node) : NULL,
		  on_connected, rq);
}

/* ---- the child ---- */

static bool is_member(const struct launcher *l)
{
	for (size_t i = 0; i < l->config->nr_vips; i++)
		if (config_vip_has_member(l->config, &l->config->vips[i], l->node))
			return true;
	return false;
}

static void look(uv_timer_t *timer)
{
	struct launcher *l = timer->data;
	bool has_role = is_member(l);
	bool is_needed = has_role || !access(CHANGES_DIR "/" CHANGES_FILE, F_OK);
	int r;

	if (is_needed && !has_role)
		uv_timer_start(timer, look, LOOK_MS, 0);
	if (!is_needed) {
		child_stop(l->child);
		l->child = NULL;
	} else if (!l->child && (r = child_start(l->loop, "cfs-vipd", "vip", &l->child)) < 0) {
		if (!l->is_missing)
			log_error("service",
				  "cfs-vipd cannot be started (%s): this node takes no "
				  "part in services; install all of CFS",
				  strerror(-r));
		l->is_missing = true;
	}
}

void launcher_follow(struct launcher *l, const struct config *c)
{
	config_set(&l->config, c);
	if (!l->is_stopping && c->last_service_id)
		look(&l->timer);
}

int launcher_new(uv_loop_t *loop, struct rpc *rpc, uint32_t node, struct launcher **ret_launcher)
{
	struct peers_conf peers = { .rpc = rpc,
				    .port_offset = PORT_CLUSTER,
				    .connect_ms = LIST_MS };
	struct launcher *l = calloc(1, sizeof(*l));
	int r = l ? peers_new(&peers, &l->cluster_port) : -ENOMEM;

	if (r) {
		free(l);
		return r;
	}
	l->loop = loop;
	l->rpc = rpc;
	l->node = node;
	uv_timer_init(loop, &l->timer);
	l->timer.data = l;
	rpc_handle(rpc, MSG_service_list, serve_list, l);
	rpc_handle(rpc, MSG_service_flows, flows_serve, loop);
	*ret_launcher = l;
	return 0;
}

void launcher_stop(struct launcher *l, void (*done)(void *ctx), void *ctx)
{
	l->is_stopping = true;
	uv_timer_stop(&l->timer);
	if (l->child)
		child_stop_then(l->child, done, ctx);
	else
		done(ctx);
}

static void on_closed(uv_handle_t *timer)
{
	free(timer->data);
}

void launcher_free(struct launcher *l)
{
	rpc_handle(l->rpc, MSG_service_list, NULL, NULL);
	peers_free(l->cluster_port);
	config_unref(l->config);
	uv_close((uv_handle_t *)&l->timer, on_closed);
}
