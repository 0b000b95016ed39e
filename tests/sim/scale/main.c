/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-scale-sim NODES [SEED [--trace]]: takes one cluster through the phases below, and prints a
 * line of JSON with the costs of each. Exit 1: a promise of docs/scaling.md was broken.
 */
#include <inttypes.h>
#include <openssl/sha.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cluster/config/tree_shape.h"
#include "tests/sim/scale/scale.h"

enum { NODES_MIN = 50, RACK = 40, JOINS_WAITING_MAX = 32, POLL_MS = 20, PATIENCE_S = 300 };

struct scale sim;
static const char *phase_name = "start";

void fail(const char *fmt, ...)
{
	va_list ap;

	fprintf(stderr, "%u nodes, seed %" PRIu64 ", %s, at %" PRIu64 " ms: ", sim.nr_nodes,
		sim.seed, phase_name, now_ms());
	va_start(ap, fmt);
	vfprintf(stderr, fmt, ap);
	va_end(ap);
	fputc('\n', stderr);
	exit(1);
}

static void run_for(uint64_t us)
{
	world_run(&sim.world, sim.world.now + us);
	images_collect();
}

/* The states are right, and every node that can know them does. The others know of no quorum. */
static bool is_settled(void)
{
	EACH_NODE(n) {
		const struct config_node *record = config_node_by_id(sim.committed, n->id);
		bool is_reachable = n->is_up && !n->is_cut_off;

		if (!record || record->state != (is_reachable ? NODE_UP : NODE_DOWN))
			return false;
		if (is_reachable && n->config->version != sim.committed->version)
			return false;
		if (n->is_up && is_reachable != !!overlay_leader(&n->overlay, now_ms()))
			return false;
	}
	return true;
}

static void settle_within(uint64_t seconds)
{
	for (uint64_t end = sim.world.now + seconds * SECOND; !is_settled(); run_for(POLL_MS * MS))
		require(sim.world.now < end, "the cluster has not settled after %" PRIu64 " s",
			seconds);
}

/* ---- phases ---- */

static const struct wire_blob token = { (const uint8_t[SHA256_DIGEST_LENGTH]){ 1 },
					SHA256_DIGEST_LENGTH };

static void submit_join(uint32_t number)
{
	char name[CONFIG_NAME_MAX], host[CONFIG_ADDRESS_MAX];
	uint8_t hash[SHA256_DIGEST_LENGTH];
	const struct wire_blob key = { hash, sizeof(hash) };

	SHA256((const uint8_t *)&number, sizeof(number), hash);
	snprintf(name, sizeof(name), "node%u", number);
	snprintf(host, sizeof(host), "10.0.%u.%u", number / 256, number % 256);
	SUBMIT(node_join, name, host, 7480, token, key, 0);
}

/* All machines ask at once. The nodes of the token take a few each, and the others ask again. */
static void all_join(void)
{
	for (; sim.committed->nr_nodes < sim.nr_nodes; run_for(POLL_MS * MS)) {
		const struct node *leader = voter_leader();
		uint32_t first = leader ? leader->voter->applied->next_node_id : 0;

		require(sim.world.now < PATIENCE_S * SECOND, "only %zu nodes have joined",
			sim.committed->nr_nodes);
		if (!leader ||
		    raft_core_applied(leader->voter->core) < raft_core_last(leader->voter->core))
			continue;
		if (first == 2)
			SUBMIT(token_add_multi, token, PATIENCE_S, 0, sim.nr_nodes - 1);
		for (uint32_t id = first; id <= sim.nr_nodes && id < first + JOINS_WAITING_MAX;
		     id++)
			submit_join(id);
	}
	settle_within(15);
}

static void idle(void)
{
	run_for(20 * SECOND);
	require(sim.most_children <= 2 * (size_t)(TREE_GROUP - 1), "a node has %zu children",
		sim.most_children);
}

static void changes(void)
{
	for (uint8_t i = 0; i < 20; i++) {
		SUBMIT(node_set_use, sim.nr_nodes, i % 2 ? NODE_STORES : NODE_DRAINED);
		run_for(SECOND);
	}
	settle_within(2);
}

/* The leader is also the primary, as on the first node of most clusters. */
static void leader_dies(void)
{
	struct node *leader = voter_leader();
	uint64_t end = sim.world.now + 2 * SECOND;

	require(leader && sim.committed->fs[0].server == leader->id,
		"the leader is not the primary");
	node_kill(leader);
	EACH_NODE(n)
		for (; n->is_up && n->config->fs[0].server == leader->id; run_for(MS))
			require(sim.world.now < end, "node %u does not know the new primary",
				n->id);
}

/* A change right after the fault takes the longest to get round. */
static void change_and_settle(void)
{
	SUBMIT(catch_up, 1);
	settle_within(12);
}

static void half_goes_down(void)
{
	unsigned nr_voters = 0;

	EACH_NODE(n)
		if (world_chance(&sim.world, 500000) &&
		    (!n->voter || ++nr_voters <= LEASE_VOTERS_MAX / 2))
			node_kill(n);
	change_and_settle();
}

/* The rack has the head of the last full section, so other racks lose their way to the leader. */
static void rack_is_cut_off(void)
{
	uint32_t first = tree_head(sim.committed,
				   MAX(sim.nr_nodes, TREE_SECTION) - TREE_SECTION + 1,
				   TREE_SECTION);

	EACH_NODE(n) {
		n->is_cut_off = n->id - first < RACK && !n->voter;
		n->is_healthy &= !n->is_cut_off;
	}
	change_and_settle();
}

static void quorum_is_lost(void)
{
	unsigned nr_voters = 0;

	EACH_NODE(n)
		if (node_votes(n) && nr_voters++ <= LEASE_VOTERS_MAX / 2)
			node_kill(n);
	run_for(20 * SECOND);
	EACH_NODE(n)
		require(!n->is_up || !overlay_leader(&n->overlay, now_ms()),
			"node %u claims a quorum", n->id);
}

static void all_return(void)
{
	EACH_NODE(n) {
		n->is_cut_off = false;
		if (!n->is_up)
			node_start(n);
	}
	settle_within(15);
}

static const struct phase {
	const char *name;
	void (*run)(void);
	bool rests_first;
	uint64_t news_max_ms; /* until every healthy node knows of a change */
} phases[] = {
	{ "all join", all_join, false, 2000 },
	{ "idle", idle, true, 2000 },
	{ "a change a second", changes, false, 2000 },
	{ "the leader dies", leader_dies, true, 2000 },
	{ "the leader returns", all_return, false, 2000 },
	{ "a rack is cut off", rack_is_cut_off, true, 2000 },
	{ "the rack returns", all_return, false, 2000 },
	{ "half go down", half_goes_down, true, 2000 },
	{ "that half returns", all_return, false, 2000 },
	{ "the quorum is lost", quorum_is_lost, true, 2000 },
	{ "the quorum returns", all_return, false, TIME_TREE_DOWN_MS },
};

/* ---- costs ---- */

enum role { LEADER, VOTER, HEAD, LEAF, NR_ROLES };

static enum role role_of(const struct node *n)
{
	if (node_votes(n))
		return voter_leads(n) ? LEADER : VOTER;
	return n->overlay.nr_children || n->direct_until ? HEAD : LEAF;
}

/* What the cores hold, as if nothing were shared between nodes. */
static uint64_t memory_of(const struct node *n)
{
	const struct overlay *o = &n->overlay;
	uint64_t config = sizeof(*n->config) + n->config->nr_nodes * sizeof(*n->config->nodes);
	uint64_t image = o->feed.head ? o->feed.head->bytes.len : 0;
	uint64_t sum = config + image + sizeof(*o) + o->feed.deltas.cap + o->signatures.cap +
		       o->nr_children * sizeof(*o->children);

	if (n->direct_until)
		sum += image;
	if (n->voter)
		sum += config + n->voter->feed.deltas.cap +
		       n->voter->leases.nr_peers * sizeof(struct lease_peer);
	return sum;
}

/* Of the most burdened node in that role. */
static void print_costs(enum role role, double seconds)
{
	static const char *const names[] = { "leader", "voter", "head", "leaf" };
	struct traffic most = { 0 };
	uint64_t memory = 0;

	EACH_NODE(n) {
		if (!n->is_up || role_of(n) != role)
			continue;
		most.messages = MAX(most.messages, n->traffic.messages);
		most.bytes = MAX(most.bytes, n->traffic.bytes);
		memory = MAX(memory, memory_of(n));
	}
	printf(", \"%s\": {\"messages_per_s\": %.1f, \"bytes_per_s\": %.0f, \"memory\": %" PRIu64
	       "}",
	       names[role], (double)most.messages / seconds, (double)most.bytes / seconds, memory);
}

/* The tree finds its shape again. The replicas catch up, and the leader becomes the primary. */
static void rest(void)
{
	struct cmd_fs_change cmd = { .fs = 1, .force = 1 };
	const struct config_fs *fs;

	run_for(22 * SECOND);
	require(voter_leader(), "there is no leader");
	cmd.server = voter_leader()->id;
	cmd.in_sync.v[cmd.in_sync.n++] = cmd.server;
	EACH_NODE(n)
		if (node_votes(n) && n->id != cmd.server && cmd.in_sync.n < CONFIG_COPIES)
			cmd.in_sync.v[cmd.in_sync.n++] = n->id;
	fs = &sim.committed->fs[0];
	cmd.expected = fs->epoch;
	for (size_t i = 0; i < cmd.in_sync.n; i++)
		SUBMIT(fs_add_member, cmd.fs, cmd.in_sync.v[i]);
	voter_submit(CMD_fs_change, &cmd);
	run_for(world_between(&sim.world, 2 * SECOND, 3 * SECOND));
	settle_within(2);
	EACH_NODE(n)
		n->is_healthy = true;
}

static void run_phase(const struct phase *p)
{
	uint64_t start;
	double seconds;

	if (p->rests_first)
		rest();
	phase_name = p->name;
	start = sim.world.now;
	sim.slowest_news = sim.most_children = 0;
	EACH_NODE(n)
		n->traffic = (struct traffic){ 0 };
	p->run();
	seconds = (double)(sim.world.now - start) / SECOND;
	printf("{\"nodes\": %u, \"phase\": \"%s\", \"seconds\": %.2f, \"news_ms\": %llu, "
	       "\"children\": %zu",
	       sim.nr_nodes, p->name, seconds, sim.slowest_news / MS, sim.most_children);
	for (enum role role = 0; role < NR_ROLES; role++)
		print_costs(role, seconds);
	puts("}");
	fflush(stdout);
	require(sim.slowest_news < p->news_max_ms * MS, "a change took %llu ms to get round",
		sim.slowest_news / MS);
	require(sim.most_children < TREE_SECTION, "a node had %zu children", sim.most_children);
}

int main(int argc, char **argv)
{
	sim.nr_nodes = argc > 1 ? (uint32_t)atoi(argv[1]) : 0;
	sim.seed = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
	if (sim.nr_nodes < NODES_MIN || sim.nr_nodes > CONFIG_NODES_MAX) {
		fprintf(stderr,
			"usage: cfs-scale-sim NODES [SEED [--trace]], with %d to %u nodes\n",
			NODES_MIN, CONFIG_NODES_MAX);
		return 2;
	}
	world_init(&sim.world, sim.seed, argc > 3 ? stderr : NULL);
	sim.nodes = calloc(sim.nr_nodes + 1, sizeof(*sim.nodes));
	EACH_NODE(n)
		n->id = (uint32_t)(n - sim.nodes);
	voter_found_cluster(&sim.nodes[1]);
	for (size_t i = 0; i < sizeof(phases) / sizeof(*phases); i++)
		run_phase(&phases[i]);
	return 0;
}
