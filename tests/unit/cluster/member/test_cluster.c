/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Joins, failovers and removals in a cluster of real cluster threads. */
#include "tests/lib/cluster_fixture.h"

TestSuite(cluster, .init = setup, .fini = teardown, .timeout = 240);

Test(cluster, one_node_serves_and_comes_back)
{
	struct msg_status_rep *rep;

	WAIT(views[1].lease, 2000);
	cr_assert_eq(call(1, MSG_status, &(struct msg_status_req){}, (void **)&rep), 0);
	cr_assert_eq(rep->leader, 1);
	cr_assert_eq(rep->quorum, 1);
	free(rep);
	views[1].stop = 1;
	cr_assert_eq(wait_node(1), 0, "it ends cleanly");
	start_node(1);
	WAIT(views[1].lease, 2000);
	kill_node(1);
	start_node(1);
	WAIT(views[1].lease, 3000);
}

Test(cluster, nodes_join_and_become_members_and_voters)
{
	char token[512];
	struct node_identity again = identity(4);

	make_token(1, token, sizeof(token));
	cr_assert_eq(join(2, 1, "nonsense"), -EBADMSG);
	cr_assert_eq(join(2, 1, token), 0);
	cr_assert_eq(join(2, 1, token), -EEXIST, "the directory is in use");
	cr_assert_eq(join(4, 1, token), -EKEYEXPIRED, "a token is good once");
	start_node(2);
	WAIT(node_is(2, 2, NODE_UP), 3000);
	cr_assert_eq(voters(1), 1, "two nodes have one voter");
	make_token(2, token, sizeof(token));
	strcpy(again.name, "node2");
	cr_assert_eq(state_dir_join(dir_of(4), "127.0.0.1", (uint16_t)(base_port + 4), token, &again, CALL_LIMIT_MS), -ENOTUNIQ);
	cr_assert_eq(join(3, 2, token), 0, "asked of a node that cannot sign itself");
	start_node(3);
	WAIT(node_is(1, 3, NODE_UP), 3000);
	WAIT(voters(1) == 3 && voters(3) == 3, 6000);
	WAIT(root_of(1).nr_members == 3, 3000);
	cr_assert_eq(root_of(1).nr_in_sync, 1);
	WAIT(views[1].lease, 1000);
	cr_assert_not(views[2].lease);
}

/* Asks node 1, as a stranger, to connect to HOST from PORT on. */
static int probe(const struct join_token *t, const char *host, uint16_t port, uint8_t ret_states[3])
{
	struct once_peer peer = { "127.0.0.1", identity(1).port, NULL };
	struct msg_join_probe_req req = { host, port, { t->secret, sizeof(t->secret) } };
	struct rpc_self self = { .role = RPC_ROLE_NONE, .node_name = "stranger" };
	struct msg_join_probe_rep *rep = NULL;
	struct tls_identity *tls;
	int r;

	cr_assert_eq(tls_identity_joining(t->ca_sha256, &tls), 0);
	r = once_call(&peer, 1, &self, tls, MSG_join_probe, &req, CALL_LIMIT_MS, (void **)&rep);
	if (!r) {
		cr_assert_eq(rep->states.len, 3);
		memcpy(ret_states, rep->states.p, 3);
	}
	free(rep);
	tls_identity_free(tls);
	return r;
}

Test(cluster, a_node_connects_back_only_for_a_good_token)
{
	struct sockaddr_in sa = { .sin_family = AF_INET, .sin_port = htons(identity(3).port),
				  .sin_addr = { htonl(INADDR_LOOPBACK) } };
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	uint16_t port = identity(3).port;
	struct join_token t, wrong;
	uint8_t states[3];
	char text[512];

	cr_assert(bind(listener, (struct sockaddr *)&sa, sizeof(sa)) == 0 && listen(listener, 8) == 0);
	make_token(1, text, sizeof(text));
	cr_assert_eq(join_token_decode(text, &t), 0);
	cr_assert_eq(probe(&t, "127.0.0.1", port, states), 0);
	cr_assert(states[0] == PORT_OPEN && states[1] == PORT_REFUSED && states[2] == PORT_REFUSED);
	cr_assert_eq(close(accept(listener, NULL, NULL)), 0);

	wrong = t;
	wrong.secret[0] ^= 1;
	cr_assert_eq(probe(&wrong, "127.0.0.1", port, states), -EKEYREJECTED);
	cr_assert_eq(probe(&t, "0.0.0.0", port, states), -EADDRNOTAVAIL);
	cr_assert_eq(join(2, 1, text), 0, "probes leave the token good");
	cr_assert_eq(probe(&t, "127.0.0.1", port, states), -EKEYEXPIRED);
	cr_assert_eq(accept(listener, NULL, NULL), -1, "none of the refused ones was dialled");
	close(listener);
}

/* The command of an older version does not look at its address. */
Test(cluster, a_join_with_an_unreachable_address_is_refused)
{
	struct node_identity wildcard = identity(2), high = identity(2);
	uint16_t port = identity(1).port;
	char token[512];

	make_token(1, token, sizeof(token));
	strcpy(wildcard.host, "0.0.0.0");
	high.port = 65534;
	cr_assert_eq(state_dir_join(dir_of(2), "127.0.0.1", port, token, &wildcard, CALL_LIMIT_MS), -EADDRNOTAVAIL);
	cr_assert_eq(state_dir_join(dir_of(2), "127.0.0.1", port, token, &high, CALL_LIMIT_MS), -EADDRNOTAVAIL);
	cr_assert_eq(join(2, 1, token), 0);
}

Test(cluster, nodes_need_not_agree_about_the_date)
{
	char token[512];

	make_token(1, token, sizeof(token));
	/* Years before the cluster was made: its certificates are of the future. */
	days_ahead = -4000;
	cr_assert_eq(join(2, 1, token), 0);
	start_node(2);
	WAIT(node_is(2, 2, NODE_UP), 3000);
	make_token(2, token, sizeof(token));
	days_ahead = 40000;
	cr_assert_eq(join(3, 1, token), 0, "made by a node that lives in the past");
	start_node(3);
	WAIT(node_is(1, 3, NODE_UP), 3000);
	make_token_for(3, 1, token, sizeof(token));
	pause_ms(2100);
	cr_assert_eq(join(4, 2, token), -EKEYEXPIRED, "and yet it ends");
}

static void remove_file(uint32_t id, const char *name)
{
	char path[192];

	snprintf(path, sizeof(path), "%s/%s", dir_of(id), name);
	cr_assert_eq(unlink(path), 0, "%s", path);
}

Test(cluster, a_join_whose_answer_was_lost_is_answered_again)
{
	char token[512];
	struct node_identity first, again;

	make_token(1, token, sizeof(token));
	cr_assert_eq(join(2, 1, token), 0);
	cr_assert_eq(node_identity_load(dir_of(2), &first), 0);
	remove_file(2, "node"); /* what a joiner has that never saw the answer: its key */
	remove_file(2, "tls/node.crt");
	cr_assert_eq(join(3, 1, token), -EKEYEXPIRED, "another machine");
	cr_assert_eq(join(2, 1, token), 0);
	cr_assert_eq(node_identity_load(dir_of(2), &again), 0);
	cr_assert_eq(again.id, first.id);
	start_node(2);
	WAIT(node_is(1, 2, NODE_UP), 3000);
	cr_assert_eq(see(1)->nr_nodes, 2);
}

/* Joins as node ID in a process of its own. */
static pid_t join_aside(uint32_t id, uint32_t through, const char *token)
{
	pid_t pid = fork();

	cr_assert_geq(pid, 0);
	if (!pid)
		_exit(-join(id, through, token));
	return pid;
}

static void make_fifo(uint32_t id, const char *name, char ret_path[192])
{
	snprintf(ret_path, 192, "%s/%s", dir_of(id), name);
	/* One that is just being written is in the way for a moment. */
	for (int i = 0; i < 30000 && mkfifo(ret_path, 0600) < 0; i++)
		pause_ms(2);
	cr_assert_eq(access(ret_path, F_OK), 0);
}

/*
 * Node ID must still renew its lease after MS, which is longer than a lease lasts. A busy machine can delay a renewal,
 * so the time without a lease is only a bound.
 */
static void serves_on(uint32_t id, uint64_t ms)
{
	unsigned lapsed_ms = 0;

	for (uint64_t end = now_ms() + ms; now_ms() < end; pause_ms(1))
		lapsed_ms += !views[id].lease;
	time_bound("time without a lease", lapsed_ms / 1000.0, 0);
	wait_tick(id);
	WAIT(views[id].lease, 1000);
}

Test(cluster, a_disk_that_stands_still_under_keys_and_configuration_costs_no_lease)
{
	char token[512], key[8192], path[192], config[192];
	int fd, status;
	ssize_t n;
	pid_t joiner;

	make_token(1, token, sizeof(token));
	snprintf(path, sizeof(path), "%s/tls/ca.key", dir_of(1));
	fd = open(path, O_RDONLY);
	n = read(fd, key, sizeof(key));
	cr_assert_gt(n, 0);
	close(fd);
	remove_file(1, "tls/ca.key");
	/* Whoever opens these for reading, or writing, waits for the other end. */
	make_fifo(1, "tls/ca.key", path);
	make_fifo(1, "config.new", config);
	WAIT(views[1].lease, 2000);
	joiner = join_aside(2, 1, token);
	WAIT(see(1)->nr_nodes == 2, 2000);
	serves_on(1, 1200);
	cr_assert_eq(waitpid(joiner, &status, WNOHANG), 0, "the certificate waits for the key");
	/* The disk moves again: first the configuration, then the key. */
	fd = open(config, O_RDONLY);
	cr_assert_geq(fd, 0);
	WAIT(read(fd, token, sizeof(token)) == 0, 2000);
	close(fd);
	fd = open(path, O_WRONLY);
	cr_assert_eq(write(fd, key, (size_t)n), n);
	close(fd);
	cr_assert_eq(waitpid(joiner, &status, 0), joiner);
	cr_assert_eq(status, 0);
}

Test(cluster, a_token_of_another_secret_is_refused)
{
	char token[512], *forged;
	struct join_token t;

	make_token(1, token, sizeof(token));
	cr_assert_eq(join_token_decode(token, &t), 0);
	t.secret[0] ^= 1;
	forged = join_token_encode(&t);
	cr_assert_eq(join(2, 1, forged), -EKEYREJECTED);
	free(forged);
	t.secret[0] ^= 1;
	t.ca_sha256[0] ^= 1;
	forged = join_token_encode(&t);
	cr_assert_eq(join(2, 1, forged), -EKEYREJECTED, "another cluster's CA");
	free(forged);
}

static int change(uint32_t id, uint64_t expected, uint32_t server, size_t nr, const uint32_t *in_sync)
{
	struct view *v = &views[id];

	v->change_expected = expected;
	v->change_server = server;
	v->change_nr = nr;
	memcpy(v->change_in_sync, in_sync, nr * sizeof(*in_sync));
	v->change = 1;
	WAIT(v->change == 2, 5000);
	return v->change_status;
}

/* Three nodes, three voters, all in sync, node 1 serves. */
static void three_in_sync(void)
{
	grow(3);
	WAIT(voters(1) == 3 && root_of(1).nr_members == 3, 8000);
	/* Nobody without a position is promoted; heartbeats take it along. */
	for (uint32_t id = 1; id <= 3; id++)
		views[id].lsn = 1;
	for (uint32_t id = 1; id <= 3; id++)
		wait_tick(id);
	pause_ms(300);
	cr_assert_eq(change(1, 1, 1, 3, (uint32_t[]){ 1, 2, 3 }), 0);
	WAIT(root_of(2).epoch == 2 && root_of(3).epoch == 2, 1000);
}

Test(cluster, the_server_changes_its_filesystem_by_compare_and_swap)
{
	three_in_sync();
	WAIT(views[1].lease, 100);
	cr_assert_eq(change(1, 1, 1, 2, (uint32_t[]){ 1, 2 }), -EAGAIN, "an old epoch");
	cr_assert_eq(change(2, 2, 2, 2, (uint32_t[]){ 1, 2 }), -EAGAIN, "not the server");
	cr_assert_eq(change(1, 2, 1, 2, (uint32_t[]){ 1, 2 }), 0);
	cr_assert_eq(root_of(1).nr_in_sync, 2);
}

/* The stall a client sees at least: from the death to the next server's lease. */
static uint64_t stall_after_kill(uint32_t id)
{
	uint64_t died = now_ms();

	kill_node(id);
	WAIT(views[1].lease || views[2].lease || views[3].lease, 5000);
	return now_ms() - died;
}

Test(cluster, a_killed_server_is_replaced_by_an_in_sync_one)
{
	uint64_t stall;
	uint32_t second;

	three_in_sync();
	views[2].lsn = 10;
	views[3].lsn = 11;
	wait_tick(2);
	wait_tick(3);
	pause_ms(300);
	stall = stall_after_kill(1); /* the server, and the leader */
	time_bound("failover after a kill", (double)stall / 1000, 1.9);
	cr_assert(views[3].lease && !views[2].lease, "the longest log");
	cr_assert_eq(root_of(3).epoch, 3);
	second = 3;
	WAIT(node_is(3, 1, NODE_DOWN), 2000);
	start_node(1);
	WAIT(node_is(3, 1, NODE_UP), 4000);
	WAIT(root_of(1).epoch == 3, 1000);
	cr_assert_eq(root_of(1).server, second);
	cr_assert(!views[1].lease);
	cr_assert_eq(root_of(1).nr_in_sync, 2);
	stall = stall_after_kill(3);
	time_bound("failover after a kill", (double)stall / 1000, 1.9);
	cr_assert(views[2].lease, "the other in-sync one, node 1 is stale");
}

Test(cluster, a_stopped_server_loses_its_lease_before_another_gets_it)
{
	uint64_t end;

	three_in_sync();
	kill(views[1].pid, SIGSTOP);
	WAIT(views[2].lease || views[3].lease, 4000);
	kill(views[1].pid, SIGCONT);
	/* Woken up, it must see at once that it may not serve; its view was written before it was stopped. */
	wait_tick(1);
	for (end = now_ms() + 1000; now_ms() < end; pause_ms(1))
		cr_assert_not(views[1].lease);
	WAIT(views[1].nr_lost >= 1, 100);
	WAIT(root_of(1).server != 1, 2000);
}

Test(cluster, a_server_that_says_goodbye_is_replaced_at_once)
{
	uint64_t begin;

	three_in_sync();
	begin = now_ms();
	views[1].stop = 1;
	cr_assert_eq(wait_node(1), 0);
	WAIT(views[2].lease || views[3].lease, 1500);
	time_bound("handover after a goodbye", (double)(now_ms() - begin) / 1000, 1.5);
	WAIT(node_is(2, 1, NODE_DOWN), 3000);
}

static int remove_node(uint32_t as, uint32_t at, uint32_t id)
{
	return call_at(as, at, MSG_node_remove, &(struct msg_node_remove_req){ id }, NULL);
}

/* Two nodes, both in sync, node 1 votes and serves. */
static void two_in_sync(void)
{
	grow(2);
	WAIT(root_of(1).nr_members == 2, 4000);
	views[1].lsn = views[2].lsn = 1;
	wait_tick(1);
	wait_tick(2);
	pause_ms(300);
	cr_assert_eq(change(1, 1, 1, 2, (uint32_t[]){ 1, 2 }), 0);
	WAIT(root_of(2).epoch == 2, 1000);
}

static bool votes(uint32_t who_sees, uint32_t id)
{
	const struct config *c = see(who_sees);
	const struct config_node *n = config_node_by_id(c, id);

	return n && n->voter;
}

static bool has_quorum(uint32_t id)
{
	struct msg_status_rep *rep;
	bool quorum;

	if (call(id, MSG_status, &(struct msg_status_req){}, (void **)&rep))
		return false;
	quorum = rep->quorum;
	free(rep);
	return quorum;
}

/* Once is enough: it has none for a moment whenever the configuration changes. */
static void wait_quorum(uint32_t id)
{
	WAIT(has_quorum(id), 8000);
}

Test(cluster, of_two_nodes_the_one_that_ends_in_order_leaves_its_vote_to_the_other)
{
	two_in_sync();
	for (uint32_t goes = 1, stays = 2; goes <= 2; goes++, stays--) {
		views[goes].stop = 1;
		cr_assert_eq(wait_node(goes), 0);
		cr_assert(votes(stays, stays) && !votes(stays, goes), "node %u has the vote before node %u ends", stays, goes);
		WAIT(views[stays].lease, 1500);
		pause_ms(1000);
		WAIT(views[stays].lease, 100); /* it goes on alone */
		start_node(goes);
		WAIT(node_is(stays, goes, NODE_UP), 4000);
		wait_quorum(goes);
		cr_assert_eq(voters(stays), 1);
		WAIT(views[stays].lease, 100);
		cr_assert_eq(change(stays, root_of(stays).epoch, stays, 2, (uint32_t[]){ 1, 2 }), 0);
	}
	/* And for good. */
	views[1].stop = 1;
	cr_assert_eq(wait_node(1), 0);
	WAIT(node_is(2, 1, NODE_DOWN), 2000);
	cr_assert_eq(remove_node(1, 2, 1), 0);
	WAIT(views[2].lease, 1000);
}

Test(cluster, one_of_two_that_dies_while_it_hands_its_vote_over_loses_nothing)
{
	two_in_sync();
	for (long ms = 0; ms < 400; ms += 20) {
		uint32_t server = root_of(1).server, dies = ms / 20 % 2 ? server : 3 - server;

		views[server].stop = 1;
		pause_ms(ms);
		kill_node(dies);
		if (dies != server)
			wait_node(server);
		start_node(dies);
		if (dies != server)
			start_node(server);
		wait_quorum(1);
		wait_quorum(2);
		WAIT(views[1].lease || views[2].lease, 8000);
		WAIT(node_is(1, 1, NODE_UP) && node_is(1, 2, NODE_UP) && voters(1) == 1, 4000);
		server = root_of(1).server;
		WAIT(views[server].lease, 3000);
		cr_assert_eq(change(server, root_of(server).epoch, server, 2, (uint32_t[]){ 1, 2 }), 0);
	}
}

Test(cluster, two_dead_voters_of_three_stop_the_cluster_until_one_is_back)
{
	struct msg_status_rep *rep;

	three_in_sync();
	kill_node(2);
	kill_node(3);
	WAIT(!views[1].lease, 3000);
	cr_assert_eq(call(1, MSG_status, &(struct msg_status_req){}, (void **)&rep), 0);
	cr_assert_eq(rep->quorum, 0);
	free(rep);
	start_node(2);
	WAIT(views[1].lease, 5000);
}

Test(cluster, a_removed_node_votes_no_more_and_is_refused_with_its_good_certificate)
{
	void *rep;

	three_in_sync();
	cr_assert_eq(remove_node(1, 2, 3), -EBUSY, "it is up");
	cr_assert_eq(remove_node(1, 2, 9), -ENOENT);
	cr_assert_eq(call_at(3, 1, MSG_status, &(struct msg_status_req){}, &rep), 0);
	free(rep);
	kill_node(3);
	WAIT(node_is(1, 3, NODE_DOWN), 3000);
	cr_assert_eq(remove_node(2, 2, 3), -EAGAIN, "in sync as far as the cluster knows");
	cr_assert_eq(change(1, 2, 1, 2, (uint32_t[]){ 1, 2 }), 0);
	cr_assert_eq(remove_node(2, 2, 3), 0);
	cr_assert_eq(remove_node(1, 1, 3), 0, "it is done");
	WAIT(see(1)->nr_nodes == 2 && root_of(1).nr_members == 2, 1000);
	WAIT(voters(1) == 1 && voters(2) == 1, 5000);
	cr_assert_eq(call_at(3, 1, MSG_status, &(struct msg_status_req){}, &rep), -EKEYREVOKED);
	/* It comes back, does not know, and disturbs nobody. */
	start_node(3);
	serves_on(1, 1500);
	cr_assert_eq(see(1)->nr_nodes, 2);
	cr_assert_eq(call_at(3, 2, MSG_status, &(struct msg_status_req){}, &rep), -EKEYREVOKED);
	kill_node(2);
	pause_ms(1000);
	WAIT(views[1].lease, 100); /* one voter is left, and it is enough */
}

/* What a machine that has the CA's key can make: node AS with a certificate for ID. */
static void forge(uint32_t as, uint32_t id, const char *name)
{
	struct node_identity me;
	char tls[192], *csr, *cert;

	cr_assert_eq(node_identity_load(dir_of(as), &me), 0);
	me.id = id;
	snprintf(me.name, sizeof(me.name), "%s", name);
	cr_assert_eq(node_identity_store(dir_of(as), &me), 0);
	snprintf(tls, sizeof(tls), "%s/tls", dir_of(as));
	cr_assert_eq(tls_request_create(tls, &csr), 0);
	cr_assert_eq(tls_ca_sign(tls, csr, id, name, &cert), 0);
	cr_assert_eq(file_replace(tls, "node.crt", cert, strlen(cert), 0644), 0);
	free(csr);
	free(cert);
}

Test(cluster, the_key_of_the_ca_makes_no_members)
{
	char path[192];
	void *rep;

	grow(3);
	snprintf(path, sizeof(path), "%s/tls/ca.key", dir_of(3));
	WAIT(access(path, R_OK) == 0, 8000);
	kill_node(3);
	WAIT(node_is(1, 3, NODE_DOWN), 3000);
	cr_assert_eq(remove_node(1, 1, 3), 0);
	cr_assert_eq(call_at(3, 1, MSG_status, &(struct msg_status_req){}, &rep), -EKEYREVOKED);
	forge(3, 2, "node2");
	cr_assert_eq(call_at(3, 1, MSG_status, &(struct msg_status_req){}, &rep), -EKEYREJECTED);
	cr_assert_eq(call_at(3, 2, MSG_status, &(struct msg_status_req){}, &rep), -EKEYREJECTED, "nor as the node itself");
	cr_assert_eq(call_as_node(3, 1, MSG_ca_key, &(struct msg_ca_key_req){}), -EKEYREJECTED);
	forge(3, 4, "node4");
	cr_assert_eq(call_at(3, 1, MSG_status, &(struct msg_status_req){}, &rep), -EAGAIN, "a number to be given out yet");
	cr_assert_eq(call_at(2, 1, MSG_status, &(struct msg_status_req){}, &rep), 0);
	free(rep);
}

enum { USURPED = 1000000 };

/* Node ID makes itself a log in which it was always right: it alone votes, it serves, and node PREY is with it. */
static void usurp(uint32_t id, uint32_t prey)
{
	struct raft_core_snapshot s = { .index = USURPED, .term = 1000, .conf_index = USURPED };
	struct raft_job *job = raft_job_new();
	struct raft_store *st;
	_cleanup_config_ const struct config *old = NULL;
	_cleanup_config_ struct config *c = NULL;
	void *members, *state;
	size_t members_len, state_len;
	char dir[192], command[256];

	cr_assert_eq(config_file_load(dir_of(id), &old), 0);
	c = config_copy(old);
	c->version = USURPED;
	for (size_t i = 0; i < c->nr_nodes; i++) {
		c->nodes[i].voter = c->nodes[i].id == id;
		c->nodes[i].state = c->nodes[i].id == id || c->nodes[i].id == prey ? NODE_UP : NODE_DOWN;
	}
	c->fs[0].server = c->fs[0].in_sync[0] = id;
	c->fs[0].in_sync[1] = prey;
	c->fs[0].nr_in_sync = 2;
	c->fs[0].epoch = USURPED;
	cr_assert_eq(config_file_store(dir_of(id), c), 0);
	snprintf(dir, sizeof(dir), "%s/cluster", dir_of(id));
	snprintf(command, sizeof(command), "rm -r %s", dir);
	cr_assert_eq(system(command), 0);
	cr_assert_eq(raft_core_bootstrap(&id, 1, &members, &members_len), 0);
	cr_assert_eq(config_encode(c, &state, &state_len), 0);
	s.conf = (struct wire_blob){ members, (uint32_t)members_len };
	s.state = (struct wire_blob){ state, (uint32_t)state_len };
	raft_job_hard_state(job, s.term, 0);
	cr_assert_eq(raft_job_snapshot(job, &s, 1, 0), 0);
	cr_assert_eq(raft_store_open(dir, &st), 0);
	cr_assert_eq(raft_store_write_now(st, job), 0);
	raft_store_close(st);
	free(state);
	free(members);
}

/* As cfs remove does: a renewal that was under way can bring a dead node up once more. */
static void remove_dead_node(uint32_t id)
{
	int r;

	WAIT((r = remove_node(1, 1, id)) != -EBUSY && r != -EAGAIN, 3000);
	cr_assert_eq(r, 0, "%s", strerror(-r));
}

/* Node 4 does not vote, and is away while node 3, which does, is removed. */
static void remove_3_behind_the_back_of_4(void)
{
	grow(4);
	WAIT(voters(4) == 3 && !votes(4, 4), 8000);
	kill_node(4);
	kill_node(3);
	WAIT(node_is(1, 3, NODE_DOWN), 3000);
	remove_dead_node(3);
}

Test(cluster, a_removed_voter_deceives_nobody_who_is_alone_with_it)
{
	remove_3_behind_the_back_of_4();
	kill_node(1);
	kill_node(2);
	usurp(3, 4);
	start_node(3);
	views[3].lsn = 1; /* no lease without a report of the copy */
	WAIT(views[3].lease, 4000);
	start_node(4);
	WAIT(node_is(3, 4, NODE_UP), 4000);
	for (uint64_t end = now_ms() + 3000; now_ms() < end; pause_ms(20)) {
		cr_assert_lt(see(4)->version, USURPED);
		cr_assert_not(has_quorum(4));
	}
	/* Nor by way of the consensus: it ends, and would leave its vote to node 4. */
	views[3].lsn = views[4].lsn = 1;
	views[3].stop = 1;
	wait_node(3);
	cr_assert_lt(see(4)->version, USURPED);
	cr_assert_not(has_quorum(4));
	cr_assert_not(views[4].lease);
	start_node(1);
	start_node(2);
	wait_quorum(4);
	cr_assert_eq(see(4)->nr_nodes, 3);
}

static uint32_t leader_seen_by(uint32_t id)
{
	struct msg_status_rep *rep;
	uint32_t leader;

	if (call(id, MSG_status, &(struct msg_status_req){}, (void **)&rep))
		return 0;
	leader = rep->leader;
	free(rep);
	return leader;
}

Test(cluster, a_node_that_was_away_while_most_voters_went_says_so)
{
	struct msg_status_rep *rep;

	remove_3_behind_the_back_of_4();
	WAIT(voters(1) == 1, 8000);
	kill_node(2);
	WAIT(node_is(1, 2, NODE_DOWN), 3000);
	remove_dead_node(2);
	start_node(4);
	pause_ms(10000); /* STRANDED_MS */
	WAIT(leader_seen_by(4) == 1, 1000);
	cr_assert_eq(call(4, MSG_status, &(struct msg_status_req){}, (void **)&rep), 0);
	cr_assert_eq(rep->quorum, 0);
	cr_assert_eq(rep->leader, 1, "%u", rep->leader);
	free(rep);
	cr_assert(node_is(4, 3, NODE_UP), "it knows only what was");
}

Test(cluster, a_connection_of_a_removed_node_is_closed)
{
	char token[512];

	make_token(1, token, sizeof(token));
	cr_assert_eq(join(2, 1, token), 0);
	/* It never came up, so it may go at once; then it starts. */
	cr_assert_eq(remove_node(1, 1, 2), 0);
	start_node(2);
	pause_ms(1000);
	cr_assert_eq(see(1)->nr_nodes, 1);
	make_token(1, token, sizeof(token));
	cr_assert_eq(join(3, 1, token), 0);
	cr_assert_eq(see(1)->nodes[1].id, 3, "ids are not used again");
}

Test(cluster, what_only_the_leader_decides_cannot_be_proposed)
{
	const struct cmd_node_set_state state = { 1, NODE_DOWN };
	const struct cmd_node_set_voter vote = { 2, 1 };
	struct cmd_fs_change force = { .fs = 1, .expected = 1, .server = 2, .in_sync = { 1, { 2 } }, .force = 1 };
	const struct {
		enum config_cmd type;
		const void *cmd;
	} bad[] = { { CMD_node_set_state, &state }, { CMD_node_set_voter, &vote }, { CMD_fs_change, &force } };

	grow(2);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct wire_writer w;
		struct msg_propose_req req;

		wire_writer_init(&w);
		cr_assert_eq(config_cmd_encode(&w, bad[i].type, bad[i].cmd), 0);
		req.command = (struct wire_blob){ w.buf, (uint32_t)w.len };
		cr_assert_eq(call_as_node(2, 1, MSG_propose, &req), -EPERM, "%zu", i);
		wire_writer_release(&w);
	}
	cr_assert_eq(see(1)->nr_nodes, 2);
	cr_assert_eq(root_of(1).epoch, 1);
}

Test(cluster, a_used_port_and_a_missing_state_are_told)
{
	start_node(2);
	cr_assert_neq(wait_node(2), 0);
	cr_assert_eq(views[2].start_status, -ENOENT);
	start_node(1); /* once more */
	views[1].pid = 0;
	WAIT(views[1].start_status < 0, 3000);
}
