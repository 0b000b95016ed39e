/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A job's connection to its home (home.h). A daemon that restarts there, or a link that is cut for a while, is waited for, and the question
 * is asked again.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>

#include "cluster/client/node_client.h"
#include "common/cleanup.h"
#include "migrate/files/home.h"
#include "wire/tls/tls.h"

enum { CONNECT_MS = 3000, TICK_MS = 250 };
/* So long home is waited for; less when the cluster takes it for dead. */
enum { PATIENCE_MS = 30000, DOWN_MS = 10000, IMPATIENT_MS = 2000 };
/* For an operation that a living home node has received, such as an fsync(2) of gigabytes. */
enum { DISK_MS = 600000 };
/* Home reads a file that has come before it answers, at least so fast. */
enum { BYTES_PER_MS = 5000 };

struct home_link {
	const struct wire_origin *origin;
	uv_loop_t loop;
	uv_timer_t tick; /* runs while somebody waits, and while home is away */
	struct node_client client;
	struct rpc_conn *conn; /* NULL: none */
	bool is_open, is_away, is_impatient, was_cut;
	enum { UNSENT, SENT, ANSWERED } call;
	int status;
	struct wire_writer data;
};

static void hang_up(struct home_link *l)
{
	l->is_open = false;
	rpc_conn_close(TAKE_PTR(l->conn));
}

static void opened(void *ctx, int status, const void *rep)
{
	struct home_link *l = ctx;

	(void)rep;
	if (status) {
		hang_up(l);
		return;
	}
	if (l->is_away)
		uv_timer_stop(&l->tick);
	l->is_open = true;
	l->is_away = false;
}

static void conn_up(void *ctx, struct rpc_conn *conn)
{
	struct home_link *l = ctx;

	if (rpc_call(conn, MSG_home_open, &(struct msg_home_open_req){ *l->origin }, DOWN_MS, opened, l))
		hang_up(l);
}

static void conn_down(void *ctx, struct rpc_conn *conn, int err)
{
	struct home_link *l = ctx;

	(void)conn;
	(void)err;
	l->conn = NULL;
	l->is_open = false;
}

/* Many jobs never ask anything, and none shall stand still for this. */
static int load_identity(struct node_client *c, uv_loop_t *loop)
{
	return node_client_load(c) ?: node_client_open(c, loop) ?: rpc_inherit_rdma(c->rpc);
}

static void on_tick(uv_timer_t *t)
{
	static const struct rpc_conn_events events = { .up = conn_up, .down = conn_down };
	struct home_link *l = t->data;
	const struct config_node *n;

	if ((!l->client.rpc && load_identity(&l->client, &l->loop)) || node_client_recall(&l->client) < 0)
		return;
	rpc_set_level(l->client.rpc, l->client.config->level);
	n = config_node_by_id(l->client.config, l->origin->node);
	if (n && !l->conn && !rpc_connect(l->client.rpc, n->host, (uint16_t)(n->port + PORT_MIGRATE), CONNECT_MS, &events, l, &l->conn))
		rpc_conn_expect(l->conn, n->id);
}

static void answered(void *ctx, int status, const void *rep)
{
	const struct wire_blob *data = rep; /* All answers are one blob. */
	struct home_link *l = ctx;

	l->call = status == -ECONNRESET || status == -ETIMEDOUT || status == -ECANCELED ? UNSENT : ANSWERED;
	l->was_cut |= l->call == UNSENT;
	l->data.len = 0;
	if (!status && data->len && wire_reserve(&l->data, data->len))
		memcpy(l->data.buf, data->p, data->len);
	l->status = status ? status : l->data.err;
}

static uint64_t patience_ms(const struct home_link *l, enum msg_type type, const void *req)
{
	const struct config_node *n = l->client.config ? config_node_by_id(l->client.config, l->origin->node) : NULL;

	if (l->is_impatient && l->call == UNSENT)
		return IMPATIENT_MS;
	if (!n || n->state == NODE_DOWN)
		return DOWN_MS;
	if (type == MSG_home_file && l->call == SENT)
		return DISK_MS;
	return PATIENCE_MS + (type == MSG_home_put ? ((const struct msg_home_put_req *)req)->now.blocks * 512 / BYTES_PER_MS : 0);
}

int home_link_call(void *ctx, enum msg_type type, const void *req, struct wire_reader *ret_data)
{
	struct home_link *l = ctx;
	uint64_t since;

	l->was_cut = false;
	if (l->is_away)
		return -EHOSTUNREACH;
	uv_update_time(&l->loop);
	since = uv_now(&l->loop);
	uv_timer_start(&l->tick, on_tick, l->conn ? TICK_MS : 0, TICK_MS);
	for (l->call = UNSENT; l->call != ANSWERED; uv_run(&l->loop, UV_RUN_ONCE)) {
		if (uv_now(&l->loop) - since > patience_ms(l, type, req)) {
			l->was_cut |= l->call == SENT;
			hang_up(l);
			l->is_away = true;
			return -EHOSTUNREACH;
		}
		if (l->call == UNSENT && l->is_open && !rpc_call(l->conn, type, req, 0, answered, l))
			l->call = SENT;
	}
	uv_timer_stop(&l->tick);
	*ret_data = (struct wire_reader){ l->data.buf, l->data.len ? l->data.buf + l->data.len : l->data.buf };
	return l->status;
}

void home_link_wait_for(struct home_link *l, int fd, int max_ms)
{
	struct pollfd p[] = { { .fd = fd, .events = POLLIN }, { .fd = uv_backend_fd(&l->loop), .events = POLLIN } };
	int timeout_ms = uv_run(&l->loop, UV_RUN_NOWAIT) ? uv_backend_timeout(&l->loop) : -1;

	poll(p, 2, timeout_ms < 0 || timeout_ms > max_ms ? max_ms : timeout_ms);
}

void home_link_give_up(struct home_link *l)
{
	l->is_away = true;
	uv_timer_start(&l->tick, on_tick, 0, TICK_MS);
}

bool home_link_is_away(const struct home_link *l)
{
	return l->is_away;
}

void home_link_be_impatient(struct home_link *l)
{
	l->is_impatient = true;
}

bool home_link_was_cut(const struct home_link *l)
{
	return l->was_cut;
}

/* The stand-in for a damaged configuration lists the voters only, and proves no removal. */
enum home_standing home_link_standing(struct home_link *l)
{
	const struct config_node *n;

	if (!l->client.rpc || node_client_recall(&l->client))
		return HOME_IN_USE;
	n = config_node_by_id(l->client.config, l->origin->node);
	return !n ? HOME_REMOVED : n->use == NODE_DRAINED ? HOME_DRAINED : HOME_IN_USE;
}

struct home_link *home_link_new(const char *state_dir, const struct wire_origin *origin)
{
	struct home_link *l = calloc(1, sizeof(*l));

	if (!l || uv_loop_init(&l->loop)) {
		free(l);
		return NULL;
	}
	l->client.state_dir = state_dir;
	l->origin = origin;
	uv_timer_init(&l->loop, &l->tick);
	l->tick.data = l;
	wire_writer_init(&l->data);
	return l;
}

void home_link_free(struct home_link *l)
{
	if (!l)
		return;
	hang_up(l);
	rpc_free(l->client.rpc);
	uv_close((uv_handle_t *)&l->tick, NULL);
	uv_run(&l->loop, UV_RUN_DEFAULT);
	uv_loop_close(&l->loop);
	tls_identity_free(l->client.tls);
	config_unref(l->client.config);
	wire_writer_release(&l->data);
	free(l);
}
