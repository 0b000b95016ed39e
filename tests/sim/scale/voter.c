/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The model of what cluster/member does on a voter: it drives Raft and the leader's decisions.
 * Messages do not wait for a vote to reach the disk; cfs-sim --raft tests that.
 */
#include <stdlib.h>
#include <string.h>

#include "common/cleanup.h"
#include "tests/sim/scale/scale.h"

enum { TIMER_MS = 5, LEAD_TICK_MS = 40 };

static void step(struct node *n, struct raft_core_event ev);

bool voter_leads(const struct node *n)
{
	return n->is_up && n->voter && n->voter->leases.leading;
}

uint64_t voter_term(const struct node *n)
{
	return voter_leads(n) ? raft_core_term(n->voter->core) : 0;
}

struct node *voter_leader(void)
{
	EACH_NODE(n)
		if (voter_leads(n) && raft_core_leads(n->voter->core, now_ms()))
			return n;
	return NULL;
}

/* The leader answers the join, and the new node starts with that configuration. */
static void start_joined(struct node *leader, struct node *n, const struct config_image *image)
{
	config_set(&n->config, image->config);
	node_start(n);
	network_count_handshake(n, leader);
	network_send((struct packet){ leader, n, MSG_join, true },
		     &(struct msg_join_rep){ .config = image->bytes });
}

static void note_commit(struct node *leader, const struct config_image *image)
{
	const struct config *c = image->config;
	uint64_t *times = realloc(sim.commit_times, (c->version + 1) * sizeof(*times));

	require(times, "out of memory");
	sim.commit_times = times;
	for (uint64_t version = sim.committed->version + 1; version <= c->version; version++)
		sim.commit_times[version] = sim.world.now;
	config_set(&sim.committed, c);
	for (size_t i = 0; i < c->nr_nodes; i++) {
		struct node *n = &sim.nodes[c->nodes[i].id];

		require(!n->is_healthy || c->nodes[i].state == NODE_UP, "node %u is taken for dead",
			n->id);
		if (!n->config)
			start_joined(leader, n, image);
	}
}

static void publish(struct node *n)
{
	const struct config_image *image;

	if (n->voter->applied->version <= n->config->version)
		return;
	image = images_share(n->voter->applied);
	if (image->config->version > sim.committed->version)
		note_commit(n, image);
	node_adopt(n, image->config);
}

static void restore(struct voter *v, const struct raft_action *a)
{
	_cleanup_config_ const struct config *c = NULL;

	require(!config_decode(a->data, a->len, &c), "cannot read a snapshot");
	config_unref(v->applied);
	v->applied = config_copy(c);
}

static void act(struct node *n, const struct raft_action *a)
{
	struct voter *v = n->voter;
	struct lease_actions none;

	switch (a->kind) {
	case RAFT_ACT_HARD_STATE:
	case RAFT_ACT_ENTRIES:
	case RAFT_ACT_SNAPSHOT:
	case RAFT_ACT_SNAPSHOT_INSTALL:
		raft_disk_write(v->disk, a, v->core);
		break;
	case RAFT_ACT_SEND:
		network_send((struct packet){ n, &sim.nodes[a->to], MSG_raft },
			     &(struct msg_raft_req){ { a->data, (uint32_t)a->len } });
		break;
	case RAFT_ACT_APPLY:
		config_apply(v->applied, a->data, a->len, a->index);
		break;
	case RAFT_ACT_RESTORE:
		restore(v, a);
		break;
	case RAFT_ACT_LEAD:
	case RAFT_ACT_FOLLOW:
		world_log(&sim.world, 0, "node %u %s", n->id,
			  a->kind == RAFT_ACT_LEAD ? "leads" : "follows");
		lease_leader_step(&v->leases,
				  &(struct lease_event){ a->kind == RAFT_ACT_LEAD ? LEASE_LEAD :
										    LEASE_FOLLOW,
							 now_ms() },
				  v->applied, &none);
		break;
	default:
		require(a->kind == RAFT_ACT_WANT_STATE, "the log of node %u is wrong", n->id);
	}
}

static void consume(struct node *n, struct raft_actions *acts)
{
	_cleanup_free_ void *state = NULL;
	bool wants_state = false;
	size_t len;

	for (size_t i = 0; i < acts->nr; i++) {
		act(n, &acts->v[i]);
		wants_state |= acts->v[i].kind == RAFT_ACT_WANT_STATE;
	}
	raft_actions_release(acts);
	if (wants_state && !config_encode(n->voter->applied, &state, &len))
		step(n,
		     (struct raft_core_event){ .kind = RAFT_EV_STATE, .data = state, .len = len });
}

static void step(struct node *n, struct raft_core_event ev)
{
	struct raft_actions acts;

	raft_actions_init(&acts);
	ev.now_ms = now_ms();
	raft_core_step(n->voter->core, &ev, &acts, NULL, NULL);
	consume(n, &acts);
}

static void submit(struct node *n, const struct wire_writer *command)
{
	step(n, (struct raft_core_event){
			.kind = RAFT_EV_SUBMIT, .data = command->buf, .len = command->len });
}

void voter_submit(enum config_cmd type, const void *cmd)
{
	struct node *leader = voter_leader();
	struct wire_writer w;

	wire_writer_init(&w);
	if (leader && !config_cmd_encode(&w, type, cmd))
		submit(leader, &w);
	wire_writer_release(&w);
}

static bool reaches(void *leader, uint32_t node)
{
	return network_connects(leader, &sim.nodes[node]);
}

static void lead_tick(struct node *n)
{
	struct voter *v = n->voter;
	uint32_t voters[RAFT_CORE_SERVERS_MAX];
	struct lease_event ev = { LEASE_TICK, now_ms(), .voters = voters, .reaches = reaches,
				  .ctx = n };
	struct lease_actions out;

	v->lead_tick_ms = ev.now_ms + LEAD_TICK_MS;
	ev.nr_voters = raft_core_voters(v->core, true, voters);
	lease_leader_step(&v->leases, &ev, v->applied, &out);
	for (size_t i = 0; i < out.nr_proposals; i++)
		submit(n, &out.proposals[i]);
	step(n, (struct raft_core_event){
			.kind = RAFT_EV_MEMBERS, .ids = out.voters, .nr_ids = out.nr_voters });
	lease_actions_release(&out);
	config_feed_advance(&v->feed, n->config);
}

static void timer(struct node *n, uint64_t unused)
{
	if (now_ms() >= raft_core_timeout(n->voter->core))
		step(n, (struct raft_core_event){ .kind = RAFT_EV_TIMEOUT });
	publish(n);
	if (voter_leads(n) && now_ms() >= n->voter->lead_tick_ms)
		lead_tick(n);
	node_after(n, TIMER_MS * MS, timer, unused);
}

static void persisted(void *n, uint64_t index, uint64_t term)
{
	step(n,
	     (struct raft_core_event){ .kind = RAFT_EV_PERSISTED, .index = index, .term = term });
}

static void installed(void *n, uint64_t index)
{
	step(n, (struct raft_core_event){ .kind = RAFT_EV_INSTALLED, .index = index });
}

static void vote_written(void *n, uint64_t number)
{
	(void)n, (void)number;
}

/* What `cfs init --max-nodes` makes. */
static struct config *first_config(void)
{
	struct config *c = config_new();

	c->cluster_id = c->version = 1;
	c->next_node_id = 2;
	c->level = LEVEL_NEWEST;
	c->pid_bits = CONFIG_PID_BITS_MIN;
	strcpy(c->name, "sim");
	*config_add_node(c, 1) = (struct config_node){ 1, "node1", "10.0.0.1", .port = 7480,
						       .voter = true };
	*config_add_fs(c,
		       1) = (struct config_fs){ 1,     "root", "/",   1, 1,
						{ 1 }, 1,      { 1 }, 1, .copies = CONFIG_COPIES };
	return c;
}

void voter_start(struct node *n)
{
	static const struct raft_disk_events events = { persisted, installed, vote_written };
	static const struct cluster_times times = CLUSTER_TIMES_DEFAULT;
	const struct raft_core_conf conf = { n->id, times.raft_election_ms, times.raft_heartbeat_ms,
					     (uint32_t)world_rand(&sim.world) };
	struct voter *v = n->voter;
	struct raft_core_disk disk;
	struct raft_actions acts;

	world_start(&sim.world, v->proc);
	v->applied = first_config();
	lease_leader_init(&v->leases, n->id, &times);
	raft_disk_attach(v->disk, &events, n);
	raft_disk_load(v->disk, &disk);
	raft_actions_init(&acts);
	require(!raft_core_new(&conf, now_ms(), &disk, &acts, &v->core), "node %u does not start",
		n->id);
	consume(n, &acts);
	timer(n, 0);
}

void voter_kill(struct node *n)
{
	world_kill(&sim.world, n->voter->proc);
	raft_core_free(n->voter->core);
	config_unref(n->voter->applied);
	config_feed_release(&n->voter->feed);
	lease_leader_release(&n->voter->leases);
}

static void add_disk(struct node *n)
{
	static uint32_t last_proc;

	require(++last_proc < WORLD_PROCS_MAX, "too many nodes were made voters");
	n->voter = calloc(1, sizeof(*n->voter));
	n->voter->proc = last_proc;
	n->voter->disk = raft_disk_new(&sim.world, last_proc);
}

void voter_receive(struct node *n, uint32_t from, const struct wire_blob *message)
{
	if (!n->voter) {
		add_disk(n);
		voter_start(n);
	}
	step(n, (struct raft_core_event){ .kind = RAFT_EV_RECEIVE,
					  .from = from,
					  .data = message->p,
					  .len = message->len });
}

void voter_found_cluster(struct node *n)
{
	_cleanup_config_ const struct config *c = first_config();
	_cleanup_free_ void *members = NULL;
	size_t len;

	require(!raft_core_bootstrap(&n->id, 1, &members, &len), "out of memory");
	add_disk(n);
	raft_disk_bootstrap(n->voter->disk, 1, RAFT_CORE_CHANGE, members, len);
	config_set(&n->config, images_share(c)->config);
	config_set(&sim.committed, n->config);
	node_start(n);
}
