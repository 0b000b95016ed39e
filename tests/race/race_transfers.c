/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Objects of all sizes go through transfer threads to a server and back. A caller may cancel at any
 * moment and free the object at once, and the threads may be stopped while they are busy.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "fs/objects/transfer.h"
#include "tests/lib/lone_identity.h"

enum { ROUNDS = 6, TURNS = 300, CALLERS = 6, NODE = 1, REMOVED_NODE = 2 };

struct caller {
	struct transfer *transfer;
	struct object_request rq;
	uint8_t *data;
};

static uv_loop_t loop;
static uint8_t pattern[OBJECT_SIZE_MAX];
static struct caller callers[CALLERS];
static unsigned nr_answers, nr_lost;

static void require(bool condition, const char *what)
{
	if (!condition)
		errx(1, "failed: %s", what);
}

static uint32_t below(uint32_t limit)
{
	return (uint32_t)random() % limit;
}

static void on_put(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_object_put_req *put = msg;

	(void)ctx, (void)conn;
	require(!memcmp(put->data.p, pattern, put->data.len), "a put keeps its bytes");
	rpc_reply(rq, 0, &(struct msg_object_put_rep){ 0 });
}

static void on_get(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_object_get_req *get = msg;

	(void)ctx, (void)conn;
	rpc_reply(rq, 0, &(struct msg_object_get_rep){ { pattern, get->len } });
}

static void stop(struct caller *c)
{
	transfer_cancel(&c->transfer);
	if (c->data)
		explicit_bzero(c->data, c->rq.data.len);
	free(TAKE_PTR(c->data));
}

static void on_answer(void *ctx, struct transfer_result *result)
{
	struct caller *c = ctx;

	/* On a busy machine the server may stall for seconds. Each round waits for enough answers.
	 */
	if (result->status == -ETIMEDOUT || result->is_node_lost) {
		stop(c);
		return;
	}
	require(!c->transfer && !result->status, strerror(-result->status));
	require(result->data.len == c->rq.len &&
			(!c->rq.len || !memcmp(result->data.p, pattern, c->rq.len)),
		"a get keeps its bytes");
	require(result->hash == object_hash(pattern, c->rq.len + c->rq.data.len),
		"the hash is right");
	if (below(2))
		free(TAKE_PTR(result->block));
	nr_answers++;
	stop(c);
}

static void on_lost(void *ctx, struct transfer_result *result)
{
	require(result->is_node_lost, "a node that the configuration lacks is lost");
	nr_lost++;
	stop(ctx);
}

static void start(struct transfers *all, const struct config *config, struct caller *c,
		  uint32_t node)
{
	static uint64_t unused;
	const uint32_t len = 1 + below(OBJECT_SIZE_MAX >> below(6));

	c->rq = (struct object_request){ OBJECT_GET, .name = { "name" }, .ret_hash = &unused };
	if (below(2)) {
		c->data = memcpy(malloc(len), pattern, len);
		c->rq.verb = OBJECT_PUT;
		c->rq.data = (struct wire_blob){ c->data, len };
	} else {
		c->rq.len = len;
	}
	require(!transfer_start(all, config, node, &c->rq, node == NODE ? on_answer : on_lost, c,
				&c->transfer),
		"start");
}

static void run_round(const struct peers_conf *peers, const struct transfer_threads *threads,
		      const struct config *config)
{
	const unsigned answers_before = nr_answers, lost_before = nr_lost;
	struct transfers *all;

	require(!transfers_new(peers, threads, &all), "transfers_new");
	for (int i = 0;
	     i < TURNS || nr_answers < answers_before + CALLERS || nr_lost == lost_before; i++) {
		struct caller *c = &callers[below(CALLERS)];

		if (!c->transfer)
			start(all, config, c, below(8) ? NODE : REMOVED_NODE);
		else if (i < TURNS && !below(8))
			stop(c);
		uv_run(&loop, UV_RUN_NOWAIT);
		usleep(below(1000));
	}
	for (int i = 0; i < CALLERS; i++)
		stop(&callers[i]);
	transfers_free(all);
}

int main(void)
{
	static const struct rpc_self self = { 1, NODE, RPC_ROLE_NODE, "one" };
	struct transfer_threads threads = { TRANSFER_THREADS_MAX, &self, lone_identity() };
	struct config *config = config_new();
	struct config_node *node = config_add_node(config, NODE);
	struct peers_conf peers = { .connect_ms = 60000 };
	struct rpc *server;

	alarm(600);
	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (uint8_t)below(256);
	uv_loop_init(&loop);
	strcpy(node->host, "127.0.0.1");
	require(!rpc_new(&loop, &self, threads.tls, &server) &&
			!rpc_new(&loop, &self, threads.tls, &peers.rpc) &&
			!rpc_listen(server, node->host, 0, &node->port),
		"listen");
	rpc_handle(server, MSG_object_put, on_put, NULL);
	rpc_handle(server, MSG_object_get, on_get, NULL);
	for (int i = 0; i < ROUNDS; i++)
		run_round(&peers, &threads, config);
	rpc_free(peers.rpc);
	rpc_free(server);
	uv_run(&loop, UV_RUN_DEFAULT);
	config_unref(config);
	tls_identity_free(threads.tls);
	return uv_loop_close(&loop) < 0;
}
