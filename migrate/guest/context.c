/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Helpers for all parts of cfs-migrated: nodes and connections to them, random ids, CRIU logs. */
#include "migrate/guest/context.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/log.h"
#include "migrate/dump/criu_log.h"

#define ORDER_TIMEOUT_MS 15000

const struct config_node *service_node(struct service *svc, uint32_t id)
{
	return config_node_by_id(svc->config, id);
}

const char *service_node_name(struct service *svc, uint32_t id)
{
	const struct config_node *n = service_node(svc, id);

	return n ? n->name : "an unknown node";
}

void service_connect(struct service *svc, uint32_t node, peers_done done, void *ctx)
{
	peers_get(svc->peers, service_node(svc, node), done, ctx);
}

struct call {
	enum msg_type type;
	const void *req;
	uint32_t timeout_ms;
	rpc_done done;
	void *ctx;
	unsigned nr_users;
	int error;
	struct wire_writer bytes; /* what `copy` points to */
	max_align_t copy[];
};

static void call_put(struct call *c)
{
	if (--c->nr_users)
		return;
	wire_writer_release(&c->bytes);
	free(c);
}

static void ignore_answer(void *ctx, int status, const void *rep)
{
	(void)ctx, (void)status, (void)rep;
}

static int copy_request(struct call *c, const struct msg_info *info)
{
	int r;

	c->bytes.level = LEVEL_NEWEST;
	r = info->encode_req(&c->bytes, c->req);
	c->req = c->copy;
	return r     ?:
		       info->decode_req(&(struct wire_reader){ c->bytes.buf,
							       c->bytes.buf + c->bytes.len },
					c->copy);
}

static void call_connected(void *ctx, int status, struct rpc_conn *conn)
{
	struct call *c = ctx;

	if (!status)
		status = c->error ?:
				    rpc_call(conn, c->type, c->req, c->timeout_ms, c->done, c->ctx);
	if (status)
		c->done(c->ctx, status, NULL);
	call_put(c);
}

void service_call(struct service *svc, uint32_t node, enum msg_type type, const void *req,
		  uint32_t timeout_ms, rpc_done done, void *ctx)
{
	const struct msg_info *info = msg_info((uint16_t)type);
	struct call *c = calloc(1, sizeof(*c) + info->req_size);

	done = done ?: ignore_answer;
	if (!c) {
		done(ctx, -ENOMEM, NULL);
		return;
	}
	*c = (struct call){ type, req, timeout_ms, done, ctx, .nr_users = 2 };
	service_connect(svc, node, call_connected, c);
	if (c->nr_users == 2) /* it waits for the connection */
		c->error = copy_request(c, info);
	call_put(c);
}

void service_gather(struct service *svc, uint32_t node, enum msg_type type, const void *req,
		    uint32_t timeout_ms, rpc_done done, void *ctx)
{
	if (config_is_large(svc->config))
		tree_call(svc->tree.calls, node, type, req, timeout_ms, done, ctx);
	else
		service_call(svc, node, type, req, timeout_ms, done, ctx);
}

int service_order(struct service *svc, enum config_cmd type, const void *cmd, rpc_done done,
		  void *ctx)
{
	struct rpc_conn *cfsd = confwatch_own_conn(svc->conf.watch);
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = cfsd ? config_cmd_encode(&w, type, cmd) : -EHOSTUNREACH;
	if (!r)
		r = rpc_call(cfsd, MSG_order, &(struct msg_order_req){ { w.buf, (uint32_t)w.len } },
			     ORDER_TIMEOUT_MS, done, ctx);
	wire_writer_release(&w);
	return r;
}

pid_t service_spawn(const struct service *svc, struct spawn_options o)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", svc->conf.programs, o.args[0]);
	o.path = path;
	return spawn_program(svc->loop, &o);
}

uint64_t service_random(void)
{
	uint64_t v = 0;

	while (v == 0 && getrandom(&v, sizeof(v), 0) < 0)
		;
	return v;
}

void service_keep_log(struct service *svc, const char *images_path, const char *log, uint32_t cpid,
		      char ret_where[LOG_WHERE_MAX])
{
	char from[512], dir[256], name[64];
	int r;

	snprintf(from, sizeof(from), "%s/%s", images_path, log);
	snprintf(dir, sizeof(dir), "%s/migrate/logs", svc->conf.state_dir);
	snprintf(name, sizeof(name), "%u-%s", cpid, log);
	r = criu_log_keep(from, dir, name);
	ret_where[0] = 0;
	if (r)
		log_warn("migrate", "cannot save a copy of the CRIU log %s: %s", from,
			 strerror(-r));
	else
		snprintf(ret_where, LOG_WHERE_MAX, " (log: %s:%s/%s)",
			 service_node_name(svc, svc->conf.node_id), dir, name);
}
