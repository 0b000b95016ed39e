/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cluster/connect_back.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/cluster/join_retry.h"
#include "cli/lib/args.h"
#include "cluster/client/port_probe.h"
#include "common/escape.h"
#include "wire/rpc/rpc.h"
#include "wire/tls/tls.h"

enum { CONNECT_MS = 2000, ANSWER_MS = PORT_PROBE_MS + 3000, ARRIVAL_MS = 1500 };

struct question {
	struct check *check;
	const uint8_t *key;
	bool is_over;
	int status;
	uint8_t states[NODE_PORTS];
};

struct check {
	const char *verb;
	const struct join_token *token;
	const struct node_identity *id;
	struct question questions[TOKEN_ADDRESSES_MAX];
	size_t nr_waiting;
	int listeners[NODE_PORTS];
};

static void finish(struct question *q, int status)
{
	if (q->is_over)
		return;
	q->is_over = true;
	q->status = status;
	q->check->nr_waiting--;
}

static void on_answer(void *ctx, int status, const void *reply)
{
	const struct msg_join_probe_rep *rep = reply;
	struct question *q = ctx;

	if (!status && rep->states.len == NODE_PORTS)
		memcpy(q->states, rep->states.p, NODE_PORTS);
	finish(q, status);
}

static void on_up(void *ctx, struct rpc_conn *conn)
{
	struct question *q = ctx;
	const struct check *c = q->check;
	struct msg_join_probe_req req = { c->id->host,
					  c->id->port,
					  { c->token->secret, sizeof(c->token->secret) } };
	int r = -EKEYREJECTED;

	/* A removed node has a good certificate, too, and must not learn the secret. */
	if (rpc_peer_has_key(rpc_conn_peer(conn), q->key))
		r = rpc_call(conn, MSG_join_probe, &req, ANSWER_MS, on_answer, q);
	if (r < 0)
		finish(q, r);
}

static void on_down(void *ctx, struct rpc_conn *conn, int err)
{
	(void)conn;
	finish(ctx, err);
}

static void ask_all(struct check *c, uv_loop_t *loop, struct rpc *rpc)
{
	static const struct rpc_conn_events events = { on_up, on_down };

	for (size_t i = 0; i < c->token->nr_addresses; i++) {
		struct question *q = &c->questions[i];
		struct rpc_conn *conn;
		int r;

		if (q->is_over && !q->status)
			continue;
		c->nr_waiting++;
		*q = (struct question){ .check = c, .key = c->token->address[i].key };
		r = rpc_connect(rpc, c->token->address[i].host, c->token->address[i].port,
				CONNECT_MS, &events, q, &conn);
		if (r < 0)
			finish(q, r);
	}
	while (c->nr_waiting)
		uv_run(loop, UV_RUN_ONCE);
}

static int ask(struct check *c)
{
	struct rpc_self self = { .role = RPC_ROLE_NONE, .node_name = c->id->name };
	struct tls_identity *tls = NULL;
	struct rpc *rpc;
	uv_loop_t loop;
	int r = uv_loop_init(&loop);

	if (r < 0)
		return r;
	r = tls_identity_joining(c->token->ca_sha256, &tls);
	if (!r)
		r = rpc_new(&loop, &self, tls, &rpc);
	if (!r) {
		ask_all(c, &loop, rpc);
		rpc_free(rpc);
	}
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	tls_identity_free(tls);
	return r;
}

/* Why to ask again, or 0. A silent node may be down: it counts only if none has answered. */
static int reason_to_repeat(const struct check *c, const struct join_retry *retry)
{
	bool has_answer = false;
	int reason = 0;

	for (size_t i = 0; i < c->token->nr_addresses; i++) {
		int status = c->questions[i].status;

		if (status == -EAGAIN)
			return status;
		if (join_retry_applies(retry, status))
			reason = status;
		else
			has_answer |= status != -ECONNREFUSED;
	}
	return has_answer ? 0 : reason;
}

static int ask_until_answered(struct check *c)
{
	struct join_retry retry;
	int r;

	join_retry_init(&retry, c->verb, c->token->uses);
	do
		r = ask(c) ?: reason_to_repeat(c, &retry);
	while (join_retry_wait(&retry, r));
	return r;
}

static size_t nr_connected(const struct check *c, unsigned port)
{
	size_t nr = 0;

	for (size_t i = 0; i < c->token->nr_addresses; i++)
		nr += c->questions[i].states[port] == PORT_OPEN;
	return nr;
}

/* The nodes may have connected to another machine: many have 172.17.0.1, for instance. */
static bool have_arrived(int listener, size_t nr)
{
	for (; nr; nr--) {
		int fd;

		if (poll(&(struct pollfd){ .fd = listener, .events = POLLIN }, 1, ARRIVAL_MS) <= 0)
			return false;
		fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
		if (fd >= 0)
			close(fd);
	}
	return true;
}

/* One line for the node, if it has found ports closed. */
static bool tell_closed(const struct check *c, size_t node)
{
	const uint8_t *states = c->questions[node].states;
	size_t nr = 0;

	for (unsigned p = 0; p < NODE_PORTS; p++) {
		if (!port_state_is_closed(states[p]))
			continue;
		if (!nr++)
			print_error("cfs %s: the node at %s cannot connect back to %s on", c->verb,
				    c->token->address[node].host, c->id->host);
		print_error("%s port %u (%s)", nr > 1 ? "," : "", c->id->port + p,
			    port_state_text(states[p]));
	}
	if (nr)
		fputc('\n', stderr);
	return nr;
}

static int judge(const struct check *c)
{
	bool failed = false, met_older = false;

	for (size_t i = 0; i < c->token->nr_addresses; i++) {
		failed |= tell_closed(c, i);
		met_older |= c->questions[i].status == -ENOSYS;
	}
	for (unsigned p = 0; p < NODE_PORTS && !failed; p++) {
		failed = !have_arrived(c->listeners[p], nr_connected(c, p));
		if (failed)
			print_error("cfs %s: the cluster's connections to %s port %u reach "
				    "another machine\n",
				    c->verb, c->id->host, c->id->port + p);
	}
	if (failed)
		print_error(
			"cfs %s: nothing was changed, and the token is still good: open TCP "
			"ports %u to %u in the firewall, or choose another --address. A machine "
			"that only mounts and never runs cfsd may use cfs join --no-check\n",
			c->verb, c->id->port, c->id->port + NODE_PORTS - 1);
	else if (met_older && !nr_connected(c, PORT_CLUSTER))
		print_error("cfs %s: the cluster runs an older version, which cannot check "
			    "that it can connect to TCP ports %u to %u of this machine\n",
			    c->verb, c->id->port, c->id->port + NODE_PORTS - 1);
	return failed ? -EHOSTUNREACH : 0;
}

int connect_back_check(const char *verb, const struct join_token *token,
		       const struct node_identity *id)
{
	struct check c = { .verb = verb, .token = token, .id = id };
	unsigned nr = 0;
	int r = 0;

	while (nr < NODE_PORTS && (r = cli_listen(id->host, (uint16_t)(id->port + nr))) >= 0)
		c.listeners[nr++] = r;
	if (r >= 0)
		r = ask_until_answered(&c);
	if (r < 0)
		print_error("cfs %s: cannot check that the cluster can connect to %s: %s\n", verb,
			    id->host, strerror(-r));
	else
		r = judge(&c);
	while (nr)
		close(c.listeners[--nr]);
	return r;
}
