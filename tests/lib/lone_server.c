/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/lib/lone_server.h"

#include <err.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>

#include "common/log.h"
#include "common/mailbox.h"

enum { CLUSTER = 42, FS = 1, NODE = 1 };

static void check(int r, const char *what)
{
	if (r < 0)
		errx(1, "%s: %s", what, strerror(-r));
}

/* ---- the server ---- */

static int open_store(void *ctx, uint32_t fs, enum store_how how, struct store **ret_s)
{
	(void)fs, (void)how;
	return store_open_disk(((struct lone_server *)ctx)->dir, ret_s);
}

static bool lease_valid(void *ctx, uint32_t fs, uint64_t epoch)
{
	(void)ctx, (void)fs, (void)epoch;
	return true;
}

static void report(void *ctx, const struct lease_position *pos)
{
	(void)ctx, (void)pos;
}

static void serve(void *arg)
{
	uv_run(&((struct lone_server *)arg)->server_loop, UV_RUN_DEFAULT);
}

/* Returns its port. */
static uint16_t start_server(struct lone_server *s)
{
	struct file_service_host host = { .open_store = open_store, .lease_valid = lease_valid, .report = report, .ctx = s };
	struct file_service_conf conf = { .loop = &s->server_loop, .self = NODE, .spool_dir = s->dir, .expire_ms = 30000,
					  .round_ms = 600000, .log_records = 64, .log_bytes = 1 << 20,
					  .readers = s->readers, .cache_bytes = s->cache_bytes };
	_cleanup_config_ struct config *c = config_new();
	struct config_node *node = config_add_node(c, NODE);
	uint16_t port;

	check(uv_loop_init(&s->server_loop), "loop");
	check(mailbox_new(&s->server_loop, &s->mailbox), "mailbox");
	check(rpc_new(&s->server_loop, &(struct rpc_self){ CLUSTER, NODE, RPC_ROLE_NODE, "node" }, NULL, &s->server), "rpc");
	check(rpc_listen(s->server, "127.0.0.1", 0, &port), "listening");
	*node = (struct config_node){ .id = NODE, .name = "node", .host = "127.0.0.1", .port = port, .state = NODE_UP };
	*config_add_fs(c, FS) = (struct config_fs){
		.id = FS, .name = "fs", .epoch = 1, .server = NODE, .members = { NODE }, .nr_members = 1, .in_sync = { NODE }, .nr_in_sync = 1
	};
	conf.rpc = s->server;
	check(file_service_new(&conf, &host, &s->svc), "service");
	file_service_config(s->svc, c);
	check(uv_thread_create(&s->thread, serve, s), "thread");
	return port;
}

static void end_server(void *arg)
{
	struct lone_server *s = arg;

	file_service_free(s->svc);
	rpc_free(s->server);
	mailbox_free(s->mailbox);
}

/* ---- the client ---- */

struct waiting {
	size_t size;
	void *rep;
	int status; /* 1: not answered yet */
};

static void answered(void *ctx, int status, const void *rep)
{
	struct waiting *w = ctx;

	w->status = status;
	if (!status)
		memcpy(w->rep, rep, w->size);
}

static void await(struct lone_server *s, enum msg_type type, const void *req, void *rep)
{
	const struct msg_info *info = msg_info((uint16_t)type);
	struct waiting w = { info->rep_size, rep, 1 };

	check(rpc_call(s->conn, type, req, 0, answered, &w), info->name);
	while (w.status > 0)
		uv_run(&s->loop, UV_RUN_ONCE);
	check(w.status, info->name);
}

static struct wire_ophdr header(struct lone_server *s, uint32_t slot)
{
	return (struct wire_ophdr){ .fs = FS, .epoch = s->epoch, .session = s->session, .slot = slot, .seq = ++s->seq };
}

void lone_server_call(struct lone_server *s, uint32_t slot, enum msg_type type, union op_request req,
		      void (*done)(void *ctx, int status, const void *rep), void *ctx)
{
	req.h = header(s, slot);
	check(rpc_call(s->conn, type, &req, 0, done, ctx), "call");
}

union op_reply lone_server_do(struct lone_server *s, enum msg_type type, union op_request req)
{
	union op_reply rep;

	req.h = header(s, 0);
	await(s, type, &req, &rep);
	return rep;
}

static void conn_down(void *ctx, struct rpc_conn *conn, int status)
{
	(void)conn, (void)status;
	((struct lone_server *)ctx)->conn = NULL;
}

void lone_server_start(struct lone_server *s)
{
	struct msg_session_open_req open = { .fs = FS, .epoch = 1, .session = s->session, .client = "lone" };
	struct msg_session_open_rep opened;
	uint16_t port;

	log_set_level(LOG_LEVEL_ERROR);
	port = start_server(s);
	check(uv_loop_init(&s->loop), "loop");
	check(rpc_new(&s->loop, &(struct rpc_self){ CLUSTER, NODE, RPC_ROLE_CLIENT, "mount" }, NULL, &s->client), "rpc");
	check(rpc_connect(s->client, "127.0.0.1", port, 60000, &(struct rpc_conn_events){ NULL, conn_down }, s, &s->conn), "connecting");
	while (s->conn && !rpc_conn_is_up(s->conn))
		uv_run(&s->loop, UV_RUN_ONCE);
	check(s->conn ? 0 : -ENOTCONN, "connecting");
	await(s, MSG_session_open, &open, &opened);
	s->epoch = opened.epoch;
}

void lone_server_stop(struct lone_server *s)
{
	check(mailbox_post(s->mailbox, end_server, s), "stopping");
	uv_thread_join(&s->thread);
	check(uv_loop_close(&s->server_loop), "the server's loop");
	rpc_free(s->client);
	uv_run(&s->loop, UV_RUN_DEFAULT);
	check(uv_loop_close(&s->loop), "the client's loop");
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st, (void)type, (void)ftw;
	return remove(path);
}

void lone_server_remove(const char *dir)
{
	nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}
