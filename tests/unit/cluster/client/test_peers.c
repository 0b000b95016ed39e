/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shared connections to node 2, which listens on this loop. */
#include "cluster/client/peers.h"

#include <criterion/criterion.h>
#include <errno.h>

static uv_loop_t loop;
static struct rpc *client, *server;
static struct peers *ps;
static struct config_node two = { .id = 2, .host = "127.0.0.1" };
static unsigned nr_accepted, nr_closed, nr_lost;

struct answer {
	int nr, status;
	struct rpc_conn *conn;
};

static void accepted(void *ctx, struct rpc_conn *conn)
{
	(void)ctx, (void)conn;
	nr_accepted++;
}

static void closed(void *ctx, struct rpc_conn *conn, int err)
{
	(void)ctx, (void)conn, (void)err;
	nr_closed++;
}

static void hang_up(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)ctx, (void)msg;
	rpc_conn_close(conn);
	rpc_reply(rq, -EIO, NULL);
}

static void lost(void *ctx, uint32_t node, int err)
{
	(void)ctx;
	nr_lost += node == 2 && err < 0;
}

static void begin(bool tell_losses)
{
	uv_loop_init(&loop);
	cr_assert_eq(rpc_new(&loop, &(struct rpc_self){ 1, 1, RPC_ROLE_NODE, "one" }, NULL, &client), 0);
	cr_assert_eq(rpc_new(&loop, &(struct rpc_self){ 1, 2, RPC_ROLE_NODE, "two" }, NULL, &server), 0);
	rpc_on_accept(server, &(struct rpc_conn_events){ accepted, closed }, NULL);
	rpc_handle(server, MSG_status, hang_up, NULL);
	cr_assert_eq(rpc_listen(server, two.host, 0, &two.port), 0);
	two.port -= PORT_MIGRATE;
	cr_assert_eq(peers_new(&(struct peers_conf){ client, PORT_MIGRATE, 30000, tell_losses ? lost : NULL }, &ps), 0);
}

static void end(void)
{
	peers_free(ps);
	rpc_free(client);
	rpc_free(server);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
}

TestSuite(peers, .fini = end);

static void answered(void *ctx, int status, struct rpc_conn *conn)
{
	struct answer *a = ctx;

	*a = (struct answer){ a->nr + 1, status, conn };
}

static int wait_for(const struct answer *a)
{
	while (!a->nr)
		uv_run(&loop, UV_RUN_ONCE);
	cr_assert_eq(a->nr, 1);
	return a->status;
}

static struct answer get(const struct config_node *node)
{
	struct answer a = { 0 };

	peers_get(ps, node, answered, &a);
	wait_for(&a);
	return a;
}

Test(peers, one_connection_for_all)
{
	struct answer first = { 0 };

	begin(false);
	peers_get(ps, &two, answered, &first);
	cr_assert_eq(get(&two).status, 0);
	cr_assert_eq(get(&two).conn, first.conn);
	cr_assert_eq(nr_accepted, 1);
}

Test(peers, no_node_and_another_node)
{
	begin(false);
	cr_assert_eq(get(NULL).status, -ENXIO);
	two.id = 3;
	cr_assert_eq(get(&two).status, -EHOSTUNREACH);
}

/* Calls end before `down` is told: this is the moment between the two. */
static void ask_again(void *ctx, int status, const void *rep)
{
	(void)status, (void)rep;
	peers_get(ps, &two, answered, ctx);
}

static int ask_while_it_ends(void)
{
	struct answer a = { 0 };

	cr_assert_eq(rpc_call(get(&two).conn, MSG_status, &(struct msg_status_req){}, 0, ask_again, &a), 0);
	return wait_for(&a);
}

Test(peers, who_asks_while_a_connection_ends_gets_a_new_one)
{
	begin(false);
	cr_assert_eq(ask_while_it_ends(), 0);
	cr_assert_eq(nr_accepted, 2);
}

Test(peers, a_loss_is_told_once_and_concerns_all_who_asked_before)
{
	begin(true);
	cr_assert_lt(ask_while_it_ends(), 0);
	cr_assert_eq(get(&two).status, 0);
	cr_assert_eq(nr_lost, 1);
}

Test(peers, nothing_is_dialled_at_the_end)
{
	struct answer a = { 0 };

	begin(false);
	cr_assert_eq(rpc_call(get(&two).conn, MSG_status, &(struct msg_status_req){}, 0, ask_again, &a), 0);
	peers_free(ps);
	ps = NULL;
	cr_assert_eq(wait_for(&a), -ECANCELED);
}

static unsigned nr_needed;

static bool is_needed(void *ctx, uint32_t node)
{
	(void)ctx;
	cr_assert_eq(node, 2);
	return nr_needed && nr_needed--;
}

static void reply_late(uv_timer_t *timer)
{
	rpc_reply(timer->data, -EIO, NULL);
	uv_close((uv_handle_t *)timer, NULL);
}

static void hold(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	static uv_timer_t timer;

	(void)ctx, (void)conn, (void)msg;
	uv_timer_init(&loop, &timer);
	timer.data = rq;
	uv_timer_start(&timer, reply_late, 50, 0);
}

static void call_ended(void *ctx, int status, const void *rep)
{
	(void)rep;
	answered(ctx, status, NULL);
	nr_needed = 5;
}

static void call_status(void *ctx, int status, struct rpc_conn *conn)
{
	cr_assert_eq(status, 0);
	cr_assert_eq(rpc_call(conn, MSG_status, &(struct msg_status_req){}, 0, call_ended, ctx), 0);
}

Test(peers, a_connection_closes_silently_once_it_has_no_call_and_is_not_needed)
{
	struct answer a = { 0 };

	begin(true);
	peers_free(ps);
	cr_assert_eq(peers_new(&(struct peers_conf){ client, PORT_MIGRATE, 30000, lost, NULL, is_needed, 2 }, &ps), 0);
	rpc_handle(server, MSG_status, hold, NULL);
	peers_get(ps, &two, call_status, &a);
	cr_assert_eq(wait_for(&a), -EIO);
	while (!nr_closed)
		uv_run(&loop, UV_RUN_ONCE);
	cr_assert_eq(nr_needed, 0);
	cr_assert_eq(get(&two).status, 0);
	cr_assert_eq(nr_accepted, 2);
	cr_assert_eq(nr_lost, 0);
}

Test(peers, nodes_beyond_the_limit_of_dials_get_their_turn)
{
	struct config_node wrong = { 0 };
	struct answer others = { 0 };

	begin(false);
	wrong = two;
	for (wrong.id = 3; wrong.id < 3 + PEERS_DIALS_MAX + 10; wrong.id++)
		peers_get(ps, &wrong, answered, &others);
	cr_assert_eq(get(&two).status, 0);
	cr_assert_gt(others.nr, 10);
	while (others.nr < PEERS_DIALS_MAX + 10)
		uv_run(&loop, UV_RUN_ONCE);
}
