/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/primary_link.h"

#include <errno.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <unistd.h>

enum { CONNECT_MS = 1000, LOOK_MS = 2000, PAUSE_MS = 50, PATIENCE_MS = 60000 };
enum { LOOKS_PER_CHECK = 3 };

/* ---- the connection ---- */

static void on_up(void *link, struct rpc_conn *conn)
{
	(void)conn;
	((struct primary_link *)link)->is_up = true;
}

static void on_down(void *link, struct rpc_conn *conn, int err)
{
	struct primary_link *l = link;

	(void)conn, (void)err;
	l->conn = NULL;
	l->is_up = false;
}

static void disconnect(struct primary_link *l)
{
	rpc_conn_close(l->conn);
	on_down(l, NULL, 0);
}

static const struct config_node *primary_of(const struct primary_link *l)
{
	const struct config_fs *fs = config_fs_by_id(*l->config, l->fs);

	return fs ? config_node_by_id(*l->config, fs->server) : NULL;
}

static const char *other_hosts_of(void *link, const char *host, uint16_t port)
{
	const struct config_node *n = primary_of(link);

	(void)host, (void)port;
	return n ? n->other_hosts : NULL;
}

static int connect_to_primary(struct primary_link *l)
{
	static const struct rpc_conn_events events = { on_up, on_down };
	const struct config_node *n = primary_of(l);

	if (!n || rpc_connect(l->rpc, n->host, (uint16_t)(n->port + PORT_FILES), CONNECT_MS,
			      &events, l, &l->conn) < 0)
		return -ENOTCONN;
	rpc_conn_expect(l->conn, n->id);
	rpc_conn_be_patient(l->conn);
	while (l->conn && !l->is_up)
		uv_run(&l->loop, UV_RUN_ONCE);
	if (l->conn && config_key_is_known(n) && !rpc_peer_has_key(rpc_conn_peer(l->conn), n->key))
		disconnect(l);
	l->nr_connections++;
	return l->conn ? 0 : -ENOTCONN;
}

/* ---- calls ---- */

struct pending {
	const struct msg_info *info;
	struct wire_writer *reply;
	bool is_done, is_late;
	int status;
};

static void on_reply(void *ctx, int status, const void *rep)
{
	struct pending *p = ctx;

	p->is_done = true;
	p->status = status < 0 ? status : p->info->encode_rep(p->reply, rep);
}

static void on_late(uv_timer_t *timer)
{
	((struct pending *)timer->data)->is_late = true;
}

/* A dead machine closes no connection, so a long wait asks who serves by now. */
static void await_reply(struct primary_link *l, struct pending *p)
{
	const uint32_t node = rpc_conn_peer(l->conn)->node_id;
	unsigned nr_looks = 0;
	bool has_told = !l->tell_wait;

	l->timer.data = p;
	uv_timer_start(&l->timer, on_late, LOOK_MS, LOOK_MS);
	while (!p->is_done) {
		uv_run(&l->loop, UV_RUN_ONCE);
		if (p->is_done || !p->is_late)
			continue;
		p->is_late = false;
		if (!l->refresh(l->ctx) && (!primary_of(l) || primary_of(l)->id != node))
			disconnect(l);
		else if (!has_told && ++nr_looks % LOOKS_PER_CHECK == 0)
			has_told = l->tell_wait(l->ctx);
	}
	uv_timer_stop(&l->timer);
}

int primary_link_call_once(struct primary_link *l, enum msg_type type, const void *req,
			   struct wire_writer *reply)
{
	struct pending p = { .info = msg_info((uint16_t)type), .reply = reply };
	int r;

	uv_update_time(&l->loop);
	r = l->conn ? 0 : connect_to_primary(l);
	if (!r)
		r = rpc_call(l->conn, type, req, 0, on_reply, &p);
	if (r < 0)
		return r;
	await_reply(l, &p);
	if (l->conn && p.status != -EREMCHG)
		return p.status;
	disconnect(l);
	return -ENOTCONN;
}

int primary_link_call(struct primary_link *l, enum msg_type type, const void *req,
		      struct wire_writer *reply)
{
	uint64_t until_ms = 0;
	int r;

	while ((r = primary_link_call_once(l, type, req, reply)) == -ENOTCONN) {
		until_ms = until_ms ?: uv_now(&l->loop) + PATIENCE_MS;
		if (uv_now(&l->loop) >= until_ms || !config_fs_by_id(*l->config, l->fs))
			return -EHOSTUNREACH;
		usleep(PAUSE_MS * 1000);
		l->refresh(l->ctx);
	}
	return r;
}

uint64_t primary_link_random(void)
{
	uint64_t n = 0;

	while (!n)
		if (RAND_bytes((unsigned char *)&n, sizeof(n)) != 1)
			abort();
	return n;
}

/* ---- beginning and end ---- */

int primary_link_open(struct primary_link *l, const struct rpc_self *self, struct tls_identity *tls)
{
	int r = uv_loop_init(&l->loop);

	if (r < 0)
		return r;
	uv_timer_init(&l->loop, &l->timer);
	r = rpc_new(&l->loop, self, tls, &l->rpc);
	if (!r)
		rpc_set_other_hosts(l->rpc, other_hosts_of, l);
	return r;
}

void primary_link_close(struct primary_link *l)
{
	if (!l->timer.loop)
		return;
	if (l->rpc)
		rpc_free(l->rpc);
	uv_close((uv_handle_t *)&l->timer, NULL);
	uv_run(&l->loop, UV_RUN_DEFAULT);
	uv_loop_close(&l->loop);
}
