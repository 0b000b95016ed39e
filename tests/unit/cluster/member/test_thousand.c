/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A thousand nodes and a thousand filesystems: through the log's commands, the disk, a connection and the leader of leases. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "cluster/lease/lease.h"
#include "cluster/identity/state_dir.h"
#include "tests/lib/configs.h"
#include "tests/lib/tmpdir.h"
#include "wire/rpc/rpc.h"

enum { MANY = 1000 };

static const struct cluster_times times = CLUSTER_TIMES_DEFAULT;

static int apply(struct config *c, enum config_cmd type, const void *cmd)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = config_cmd_encode(&w, type, cmd);
	if (!r)
		r = config_apply(c, w.buf, w.len, c->version + 1);
	wire_writer_release(&w);
	return r;
}
#define APPLY(c, name, ...) apply(c, CMD_##name, &(struct cmd_##name){ __VA_ARGS__ })

static int join(struct config *c, uint32_t number)
{
	const uint32_t secret[8] = { number };
	const struct wire_blob b = { secret, sizeof(secret) };
	char name[CONFIG_NAME_MAX], host[CONFIG_ADDRESS_MAX];

	snprintf(name, sizeof(name), "node%059u", number);
	snprintf(host, sizeof(host), "10.0.%u.%u", number / 256, number % 256);
	cr_assert_eq(APPLY(c, token_add, b, number + 10, number), 0);
	return APPLY(c, node_join, name, host, 7480, b, b, number);
}

/* Node MANY serves all filesystems; each has a second copy, on the node of its own number (the last one on node 1). */
static uint32_t second_of(uint32_t fs)
{
	return fs == MANY ? 1 : fs;
}

static struct config *make(void)
{
	struct config *c = config_new();

	c->cluster_id = c->next_node_id = 1;
	c->pid_bits = 21;
	for (uint32_t id = 1; id <= MANY; id++) {
		cr_assert_eq(join(c, id), (int)id);
		cr_assert_eq(APPLY(c, node_set_state, id, NODE_COMINGUP), 0);
		cr_assert_eq(APPLY(c, node_set_state, id, NODE_UP), 0);
	}
	for (uint32_t id = 1; id <= MANY; id++) {
		struct wire_u32s both = { 2, { second_of(id), MANY } };
		char name[CONFIG_NAME_MAX];

		snprintf(name, sizeof(name), "fs%060u", id);
		cr_assert_eq(APPLY(c, fs_create, .fs_name = name, .parent = id == 1 ? "/" : c->fs[0].name, .server = MANY), (int)id);
		cr_assert_eq(APPLY(c, fs_set_members, id, 1, both), 0);
		cr_assert_eq(APPLY(c, fs_change, id, 1, MANY, both, 0), 0);
	}
	return c;
}

Test(thousand, ids_end_where_cluster_pids_would_turn_negative)
{
	_cleanup_config_ struct config *c = make(), *before = config_copy(c);

	for (uint32_t id = MANY + 1; id <= 1023; id++)
		cr_assert_eq(join(c, id), (int)id);
	cr_assert_eq(join(c, 1024), -EOVERFLOW);
	cr_assert_eq(APPLY(c, node_remove, 1010), 0);
	for (uint32_t id = 1; id <= 1024; id++)
		cr_assert_eq(!config_node_by_id(c, id), id == 1010 || id == 1024, "node %u", id);
	cr_assert_eq(before->nr_nodes, MANY, "a copy does not change with it");
}

Test(thousand, on_disk)
{
	_cleanup_config_ const struct config *c = make(), *read = NULL;
	struct tmpdir tmp;

	tmpdir_make(&tmp);
	cr_expect_eq(config_file_store(tmp.path, c), 0);
	cr_expect_eq(config_file_load(tmp.path, &read), 0);
	tmpdir_remove(&tmp);
	cr_assert(configs_are_equal(c, read));
	cr_assert_str_eq(config_node_by_id(read, MANY)->host, "10.0.3.232");
	cr_assert_eq(config_fs_by_id(read, MANY)->server, MANY);
}

/* ---- a connection ---- */

struct exchange {
	uv_loop_t loop;
	const struct config *sent, *got;
};

static void serve_config(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct exchange *x = ctx;
	_cleanup_free_ void *buf = NULL;
	size_t len;

	(void)conn, (void)msg;
	cr_assert_eq(config_encode(x->sent, &buf, &len), 0);
	rpc_reply(rq, 0, &(struct msg_config_get_rep){ x->sent->version, { buf, (uint32_t)len } });
}

static void got_config(void *ctx, int status, const void *msg)
{
	const struct msg_config_get_rep *rep = msg;
	struct exchange *x = ctx;

	cr_assert_eq(status, 0);
	cr_assert_eq(config_decode(rep->config.p, rep->config.len, &x->got), 0);
}

static void ask_config(void *ctx, struct rpc_conn *conn)
{
	cr_assert_eq(rpc_call(conn, MSG_config_get, &(struct msg_config_get_req){ 0 }, 0, got_config, ctx), 0);
}

static void lost(void *ctx, struct rpc_conn *conn, int err)
{
	(void)ctx, (void)conn;
	cr_assert_fail("the connection ended with %d", err);
}

Test(thousand, over_a_connection)
{
	struct exchange x = { .sent = make() };
	struct rpc_conn *conn;
	struct rpc *rpc;
	uint16_t port;

	uv_loop_init(&x.loop);
	cr_assert_eq(rpc_new(&x.loop, &(struct rpc_self){ 1, MANY, RPC_ROLE_NODE, "last" }, NULL, &rpc), 0);
	rpc_handle(rpc, MSG_config_get, serve_config, &x);
	cr_assert_eq(rpc_listen(rpc, "127.0.0.1", 0, &port), 0);
	cr_assert_eq(rpc_connect(rpc, "127.0.0.1", port, 30000, &(struct rpc_conn_events){ ask_config, lost }, &x, &conn), 0);
	while (!x.got)
		uv_run(&x.loop, UV_RUN_ONCE);
	cr_assert(configs_are_equal(x.sent, x.got));
	rpc_free(rpc);
	uv_run(&x.loop, UV_RUN_DEFAULT);
	uv_loop_close(&x.loop);
	config_unref(x.sent);
	config_unref(x.got);
}

/* ---- leases ---- */

struct bench {
	struct config *c;
	struct lease_leader leader;
	struct lease_node nodes[MANY + 1];
	uint64_t now;
};

/* A heartbeat and its answer, both packed as they travel. */
static void beat(struct bench *b, uint32_t node)
{
	static struct lease_position own[MANY];
	static uint8_t buf[MANY * LEASE_POSITION_LEN];
	struct lease_event ev = { LEASE_HEARTBEAT, b->now, .sure = true, .node = node };
	_cleanup_free_ struct lease_position *pos = NULL;
	_cleanup_free_ struct lease_grant *grants = NULL;
	struct lease_actions out;
	struct wire_blob packed;
	size_t nr = 0;

	for (uint32_t fs = MANY; fs; fs--)
		if (node == MANY || node == second_of(fs))
			own[nr++] = (struct lease_position){ .fs = fs, .epoch = 2, .lsn = 1 };
	packed = lease_pack_positions(own, nr, buf);
	cr_assert_eq(lease_unpack_positions(&packed, &pos, &ev.nr_pos), 0);
	ev.pos = pos;
	lease_leader_step(&b->leader, &ev, b->c, &out);
	packed = lease_pack_grants(out.grants, out.nr_grants, buf);
	cr_assert_eq(lease_unpack_grants(&packed, &grants, &nr), 0);
	lease_node_granted(&b->nodes[node], b->now, grants, nr);
}

/* Nodes 1 to ALIVE send heartbeats. */
static void run(struct bench *b, uint64_t ms, uint32_t alive)
{
	static const uint32_t voter = 1;
	struct lease_actions out;

	for (uint64_t end = b->now + ms; b->now < end; b->now += 50) {
		for (uint32_t id = 1; id <= alive && b->now % times.heartbeat_ms == 0; id++)
			beat(b, id);
		lease_leader_step(&b->leader, &(struct lease_event){ LEASE_TICK, b->now, .voters = &voter, .nr_voters = 1 }, b->c, &out);
		cr_assert_eq(out.nr_voters, LEASE_VOTERS_MAX);
		/* One that another of the same tick has overtaken is refused, as in the log. */
		for (size_t i = 0; i < out.nr_proposals; i++)
			config_apply(b->c, out.proposals[i].buf, out.proposals[i].len, b->c->version + 1);
		lease_actions_release(&out);
	}
}

Test(thousand, the_server_of_all_filesystems_dies)
{
	static struct bench b;
	struct lease_actions out;

	b.c = make();
	b.now = 10000;
	for (uint32_t id = 1; id <= MANY; id++)
		lease_node_init(&b.nodes[id], id, &times);
	lease_leader_init(&b.leader, 1, &times);
	lease_leader_step(&b.leader, &(struct lease_event){ LEASE_LEAD, b.now }, b.c, &out);
	run(&b, 200, MANY);
	for (uint32_t fs = 1; fs <= MANY; fs++) {
		cr_assert(lease_node_valid(&b.nodes[MANY], b.c, fs, 2, b.now), "filesystem %u", fs);
		cr_assert_eq(lease_node_news(&b.nodes[MANY], b.c, b.now), fs);
	}
	run(&b, 2200, MANY - 1);
	for (uint32_t fs = 1; fs <= MANY; fs++)
		cr_assert(lease_node_valid(&b.nodes[second_of(fs)], b.c, fs, 3, b.now), "filesystem %u", fs);
	run(&b, 2000, MANY - 1);
	for (uint32_t id = 1; id <= MANY; id++) {
		cr_assert_eq(config_fs_by_id(b.c, id)->nr_members, CONFIG_COPIES);
		cr_assert_eq(config_node_by_id(b.c, id)->state, id == MANY ? NODE_DOWN : NODE_UP);
		lease_node_release(&b.nodes[id]);
	}
	lease_leader_release(&b.leader);
	config_unref(b.c);
}
