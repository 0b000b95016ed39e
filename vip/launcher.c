/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/launcher.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cluster/client/peers.h"
#include "common/cleanup.h"
#include "common/process/child.h"
#include "common/process/handle.h"
#include "common/process/spawn.h"
#include "common/log.h"
#include "vip/changes.h"
#include "vip/flows.h"
#include "vip/trial.h"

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

/* ---- service_try: a cfs-vipd of its own answers, since the node may run none yet ---- */

struct attempt {
	struct rpc_req *rq;
	int output;
};

static void on_tried(void *ctx, int status, int signo)
{
	_cleanup_free_ struct attempt *a = ctx;
	char problem[SERVICE_PROBLEM_MAX] = "";
	bool has_result = pread(a->output, problem, sizeof(problem) - 1, 0) >= 0 && !signo &&
			  (status == TRIAL_ABLE || problem[0]);

	close(a->output);
	rpc_reply(a->rq, has_result ? 0 : -EIO,
		  &(struct msg_service_try_rep){ status == TRIAL_TAKEN, problem });
}

static int start_trial(uv_loop_t *loop, struct rpc_req *rq, const struct msg_service_try_req *req)
{
	_cleanup_close_ int input = memfd_create("services", MFD_CLOEXEC);
	_cleanup_close_ int output = memfd_create("problem", MFD_CLOEXEC);
	_cleanup_free_ struct attempt *a = malloc(sizeof(*a));
	char path[PATH_MAX];
	int r;

	if (!a || input < 0 || output < 0 || pwrite(input, &req->is_new, 1, 0) != 1 ||
	    pwrite(input, req->specs.p, req->specs.len, 1) != (ssize_t)req->specs.len)
		return -ENOMEM;
	r = child_find("cfs-vipd", "vip", path, sizeof(path)) ?:
								spawn_program(loop,
									      &(struct spawn_options){ path, SPAWN_ARGS(path, "--try"),
												       SPAWN_FDS(input, output, STDERR_FILENO),
												       .exited = on_tried, .ctx = a });
	if (r < 0)
		return r;
	*TAKE_PTR(a) = (struct attempt){ rq, TAKE_FD(output) };
	return 0;
}

static void serve_try(void *loop, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	int r = start_trial(loop, rq, msg);

	(void)conn;
	if (r)
		rpc_reply(rq, r, NULL);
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
	rpc_handle(rpc, MSG_service_try, serve_try, loop);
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

void launcher_free(struct launcher *l)
{
	rpc_handle(l->rpc, MSG_service_list, NULL, NULL);
	peers_free(l->cluster_port);
	config_unref(l->config);
	uv_close((uv_handle_t *)&l->timer, handle_free_owner);
}
